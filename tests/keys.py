"""``python -m tests.keys`` writes the table in docs/reference/keys.md anew, from the bindings. A test compares them."""

from __future__ import annotations

import re
from pathlib import Path

from coroctl.tui.keys import catalogue, shown

DOCUMENT = Path(__file__).parents[1] / "docs/reference/keys.md"
BEGIN, END = "<!-- keys: python -m tests.keys -->\n", "<!-- end of keys -->\n"
WHERE = {
    "TerminalApp": "everywhere",
    "ModalPage": "everywhere",
    "Page": "every screen",
    "NodeActing": "overview, a node",
    "VmsScreen": "VMs",
    "Overview": "overview",
    "RowList": "tables and texts",
    "LiveTable": "tables",
    "WhatIfScreen": "what if",
    "Failures": "what if",
    "HistoryScreen": "history",
    "Details": "an event or a line in full",
    "ConfigurationScreen": "configuration",
    "Difference": "differences of two files",
    "AnnotatedText": "the file, alarms",
    "LogScreen": "log",
    "LogView": "a log as a whole",
    "ChoiceScreen": "lists to choose from",
    "ConfirmDialog": "dialogs",
    "WallPage": "screens of the wall",
    "WallScreen": "the wall",
}


def table() -> str:
    """A row for each part of the console: its keys, and their names."""
    rows: dict[str, dict[str, None]] = {}
    for key in (one for one in catalogue() if one.keys):
        keys = " ".join(f"`{shown(one)}`" for one in key.keys)
        rows.setdefault(WHERE[key.owner], {})[f"{keys} {key.name or key.text.lower()}"] = None
    lines = [f"| {where} | {', '.join(entries)} |" for where, entries in rows.items()]
    return "\n".join(["| where | keys and their names |", "|---|---|", *lines]) + "\n"


def written(text: str) -> str:
    """The document with the table of now."""
    return re.sub(re.escape(BEGIN) + ".*?" + re.escape(END), lambda _: BEGIN + table() + END, text, flags=re.DOTALL)


if __name__ == "__main__":
    DOCUMENT.write_text(written(DOCUMENT.read_text()))
