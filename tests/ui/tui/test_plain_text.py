"""A label always ends up with the size of its last text."""

import asyncio

import pytest
from textual.app import App

from fieldcam.ui.tui.widgets.basic import PlainText


@pytest.mark.parametrize(
    ("width", "text", "size"), [("auto", "May 25 night", (12, 1)), (9, "a\nb\nc", (9, 3))]
)
def test_label_fits_after_a_layout_between_two_updates(
    width: str | int, text: str, size: tuple[int, int]
) -> None:
    async def update_twice() -> tuple[int, int]:
        app = App[None]()
        async with app.run_test() as pilot:
            label = PlainText("May")
            label.styles.width = width
            await app.mount(label)
            await pilot.pause()
            label.update("May\n25")
            # Another widget can cause this before the label has handled its own request.
            app.screen._clear_arrangement_cache()  # noqa: SLF001
            app.screen._refresh_layout()  # noqa: SLF001
            label.update(text)
            await pilot.pause()
            return label.size

    assert asyncio.run(update_twice()) == size
