"""The Photo and Calipers screens, and the numbers that all screens share."""

import re
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.results import made_fruitlet
from support.requests import Request, ask, do
from support.screens import LARGE, SMALL, AppDriver, check_golden, drive
from support.walks.stored import NEIGHBOR_PX, StoredWalk, small_store
from textual.events import Paste

from fieldcam.commands.calipers import enter_caliper, finish_calipers
from fieldcam.commands.state import WalkState
from fieldcam.commands.undo import undo_fruitlets
from fieldcam.commands.visit import OpenVisit
from fieldcam.report.canvas import Point
from fieldcam.tui.appearance import Appearance, ImageStyle
from fieldcam.tui.widgets.pictures import Picture
from fieldcam.tui.widgets.sketch import Marks, PhotoSketch, list_weak_detections
from fieldcam.types import Answer

pytestmark = pytest.mark.integration


def enter(
    value: float | Answer,
    number: int | None = None,
    may_be_tag: bool = False,
    is_from_inches: bool = False,
) -> Request:
    return do(enter_caliper, value, number, may_be_tag, is_from_inches)


@pytest.fixture
def state(tmp_path: Path) -> Iterator[WalkState]:
    """A second visit to tag 11, with an undecided photo."""
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        made.accept(made.visit(), 11)
        visit = made.visit(4)
        made.read(made.take(visit, 11).key, 11, other_mm=8.0)
        yield replace(OpenVisit(store, visit).build_state(), free_bytes=72 * 10**9)


def get_zoom(driven: AppDriver) -> PhotoSketch:
    sketch = driven.app.screen.query_one(Picture).sketch
    assert isinstance(sketch, PhotoSketch)
    return sketch


def get_window(driven: AppDriver) -> tuple[Point, float]:
    window = get_zoom(driven).window
    assert window is not None
    return window


