"""Only reported progress extends the start of a service, and only while it lasts."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from coroctl.daemon.service import start_limit, systemctl
from tests.daemon.virtual_time import virtual_time  # noqa: F401


@pytest.mark.parametrize(
    ("text", "ends_s"), [("coroctl-progress={:.3f}", 130), ("progress={:.3f}", 30), ("coroctl-progress=9{:.3f}", 30)]
)
async def test_the_limit_counts_from_the_last_progress(monkeypatch, text, ends_s):
    now = asyncio.get_running_loop().time
    began = now()

    async def properties(*_):
        return [{"StatusText": text.format(min(now() - 1, began + 100))}]

    monkeypatch.setattr(start_limit, "time", SimpleNamespace(monotonic=now))
    monkeypatch.setattr(systemctl, "properties", properties)
    with pytest.raises(TimeoutError):
        async with start_limit.start_limit(lambda: ["a.service"], 30):
            await asyncio.Event().wait()
    assert round(now() - began) == ends_s
