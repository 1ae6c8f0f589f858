"""The Cluster screen: browsing photos, correcting matches and entering caliper sizes."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

import pytest
from support.screens import LARGE, SMALL, AppDriver, check_golden, drive
from support.walks.stored import FIRST_DAY, StoredWalk, small_store
from textual.widgets import Input

from fieldcam.session.view import WalkView
from fieldcam.store.rows.annotations import Decision, FruitletMark, Note, Skip
from fieldcam.store.rows.fruit import CaliperIdentity, CaliperSize
from fieldcam.tui.screens.cluster_screen import NO_PHOTO, build_match
from fieldcam.tui.text.history import format_agreement
from fieldcam.tui.widgets.scan import FruitletTable
from fieldcam.types import Action, FruitletRef, MarkKind, MatchAnnotation, Presence
from fieldcam.types.commands import (
    AddByHand,
    FinishScan,
    MarkKing,
    MatchFruit,
    NameFruit,
    UndoFruit,
)
from fieldcam.types.scans import FruitletList, ListedFruitlet
from fieldcam.types.state import WalkState

pytestmark = pytest.mark.integration


@dataclass
class Past:
    """A second visit. Tag 11 has a rejected photo, one with five fruitlets and one with four."""

    made: StoredWalk
    state: WalkState
    captures: list[str]
    results: list[str]


@pytest.fixture
def past(tmp_path: Path) -> Iterator[Past]:
    with small_store(tmp_path) as store:
        made, captures, results = StoredWalk(store), [], []
        store.sign_in("Ann")
        for day, count, action in (
            (0, 3, Action.RETAKE),
            (0, 5, Action.ACCEPT),
            (2, 4, Action.ACCEPT),
        ):
            captures.append(made.take(made.visit(day), 11).key)
            results.append(made.read(captures[-1], 11, count))
            store.append(Decision(captures[-1], action))
        made.read(made.take(made.visit(), 12).key, 12)
        store.append(Skip(made.visit(2), 21))
        state = WalkView(store, made.visit(2)).build_state()
        yield Past(made, replace(state, tag_id=11, free_bytes=72 * 10**9), captures, results)


async def open_cluster(driven: AppDriver, state: WalkState) -> None:
    await driven.send(state)
    await driven.press("v")


@pytest.mark.parametrize(
    ("picked", "number", "expected"),
    [
        (1, 1, ("a0", "b5")),
        (1, 3, ("a0", "b6")),
        (1, 2, ("a1", "b5")),
        (2, 3, ("a1", "b6")),
        (3, 2, ("a1", "b6")),
        (3, 4, ("b6", "c7")),
        (1, 0, ("a0", "b")),
        *((a, b, None) for a, b in ((2, 2), (3, 3), (2, 0), (3, 0), (1, 9))),
    ],
)
def test_two_rows_make_a_match(picked: int, number: int, expected: tuple[str, str] | None) -> None:
    """A detection is written as its photo, of which `a` is the earlier visit's, and its ID."""

    def parse(text: str) -> tuple[FruitletRef, ...]:
        return (FruitletRef(text[0], int(text[1])),) if text[1:] else ()

    rows = tuple(
        ListedFruitlet(n, Presence.SIZED, earlier_refs=parse(before), refs=parse(now))
        for n, (before, now) in enumerate([("a0", "b5"), ("a1", ""), ("", "b6"), ("", "c7")], 1)
    )
    match = build_match(FruitletList(rows), rows[picked - 1], number)
    if expected is None:
        assert match is None
    elif number:
        assert match == MatchAnnotation(parse(expected[0])[0], parse(expected[1])[0])
    else:
        assert match == MatchAnnotation(parse(expected[0])[0], None, expected[1])


def test_fruitlet_is_selected_in_either_photo_and_matched_by_one_key(past: Past) -> None:
    async def script(driven: AppDriver) -> None:
        await open_cluster(driven, past.state)
        check_golden("cluster-120x36", driven.text)
        table = driven.app.screen.query_one(FruitletTable)
        assert table.picked_number == 1, "the missing fruitlet comes first"
        await driven.press("4", "9")
        assert "A match needs" in driven.read("#message")
        await driven.click_ring("#before", "5")
        await driven.press("0")
        await driven.click_ring("#now", "2")
        await driven.press("2", "u")

    _, one, other = past.results
    assert drive(LARGE, script).walk.asked == [
        MatchFruit(MatchAnnotation(FruitletRef(one, 4), FruitletRef(other, 1))),
        MatchFruit(MatchAnnotation(FruitletRef(one, 0), None, other)),
        MatchFruit(MatchAnnotation(FruitletRef(one, 3), FruitletRef(other, 3))),
        UndoFruit(11),
    ]


def test_photos_wrap_around_and_marks_apply_to_the_one_shown(past: Past) -> None:
    async def script(driven: AppDriver) -> None:
        await open_cluster(driven, past.state)
        for caption in (", 1 of 3, not used", ", 2 of 3"):
            await driven.press("right")
            assert caption in driven.text
        await driven.click_ring("#now", "3")
        await driven.press("k", "m", *"9.5", "enter", "m", "escape", "enter")
        assert "no unfinished scan" in driven.text
        await driven.press("n", "enter")
        assert "Tag 12" in driven.text and "unfinished" in driven.text

    *marks, finish = drive(SMALL, script).walk.asked
    assert marks == [MarkKing(past.captures[1], 2), AddByHand(past.captures[1], 9.5)]
    assert isinstance(finish, FinishScan) and finish.capture not in (None, *past.captures)


def test_caliper_size_is_validated_and_entered(past: Past) -> None:
    async def script(driven: AppDriver) -> None:
        await open_cluster(driven, past.state)
        await driven.press("c")
        assert "Go to a photo that shows this fruitlet." in driven.text
        await driven.press("down", "c")
        await driven.type("9.x")
        assert "9.x is not a number." in driven.text
        assert driven.app.screen.query(Input).first().has_focus
        await driven.type("9,25")
        await driven.type("fl3")

    assert drive(SMALL, script).walk.asked == [NameFruit(past.captures[2], 3, "fl3", 9.25)]


def test_names_marks_visits_and_changes_are_shown(past: Past) -> None:
    past.made.store.append(
        CaliperIdentity(past.results[1], 1, "fl3"),
        CaliperSize(past.made.block, 11, FIRST_DAY, "fl3", 10.25),
        FruitletMark.on_fruitlet(MarkKind.KING, past.results[1], 1),
        *(Note(f"Note{n}.", past.captures[2]) for n in range(10)),
    )

    async def script(driven: AppDriver) -> None:
        await open_cluster(driven, past.state)
        await driven.press("left")
        assert "king caliper 10.25" in driven.text
        await driven.press("tab")
        assert "May 21 2 5 11.0" in driven.read("#days") and "-0.25 mm" in driven.text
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
        for block in (past.made.block, "another"):
            await driven.press("escape")
            route = replace(past.state.route, block=block, stops=())
            await open_cluster(driven, replace(past.state, tag_id=None, route=route))
            await driven.press("n")
            assert ("Tag 12" in driven.text) is (block != "another")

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
