"""The strip: which views it shows, and where the screens show it."""

import threading
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.clusters import later, ring
from support.factories.results import made_fruitlet
from support.factories.states import live_frame, with_step
from support.requests import CONFIRM, apply, keep_hidden, on
from support.screens import LARGE, SMALL, AppDriver, drive
from support.walks.revisited import LEAF, TAG, TURNED, Revisited, revisited, without

from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.best_views import VisitComparison, load_comparison, rank_view
from fieldcam.season.queries.decoder import load_rectified_region
from fieldcam.season.queries.strips import load_tiles
from fieldcam.storage.journal.events import Calipered, CalipersFinished
from fieldcam.types import Answer, ImageU8, Region, SavedCapture
from fieldcam.types.aiming import Guide
from fieldcam.types.fruitlet_lists import NextStep
from fieldcam.ui.terminal.appearance import Appearance, ImageStyle
from fieldcam.ui.terminal.capabilities import LINK
from fieldcam.ui.tui.widgets.basic import KeyFooter
from fieldcam.ui.tui.widgets.pictures import Picture
from fieldcam.ui.views.sketch import LiveSketch, PhotoSketch

pytestmark = pytest.mark.integration
PIXELS = Appearance(ImageStyle.KITTY)
NUMBERS = [1, 2, 3, 4, 5, 6]
MISSING = 3
"""The number of the fruitlet that `without` removes."""


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Revisited]:
    with revisited(tmp_path) as made:
        yield made


@pytest.fixture
def done(cluster: Revisited) -> WalkState:
    cluster.photograph(cluster.visit, later(ring()), TURNED)
    return with_step(cluster.state, NextStep.DONE)


@pytest.fixture
def asking(cluster: Revisited) -> WalkState:
    cluster.photograph(cluster.visit, without(later(ring())), LEAF)
    return with_step(cluster.state, NextStep.CONFIRM)


def compare(state: WalkState) -> VisitComparison:
    return load_comparison(state.season, TAG, state.day, state.fruitlets)


def list_notes(comparison: VisitComparison, number: int) -> list[str]:
    tiles = load_tiles(comparison)
    return [tiles[each].note for each in comparison.visits if each.row.number == number]


def get_sketch(driven: AppDriver, picture: str) -> object:
    return driven.app.screen.query_one(picture, Picture).sketch


def test_best_view_has_a_size_and_is_least_occluded() -> None:
    whole = replace(made_fruitlet(0, (100.0, 100.0), 9.0), visible_fraction=0.95, score=0.9)
    occluded = replace(whole, visible_fraction=0.6)
    faint = replace(whole, score=0.4)
    unsized = replace(whole, diameter_mm=None, visible_fraction=1.0, score=1.0)
    assert rank_view(whole) > rank_view(occluded) > rank_view(faint) > rank_view(unsized)


def test_each_fruitlet_is_shown_from_a_view_that_has_it(cluster: Revisited) -> None:
    full = cluster.photograph(cluster.visit, later(ring()), TURNED)
    cluster.photograph(cluster.visit, without(later(ring())), replace(LEAF, orbit_deg=30), 2)
    comparison = compare(cluster.state)
    view = comparison.pairs[MISSING - 1].now.view
    assert view is not None and view.files.key == full
    for pair in comparison.pairs:
        assert pair.before and pair.before.view and pair.before.view.files.key == cluster.first
    for each in comparison.visits:
        assert each.view is not None
        drawn_mm = each.view.outline.minor_px / each.view.px_per_mm
        assert drawn_mm == pytest.approx(each.row.diameter_mm, rel=0.05)


def test_first_visit_has_nothing_to_compare_with(cluster: Revisited) -> None:
    season = cluster.made.season
    day = season.captures[cluster.first].day
    comparison = load_comparison(season, TAG, day, season.load_list(TAG, day))
    assert comparison.day_before is None and len(comparison.visits) == len(NUMBERS)


@pytest.mark.parametrize(("answer", "has_place"), [(Answer.HIDDEN, True), (Answer.FALLEN, False)])
def test_missing_fruitlet_is_shown_as_it_was(
    cluster: Revisited, asking: WalkState, answer: Answer, has_place: bool
) -> None:
    visit = OpenVisit(cluster.made.store, cluster.visit)
    apply(visit, on(MISSING, keep_hidden) if answer is Answer.HIDDEN else CONFIRM)
    comparison = compare(cluster.state)
    assert list_notes(comparison, MISSING) == ["", str(answer)]
    assert (comparison.pairs[MISSING - 1].now.view is not None) is has_place


