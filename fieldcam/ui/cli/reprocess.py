"""`fieldcam reprocess`: reanalysis of stored captures with other networks or calibrations."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import asdict, dataclass, replace
from datetime import date
from pathlib import Path
from shlex import quote
from statistics import mean
from typing import TYPE_CHECKING, Annotated, Any

from cyclopts import Parameter

from fieldcam._util.command_line import Json, PositiveCount, Switch, make_exclusive
from fieldcam._util.cores import allocate_batch
from fieldcam._util.text import format_count, format_optional, format_table
from fieldcam.errors import InputError
from fieldcam.storage.journal.entries import REPROCESS_OPERATOR
from fieldcam.types import Matcher, Method, ReasonCode, Settings, Status
from fieldcam.ui.cli.common import load_verified_models
from fieldcam.ui.cli.console import emit, emit_either, emit_json, narrate, show_analysis_progress
from fieldcam.ui.cli.options import DataFolder, Day, ModelFolder, Name, SizingMethod, Stereo

if TYPE_CHECKING:
    from fieldcam.storage.store.seasons import StoredSeason
    from fieldcam.storage.store.store import Store
    from fieldcam.types.state import WorkerConfig
    from fieldcam.worker.batch import Pool
    from fieldcam.workflows.reprocessing.changes import ListChange
    from fieldcam.workflows.reprocessing.reanalysis import (
        Activation,
        AnalysisConfig,
        Candidate,
        ReprocessOutcome,
        ResultTotals,
    )
    from fieldcam.workflows.reprocessing.recalibration import CalibrationChange, Recalibration

INACTIVE_MESSAGE = (
    "The new results are stored but inactive, so growth and the screens are unchanged."
    " Run the same command with --use to activate them."
)
ACTIVATED_MESSAGE = (
    "The new results are now active for growth and all screens. The earlier ones are"
    " kept, and `fieldcam reprocess --back` reactivates them. Future photos are analyzed"
    " with the networks that `fieldcam models list` shows."
)
ALREADY_ACTIVE_MESSAGE = "These results are already active."
REVERTED_MESSAGE = "The original results from walks and imports are active again."
ALREADY_ORIGINAL_MESSAGE = "The original results from walks and imports are already active."
SHOWN_LISTS = 10

_WHICH_RESULTS = make_exclusive()
_WHICH_CHANGE = make_exclusive()
_WHERE = make_exclusive()


@dataclass(frozen=True, slots=True)
class _RunSummary:
    """The outcome of a run."""

    captures: int
    analyzed: int
    """The number analyzed in this run. The others have a result from an earlier one."""
    problems: tuple[ReprocessOutcome, ...]
    before: ResultTotals
    """The totals over the captures that have both results, as for `after`."""
    after: ResultTotals
    lists: Sequence[ListChange]
    """The lists that the new results change, or would change."""
    activation: Activation
    """What activating the new results did, or would do."""
    is_in_use: bool


def reprocess(
    *,
    block: Name | None = None,
    day: Annotated[Day | None, Parameter(name="--date")] = None,
    calibration: Annotated[Path | None, _WHICH_CHANGE] = None,
    undo: Annotated[Switch, _WHICH_CHANGE] = False,
    models: ModelFolder = None,
    method: SizingMethod = Method.DEFAULT,
    stereo: Stereo = Matcher.RAFT,
    use: Annotated[Switch, _WHICH_RESULTS] = False,
    back: Annotated[Switch, _WHICH_RESULTS] = False,
    workers: Annotated[PositiveCount | None, _WHERE] = None,
    scheduler: Annotated[str | None, _WHERE] = None,
    as_json: Json = False,
    data: DataFolder = None,
) -> None:
    """Reanalyze stored photos with other networks, settings or calibrations.

    Args:
        block: A stored block (default: all).
        day: The visit whose calibration is corrected.
        calibration: The right calibration for that visit's photos. It takes effect at once.
        undo: Undo the latest correction of that visit's calibration.
        use: Activate the new results everywhere; otherwise they are only stored.
        back: Reactivate the original results without analyzing anything.
        workers: The number of local processes (default: one per core, as memory allows).
        scheduler: The address of a Dask scheduler, such as `tcp://office:8786`.
    """
    from fieldcam.storage.store.folder import resolve_data_path
    from fieldcam.storage.store.tables import open_with_tables
    from fieldcam.types.state import WorkerConfig
    from fieldcam.workflows.reprocessing.reanalysis import AnalysisConfig

    is_correction = calibration is not None or undo
    if is_correction and (block is None or day is None):
        raise InputError("A calibration is corrected for one visit.", "Give --block and --date.")
    if is_correction and back:
        raise InputError("--back does not change a calibration.", "Use --undo alone for that.")
    if day is not None and not is_correction:
        raise InputError("--date is only for --calibration and --undo.", "Leave it out.")
    with open_with_tables(resolve_data_path(data)) as store:
        store.operator = REPROCESS_OPERATOR
        if back:
            _revert(store, block, as_json)
            return
        networks = load_verified_models(data, models)
        config = AnalysisConfig(networks.hashes, Settings(method, stereo))
        setup = WorkerConfig(None, config.settings, store.folder.path, models)
        if day is not None:
            season = store.choose_season(block)
            if calibration is None:
                _undo_correction(store, season, day, setup, as_json)
                return
            from fieldcam.workflows.reprocessing.recalibration import plan_recalibration

            plan = plan_recalibration(store, season, day, calibration)
            problems = _analyze_visit(
                store, plan, config, _open_pool(store, setup, workers, scheduler)
            )
            _correct(store, plan, config, setup, problems, as_json)
            return
        pending = [
            candidate
            for candidate in _list_candidates(store, block, config)
            if candidate.new_result is None
        ]
        outcomes = _analyze(store, pending, _open_pool(store, setup, workers, scheduler))
        done = _finish_run(store, _list_candidates(store, block, config), outcomes, use)
        if as_json:
            narrate(networks.notice)
            emit_json(_summary_to_dict(done))
        else:
            emit("\n".join([*_format_summary(done), "", networks.notice]))


def _list_candidates(
    store: Store, block: str | None, config: AnalysisConfig | None
) -> list[Candidate]:
    from fieldcam.workflows.reprocessing.reanalysis import list_candidates

    return list_candidates([store.choose_season(block)] if block else store.iter_seasons(), config)


def _revert(store: Store, block: str | None, as_json: bool) -> None:
    """Make each capture's original analysis result active again and print what changed."""
    from fieldcam.workflows.reprocessing.reanalysis import activate_results

    activation = activate_results(store, _list_candidates(store, block, None))
    if as_json:
        unmatched = [capture.name for capture in activation.unmatched]
        emit_json({"changed": activation.captures, "unmatched": unmatched})
    else:
        changed = f"Photos whose active result changed: {activation.captures}."
        emit(
            "\n".join(
                [REVERTED_MESSAGE, changed, *_format_unmatched(activation)]
                if activation.captures
                else [ALREADY_ORIGINAL_MESSAGE]
            )
        )


