"""Reprocessing stores a new result next to the active one, and uses it once activated."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from support.walks.grown import DAYS, START
from support.walks.reanalyzed import NEW, SMALLER_MM, Read, calibrated_field, smaller, threads
from support.walks.stored import small_store

from fieldcam.dataset.forecast import build_block_report, track_clusters
from fieldcam.dataset.reprocess import ReprocessOutcome, activate_results, reprocess_captures
from fieldcam.errors import RemoteUnreachableError, StorageFullError
from fieldcam.growth.warnings import ForecastWarning, WarningCode
from fieldcam.store.clusters import load_block_rows, load_tracks
from fieldcam.store.connection import fetch_rows
from fieldcam.store.folder import DiskSpace
from fieldcam.store.queries.blocks import list_blocks
from fieldcam.store.queries.captures import (
    CaptureResults,
    compute_totals,
    count_analyzed_differently,
    list_captures_as_first_analyzed,
    list_captures_by_config,
)
from fieldcam.store.queries.history import list_cluster_captures
from fieldcam.store.queries.measurements import list_named_fruitlets
from fieldcam.store.queries.walks import find_saved_capture
from fieldcam.store.rows.annotations import FruitletMark
from fieldcam.store.rows.fruit import ManualMatch
from fieldcam.store.store import Store
from fieldcam.types import Expectation, FruitletSummary, MarkKind, SavedCapture

pytestmark = pytest.mark.integration


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Store]:
    with small_store(calibrated_field(tmp_path / "field")) as opened:
        yield opened


def reprocess_all(store: Store, read: Read = smaller) -> list[ReprocessOutcome]:
    missing = [each for each in list_captures_by_config(store.database, NEW) if each.made is None]
    with ThreadPoolExecutor(2) as executor:
        return list(reprocess_captures(store, threads(executor, read), missing))


def sizes(store: Store) -> dict[int, list[float]]:
    """Return the first day's sizes as the growth model sees them."""
    (block,) = list_blocks(store.database)
    found = {}
    for each in load_block_rows(store.database, block.id):
        tracks = load_tracks(store.database, each)
        first = [t.visits[DAYS[0]].sighting.diameter_mm for t in tracks if DAYS[0] in t.visits]
        found[each.tag_id] = sorted(size for size in first if size is not None)
    return found


def get_displayed_fruitlets(store: Store, tag_id: int) -> tuple[FruitletSummary, ...]:
    """Return the fruitlets that the screens show for the first day's capture."""
    (block,) = list_blocks(store.database)
    result = list_cluster_captures(store.database, block.id, tag_id)[0].result
    assert result is not None
    return result.fruitlets


def get_first_capture(store: Store) -> CaptureResults:
    return list_captures_by_config(store.database, NEW)[0]


def test_new_results_are_stored_inactive(store: Store) -> None:
    before = sizes(store), get_displayed_fruitlets(store, 11)
    outcomes = reprocess_all(store)
    assert [each.problem for each in outcomes] == [""] * 4
    assert (sizes(store), get_displayed_fruitlets(store, 11)) == before
    assert len(fetch_rows(store.database, "SELECT id FROM result")) == 8


def test_activated_results_apply_to_growth_and_screens(store: Store) -> None:
    reprocess_all(store)
    assert activate_results(store, list_captures_by_config(store.database, NEW)).captures == 4
    wanted = {tag_id: sorted(mm - SMALLER_MM for mm in START[tag_id][:-1]) for tag_id in START}
    assert sizes(store) == {tag_id: pytest.approx(wanted[tag_id]) for tag_id in START}
    assert [each.diameter_mm for each in get_displayed_fruitlets(store, 11)] == pytest.approx(
        [7.2, 7.7, 8.7]
    )
    assert activate_results(store, list_captures_by_config(store.database, NEW)).captures == 0


def test_earlier_results_can_be_reactivated(store: Store) -> None:
    before = sizes(store), get_displayed_fruitlets(store, 11)
    reprocess_all(store)
    activate_results(store, list_captures_by_config(store.database, NEW))
    back = activate_results(store, list_captures_as_first_analyzed(store.database))
    assert (back.captures, back.transferred) == (4, 0)
    assert (sizes(store), get_displayed_fruitlets(store, 11)) == before


