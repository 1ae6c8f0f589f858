"""Pictures read again get a reading beside the one that counts, and it counts once that is said."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from walks.grown import DAYS, START
from walks.reread import NEW, SMALLER_MM, Read, calibrated_field, smaller, threads
from walks.stored import small_store

from fieldcam.errors import RemoteUnreachable, StorageFull
from fieldcam.session.over_days.block_growth import block_outlook, known_clusters
from fieldcam.session.over_days.choosing import let_count
from fieldcam.session.over_days.growing import block_rows, tracks_of, visits_read
from fieldcam.session.over_days.reprocessing import Reread, read_beside
from fieldcam.store.connection import rows
from fieldcam.store.queries.blocks import blocks
from fieldcam.store.queries.calipers import named_fruitlets
from fieldcam.store.queries.history import cluster_history
from fieldcam.store.queries.recipes import (
    ReadPicture,
    pictures_as_first_read,
    pictures_by,
    read_otherwise,
    totals,
)
from fieldcam.store.queries.resuming import saved_capture
from fieldcam.store.rows.fruit import AssociationWord
from fieldcam.store.rows.judgements import FruitletMark
from fieldcam.store.space import Space
from fieldcam.store.store import Store
from fieldcam.values import Expectation, FruitletSeen, MarkKind, SavedCapture


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Store]:
    with small_store(calibrated_field(tmp_path / "field")) as opened:
        yield opened


def read_all(store: Store, read: Read = smaller) -> list[Reread]:
    missing = [each for each in pictures_by(store.database, NEW) if each.made is None]
    with ThreadPoolExecutor(2) as executor:
        return list(read_beside(store, threads(executor, read), missing))


def sizes(store: Store) -> dict[int, list[float]]:
    """What growth takes of the first day."""
    (block,) = blocks(store.database)
    found = {}
    for each in block_rows(store.database, block.id):
        tracks = tracks_of(each, visits_read(store.database, each))
        first = [t.visits[DAYS[0]].sighting.diameter_mm for t in tracks if DAYS[0] in t.visits]
        found[each.tag_id] = sorted(size for size in first if size is not None)
    return found


def seen(store: Store, tag_id: int) -> tuple[FruitletSeen, ...]:
    """What screens show of the first day's picture."""
    (block,) = blocks(store.database)
    reading = cluster_history(store.database, block.id, tag_id)[0].result
    assert reading is not None
    return reading.fruitlets


def first_picture(store: Store) -> ReadPicture:
    return pictures_by(store.database, NEW)[0]


def test_new_readings_stand_beside_those_that_count(store: Store) -> None:
    before = sizes(store), seen(store, 11)
    outcomes = read_all(store)
    assert [each.problem for each in outcomes] == [""] * 4
    assert (sizes(store), seen(store, 11)) == before
    assert len(rows(store.database, "SELECT id FROM result")) == 8


def test_they_count_for_growth_and_screens_once_that_is_said(store: Store) -> None:
    read_all(store)
    assert let_count(store, pictures_by(store.database, NEW)).pictures == 4
    wanted = {tag_id: sorted(mm - SMALLER_MM for mm in START[tag_id][:-1]) for tag_id in START}
    assert sizes(store) == {tag_id: pytest.approx(wanted[tag_id]) for tag_id in START}
    assert [each.diameter_mm for each in seen(store, 11)] == pytest.approx([7.2, 7.7, 8.7])
    assert let_count(store, pictures_by(store.database, NEW)).pictures == 0


def test_the_earlier_ones_count_again_as_they_were(store: Store) -> None:
    before = sizes(store), seen(store, 11)
    read_all(store)
    let_count(store, pictures_by(store.database, NEW))
    back = let_count(store, pictures_as_first_read(store.database))
    assert (back.pictures, back.carried) == (4, 0)
    assert (sizes(store), seen(store, 11)) == before


def test_words_on_fruitlets_go_along(store: Store) -> None:
    first, *_, last = pictures_by(store.database, NEW)
    assert first.result is not None and last.result is not None
    store.append(
        FruitletMark.on_fruitlet(MarkKind.NOT_A_FRUITLET, first.result, 1),
        FruitletMark(MarkKind.ADDED_BY_HAND, first.result, diameter_mm=6.0),
        AssociationWord(first.result, 2, last.result, 0),
        AssociationWord(first.result, 2, last.result),
    )
    read_all(store)
    chosen = let_count(store, pictures_by(store.database, NEW))
    # Of each picture's four names one is of the fruitlet that the new reading does not show.
    assert chosen.carried == 4 * 3 + 3
    assert {each.name for each in chosen.left} == {
        f"tag {tag_id} on {day:%d %b %Y}, view 1" for tag_id in START for day in DAYS
    }
    assert [each.living for each in seen(store, 11)] == [True, False, True]
    now = first_picture(store).result
    (block,) = blocks(store.database)
    named = {
        n.fruitlet: n.fruit for n in named_fruitlets(store.database, block.id) if n.result == now
    }
    assert named == {3: "1", 1: "3"}
    words = rows(store.database, "SELECT * FROM current_fruitlet_match WHERE one_result = ?", now)
    assert [(word["one_fruitlet"], word["other_fruitlet"]) for word in words] == [(1, None)]
    let_count(store, pictures_as_first_read(store.database))
    let_count(store, pictures_by(store.database, NEW))
    added = (
        "SELECT sum(count) AS n FROM current_fruitlet_mark WHERE result = ? AND fruitlet IS NULL"
    )
    assert rows(store.database, added, now)[0]["n"] == 1


