"""Reanalysis of stored captures with other networks or settings, and switching results.

New results are stored as inactive. A run can therefore be interrupted at any time, and a block
never mixes two configurations. Activating the new results carries the fruitlets' numbers and
the operator's annotations over by mask overlap.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, wait
from dataclasses import dataclass, field, replace

from sqlite_utils import Database

from fieldcam.errors import FieldcamError, RemoteError, StorageError, WorkerStoppedError
from fieldcam.session.actions.context import learn_cluster
from fieldcam.session.calibration import LatestCalibration
from fieldcam.session.results import store_inactive_result
from fieldcam.session.view import WalkView
from fieldcam.store.captures import fetch_result, fetch_verified_document
from fieldcam.store.clusters import build_label_rows, load_cluster_rows
from fieldcam.store.folder import check_not_offloaded
from fieldcam.store.queries.captures import (
    CaptureResults,
    get_referenced_results,
    get_row,
    iter_result_annotations,
    list_results,
    was_followed,
)
from fieldcam.store.queries.teamwork import find_current_copies, iter_late_changes
from fieldcam.store.queries.walks import find_saved_capture
from fieldcam.store.rows.annotations import FruitletMark, Note, TargetCorrection, Undo
from fieldcam.store.rows.base import EntryReason, Row, from_columns, to_columns
from fieldcam.store.rows.fruit import FruitletLabel, ManualMatch
from fieldcam.store.rows.registry import RESULT_COLUMNS
from fieldcam.store.store import Store
from fieldcam.types import AnalysisResult, DataKind, EntryId, Expectation, SavedCapture
from fieldcam.types.serialization import parse_result
from fieldcam.worker.batch import Pool

QUEUE_DEPTH = 2
"""The number of captures submitted per worker, so that none is idle."""
STALL_TIMEOUT_S = 600.0
"""A pool that returns no result for this long is considered dead."""
MIN_IOU = 0.3
"""The mask overlap at which an annotation is transferred."""


@dataclass(frozen=True, slots=True)
class ReprocessOutcome:
    """The outcome of reanalyzing one capture."""

    capture: CaptureResults
    """The capture, with its new result if there is one."""
    problem: str = ""


def reprocess_captures(
    store: Store, pool: Pool, captures: Sequence[CaptureResults]
) -> Iterator[ReprocessOutcome]:
    """Reanalyze captures in parallel, yielding outcomes as they finish. Failures are skipped.

    Raises:
        StorageError: If results cannot be stored.
        RemoteError: If the pool is lost.
    """
    calibration = LatestCalibration(store) if store.folder.kind is DataKind.FIELD else None
    waiting: dict[Future[str], CaptureResults] = {}
    for capture in captures:
        try:
            saved = _prepare_capture(store, calibration, capture)
            is_followed = was_followed(store.database, capture.id)
            expected = Expectation(capture.tag_id, is_followed=is_followed)
            waiting[pool.submit(saved, expected)] = capture
        except FieldcamError as error:
            yield ReprocessOutcome(capture, str(error))
        if len(waiting) >= pool.size * QUEUE_DEPTH:
            yield from _collect_finished(store, pool, waiting)
    while waiting:
        yield from _collect_finished(store, pool, waiting)


def _prepare_capture(
    store: Store, calibration: LatestCalibration | None, capture: CaptureResults
) -> SavedCapture:
    """Return a capture's stored files with a calibration, ready for reanalysis.

    Raises an error if its images are only on a remote or no calibration is available.
    """
    saved = find_saved_capture(store.database, capture.id)
    assert saved is not None  # It was just listed.
    check_not_offloaded(saved.left, saved.right)
    completed = saved if calibration is None else calibration.attach_to(saved)
    if completed is None:
        assert calibration is not None
        raise StorageError(calibration.problem)
    return completed


def _collect_finished(
    store: Store, pool: Pool, waiting: dict[Future[str], CaptureResults]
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
    for each in done:
        capture = waiting.pop(each)
        try:
            result = pool.outcome(each)
        except RemoteError as error:
            lost = error  # Store the other finished results first.
        except FieldcamError as error:
            yield ReprocessOutcome(capture, error.message)
        else:
            yield ReprocessOutcome(
                replace(capture, made=store_inactive_result(store, capture.id, result))
            )
    if lost is not None:
        raise lost


def match_by_overlap(before: AnalysisResult, after: AnalysisResult) -> dict[int, int]:
    """Map fruitlet IDs between two results of one capture by mask overlap, omitting unmatched."""
    found = {}
    for fruitlet in before.fruitlets:
        best = max(after.fruitlets, key=lambda f: f.mask.iou(fruitlet.mask), default=None)
        if best is not None and best.mask.iou(fruitlet.mask) >= MIN_IOU:
            found[fruitlet.id] = best.id
    return found


def find_matching_cluster(
    before: AnalysisResult, after: AnalysisResult, id_map: Mapping[int, int], cluster: int
) -> int | None:
    """Return the ID of the cluster in `after` that corresponds to `cluster` in `before`.

    This is the one with the most of its fruitlets, or None if there is none. `id_map` maps fruitlet
    IDs in `before` to those in `after`.
    """
    own = (f.id for f in before.fruitlets if f.cluster == cluster)
    wanted = {id_map[k] for k in own if k in id_map}
    clusters = [f.cluster for f in after.fruitlets if f.id in wanted and f.cluster is not None]
    return max(set(clusters), key=clusters.count, default=None)


@dataclass(frozen=True, slots=True)
class TransferredAnnotations:
    """Annotations transferred to new results."""

    rows: tuple[Row, ...] = ()
    """The rows to write, excluding those that the new results already have."""
    unmatched: tuple[EntryId, ...] = ()
    """The old results with an annotation on a fruitlet that the new result lacks."""


def transfer_annotations(
    database: Database, moves: Mapping[EntryId, EntryId]
) -> TransferredAnnotations:
    """Build copies of the active annotations on old results that refer to the new ones.

    `moves` maps the ID of each old result to the ID of the result that replaces it.

    Raises:
        CorruptResultError: If a result cannot be loaded.
    """
    known = Counter(iter_result_annotations(database, moves.values()))
    mapper = _AnnotationMapper(database, moves)
    found, left = [], []
    for annotation in iter_result_annotations(database, moves):
        moved = mapper.transfer(annotation)
        if moved is None and isinstance(annotation, FruitletLabel):
            continue  # The fruitlet keeps its number through its other detections.
        if moved is None:
            left += [
                result_id for result_id in get_referenced_results(annotation) if result_id in moves
            ]
        elif known[moved]:
            known[moved] -= 1
        else:
            found.append(moved)
    return TransferredAnnotations(tuple(found), tuple(dict.fromkeys(left)))


@dataclass(frozen=True, slots=True)
class _AnnotationMapper:
    """A mapper of annotations to new results, which compares two results only when needed."""

    database: Database
    moves: Mapping[EntryId, EntryId]
    _compared: dict[EntryId, _ResultPair] = field(default_factory=dict)

    def transfer(self, annotation: Row) -> Row | None:
        """Return the transferred annotation, or None if the new result lacks its subject."""
        try:
            return self._transfer(annotation)
        except KeyError:
            return None

    def _transfer(self, annotation: Row) -> Row:
        """Rewrite an annotation for the new result, raising KeyError if its subject is gone."""
        match annotation:
            case TargetCorrection(result_id, cluster):
                return TargetCorrection(
                    self.moves[result_id], self._compare(result_id).map_cluster(cluster)
                )
            case ManualMatch(one, one_fruitlet, other, other_fruitlet):
                return ManualMatch(
                    *self._map_fruitlet(one, one_fruitlet),
                    self.moves.get(other, other),
                    None
                    if other_fruitlet is None
                    else self._map_fruitlet(other, other_fruitlet)[1],
                )
            case FruitletMark(result=str(result_id), fruitlet=None):
                return replace(annotation, result=self.moves[result_id])
            case _:
                values = to_columns(annotation)
                result_id, fruitlet = self._map_fruitlet(values["result"], values["fruitlet"])
                return replace(annotation, **{"result": result_id, "fruitlet": fruitlet})

    def _map_fruitlet(self, result_id: EntryId, fruitlet: int) -> tuple[EntryId, int]:
        if result_id not in self.moves:
            return result_id, fruitlet
        return self.moves[result_id], self._compare(result_id).id_map[fruitlet]

    def _compare(self, result_id: EntryId) -> _ResultPair:
        """Return an old result, its replacement and their fruitlet ID mapping, with caching."""
        if result_id not in self._compared:
            before = fetch_result(self.database, result_id)
            after = fetch_result(self.database, self.moves[result_id])
            self._compared[result_id] = _ResultPair(before, after, match_by_overlap(before, after))
        return self._compared[result_id]


@dataclass(frozen=True, slots=True, eq=False)
class _ResultPair:
    """Two results of the same capture."""

    before: AnalysisResult
    after: AnalysisResult
    id_map: Mapping[int, int]
    """The fruitlet IDs in `after` by those in `before`."""

    def map_cluster(self, before: int) -> int:
        """Return the matching cluster in `after`, raising KeyError if there is none."""
        found = find_matching_cluster(self.before, self.after, self.id_map, before)
        if found is None:
            raise KeyError(before)
        return found


@dataclass(frozen=True, slots=True)
class Activation:
    """The changes made by activating other results."""

    captures: int = 0
    transferred: int = 0
    """The number of annotations transferred to the new results."""
    unmatched: tuple[CaptureResults, ...] = ()
    """The captures with an annotation on a fruitlet that the new result lacks."""


def activate_results(store: Store, captures: Sequence[CaptureResults]) -> Activation:
    """Make each capture's `made` (reanalyzed) result its active one.

    The annotations are transferred to it. This is one transaction, so no forecast mixes old and new
    results.

    Raises:
        CorruptResultError: If a result cannot be loaded.
    """
    return store.transact(_activate, store, captures)


def _activate(store: Store, captures: Sequence[CaptureResults]) -> Activation:
    """Switch the active results and transfer their annotations within a transaction."""
    changed = {p.made: p for p in captures if p.made is not None and p.made != p.result}
    moves = {p.result: made for made, p in changed.items() if p.result is not None}
    _store_numbers(store, changed.values())
    transferred = transfer_annotations(store.database, moves)
    chosen = {p.id: made for made, p in changed.items()}
    store.append(
        *_iter_undo_rows(store.database, chosen), *transferred.rows, why=EntryReason.ACTIVATED
    )
    for made, capture in changed.items():
        if capture.result is None and capture.visit is not None:
            # A capture's first result may show a new tag.
            result = parse_result(fetch_verified_document(store.database, made))
            store.append(*learn_cluster(WalkView(store, capture.visit), capture.id, result))
    left = tuple(p for p in changed.values() if p.result in transferred.unmatched)
    annotations = sum(not isinstance(row, FruitletLabel) for row in transferred.rows)
    return Activation(len(changed), annotations, left)


def _store_numbers(store: Store, captures: Iterable[CaptureResults]) -> None:
    """Store the numbers of these captures' clusters that an earlier version only computed."""
    database = store.database
    clusters = {
        (get_row(database, "current_visit", each.visit)["block"], each.tag_id)
        for each in captures
        if each.visit is not None and each.tag_id is not None
    }
    for block, tag_id in sorted(clusters):
        store.append(*build_label_rows(database, load_cluster_rows(database, block, tag_id)))


