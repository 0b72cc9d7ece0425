"""``python -m tests.keys`` writes the tables in docs/reference/keys.md from the bindings. A test compares them."""

from __future__ import annotations

import re
from pathlib import Path

from coroctl.tui.keys import catalogue, shown

DOCUMENT = Path(__file__).parents[1] / "docs/reference/keys.md"
BEGIN, END = "<!-- keys: python -m tests.keys -->\n", "<!-- end of keys -->\n"
WHERE = {
    "TerminalApp": "Everywhere",
    "CopyingScreen": "Everywhere",
    "ModalPage": "Everywhere",
    "Page": "Every screen",
    "NodeActing": "A selected node",
    "RowList": "Tables and text",
    "Overview": "Tables and text",
    "LiveTable": "Tables and text",
    "VmsScreen": "VMs",
    "WhatIfScreen": "What if",
    "Failures": "What if",
    "HistoryScreen": "History",
    "Details": "An event or a line in full",
    "ConfigurationScreen": "Config and alarms",
    "Difference": "Config and alarms",
    "AnnotatedText": "Config and alarms",
    "LogScreen": "Log",
    "LogView": "Log",
    "ChoiceScreen": "Menus and dialogs",
    "TasksScreen": "Menus and dialogs",
    "CommandsScreen": "Menus and dialogs",
    "Commands": "Menus and dialogs",
    "ConfirmDialog": "Menus and dialogs",
    "WallPage": "The wall",
    "WallScreen": "The wall",
}
"""The heading for each class that defines bindings, in the order of the page."""
DOES = {
    "TerminalApp.": "Exit from any screen or dialog.",
    "quit": "Exit from the overview.",
    "redraw": "Redraw the screen.",
    "save": "Save the screen as SVG and text, in the current or home directory.",
    "back": "Go back.",
    "actions": "List the actions for the selected node or VM.",
    "history": "Open the history.",
    "WallScreen.history": "List the events of all clusters.",
    "links": "Open the links.",
    "machines": "Open the VMs.",
    "resources": "Open the resources of Pacemaker or Proxmox VE.",
    "log": "Open the log.",
    "problems": "Toggle showing only problems in the log.",
    "alarms": "Open the alarms.",
    "configuration": "Open corosync.conf.",
    "what-if": "Forecast the failure of the selected node.",
    "next-step": "Open the suggested `next` step.",
    "next-part": "Move to the next panel.",
    "palette": "Search the tasks, keys and symbols.",
    "help": "Search the tasks, keys and symbols.",
    "priority": "Set its priority.",
    "promote": "Make it master. On the master in What if: switch over to its successor.",
    "suspend": "Take it out of service, and pause its VMs.",
    "resume": "End its suspension.",
    "confirm-dead": "Confirm that it is powered off.",
    "accept-data-loss": "Give up the commits that only it has.",
    "maintenance": "Begin its maintenance.",
    "drill": "Switch over to it and back, as a test. On the master: test all standbys.",
    "maintenance-end": "End its maintenance.",
    "pause": "Pause the monitoring of the master's service.",
    "pause-end": "End the pause.",
    "accept-single-copy": "Let it commit without its only standby.",
    "ssh": "Open a shell on it with ssh.",
    "down": "Move down.",
    "up": "Move up.",
    "right": "Scroll right.",
    "left": "Scroll left.",
    "page-down": "Page down.",
    "page-up": "Page up.",
    "first": "Go to the first line.",
    "last": "Go to the last line.",
    "open": "Open the selected item.",
    "copy": "[Copy what is shown](../guide/console.md#copying-to-the-clipboard).",
    "copy-typing": "Copy, even while typing.",
    "filter": "Show only the rows that match.",
    "LogView.filter": "Filter by text or regular expression.",
    "sort": "Sort by the next column.",
    "sort-back": "Sort by the previous column.",
    "invert": "Reverse the order.",
    "all-rows": "Clear the filter.",
    "machine-move": "Move the VM to another node.",
    "machine-forget": "Stop managing the VM.",
    "more": "Page through the lower panel.",
    "tick": "Toggle the node's or link's failure in the forecast.",
    "reconnect": "Retry failed ssh logins.",
    "copy-command": "Copy the selected command of Pacemaker or Proxmox VE.",
    "earlier-step": "Go to the previous step.",
    "later-step": "Go to the next step.",
    "previous-incident": "Go to the previous incident.",
    "next-incident": "Go to the next incident.",
    "log-at-moment": "Open the log at that moment.",
    "all-events": "List every event.",
    "export": "Save the incident as incident-DATE-TIME.md.",
    "time": "Go to a time, such as 03:12 or 2d.",
    "further-back": "Look further back: 1, 7 or 30 days.",
    "less-far-back": "Shorten the period.",
    "incidents": "Choose an incident from a list.",
    "incident-details": "Show the incident in full, with its log lines.",
    "now": "Return to the present.",
    "back-again": "Go back.",
    "change-setting": "Change a corolistener setting on all nodes.",
    "differences": "Compare the file with the selected node's, or close the comparison.",
    "next-finding": "Go to lint's next finding.",
    "previous-finding": "Go to the previous one.",
    "corolistener": "Show corolistener's log.",
    "corosync": "Show corosync's log.",
    "journal": "Show the journal.",
    "whose-log": "Choose another node, or all nodes.",
    "find": "Search for a text or regular expression.",
    "next-match": "Go to the next match.",
    "previous-match": "Go to the previous match.",
    "context": "Change the number of lines around a filter's matches.",
    "follow": "Follow new lines, or stop.",
    "open-file": "Open another file.",
    "raw": "Switch between sentences and raw lines.",
    "whole-line": "Show the line in full, with its explanation.",
    "cancel-search": "Clear the search and filter, or go back.",
    "cancel": "Close it.",
    "go-on": "Confirm what you have typed.",
    "next-problem": "Go to the next cluster with a problem.",
}
"""What each binding does, by its name; by "class.name" where one name has two meanings."""


def table() -> str:
    """A table for each part of the console: the keys, what they do, and their names."""
    parts: dict[str, dict[str, None]] = {heading: {} for heading in WHERE.values()}
    for key in (one for one in catalogue() if one.keys and (one.name != "copy" or one.owner == "CopyingScreen")):
        keys = " ".join(f"`{shown(one)}`" for one in key.keys)
        does = DOES.get(f"{key.owner}.{key.name}") or DOES[key.name]
        parts[WHERE[key.owner]][f"| {keys} | {does} | {key.name} |\n"] = None
    for row in parts["Tables and text"]:
        parts["Log"].pop(row, None)
    head = "| Key | What it does | Name |\n|---|---|---|\n"
    return "".join(f"\n## {heading}\n\n{head}{''.join(rows)}" for heading, rows in parts.items()) + "\n"


def written(text: str) -> str:
    """The document with the current tables."""
    return re.sub(re.escape(BEGIN) + ".*?" + re.escape(END), lambda _: BEGIN + table() + END, text, flags=re.DOTALL)


if __name__ == "__main__":
    DOCUMENT.write_text(written(DOCUMENT.read_text()))
