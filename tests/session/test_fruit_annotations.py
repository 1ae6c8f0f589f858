"""Naming fruitlets, entering caliper sizes and matching fruitlets during a live walk."""

from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest
from support.walks.live import WalkHarness, make_walk_result, open_walk_harness
from support.walks.stored import FIRST_DAY

from fieldcam.store.queries.calipers import list_caliper_sizes
from fieldcam.store.queries.measurements import (
    get_fruit_names,
    list_match_annotations,
)
from fieldcam.types import EntryId, FruitletRef, MatchAnnotation
from fieldcam.types.commands import (
    AddByHand,
    MatchFruit,
    NameFruit,
    UndoLast,
    WriteCommand,
)
from fieldcam.types.events import ConfirmationRequested, Done, Refused
from fieldcam.types.state import DisplayedCapture


@pytest.fixture
def walk(tmp_path: Path) -> Iterator[WalkHarness]:
    with open_walk_harness(tmp_path) as found:
        found.start()
        yield found


def shoot(walk: WalkHarness, tag_id: int = 11) -> tuple[DisplayedCapture, EntryId]:
    """Capture three fruitlets and return the capture and its result ID."""
    shown = walk.shoot(make_walk_result(tag_id, 3)).shown
    assert shown is not None and shown.record.result is not None
    return shown, shown.record.result.id


def second_view(walk: WalkHarness) -> tuple[DisplayedCapture, EntryId]:
    shown = walk.shoot(make_walk_result(11, 4)).shown
    assert shown is not None and shown.record.result is not None
    return shown, shown.record.result.id


def sizes(walk: WalkHarness) -> list[tuple[int, str, float]]:
    found = list_caliper_sizes(walk.made.store.database, walk.made.block)
    assert all(size.day == FIRST_DAY for size in found)
    return [(size.tag_id, size.fruit, size.diameter_mm) for size in found]


@pytest.mark.parametrize("diameter_mm", [0.95, 95.0])
def test_an_implausible_added_diameter_needs_confirmation(
    walk: WalkHarness, diameter_mm: float
) -> None:
    shown, _ = shoot(walk)
    outcome, state = walk.after(AddByHand(shown.id, diameter_mm), ConfirmationRequested)
    assert isinstance(outcome, ConfirmationRequested)
    assert state.shown is not None and state.shown.record == shown.record


def test_fruitlets_are_named_and_measured(walk: WalkHarness) -> None:
    shown, result = shoot(walk)
    name, reported = partial(NameFruit, shown.id), []
    for fruitlet, fruit, size in ((0, " fl 3 ", 9.25), (1, "", 8.5), (2, "", None)):
        done, _ = walk.after(name(fruitlet, fruit, size), Done)
        reported.append(done.message)
    assert reported == [
        "This is fruitlet 3, 9.25 mm by caliper.",
        "This is fruitlet 2, 8.50 mm by caliper.",
        "This is fruitlet 1.",
    ]
    database = walk.made.store.database
    assert get_fruit_names(database, result) == {0: "3", 1: "2", 2: "1"}
    assert sizes(walk) == [(11, "2", 8.5), (11, "3", 9.25)]
    undone, _ = walk.after(UndoLast(), Done)
    assert undone.message == "Undone: the fruit's name on tag 11."
    undone, _ = walk.after(UndoLast(), Done)
    assert undone.message == "Undone: the fruit's name and the caliper size on tag 11."
    assert get_fruit_names(database, result) == {0: "3"}
    again, _ = walk.after(name(0, "", 9.5), Done)
    assert again.message == "This is fruitlet 3, 9.50 mm by caliper."
    assert sizes(walk) == [(11, "3", 9.5)]


def test_duplicate_name_needs_confirmation(walk: WalkHarness) -> None:
    shown, result = shoot(walk)
    name, database = partial(NameFruit, shown.id), walk.made.store.database
    walk.after(name(0, "fl3", 9.25), Done)
    doubt, _ = walk.after(name(1, " 3", 8.5), ConfirmationRequested)
    assert doubt.message == "Another fruitlet is already named 3. Move the name to this one?"
    assert get_fruit_names(database, result) == {0: "3"} and sizes(walk) == [(11, "3", 9.25)]
    walk.after(doubt.confirm, Done)
    assert get_fruit_names(database, result) == {1: "3"} and sizes(walk) == [(11, "3", 8.5)]
    # A second view on the same day shows the same fruit again.
    other, again = second_view(walk)
    walk.after(NameFruit(other.id, 0, "fl3", None), Done)
    assert get_fruit_names(database, again) == {0: "3"}