def _iter_undo_rows(database: Database, chosen: Mapping[EntryId, EntryId]) -> Iterator[Undo]:
    """Yield the rows that activate the chosen results and revoke all later ones.

    `chosen` maps capture IDs to result IDs. An `Undo` row with `undone=False` restores a result.
    """
    passed = set()
    for each in list_results(database, chosen):
        wanted = each.id == chosen[each.capture]
        if wanted:
            passed.add(each.capture)
        if each.stands != wanted and each.capture in passed:
            yield Undo(each.id, undone=not wanted)


def transfer_late_annotations(store: Store) -> tuple[int, int]:
    """Apply the corrections that were made on results which another device had already replaced.

    Call this after rows have arrived. Each correction, and each undo of one, is transferred once.

    Returns:
        The number of corrections that were transferred, and the number that cannot be, because the
        new result lacks their fruitlet.
    """
    return store.transact(_transfer_late, store)


def _transfer_late(store: Store) -> tuple[int, int]:
    database, transferred, unmatched = store.database, 0, 0
    for kind, columns in RESULT_COLUMNS.items():
        for late in iter_late_changes(database, kind, columns):
            moves = {late[column]: late[f"current_{column}"] for column in columns}
            moves = {old: new for old, new in moves.items() if old != new}
            moved = _AnnotationMapper(database, moves).transfer(from_columns(kind, late))
            if moved is None:
                unmatched += late["is_active"] and kind is not FruitletLabel
                continue
            copies = find_current_copies(database, moved, columns[0])
            # A note records that the change was handled, even if nothing had to be written.
            written: list[Row] = [Note(EntryReason.TRANSFERRED, late["change"])]
            if late["is_active"] and not copies:
                written.append(moved)
            elif not late["is_active"] and copies:
                written.append(Undo(copies[-1]))
            store.append(*written, why=EntryReason.TRANSFERRED)
            transferred += (len(written) - 1) * (kind is not FruitletLabel)
    return transferred, unmatched