def test_crosshair_weak_detections_and_clicks_all_measure(state: WalkState) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        await driven.press("z", "right", "down", "enter", "tab", "enter")
        view = driven.app.screen.query_one(Picture)
        await driven.pilot.click(view, offset=(view.size.width // 2, view.size.height // 2))
        await driven.press("u")

    moved, weak, clicked, undo = drive(SMALL, script).walk.asked
    assert state.shown is not None
    assert moved == ask("measure_at", state.shown.id, (172.5, 112.5))
    assert weak == ask("measure_at", state.shown.id, NEIGHBOR_PX)
    assert clicked.arguments[1] == pytest.approx(NEIGHBOR_PX, abs=4)
    assert undo == do(undo_fruitlets, 11)


def test_edges_are_marked_by_keys_or_clicks_and_can_be_canceled(state: WalkState) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        await driven.press("z", "e", "enter", "escape", "e", *["left"] * 9, "enter")
        assert get_zoom(driven).marks == Marks(has_crosshair=True, line_from=(151, 100))
        await driven.press(*["right"] * 18, "down", "enter", "e")
        view = driven.app.screen.query_one(Picture)
        for column in (-5, 5):
            await driven.pilot.click(view, offset=(view.size.width // 2 + column, 5))
        await driven.press("escape")
        assert driven.title == "Walk"

    by_keys, by_clicks = drive(SMALL, script).walk.asked
    assert state.shown is not None and by_keys == ask(
        "measure_at", state.shown.id, (151, 100, 169, 101)
    )
    x1, y1, x2, y2 = by_clicks.arguments[1]
    assert y1 == y2 and (x1 + x2) / 2 == pytest.approx(169, abs=3) and x2 - x1 > 20


def test_tab_offers_only_sized_fruitlets_near_the_cluster(state: WalkState) -> None:
    shown = state.shown
    assert shown is not None and shown.view and shown.result is not None
    near = made_fruitlet(50, (400.0, 100.0), in_target=False)
    far = replace(near, id=51, center_px=(450.0, 100.0), centroid_mm=(0.0, 0.0, 600.0))
    unsized = replace(near, id=52, center_px=(500.0, 100.0), diameter_mm=None)
    fruitlets = (*shown.result.target, near, far, unsized)
    result = replace(shown.result, fruitlets=fruitlets, faint_px=((550.0, 100.0),))
    assert list_weak_detections(replace(shown, view=replace(shown.view, result=result))) == [
        near.center_px
    ]


@pytest.mark.parametrize("style", [ImageStyle.BLOCKS, ImageStyle.SIXEL])
def test_ring_of_a_fruitlet_centers_it_and_a_questioned_one_measures(
    state: WalkState, style: ImageStyle
) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        await driven.press("z")
        await driven.click_ring("#photo", "5")
        assert get_window(driven)[0] == (100, 100)
        await driven.press("tab")
        await driven.click_ring("#photo", "?")

    assert state.shown is not None
    asked = drive(SMALL, script, Appearance(style)).walk.asked
    assert asked == [ask("measure_at", state.shown.id, NEIGHBOR_PX)]


def test_zoom_and_overlay_keys_change_only_the_view(state: WalkState) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        await driven.press("z")
        _, height_px = get_window(driven)
        assert get_zoom(driven).marks.rings
        await driven.press("plus", "o")
        assert get_window(driven)[1] < height_px and get_zoom(driven).marks == Marks()
        await driven.press(*["minus"] * 6, *["up"] * 5)
        assert get_window(driven)[0][1] == 0
        await driven.press("z")
        assert driven.title == "Walk"

    assert drive(SMALL, script).walk.asked == []


def test_click_beside_the_fruit_on_the_walk_screen_measures(state: WalkState) -> None:
    async def script(driven: AppDriver) -> None:
        # Today's photo is at the side once the scan needs no more views.
        await driven.send(replace(state, fruitlets=state.fruitlets.conclude()))
        await driven.click("#side", (1, 1))

    assert [
        each.method for each in drive(LARGE, script, Appearance(ImageStyle.KITTY)).walk.asked
    ] == ["measure_at"]


def test_a_fruitlet_has_the_same_number_on_every_screen(state: WalkState) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        for keys in ((), ("v",), ("escape", "m")):
            await driven.press(*keys)
            found = re.findall(r"(?:^| )(\d) (\d+)\.0", driven.read("Table"))
            assert found == list(zip("12345", ("13", "12", "11", "10", "9"), strict=True))

    drive(LARGE, script)


def test_keyboard_and_usb_calipers_enter_sizes(state: WalkState) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        await driven.press("m", *"14.x7", "backspace", "2")
        check_golden("calipers-80x24", driven.text)
        await driven.press("enter", *"+013,25mm", "tab", "f", "h", *"1..2", "enter")
        await driven.press("down", *"12", "enter", "enter")

    asked = drive(SMALL, script).walk.asked
    assert asked == [
        enter(14.2),
        enter(13.25),
        enter(Answer.FALLEN),
        enter(Answer.HIDDEN),
        enter(12.0, 2, may_be_tag=True),
        do(finish_calipers),
    ]


@pytest.mark.parametrize(
    ("typed", "expected"),
    [
        ("8,520", enter(8.52)),
        ("01A+0008.52", enter(8.52)),
        ("0.3350 in", enter(8.51, is_from_inches=True)),
        ('.335"', enter(8.51, is_from_inches=True)),
        ("0,3350", enter(8.51, is_from_inches=True)),
        ("0.85 cm", None),
    ],
)
def test_readings_of_usb_calipers(state: WalkState, typed: str, expected: Request | None) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        await driven.press("m", *typed, "enter", "tab")
        assert driven.app.screen.title == "Calipers"

    asked = drive(SMALL, script).walk.asked
    assert asked == ([expected] if expected else [])


def test_only_an_integer_may_be_a_tag(state: WalkState) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(replace(state, tag_id=None, shown=None, learning=True))
        await driven.press("m", *"9.5", "enter", *"17", "enter")

    assert drive(SMALL, script).walk.asked[-2:] == [
        enter(9.5),
        enter(17, may_be_tag=True),
    ]


def test_pasted_readings_count_as_typed_but_sentences_are_no_shortcuts(state: WalkState) -> None:
    async def paste(driven: AppDriver, text: str) -> None:
        driven.app.post_message(Paste(text))
        await driven.settle()

    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        await paste(driven, "run for it")
        await paste(driven, "m")
        await paste(driven, "8.52\r\n9,1 mm\n")
        await driven.click_ring("#photo", "3")
        await paste(driven, "7.5\t")

    asked = drive(LARGE, script).walk.asked
    assert asked == [enter(8.52), enter(9.1), enter(7.5, 3)]