def test_fruitlet_annotations_carry_over(store: Store) -> None:
    first, *_, last = list_captures_by_config(store.database, NEW)
    assert first.result is not None and last.result is not None
    store.append(
        FruitletMark.on_fruitlet(MarkKind.NOT_A_FRUITLET, first.result, 1),
        FruitletMark(MarkKind.ADDED_BY_HAND, first.result, diameter_mm=6.0),
        ManualMatch(first.result, 2, last.result, 0),
        ManualMatch(first.result, 2, last.result),
    )
    reprocess_all(store)
    chosen = activate_results(store, list_captures_by_config(store.database, NEW))
    # One of each capture's four names belongs to a fruitlet that the new result lacks.
    assert chosen.transferred == 4 * 3 + 3
    assert {each.name for each in chosen.unmatched} == {
        f"tag {tag_id} on {day:%d %b %Y}, view 1" for tag_id in START for day in DAYS
    }
    assert [each.living for each in get_displayed_fruitlets(store, 11)] == [True, False, True]
    now = get_first_capture(store).result
    (block,) = list_blocks(store.database)
    named = {
        n.fruitlet: n.fruit
        for n in list_named_fruitlets(store.database, block.id)
        if n.result == now
    }
    assert named == {3: "1", 1: "3"}
    words = fetch_rows(
        store.database, "SELECT * FROM current_fruitlet_match WHERE one_result = ?", now
    )
    assert [(word["one_fruitlet"], word["other_fruitlet"]) for word in words] == [(1, None)]
    activate_results(store, list_captures_as_first_analyzed(store.database))
    activate_results(store, list_captures_by_config(store.database, NEW))
    added = (
        "SELECT sum(count) AS n FROM current_fruitlet_mark WHERE result = ? AND fruitlet IS NULL"
    )
    assert fetch_rows(store.database, added, now)[0]["n"] == 1


def test_failed_capture_blocks_no_others_and_is_retried(store: Store) -> None:
    unlucky = get_first_capture(store)

    def read(setup: object, saved: SavedCapture, expectation: Expectation) -> str:
        if saved.key == unlucky.id:
            raise OSError("a library fell over")
        return smaller(setup, saved, expectation)

    outcomes = reprocess_all(store, read)
    assert len(outcomes) == 4
    assert [(each.capture.id, each.problem) for each in outcomes if each.problem] == [
        (unlucky.id, "It ended: a library fell over.")
    ]
    assert fetch_rows(store.database, "SELECT id FROM analysis_failure") == []
    assert [each.capture.id for each in reprocess_all(store)] == [unlucky.id]
    assert reprocess_all(store) == []


def test_capture_with_missing_file_is_reported(store: Store) -> None:
    saved = find_saved_capture(store.database, get_first_capture(store).id)
    assert saved is not None
    saved.left.unlink()

    def read(setup: object, pair: SavedCapture, expectation: Expectation) -> str:
        pair.left.read_bytes()
        return smaller(setup, pair, expectation)

    problems = [each.problem for each in reprocess_all(store, read) if each.problem]
    assert len(problems) == 1


def test_lost_compute_cluster_ends_run_and_keeps_results(store: Store) -> None:
    unlucky = list_captures_by_config(store.database, NEW)[-1].id

    def read(setup: object, saved: SavedCapture, expectation: Expectation) -> str:
        if saved.key == unlucky:
            raise RemoteUnreachableError("The cluster was lost.")
        return smaller(setup, saved, expectation)

    with pytest.raises(RemoteUnreachableError):
        reprocess_all(store, read)
    assert len(reprocess_all(store)) < 4


def test_disk_reserve_for_captures_is_respected(
    store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(store, "space", DiskSpace(store.folder.path, needed=1 << 62))
    with pytest.raises(StorageFullError):
        reprocess_all(store)
    assert store.space.reserve_bytes > 0
    assert len(fetch_rows(store.database, "SELECT id FROM result")) == 4


def test_invalid_worker_response_is_reported(store: Store) -> None:
    outcomes = reprocess_all(store, lambda *_: "{}")
    assert {each.problem for each in outcomes} == {"The data is not a stored result."}


def test_expectations_do_not_depend_on_order(store: Store) -> None:
    expected: dict[str, Expectation] = {}

    def read(setup: object, saved: SavedCapture, expectation: Expectation) -> str:
        expected[saved.key] = expectation
        return smaller(setup, saved, expectation)

    reprocess_all(store, read)
    of_captures = [expected[each.id] for each in list_captures_by_config(store.database, NEW)]
    assert of_captures == [Expectation(11), Expectation(12)] * 2


def test_block_with_mixed_configurations_gives_warning(store: Store) -> None:
    (block,) = list_blocks(store.database)
    reprocess_all(store)
    assert count_analyzed_differently(store.database, block.id) == 0
    images = list_captures_by_config(store.database, NEW)
    activate_results(store, images[:1])
    assert count_analyzed_differently(store.database, block.id) == 1
    known = tuple(track_clusters(store.database, load_block_rows(store.database, block.id), {}))
    found = build_block_report(store.database, block.id, known)
    assert ForecastWarning(WarningCode.ANALYZED_DIFFERENTLY, value=1) in found.warnings
    activate_results(store, images)
    assert count_analyzed_differently(store.database, block.id) == 0


def test_results_are_compared_in_aggregate(store: Store) -> None:
    reprocess_all(store)
    images = list_captures_by_config(store.database, NEW)
    before = compute_totals(store.database, [each.result for each in images if each.result])
    after = compute_totals(store.database, [each.made for each in images if each.made])
    assert (before.accept, before.sized, after.accept, after.sized) == (4, 16, 4, 12)
    assert before.mean_mm is not None and after.mean_mm is not None
    assert compute_totals(store.database, []).mean_mm is None