def _finish_run(
    store: Store, captures: list[Candidate], outcomes: Sequence[ReprocessOutcome], use: bool
) -> _RunSummary:
    """Summarize a run, and make its results the active ones if `use` is true."""
    from fieldcam.workflows.reprocessing.reanalysis import (
        activate_results,
        compute_totals,
        preview_activation,
        preview_results,
    )

    both = [
        (candidate.season, candidate.capture.result, candidate.new_result)
        for candidate in captures
        if candidate.capture.result and candidate.new_result
    ]
    problems = tuple(outcome for outcome in outcomes if outcome.problem)
    return _RunSummary(
        captures=len(captures),
        analyzed=len(outcomes) - len(problems),
        problems=problems,
        before=compute_totals((season, before) for season, before, _ in both),
        after=compute_totals((season, after) for season, _, after in both),
        lists=preview_results(store, captures),
        activation=activate_results(store, captures) if use else preview_activation(captures),
        is_in_use=use,
    )


def _open_pool(
    store: Store, setup: WorkerConfig, workers: int | None, scheduler: str | None
) -> AbstractContextManager[Pool]:
    """Return the Dask `scheduler`'s pool or else local processes, which start when entered."""
    from fieldcam.worker.batch import dask_pool, local_pool

    if scheduler is not None:
        return dask_pool(setup, scheduler)
    log = store.folder.path / "logs" / "reprocess.log"
    allocation = allocate_batch(workers)
    return local_pool(replace(setup, threads=allocation.threads), allocation.workers, log)


def _analyze(
    store: Store, pending: Sequence[Candidate], workers: AbstractContextManager[Pool]
) -> list[ReprocessOutcome]:
    from fieldcam.workflows.reprocessing.reanalysis import reprocess_captures

    if not pending:
        return []
    with workers as pool:
        return list(show_analysis_progress(reprocess_captures(store, pool, pending), len(pending)))


