"""Reanalysis of stored captures with other networks or settings, and switching results.

New results are stored for comparison only. A run can therefore be interrupted at any time, and a
block never mixes two configurations. Choosing other results makes the tracker propose new lists,
which keep people's corrections, and choosing the former ones again restores the former lists.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, wait
from contextlib import suppress
from dataclasses import dataclass, replace

from fieldcam._version import __version__
from fieldcam.errors import FieldcamError, RemoteError, StorageError, WorkerStoppedError
from fieldcam.season.queries.calibration import LatestCalibration
from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import Capture, group_by_analysis
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import Store
from fieldcam.tracking.tracks import View, find_refs
from fieldcam.types import DataKind, Settings, Status
from fieldcam.worker.batch import Pool
from fieldcam.worker.submission import plan_analysis
from fieldcam.workflows.reprocessing.changes import ListChange, compare_lists

QUEUE_DEPTH = 2
"""The number of captures submitted per worker, so that none is idle."""
STALL_TIMEOUT_S = 600.0
"""A pool that returns no result for this long is considered dead."""


@dataclass(frozen=True, slots=True)
class AnalysisConfig:
    """An analysis configuration. Results with the same configuration are comparable."""

    models: Mapping[str, str]
    """The SHA-256 of each network by role."""
    settings: Settings
    software_version: str = __version__

    def has_produced(self, result: events.Analyzed) -> bool:
        """Return whether a result is of this configuration."""
        config = self.software_version, self.settings.method, self.settings.stereo, {**self.models}
        return (result.software_version, result.method, result.stereo, result.models) == config


@dataclass(frozen=True, slots=True)
class Candidate:
    """A capture, with the result that could replace its current one."""

    season: StoredSeason
    capture: Capture
    new_result: events.Analyzed | None
    """None if it has no such result yet."""


def list_candidates(
    seasons: Iterable[StoredSeason], config: AnalysisConfig | None
) -> list[Candidate]:
    """Return each capture with its newest result of `config`, or its original one for None."""
    return [
        Candidate(season, capture, find_result(capture, config))
        for season in seasons
        for capture in season.captures.values()
    ]


def find_result(capture: Capture, config: AnalysisConfig | None) -> events.Analyzed | None:
    """Return a capture's newest result of a configuration or, for None, its original one.

    If its calibration was corrected, the original result is the one that the correction made.
    """
    corrected = capture.correction.result if capture.correction else None
    for result in reversed(capture.results):
        is_original = not result.is_comparison or result.file.name == corrected
        if config.has_produced(result) if config else is_original:
            return result
    return None


@dataclass(frozen=True, slots=True)
class ReprocessOutcome:
    """The outcome of reanalyzing one capture."""

    candidate: Candidate
    """The capture, with its new result if there is one."""
    problem: str = ""


def reprocess_captures(
    store: Store, pool: Pool, candidates: Sequence[Candidate]
) -> Iterator[ReprocessOutcome]:
    """Reanalyze captures in parallel, yielding outcomes as they finish. Failures are skipped.

    Raises:
        StorageError: If results cannot be stored.
        RemoteError: If the pool is lost.
    """
    calibration = LatestCalibration(store) if store.folder.kind is DataKind.FIELD else None
    by_capture = {candidate.capture: candidate for candidate in candidates}
    waiting: dict[Future[object], list[Candidate]] = {}
    for captures in group_by_analysis(by_capture):
        group = [by_capture[capture] for capture in captures]
        try:
            request = plan_analysis(group[0].season, group[0].capture, calibration)
            waiting[pool.submit(request.saved, request.expectation)] = group
        except FieldcamError as error:
            yield from (ReprocessOutcome(candidate, str(error)) for candidate in group)
        if len(waiting) >= pool.size * QUEUE_DEPTH:
            yield from _collect_finished(store, pool, waiting)
    while waiting:
        yield from _collect_finished(store, pool, waiting)


def _collect_finished(
    store: Store, pool: Pool, waiting: dict[Future[object], list[Candidate]]
) -> Iterator[ReprocessOutcome]:
    """Wait for at least one analysis in `waiting`, and yield the finished outcomes.

    Finished entries are removed from `waiting`.

    Raises:
        WorkerStoppedError: If nothing finishes within `STALL_TIMEOUT_S`.
    """
    done, _ = wait(waiting, STALL_TIMEOUT_S, FIRST_COMPLETED)
    if not done:
        raise WorkerStoppedError(
            f"No result has arrived for {STALL_TIMEOUT_S / 60:.0f} minutes.",
            "The results so far are saved. Run the same command again.",
        )
    lost = None
    for future in done:
        group = waiting.pop(future)
        try:
            result = pool.outcome(future)
        except RemoteError as error:
            lost = error  # Store the other finished results first.
        except FieldcamError as error:
            yield from (ReprocessOutcome(candidate, error.message) for candidate in group)
        else:
            store.space.check()  # The remaining space is needed for captures.
            duration_ms = result.decoded.timing_ms.get("total", 0.0)
            capture = group[0].capture
            store.save_result(
                capture.id,
                result,
                duration_ms,
                is_comparison=True,
                correction=capture.correction_name,
            )
            for candidate in group:
                new_result = store.load_capture(candidate.capture.id).results[-1]
                yield ReprocessOutcome(replace(candidate, new_result=new_result))
    if lost is not None:
        raise lost


@dataclass(frozen=True, slots=True)
class Activation:
    """The outcome of switching captures to their reprocessed results."""

    captures: int = 0
    unmatched: tuple[Capture, ...] = ()
    """The captures with a correction to a fruit that the new result lacks. It is kept."""


def activate_results(store: Store, candidates: Sequence[Candidate]) -> Activation:
    """Make each capture's `new_result` result its current one, all in one transaction.

    Raises:
        CorruptResultError: If one of those results is unreadable. Nothing is changed.
    """
    activation = preview_activation(candidates)
    chosen = _choose_results(candidates)
    for season in chosen:
        store.save_lists(season)  # Going back must find the lists as they are now.
    store.transact(lambda: [store.append(*choices) for choices in chosen.values()])
    return activation


def preview_activation(candidates: Sequence[Candidate]) -> Activation:
    """Return or raise what `activate_results` would, without changing anything."""
    changing = _select_changing(candidates)
    unmatched = tuple(
        candidate.capture
        for candidate, result in changing
        if has_lost_fruit(candidate.season, candidate.capture, result)
    )
    return Activation(len(changing), unmatched)


def preview_results(store: Store, candidates: Sequence[Candidate]) -> list[ListChange]:
    """Return the changes that `activate_results` would make in the lists."""
    return [
        change
        for season, choices in _choose_results(candidates).items()
        for change in compare_lists(season, store.preview(season.block.id, *choices))
    ]


def _select_changing(candidates: Sequence[Candidate]) -> list[tuple[Candidate, events.Analyzed]]:
    new = ((candidate, candidate.new_result) for candidate in candidates)
    return [(k, result) for k, result in new if result and result != k.capture.result]


def _choose_results(
    candidates: Sequence[Candidate],
) -> dict[StoredSeason, list[events.ResultChosen]]:
    chosen: dict[StoredSeason, list[events.ResultChosen]] = {}
    for candidate, result in _select_changing(candidates):
        event = events.ResultChosen(candidate.capture.id, result.file.name)
        chosen.setdefault(candidate.season, []).append(event)
    return chosen


def has_lost_fruit(season: StoredSeason, capture: Capture, result: events.Analyzed) -> bool:
    """Return whether a result lacks a fruit that a person has listed or removed.

    Raises:
        CorruptResultError: If the result is unreadable.
    """
    if capture.tag_id is None:
        return False
    scan = season.get_scan(capture.tag_id, capture.day)
    pixels = list(scan.checked.removed_pixels)
    for row in scan.checked.rows:
        pixels += row.pixels
    view = View(
        capture.id,
        season.load_result(result),
        warp=capture.warp,
        correction=capture.correction_name,
    )
    named = [pixel for pixel in pixels if pixel[0] == capture.id]
    return len(find_refs([view.with_list(scan.checked)], named)) < len(named)


@dataclass(frozen=True, slots=True)
class ResultTotals:
    """Totals over a set of results, without the operator's corrections."""

    verdicts: Counter[Status]
    sizes_mm: list[float]
    """The diameters in each result's own choice of cluster."""


def compute_totals(results: Iterable[tuple[StoredSeason, events.Analyzed]]) -> ResultTotals:
    """Count the verdicts of results, and collect the sizes of those that are readable."""
    totals = ResultTotals(Counter(), [])
    for season, result in results:
        totals.verdicts[result.status] += 1
        with suppress(StorageError):
            totals.sizes_mm.extend(
                filter(
                    None, (fruitlet.diameter_mm for fruitlet in season.load_result(result).target)
                )
            )
    return totals
