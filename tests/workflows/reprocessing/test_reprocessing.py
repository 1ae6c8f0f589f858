"""Reprocessing stores a new result next to the active one, and uses it once activated."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from support.requests import apply, do, on, on_list, one_more
from support.walks.grown import DAYS, START
from support.walks.reanalyzed import NEW, SMALLER_MM, Read, calibrated_field, smaller, threads
from support.walks.stored import StoredWalk, list_events, small_store

from fieldcam.errors import RemoteUnreachableError, StorageFullError
from fieldcam.growth.warnings import WarningCode
from fieldcam.season.commands.checks import remove, reopen
from fieldcam.season.commands.navigation import go_to
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.forecast import forecast_block, load_clusters
from fieldcam.storage.journal.events import AnalysisFailure, Analyzed
from fieldcam.storage.store.folder import DiskSpace
from fieldcam.storage.store.store import Store
from fieldcam.types import Expectation, SavedCapture, Status
from fieldcam.workflows.reprocessing.reanalysis import (
    AnalysisConfig,
    Candidate,
    ReprocessOutcome,
    activate_results,
    compute_totals,
    list_candidates,
    reprocess_captures,
)

pytestmark = pytest.mark.integration


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Store]:
    with small_store(calibrated_field(tmp_path / "field")) as opened:
        yield opened


def list_all(store: Store, config: AnalysisConfig | None = NEW) -> list[Candidate]:
    return list_candidates(store.iter_seasons(), config)


def reprocess_all(store: Store, read: Read = smaller) -> list[ReprocessOutcome]:
    missing = [each for each in list_all(store) if each.new_result is None]
    with ThreadPoolExecutor(2) as executor:
        return list(reprocess_captures(store, threads(executor, read), missing))


def sizes(store: Store) -> dict[int, list[float]]:
    """Return the first day's sizes by number, as the screens and the growth model see them."""
    clusters = load_clusters(store.choose_season("North")).items()
    return {k: [e.diameter_mm or 0 for e in own.by_day[DAYS[0]].fruitlets] for k, own in clusters}


def test_new_results_are_stored_inactive(store: Store) -> None:
    before = sizes(store)
    outcomes = reprocess_all(store)
    assert [each.problem for each in outcomes] == [""] * 4
    assert sizes(store) == before
    assert len(list_events(store.choose_season("North"), Analyzed)) == 8


def test_activated_results_apply_to_growth_and_screens(store: Store) -> None:
    reprocess_all(store)
    assert activate_results(store, list_all(store)).captures == 4
    # The new results lack the last fruitlet, which stays on its confirmed list without a size.
    wanted = {tag_id: [*(mm - SMALLER_MM for mm in START[tag_id][:-1]), 0] for tag_id in START}
    assert sizes(store) == {tag_id: pytest.approx(wanted[tag_id]) for tag_id in START}
    assert activate_results(store, list_all(store)).captures == 0


def test_earlier_results_can_be_reactivated(store: Store) -> None:
    before = sizes(store)
    reprocess_all(store)
    activate_results(store, list_all(store))
    back = activate_results(store, list_all(store, None))
    assert (back.captures, back.unmatched) == (4, ())
    assert sizes(store) == before


def test_fruitlet_annotations_carry_over(store: Store) -> None:
    visit = OpenVisit(store, StoredWalk(store).visit())
    for request in (do(go_to, 11), on_list(reopen), on(2, remove), one_more()):
        apply(visit, request)
    reprocess_all(store)
    for config in (NEW, None, NEW):
        activation = activate_results(store, list_all(store, config))
    # Each capture had a confirmed number 4, which the new results lack.
    assert len(activation.unmatched) == 4
    rows = [(e.number, e.diameter_mm) for e in visit.now.load_list(11).fruitlets]
    assert rows == [(1, 8.7), (3, 7.2), (4, None), (5, None)]
    assert visit.now.load_list(11).needs_check  # No analysis takes a stored list's member away.


def test_failed_capture_blocks_no_others_and_is_retried(store: Store) -> None:
    unlucky = list_all(store)[0].capture

    def read(setup: object, saved: SavedCapture, expectation: Expectation) -> bytes:
        if saved.key == unlucky.id:
            raise OSError("a library fell over")
        return smaller(setup, saved, expectation)

    outcomes = reprocess_all(store, read)
    assert len(outcomes) == 4
    assert [(each.candidate.capture.id, each.problem) for each in outcomes if each.problem] == [
        (unlucky.id, "It ended: a library fell over.")
    ]
    assert list_events(store.choose_season("North"), AnalysisFailure) == []
    assert [each.candidate.capture.id for each in reprocess_all(store)] == [unlucky.id]
    assert reprocess_all(store) == []


def test_capture_with_missing_file_is_reported(store: Store) -> None:
    first = list_all(store)[0]
    first.season.locate_files(first.capture).left.unlink()

    def read(setup: object, pair: SavedCapture, expectation: Expectation) -> bytes:
        pair.left.read_bytes()
        return smaller(setup, pair, expectation)

    problems = [each.problem for each in reprocess_all(store, read) if each.problem]
    assert len(problems) == 1


def test_lost_compute_cluster_ends_run_and_keeps_results(store: Store) -> None:
    unlucky = list_all(store)[-1].capture.id

    def read(setup: object, saved: SavedCapture, expectation: Expectation) -> bytes:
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
    assert len(list_events(store.choose_season("North"), Analyzed)) == 4


def test_invalid_worker_response_is_reported(store: Store) -> None:
    outcomes = reprocess_all(store, lambda *_: b"{}")
    assert {each.problem for each in outcomes} == {"The stored result is corrupted."}


def test_expectations_do_not_depend_on_order(store: Store) -> None:
    expected: dict[str, Expectation] = {}

    def read(setup: object, saved: SavedCapture, expectation: Expectation) -> bytes:
        expected[saved.key] = expectation
        return smaller(setup, saved, expectation)

    reprocess_all(store, read)
    of_captures = [expected[each.capture.id] for each in list_all(store)]
    assert of_captures == [Expectation(11), Expectation(12)] * 2


def test_block_with_mixed_configurations_gives_warning(store: Store) -> None:
    def list_counts() -> list[float | None]:
        warnings = forecast_block(store.choose_season("North")).report.warnings
        return [each.value for each in warnings if each.code is WarningCode.ANALYZED_DIFFERENTLY]

    reprocess_all(store)
    assert list_counts() == []
    activate_results(store, list_all(store)[:1])
    assert list_counts() == [1]
    activate_results(store, list_all(store))
    assert list_counts() == []


def test_results_are_compared_in_aggregate(store: Store) -> None:
    reprocess_all(store)
    totals = [
        compute_totals(
            (each.season, each.new_result) for each in list_all(store, config) if each.new_result
        )
        for config in (None, NEW)
    ]
    assert [(each.verdicts[Status.ACCEPT], len(each.sizes_mm)) for each in totals] == [
        (4, 16),
        (4, 12),
    ]