def test_renaming_fruitlet_needs_confirmation(walk: WalkHarness) -> None:
    shown, result = shoot(walk)
    name, database = partial(NameFruit, shown.id), walk.made.store.database
    walk.after(name(0, "fl3", 9.25), Done)
    walk.after(name(0, "3", 9.0), Done)
    doubt, _ = walk.after(name(0, "fl4", None), ConfirmationRequested)
    assert doubt.message == "This fruitlet is already named 3. Rename it to 4?"
    assert get_fruit_names(database, result) == {0: "3"}
    walk.after(doubt.confirm, Done)
    assert get_fruit_names(database, result) == {0: "4"}


@pytest.mark.parametrize("off_mm, is_suspect", [(2.9, False), (-2.9, False), (50.0, True)])
def test_size_far_from_camera_size_is_confirmed_once(
    walk: WalkHarness, off_mm: float, is_suspect: bool
) -> None:
    shown, _ = shoot(walk)
    summary = shown.record.result
    assert summary is not None
    camera_mm = summary.fruitlets[0].diameter_mm
    assert camera_mm is not None
    entered_mm = camera_mm + off_mm
    command = NameFruit(shown.id, 0, "fl1", entered_mm)
    if not is_suspect:
        walk.after(command, Done)
        return
    doubt, _ = walk.after(command, ConfirmationRequested)
    assert doubt.message == (
        f"The camera measured {camera_mm:.2f} mm. Is the caliper size really {entered_mm:.2f} mm?"
    )
    assert sizes(walk) == []
    walk.after(doubt.confirm, Done)
    assert sizes(walk) == [(11, "1", entered_mm)]


def test_invalid_annotations_are_rejected(walk: WalkHarness) -> None:
    shown, result = shoot(walk)
    name = partial(NameFruit, shown.id)
    _, other = second_view(walk)
    here, gone = FruitletRef(result, 0), FruitletRef(other, 9)
    commands: list[tuple[str, WriteCommand]] = [
        ("The diameter must be between", name(0, "fl1", 0.0)),
        ("The diameter must be between", name(0, "fl1", 101.0)),
        ("The diameter must be between", name(0, "fl1", float("nan"))),
        ("Select a fruitlet", name(9, "fl1", 9.0)),
        ("at most 20 characters", name(0, "x" * 21, 9.0)),
        ("at most 20 characters", name(0, "\x1b", 9.0)),
        ("not been analyzed", NameFruit("no image", 0, "fl1", 9.0)),
        ("Check it again", MatchFruit(MatchAnnotation(here, gone))),
        ("Check it again", MatchFruit(MatchAnnotation(gone, None, result))),
        ("not been analyzed", MatchFruit(MatchAnnotation(here, None, "no image"))),
        ("two different photos", MatchFruit(MatchAnnotation(here, FruitletRef(result, 1)))),
    ]
    for phrase, command in commands:
        refused, _ = walk.after(command, Refused)
        assert phrase in refused.message
    assert sizes(walk) == [] and get_fruit_names(walk.made.store.database, result) == {}


def test_matches_are_kept_until_they_are_undone(walk: WalkHarness) -> None:
    (_, one), (_, other) = shoot(walk), second_view(walk)
    annotations = (
        MatchAnnotation(FruitletRef(one, 0), FruitletRef(other, 2)),
        MatchAnnotation(FruitletRef(other, 1), None, one),
    )
    reported = [walk.after(MatchFruit(annotation), Done)[0].message for annotation in annotations]
    assert reported == ["Matched by hand.", "Unmatched by hand."]
    database = walk.made.store.database
    assert len(list_match_annotations(database, [one, other])) == 2
    undone, _ = walk.after(UndoLast(), Done)
    assert undone.message == "Undone: the match on tag 11."
    (kept,) = list_match_annotations(database, [one, other])
    assert kept == annotations[0]
