"""The Cluster screen: browsing photos, correcting matches and entering caliper sizes."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

import pytest
from support.factories.states import SEASON
from support.requests import apply, by_number, do, on
from support.screens import LARGE, SMALL, AppDriver, check_golden, drive
from support.walks.stored import FIRST_DAY, StoredWalk, small_store
from textual.widgets import Input

from fieldcam.season.commands.checks import Pick
from fieldcam.season.commands.fruitlets import add_by_hand, enter_size, mark_king, match
from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.undo import undo_in_cluster
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal.events import (
    Calipered,
    CalipersFinished,
    Kept,
    KingChosen,
    PhotoNoted,
    Skipped,
)
from fieldcam.types import DetectionRef
from fieldcam.ui.tui.screens.cluster_screen import NO_PHOTO
from fieldcam.ui.tui.text.history import format_agreement
from fieldcam.ui.tui.widgets.scan import FruitletTable

pytestmark = pytest.mark.integration


@dataclass
class Past:
    """A second visit. Tag 11 has a rejected photo, one with five fruitlets and one with four."""

    made: StoredWalk
    state: WalkState
    captures: list[str]


@pytest.fixture
def past(tmp_path: Path) -> Iterator[Past]:
    with small_store(tmp_path) as store:
        made, captures = StoredWalk(store), []
        store.operator = "Ann"
        for day, count in (0, 3), (0, 5), (2, 4):
            captures.append(made.take(made.visit(day), 11).key)
            made.read(captures[-1], 11, count)
        made.discard(captures[0])
        store.append(*map(Kept, captures[1:]))
        made.read(made.take(made.visit(), 12).key, 12)
        store.append(Skipped(made.visit(2), 21))
        state = OpenVisit(store, made.visit(2)).build_state()
        yield Past(made, replace(state, tag_id=11, free_bytes=72 * 10**9), captures)


async def open_cluster(driven: AppDriver, state: WalkState) -> None:
    await driven.send(state)
    await driven.press("v")


def test_fruitlet_is_selected_in_either_photo_and_matched_by_one_key(past: Past) -> None:
    async def script(driven: AppDriver) -> None:
        await open_cluster(driven, past.state)
        check_golden("cluster-120x36", driven.text)
        table = driven.app.screen.query_one(FruitletTable)
        assert table.picked_number == 1, "the missing fruitlet comes first"
        await driven.press("4")
        await driven.click_ring("#before", "5")
        await driven.press("0")
        await driven.click_ring("#now", "2")
        await driven.press("2", "u")

    assert by_number(drive(LARGE, script).walk.asked) == [
        do(match, 1, 4),
        do(match, 5, 0),
        do(match, 2, 2),
        do(undo_in_cluster, 11),
    ]


def test_photos_wrap_around_and_marks_apply_to_the_one_shown(past: Past) -> None:
    async def script(driven: AppDriver) -> None:
        await open_cluster(driven, past.state)
        for caption in (", 1 of 3, not used", ", 2 of 3"):
            await driven.press("right")
            assert caption in driven.text
        await driven.click_ring("#now", "3")
        await driven.press("k", "m", *"9.5", "enter", "m", "escape", "n")
        assert "Tag 12" in driven.text

    assert drive(SMALL, script).walk.asked == [
        do(mark_king, Pick(11, FIRST_DAY, 3, DetectionRef(past.captures[1], 2))),
        do(add_by_hand, Pick(11, FIRST_DAY, 6), 9.5),
    ]


def test_caliper_size_is_validated_and_entered(past: Past) -> None:
    async def script(driven: AppDriver) -> None:
        await open_cluster(driven, past.state)
        await driven.press("down", "c")
        await driven.type("9.x")
        assert "9.x is not a number." in driven.text
        assert driven.app.screen.query(Input).first().has_focus
        await driven.type("9,25")
        await driven.type("7")

    assert by_number(drive(SMALL, script).walk.asked) == [do(enter_size, 2, 7, 9.25)]


def test_names_marks_visits_and_changes_are_shown(past: Past) -> None:
    visit = OpenVisit(past.made.store, past.made.visit(2))
    for request in (
        on(4, enter_size, 4, 10.25, tag_id=11, day=FIRST_DAY),
        on(4, mark_king, tag_id=11, day=FIRST_DAY),
    ):
        apply(visit, request)
    past.made.store.append(*(PhotoNoted(past.captures[2], f"Note{n}.") for n in range(10)))
    state = replace(past.state, season=past.made.season)

    async def script(driven: AppDriver) -> None:
        await open_cluster(driven, state)
        await driven.press("left")
        assert "king camera 10.00" in driven.text and "10.2 hand" in driven.read("#fruitlets")
        await driven.press("tab")
        assert "May 21 2 5 11.1" in driven.read("#days") and "-0.25 mm" in driven.text
        await driven.press("tab")
        assert "Ann, photo 3" in driven.text and "Note9." in driven.text
        await driven.press("pagedown")
        assert "Note9." not in driven.text and "Note0." in driven.text

    drive(SMALL, script)


def test_cluster_without_a_photo_and_block_without_a_route(past: Past) -> None:
    async def script(driven: AppDriver) -> None:
        await open_cluster(driven, replace(past.state, tag_id=21))
        await driven.press("left", "down", *"1fzkcm")
        assert driven.title == "Cluster" and driven.read("#message") == NO_PHOTO
        for season in (past.state.season, SEASON):
            await driven.press("escape")
            route = replace(past.state.route, stops=())
            await open_cluster(driven, replace(past.state, season=season, tag_id=None, route=route))
            await driven.press("n")
            assert ("Tag" in driven.read("TopBar")) is (season is not SEASON)

    assert not drive(SMALL, script).walk.asked


@pytest.mark.parametrize(
    "found, phrase",
    [
        ([], ""),
        (
            [(8.1, 8.0)],
            "Camera minus caliper, 1 fruitlet: +0.10 mm (19 more needed to be reliable)",
        ),
        (
            [(7.88 + sign * 0.2437, 8.0) for sign in (-1, 1) * 10],
            "Camera minus caliper, 20 fruitlets: -0.12 mm, SD 0.25, 95% -0.61 to +0.37",
        ),
    ],
)
def test_agreement_line_text(found: list[tuple[float, float]], phrase: str) -> None:
    assert format_agreement(found) == phrase
    assert len(phrase) <= 78


def test_mark_is_shown_on_a_cluster_without_photos(past: Past) -> None:
    at = past.made.visit(2), 22
    past.made.store.append(
        Calipered(*at, number=1, diameter_mm=9.0), CalipersFinished(*at), KingChosen(*at, number=1)
    )

    async def script(driven: AppDriver) -> None:
        await open_cluster(driven, replace(past.state, season=past.made.season, tag_id=22))
        assert "king" in driven.read("#fruitlets")

    drive(SMALL, script)


def test_visit_without_photos_can_be_shown_and_corrected(past: Past) -> None:
    visit = past.made.visit(-3)
    past.made.store.append(
        Calipered(visit, 11, number=1, diameter_mm=6.6), CalipersFinished(visit, 11)
    )
    state = replace(past.state, season=past.made.season)

    async def script(driven: AppDriver) -> None:
        await open_cluster(driven, state)
        await driven.press("right")
        assert "6.6 hand" in driven.read("#fruitlets")
        await driven.press("c")
        await driven.type("6.8")
        await driven.press("enter")

    (request,) = (each for each in drive(SMALL, script).walk.asked if each.method == "do")
    assert request == do(enter_size, Pick(11, past.made.season.days[visit], 1), 1, 6.8)