def _analyze_visit(
    store: Store, plan: Recalibration, config: AnalysisConfig, workers: AbstractContextManager[Pool]
) -> list[ReprocessOutcome]:
    """Analyze the captures that lack a result with the new calibration; return the failures."""
    from fieldcam.workflows.reprocessing.recalibration import try_calibration

    def list_pending() -> list[Candidate]:
        return [
            candidate
            for candidate in plan.list_candidates(store, config)
            if candidate.new_result is None
        ]

    if not (pending := list_pending()):
        return []
    with workers as pool:
        if len(pending) == len(plan.captures):
            narrate("Trying the calibration on a few photos.")
            try_calibration(store, pool, pending)
        outcomes = _analyze(store, list_pending(), nullcontext(pool))
    return [outcome for outcome in outcomes if outcome.problem]


def _correct(
    store: Store,
    plan: Recalibration,
    config: AnalysisConfig,
    setup: WorkerConfig,
    problems: Sequence[ReprocessOutcome],
    as_json: bool,
) -> None:
    """Switch a visit's analyzed captures to their new calibration, and print what changed."""
    from fieldcam.worker.analyzer import VisionBackend
    from fieldcam.workflows.reprocessing.reanalysis import compute_totals
    from fieldcam.workflows.reprocessing.recalibration import apply_recalibration

    change = apply_recalibration(store, plan, config, VisionBackend(setup).measure_at)
    season = store.load_season(plan.season.block.id)
    results = [(capture.result, season.captures[capture.id].result) for capture in plan.captures]
    before = compute_totals((season, old) for old, new in results if old and new)
    after = compute_totals((season, new) for old, new in results if old and new)
    drifted = sum(ReasonCode.CALIBRATION_DRIFT in new.reasons for _, new in results if new)
    scans = season.visits[plan.day].scans
    waiting = [scan.tag_id for scan in scans if not scan.is_ready]
    document = _change_to_dict(change) | {
        "captures": len(plan.captures),
        "problems": _problems_to_list(problems),
        "other_camera": [capture.name for capture in plan.others],
        "drifted": drifted,
        "unfinished": waiting,
        "before": _totals_to_dict(before),
        "after": _totals_to_dict(after),
    }
    lines = [f"The photos of {plan.day} already have this calibration."]
    if change.captures:
        photos = format_count(change.captures, "photo")
        table = format_table(_compare_totals(before, after), "<>>")
        lines = [f"Corrected the calibration of {photos} of {plan.day}.", "", *table, ""]
    if plan.others:
        lines.append(f"Left unchanged, because they are from another camera: {len(plan.others)}.")
    if problems:
        lines.append("These photos have no sizes until the same command succeeds for them:")
        lines += (f"  {outcome.candidate.capture.name}: {outcome.problem}" for outcome in problems)
    if drifted:
        lines.append(
            f"Warning: The tag shows calibration drift in {format_count(drifted, 'photo')}."
        )
    lines += _format_change(change)
    if waiting:
        tags = ", ".join(map(str, waiting))
        lines.append(f"Lists with a warning to accept in the app's check: tags {tags}.")
    if change.captures:
        visit = f"--block {quote(season.block.label)} --date {plan.day}"
        lines.append(f"`fieldcam reprocess {visit} --undo` reverses this.")
    emit_either(as_json, document, lines)


def _undo_correction(
    store: Store, season: StoredSeason, day: date, setup: WorkerConfig, as_json: bool
) -> None:
    from fieldcam.worker.analyzer import VisionBackend
    from fieldcam.workflows.reprocessing.recalibration import undo_recalibration

    change = undo_recalibration(store, season, day, VisionBackend(setup).measure_at)
    first = (
        f"Undid the calibration correction of {format_count(change.captures, 'photo')} of {day}."
    )
    emit_either(as_json, _change_to_dict(change), [first, *_format_change(change)])


def _format_change(change: CalibrationChange) -> Iterator[str]:
    if change.unmeasured:
        yield "In these photos, a fruitlet that you outlined has no size now. Outline it again:"
        yield from (f"  {capture.name}" for capture in change.unmeasured)
    yield from _format_unmatched(change)


def _change_to_dict(change: CalibrationChange) -> dict[str, Any]:
    return {
        "changed": change.captures,
        "unmatched": [capture.name for capture in change.unmatched],
        "unmeasured": [capture.name for capture in change.unmeasured],
    }