def test_caliper_visit_is_drawn_to_scale_and_hides_no_older_photo(cluster: Revisited) -> None:
    between = cluster.made.visit(2), TAG
    sizes = [Calipered(*between, number=n, diameter_mm=9.0) for n in (*NUMBERS, 7)]
    cluster.made.store.append(*sizes, CalipersFinished(*between))
    cluster.photograph(cluster.visit, later(ring()), TURNED)
    comparison = compare(cluster.state)
    assert list_notes(comparison, 1)[0] == "May 21"
    by_hand = comparison.pairs[-1].before
    assert by_hand is not None
    tile = load_tiles(comparison)[by_hand]
    assert tile.note == "hand" and tile.image is None
    assert tile.ring is not None and tile.ring.outline.minor_px / tile.px_per_mm == 9.0


def test_lost_photo_spoils_only_its_own_tiles(cluster: Revisited, done: WalkState) -> None:
    path = done.season.locate_files(done.season.captures[cluster.first]).left
    path.unlink()
    assert list_notes(compare(done), 1) == ["file missing", ""]
    path.write_bytes(b"not an image")
    assert list_notes(compare(done), 1) == ["unreadable", ""]


@pytest.mark.parametrize(("size", "numbers"), [(SMALL, [1]), (LARGE, [1, 2])])
def test_close_ups_are_one_step_from_the_check(
    done: WalkState, size: tuple[int, int], numbers: list[int]
) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(done)
        await driven.press("i")
        assert list(driven.get_drawn("#check-picture").cards) == numbers
        at_night = driven.get_drawn("#check-picture").pixels
        await driven.press("d")
        assert driven.get_drawn("#check-picture").pixels not in (None, at_night)
        await driven.click_card("#check-picture", numbers[-1])
        assert isinstance(get_sketch(driven, "#check-picture"), PhotoSketch)
        assert driven.read("#headline") == f"? NUMBER {numbers[-1]}"

    drive(size, script, PIXELS, menu_keys={"d": "theme"})


def test_route_and_check_screens_show_the_strip(done: WalkState) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(done)
        await driven.press("o")
        assert list(driven.get_drawn("#photo").cards) == NUMBERS
        await driven.press("right")
        assert not driven.get_drawn("#photo").cards
        await driven.press("left", "c")
        await driven.resize(SMALL)
        footer = driven.app.screen.query_one(KeyFooter)
        assert len(str(footer.content)) <= footer.size.width
        await driven.press("i", "right", "right", "right")
        await driven.click_card("#check-picture", 4)
        assert driven.read("#headline") == "? NUMBER 4"

    drive(LARGE, script, PIXELS, menu_keys={})


@pytest.mark.parametrize("look", [Appearance(ImageStyle.BLOCKS), PIXELS], ids=["text", "slow"])
def test_table_and_diagram_stay_without_pixels(
    done: WalkState, look: Appearance, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(LINK, "is_slow", True)

    async def script(driven: AppDriver) -> None:
        await driven.send(done)
        assert len(driven.get_drawn("#check-picture").placed) == len(NUMBERS)
        assert driven.app.screen.query_one("#checked") in driven.visible

    drive(SMALL, script, look)


def test_no_close_up_is_read_on_the_ui_thread(
    done: WalkState, monkeypatch: pytest.MonkeyPatch
) -> None:
    threads = set[threading.Thread]()

    def load(files: SavedCapture, region: Region) -> ImageU8:
        threads.add(threading.current_thread())
        return load_rectified_region(files, region)

    async def script(driven: AppDriver) -> None:
        await driven.send(done)
        await driven.press("o", "c", "i")

    for module in "season.queries.strips", "ui.views.sketch":
        monkeypatch.setattr(f"fieldcam.{module}.load_rectified_region", load)
    drive(LARGE, script, PIXELS, menu_keys={})
    assert threads and threading.current_thread() not in threads


def test_live_view_is_coarse_until_the_last_view_is_analyzed(done: WalkState) -> None:
    async def script(driven: AppDriver) -> None:
        state = with_step(done, NextStep.LEFT)
        steps = (Guide.HOLD, 0), (Guide.CIRCLE, 0), (Guide.NOTHING, 3), (Guide.NOTHING, 0)
        found = []
        for guide, waiting in steps:
            await driven.send(replace(state, waiting=waiting), live_frame(guide, TAG))
            sketch = get_sketch(driven, "#main")
            assert isinstance(sketch, LiveSketch)
            found.append(sketch.is_coarse)
        assert found == [False, True, True, False]

    drive(LARGE, script, PIXELS)
