"""Storage of caliper sizes, fruit names and manual matches, and which of them are current."""

import sqlite3
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.walks.stored import FIRST_DAY, StoredWalk, small_store

from fieldcam.store.clusters import load_block_rows, load_cluster_rows, load_records
from fieldcam.store.connection import fetch_rows
from fieldcam.store.journal import identify, insert
from fieldcam.store.queries.calipers import list_caliper_sizes
from fieldcam.store.queries.history import list_annotations
from fieldcam.store.queries.measurements import (
    PairedMeasurement,
    get_fruit_names,
    list_cluster_visits,
    list_match_annotations,
    list_named_fruitlets,
    pair_measurements,
)
from fieldcam.store.rows.annotations import Decision, FruitletMark, TargetCorrection
from fieldcam.store.rows.fruit import CaliperIdentity, CaliperSize, ManualMatch
from fieldcam.tracking.tracks import AddedFruitlet
from fieldcam.types import Action, Answer, EntryId, FruitletRef, MarkKind
from fieldcam.types import MatchAnnotation as Match


@pytest.fixture
def walk(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path) as store:
        yield StoredWalk(store)


def get_result_id(walk: StoredWalk, capture: EntryId) -> EntryId:
    sql = "SELECT result FROM current_capture WHERE id = ?"
    result: EntryId = fetch_rows(walk.store.database, sql, capture)[0]["result"]
    return result


def size(walk: StoredWalk, fruit: str, diameter_mm: float, tag_id: int = 11) -> CaliperSize:
    return CaliperSize(walk.block, tag_id, FIRST_DAY, fruit, diameter_mm)


def test_latest_daily_size_of_a_fruit_applies(walk: StoredWalk) -> None:
    store = walk.store
    later = CaliperSize(walk.block, 11, FIRST_DAY + timedelta(2), "fl1", 11.0, "sizes.csv")
    store.append(size(walk, "fl1", 9.0), size(walk, "fl2", 8.0), later)
    (again,) = store.append(size(walk, "fl1", 9.5))

    def found() -> list[tuple[str, float]]:
        return [
            (each.fruit, each.diameter_mm)
            for each in list_caliper_sizes(store.database, walk.block)
        ]

    assert found() == [("fl1", 9.5), ("fl2", 8.0), ("fl1", 11.0)]
    store.undo(again)
    assert found() == [("fl1", 9.0), ("fl2", 8.0), ("fl1", 11.0)]
    assert list_caliper_sizes(store.database, walk.block)[2].source == "sizes.csv"


@pytest.mark.parametrize(
    "row",
    [
        CaliperSize("", 11, FIRST_DAY, "fl1", 0.0),
        CaliperSize("", 11, FIRST_DAY, "", 9.0),
        CaliperIdentity("", 1, ""),
        ManualMatch("same", 1, "same", 2),
    ],
    ids=["no size", "no name", "no name of a fruitlet", "one image"],
)
def test_invalid_rows_are_rejected(
    walk: StoredWalk, row: CaliperSize | CaliperIdentity | ManualMatch
) -> None:
    with pytest.raises(sqlite3.IntegrityError, match="CHECK"):
        walk.store.append(row)


NAMES = st.lists(st.tuples(st.integers(0, 2), st.sampled_from("abc"), st.booleans()), max_size=8)


@settings(max_examples=25)
@given(names=NAMES)
def test_fruitlets_and_names_are_one_to_one(
    crowded: StoredWalk, names: list[tuple[int, str, bool]]
) -> None:
    """The store is compared with a simple model of the annotations that were not undone."""
    result = get_result_id(crowded, crowded.accept(crowded.visit(), 11))
    made = [(*each, crowded.store.append(CaliperIdentity(result, *each[:2]))[0]) for each in names]
    standing: list[tuple[int, str]] = []
    for fruitlet, fruit, kept, entry in made:
        if not kept:
            crowded.store.undo(entry)
            continue
        standing.append((fruitlet, fruit))
    expected = {
        fruitlet: fruit
        for place, (fruitlet, fruit) in enumerate(standing)
        if not any(f == fruitlet or name == fruit for f, name in standing[place + 1 :])
    }
    assert get_fruit_names(crowded.store.database, result) == expected


@pytest.fixture(scope="module")
def crowded(tmp_path_factory: pytest.TempPathFactory) -> Iterator[StoredWalk]:
    with small_store(tmp_path_factory.mktemp("data")) as store:
        yield StoredWalk(store)