def test_a_picture_that_fails_stops_no_other_and_is_tried_again(store: Store) -> None:
    unlucky = first_picture(store)

    def read(setup: object, saved: SavedCapture, expectation: Expectation) -> str:
        if saved.key == unlucky.id:
            raise OSError("a library fell over")
        return smaller(setup, saved, expectation)

    outcomes = read_all(store, read)
    assert len(outcomes) == 4
    assert [(each.picture.id, each.problem) for each in outcomes if each.problem] == [
        (unlucky.id, "It ended: a library fell over.")
    ]
    assert rows(store.database, "SELECT id FROM analysis_failure") == []
    assert [each.picture.id for each in read_all(store)] == [unlucky.id]
    assert read_all(store) == []


def test_a_picture_whose_file_is_gone_is_named(store: Store) -> None:
    saved = saved_capture(store.database, first_picture(store).id)
    assert saved is not None
    saved.left.unlink()

    def read(setup: object, pair: SavedCapture, expectation: Expectation) -> str:
        pair.left.read_bytes()
        return smaller(setup, pair, expectation)

    problems = [each.problem for each in read_all(store, read) if each.problem]
    assert len(problems) == 1


def test_a_lost_cluster_ends_the_run_and_keeps_what_was_read(store: Store) -> None:
    unlucky = pictures_by(store.database, NEW)[-1].id

    def read(setup: object, saved: SavedCapture, expectation: Expectation) -> str:
        if saved.key == unlucky:
            raise RemoteUnreachable("The cluster was lost.")
        return smaller(setup, saved, expectation)

    with pytest.raises(RemoteUnreachable):
        read_all(store, read)
    assert len(read_all(store)) < 4


def test_the_room_for_pictures_is_left_to_them(
    store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(store, "space", Space(store.folder.path, needed=1 << 62))
    with pytest.raises(StorageFull):
        read_all(store)
    assert store.space.reserve_bytes > 0
    assert len(rows(store.database, "SELECT id FROM result")) == 4


def test_an_answer_that_is_no_reading_is_a_problem(store: Store) -> None:
    outcomes = read_all(store, lambda *_: "{}")
    assert {each.problem for each in outcomes} == {"This is no stored reading."}


def test_what_is_expected_does_not_depend_on_the_order(store: Store) -> None:
    expected: dict[str, Expectation] = {}

    def read(setup: object, saved: SavedCapture, expectation: Expectation) -> str:
        expected[saved.key] = expectation
        return smaller(setup, saved, expectation)

    read_all(store, read)
    of_pictures = [expected[each.id] for each in pictures_by(store.database, NEW)]
    assert of_pictures == [
        Expectation(11), Expectation(12), Expectation(11, 4), Expectation(12, 4)
    ]  # fmt: skip


def test_a_block_that_was_read_in_two_ways_is_warned_of(store: Store) -> None:
    (block,) = blocks(store.database)
    read_all(store)
    assert read_otherwise(store.database, block.id) == 0
    pictures = pictures_by(store.database, NEW)
    let_count(store, pictures[:1])
    assert read_otherwise(store.database, block.id) == 1
    known = tuple(known_clusters(store.database, block_rows(store.database, block.id), {}))
    found = block_outlook(store.database, block.id, known)
    (text,) = (each.text for each in found.warnings if each.code == "read_otherwise")
    assert "(1 picture)" in text
    let_count(store, pictures)
    assert read_otherwise(store.database, block.id) == 0


def test_readings_are_compared_as_a_whole(store: Store) -> None:
    read_all(store)
    pictures = pictures_by(store.database, NEW)
    before = totals(store.database, [each.result for each in pictures if each.result])
    after = totals(store.database, [each.made for each in pictures if each.made])
    assert (before.accept, before.sized, after.accept, after.sized) == (4, 16, 4, 12)
    assert before.mean_mm is not None and after.mean_mm is not None
    assert totals(store.database, []).mean_mm is None
