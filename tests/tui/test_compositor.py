"""A change costs only the widgets on its lines, and draws what Textual would draw."""

from textual._compositor import Compositor
from textual.app import App
from textual.containers import VerticalScroll
from textual.geometry import Region
from textual.widgets import Static

from coroctl.tui.terminal.compositor import LineCompositor


async def test_each_line_is_drawn_alike_from_fewer_widgets():
    app = App()
    async with app.run_test(size=(20, 6)) as pilot:
        box = VerticalScroll(*(Static(f"top {number}\nbottom {number}") for number in range(6)))
        await app.mount(box)
        await pilot.pause()
        box.scroll_to(y=1, animate=False, immediate=True)  # This cuts the first and the last widget.
        ours = LineCompositor()
        stock = Compositor()
        for compositor in (ours, stock):
            compositor.reflow(app.screen, app.size)
        assert ours.render_strips()[0].text.startswith("bottom 0")
        for y in range(6):
            line = Region(0, y, 20, 1)
            assert ours._render_chops(line, y.__eq__) == stock._render_chops(line, y.__eq__)
            assert len(list(ours._get_renders(line))) < len(list(stock._get_renders(line)))