def test_fruit_is_compared_by_name_and_day(walk: StoredWalk) -> None:
    store, visit = walk.store, walk.visit()
    first, second, bad, other = (walk.accept(visit, tag) for tag in (11, 11, 11, 12))
    store.append(Decision(bad, Action.RETAKE))
    a, b, c, d = (get_result_id(walk, capture) for capture in (first, second, bad, other))
    # In a fake result, fruitlet n is 9 + n mm, and the other cluster's fruitlets have no size.
    store.append(
        CaliperIdentity(a, 0, "fl1"),
        CaliperIdentity(b, 1, "fl1"),
        CaliperIdentity(c, 4, "fl1"),
        CaliperIdentity(a, 2, "fl2"),
        CaliperIdentity(a, 5, "fl3"),
        CaliperIdentity(a, 3, "struck"),
        FruitletMark.on_fruitlet(MarkKind.NOT_A_FRUITLET, a, 3),
        CaliperIdentity(d, 4, "fl1"),
        *(size(walk, fruit, 9.9) for fruit in ("fl1", "fl3", "fl4", "struck")),
        CaliperSize(walk.block, 12, FIRST_DAY, "fl1", 13.1),
    )
    named = list_named_fruitlets(store.database, walk.block)
    assert [(n.tag_id, n.fruit, n.fruitlet, n.diameter_mm) for n in named] == [
        (11, "fl1", 0, 9.0),
        (11, "fl2", 2, 11.0),
        (11, "fl3", 5, None),
        (11, "fl1", 1, 10.0),
        (12, "fl1", 4, 13.0),
    ]
    assert pair_measurements(list_caliper_sizes(store.database, walk.block), named) == (
        PairedMeasurement(11, FIRST_DAY, "fl1", 9.9, 9.5),
        PairedMeasurement(12, FIRST_DAY, "fl1", 13.1, 13.0),
    )


A, B = "one", "other"
MATCHES = {
    "the last": ([(A, 0, B, 1), (A, 0, B, 2)], [(A, 0, B, 2)]),
    "different fruitlets": ([(A, 0, B, 1), (A, 1, B, 2)], [(A, 0, B, 1), (A, 1, B, 2)]),
    "one to one": ([(A, 0, B, 1), (A, 2, B, 1)], [(A, 2, B, 1)]),
    "from the other side": ([(A, 0, B, 1), (B, 1, A, 2)], [(B, 1, A, 2)]),
    "the same from the other side": ([(A, 0, B, 1), (B, 1, A, 0)], [(B, 1, A, 0)]),
    "not there": ([(A, 0, B, 1), (A, 0, B, None)], [(A, 0, B, None)]),
    "not there, from the other side": ([(A, 0, B, 1), (B, 1, A, None)], [(B, 1, A, None)]),
    "there again": ([(B, 1, A, None), (A, 0, B, 1)], [(A, 0, B, 1)]),
    "two not there": (
        [(A, 0, B, None), (A, 1, B, None)],
        [(A, 0, B, None), (A, 1, B, None)],
    ),
}


@pytest.mark.parametrize("annotations, kept", MATCHES.values(), ids=MATCHES)
def test_matches_between_two_captures_are_one_to_one(
    walk: StoredWalk,
    annotations: list[tuple[str, int, str, int | None]],
    kept: list[tuple[str, int, str, int | None]],
) -> None:
    ids = {
        A: get_result_id(walk, walk.accept(walk.visit(), 11)),
        B: get_result_id(walk, walk.accept(walk.visit(2), 11)),
    }

    def row(one: str, fruitlet: int, other: str, partner: int | None) -> ManualMatch:
        return ManualMatch(ids[one], fruitlet, ids[other], partner)

    entries = [walk.store.append(row(*annotation))[0] for annotation in annotations]
    found = list_match_annotations(walk.store.database, ids.values())
    assert found == tuple(row(*annotation).annotation for annotation in kept)
    assert list_match_annotations(walk.store.database, [ids[A]]) == ()
    walk.store.undo(entries[-1])
    assert row(*annotations[0]).annotation in list_match_annotations(
        walk.store.database, ids.values()
    )


def test_later_clock_wins_between_concurrent_devices(
    walk: StoredWalk,
) -> None:
    result = get_result_id(walk, walk.accept(walk.visit(), 11))
    database = walk.store.database
    (known,) = walk.store.append(CaliperIdentity(result, 0, "known to both"))
    (entry,) = fetch_rows(database, "SELECT * FROM entry WHERE id = ?", known)
    other = identify(database, walk.store.folder.path / "other").device
    for device, hour, name in ((other, 12, "late"), (walk.store.identity.device, 10, "early")):
        new = {
            "id": name,
            "device": device,
            "seq": 1_000,
            "logical_time": entry["logical_time"] + 1,
        }
        at = {"at_utc": f"2026-05-21T{hour}:00:00.000000+00:00"}
        insert(database, "entry", {**entry, **new, **at})
        row = {"id": name, "result": result, "fruitlet": 0, "fruit": name}
        insert(database, "fruitlet_name", row)
    assert get_fruit_names(database, result) == {0: "late"}


