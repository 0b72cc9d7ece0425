"""Steps: bars on one scale, and the selected step always in sight."""

from __future__ import annotations

from coroctl_widgets import Steps, TimedStep
from coroctl_widgets.steps import Widths, painted
from coroctl_widgets.text import cells
from tests.widgets.stage import Stage


def bar(begin, end, remark=""):
    step = TimedStep("", "", "", bar=(begin, end), remark=remark)
    return "".join(piece.text for piece in painted(step, Widths(0, 0, 0, 10, 0)))[6:-2]


def test_every_step_has_a_bar_and_its_remark_goes_where_there_is_room():
    assert bar(0.2, 0.5) == "╌╌━━━     "
    assert bar(1, 1) == "╌╌╌╌╌╌╌╌╌━"
    assert bar(0, 0.2, "down") == "━━ down   "
    assert bar(0.8, 1, "down") == "   down ━━"


async def test_the_selected_step_is_in_sight_and_no_text_commands_the_terminal():
    widget = Steps()
    widget.styles.height = 4
    steps = [TimedStep("03:12", "节点\x1b[2J", f"step {number} \x07" + "x" * 99, "+1 s", (0, 1)) for number in range(9)]
    async with Stage(widget).run_test(size=(80, 10)):
        widget.show(steps, 7)
        lines = ["".join(piece.text for piece in widget.line(y)) for y in range(4)]
        assert "step 7" in lines[2]
        assert lines[3].strip() == "steps 6-8 of 9"
        assert all(line.isprintable() and cells(line) == widget.size.width for line in lines[:3])
        assert "━" not in lines[2], "bars give way to the text"
