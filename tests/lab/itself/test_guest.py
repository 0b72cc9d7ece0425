"""The guest's program is what its source says."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from coroctl.lab.vms import guest_firmware


@pytest.mark.thorough
@pytest.mark.needs("as", "ld")
def test_the_program_is_its_source_assembled(tmp_path: Path) -> None:
    source = Path(guest_firmware.__file__).with_suffix(".s")
    object_, program = tmp_path / "guest.o", tmp_path / "guest.rom"
    subprocess.run(["as", "--32", "-o", object_, source], check=True)
    subprocess.run(
        ["ld", "-m", "elf_i386", "--oformat", "binary", "-Ttext", "0", "-e", "0", "-o", program, object_], check=True
    )
    assert program.read_bytes() == guest_firmware.rom()