def test_active_captures_of_each_visit(walk: StoredWalk) -> None:
    store, first, second, third = walk.store, walk.visit(), walk.visit(2), walk.visit(4)
    fewest, early, late = (walk.accept(first, 11, n) for n in (3, 5, 4))
    discarded = walk.accept(first, 11, 6)
    store.append(Decision(discarded, Action.DISCARD))
    walk.take(first, 11)
    later = walk.accept(second, 11, 4)
    result = get_result_id(walk, later)
    store.append(
        TargetCorrection(get_result_id(walk, late), 1),
        FruitletMark.on_fruitlet(MarkKind.NOT_A_FRUITLET, result, 2),
        FruitletMark.on_fruitlet(MarkKind.FALLEN, result, 3),
        FruitletMark.on_fruitlet(MarkKind.KING, result, 0),
        FruitletMark(MarkKind.ADDED_BY_HAND, result=result, diameter_mm=9.0),
        FruitletMark(MarkKind.HIDDEN, visit=second, tag_id=11, count=2),
        FruitletMark(MarkKind.FALLEN, visit=third, tag_id=11, count=3),
    )
    walk.accept(first, 12)
    visits = list_cluster_visits(store.database, walk.block, 11)
    assert list_cluster_visits(store.database, walk.block)[:3] == visits
    assert [visit.tag_id for visit in list_cluster_visits(store.database, walk.block)] == [
        11,
        11,
        11,
        12,
    ]
    assert [[p.capture for p in visit.captures] for visit in visits] == [
        [fewest, early, late],
        [later],
        [],
    ]
    assert [p.cluster for p in visits[0].captures] == [None, None, 1]
    (shown,) = visits[1].captures
    assert (sorted(shown.struck_out), sorted(shown.fallen)) == ([2], [3])
    assert [dict(visit.counts) for visit in visits] == [{}, {Answer.HIDDEN: 2}, {Answer.FALLEN: 3}]
    assert visits[1].added == (AddedFruitlet(result, 9.0),)


def test_cluster_is_tracked_with_its_annotations(walk: StoredWalk) -> None:
    captures = [walk.accept(walk.visit(day), 11, 4) for day in (0, 2)]
    walk.accept(walk.visit(), 12)
    a, b = (get_result_id(walk, capture) for capture in captures)
    annotations = (Match(FruitletRef(a, 0), FruitletRef(b, 1)), Match(FruitletRef(b, 3), None, a))
    walk.store.append(*(ManualMatch.from_annotation(annotation) for annotation in annotations))
    database = walk.store.database
    rows_11 = load_cluster_rows(database, walk.block, 11)
    visits = load_records(database, rows_11).visits
    assert rows_11.matches == annotations
    assert [[view.id for view in visit.views] for visit in visits] == [[a], [b]]
    assert len(visits[1].views[0].result.target) == 4
    assert load_block_rows(database, walk.block) == (
        rows_11,
        load_cluster_rows(database, walk.block, 12),
    )
    assert load_cluster_rows(database, walk.block, 22).visits == ()
    walk.read(captures[1], 11)
    again = load_cluster_rows(database, walk.block, 11)
    assert again != rows_11 and again.matches == ()


def test_fruit_annotations_appear_in_history(walk: StoredWalk) -> None:
    a, b = (walk.accept(walk.visit(day), 11) for day in (0, 2))
    one, other = get_result_id(walk, a), get_result_id(walk, b)
    sayings = (
        size(walk, "fl1", 9.0),
        CaliperIdentity(one, 0, "fl1"),
        ManualMatch(other, 2, one),
    )
    walk.store.append(size(walk, "fl1", 9.0, tag_id=12), *sayings)
    annotations = list_annotations(walk.store.database, walk.block, 11)[-3:]
    assert [annotation.text for annotation in annotations] == [
        "fruitlet fl1: 9.00 mm by caliper on 21 May",
        "a fruitlet is named fl1",
        "a fruitlet is not in another photo",
    ]
    assert [annotation.capture for annotation in annotations] == [None, a, b]
    assert [annotation.other_capture for annotation in annotations] == [None, None, a]
    assert [f"{annotation.day:%d}" for annotation in annotations] == ["21", "21", "23"]