def _problems_to_list(problems: Sequence[ReprocessOutcome]) -> list[dict[str, str]]:
    return [
        {"capture": outcome.candidate.capture.name, "text": outcome.problem} for outcome in problems
    ]


def _format_summary(done: _RunSummary) -> Iterator[str]:
    """Yield the reanalysis counts, any failures and a comparison of old and new results."""
    known = done.captures - done.analyzed - len(done.problems)
    yield (
        f"{format_count(done.captures, 'photo')}: {done.analyzed} analyzed now, {known} earlier,"
        f" {len(done.problems)} failed."
    )
    if done.problems:
        yield "\nFailed (run the same command to retry):"
        yield from (
            f"  {outcome.candidate.capture.name}: {outcome.problem}" for outcome in done.problems
        )
    if done.captures == len(done.problems):
        return
    yield from ("", *format_table(_compare_totals(done.before, done.after), "<>>"), "")
    if not done.activation.captures:
        yield ALREADY_ACTIVE_MESSAGE
    elif not done.is_in_use:
        yield from _format_lists(done.lists, "would change")
        yield from _format_unmatched(done.activation, "new")
        yield INACTIVE_MESSAGE
    else:
        yield from _format_lists(done.lists, "changed")
        yield ACTIVATED_MESSAGE
        yield from _format_unmatched(done.activation)


def _format_lists(changes: Sequence[ListChange], verb: str) -> Iterator[str]:
    """Yield how many lists change, and a table of those that change the most."""
    yield f"{format_count(len(changes), 'fruitlet list')} {verb}."
    if not changes:
        return
    ranked = sorted(changes, key=lambda k: (not k.changes_counts, -(k.largest_change_mm or 0)))
    rows: list[tuple[str, ...]] = [
        ("block", "date", "tag", "fruitlets", "sizes", "rates", "largest change, mm")
    ]
    for change in ranked[:SHOWN_LISTS]:
        both = [(k.fruitlets, len(k.sizes_mm), k.rates) for k in (change.before, change.after)]
        counts = (
            str(old) if old == new else f"{old} to {new}" for old, new in zip(*both, strict=True)
        )
        largest = format_optional(change.largest_change_mm, ".2f")
        rows.append((change.block, str(change.day), str(change.tag_id), *counts, largest))
    yield from format_table(rows, "<<>>>>>")
    yield "--json has all of them.\n" if len(changes) > SHOWN_LISTS else ""


def _format_unmatched(
    activation: Activation | CalibrationChange, which: str = "active"
) -> Iterator[str]:
    """Yield the photos whose corrections find no fruit in the active result, or the new one."""
    if activation.unmatched:
        yield (
            "In these photos, a fruitlet that was removed or matched by hand is missing from the"
            f" {which} result:"
        )
        yield from (f"  {capture.name}" for capture in activation.unmatched)


def _compare_totals(before: ResultTotals, after: ResultTotals) -> list[tuple[str, ...]]:
    """Return table rows of verdict counts and size totals before and after reanalysis."""
    both = _totals_to_dict(before), _totals_to_dict(after)
    labels = {status.value: status.name for status in Status} | {"sized": "fruitlets sized"}
    return [
        ("photos with both results", "before", "new"),
        *((label, *(str(totals[key]) for totals in both)) for key, label in labels.items()),
        ("mean diameter mm", *(format_optional(totals["mean_mm"], ".2f") for totals in both)),
    ]


def _totals_to_dict(totals: ResultTotals) -> dict[str, Any]:
    sizes_mm = totals.sizes_mm
    counts = {status.value: totals.verdicts[status] for status in Status}
    return counts | {"sized": len(sizes_mm), "mean_mm": mean(sizes_mm) if sizes_mm else None}


def _summary_to_dict(done: _RunSummary) -> dict[str, Any]:
    """Convert a reanalysis run's counts, failures and old and new totals to JSON."""
    return {
        "captures": done.captures,
        "analyzed": done.analyzed,
        "problems": _problems_to_list(done.problems),
        "before": _totals_to_dict(done.before),
        "after": _totals_to_dict(done.after),
        "lists": [
            {
                "block": change.block,
                "date": change.day.isoformat(),
                "tag": change.tag_id,
                "before": asdict(change.before),
                "after": asdict(change.after),
            }
            for change in done.lists
        ],
        "in_use": done.is_in_use,
        "changed": done.activation.captures if done.is_in_use else 0,
        "unmatched": [capture.name for capture in done.activation.unmatched],
    }
