"""`fieldcam reprocess`: reanalysis of stored captures with other networks or settings."""

from __future__ import annotations

import argparse
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from statistics import mean
from typing import TYPE_CHECKING, Any

from fieldcam._util import system
from fieldcam._util.text import format_count, format_optional, format_table
from fieldcam.cli.arguments import (
    Parser,
    Subparsers,
    add_command,
    add_json,
    add_method,
    add_networks,
    add_stereo,
    parse_name,
    parse_positive_count,
)
from fieldcam.cli.common import load_verified_models
from fieldcam.cli.console import emit, emit_json, narrate, show_analysis_progress
from fieldcam.types import Settings, Status

if TYPE_CHECKING:
    from fieldcam.dataset.reprocess import (
        Activation,
        AnalysisConfig,
        Candidate,
        ReprocessOutcome,
        ResultTotals,
    )
    from fieldcam.store.store import Store
    from fieldcam.types.state import WorkerConfig
    from fieldcam.worker.batch import Pool

OPERATOR = "reprocess"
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


def register(commands: Subparsers[Parser]) -> None:
    """Register the `reprocess` command."""
    parser = add_command(
        commands,
        "reprocess",
        "reanalyze stored photos with other networks or settings",
        _run_reprocess,
    )
    parser.add_argument(
        "--block", type=parse_name, metavar="NAME", help="a stored block (default: all)"
    )
    add_networks(parser)
    add_method(parser)
    add_stereo(parser)
    which = parser.add_mutually_exclusive_group()
    which.add_argument(
        "--use",
        action="store_true",
        help="activate the new results for growth and all screens; otherwise they are only stored",
    )
    which.add_argument(
        "--back",
        action="store_true",
        help="reactivate the original results without analyzing anything",
    )
    where = parser.add_mutually_exclusive_group()
    where.add_argument(
        "--workers",
        type=parse_positive_count,
        metavar="N",
        help="the number of local processes (default: one per core)",
    )
    where.add_argument(
        "--scheduler", metavar="ADDRESS", help="a Dask scheduler, such as tcp://office:8786"
    )
    add_json(parser)


@dataclass(frozen=True, slots=True)
class _RunSummary:
    """The outcome of a run."""

    captures: int
    analyzed: int
    """The number analyzed in this run. The others have a result from an earlier one."""
    problems: tuple[ReprocessOutcome, ...]
    differing: int
    """The number of captures whose active result was a different one."""
    before: ResultTotals
    """The totals over the captures that have both results, as for `after`."""
    after: ResultTotals
    activation: Activation | None
    """None if the new results were not activated."""


def _run_reprocess(arguments: argparse.Namespace) -> None:
    """Run `fieldcam reprocess`: reanalyze stored photos, or undo that with `--back`."""
    from fieldcam.store.folder import resolve_data_path
    from fieldcam.store.tables import open_with_tables

    with open_with_tables(resolve_data_path(arguments.data)) as store:
        store.operator = OPERATOR
        if arguments.back:
            _revert(arguments, store)
        else:
            _reanalyze(arguments, store)


def _list_candidates(
    store: Store, block: str | None, config: AnalysisConfig | None
) -> list[Candidate]:
    from fieldcam.dataset.reprocess import list_candidates

    return list_candidates([store.choose_season(block)] if block else store.iter_seasons(), config)


def _revert(arguments: argparse.Namespace, store: Store) -> None:
    """Make each capture's original analysis result active again and print what changed."""
    from fieldcam.dataset.reprocess import activate_results

    activation = activate_results(store, _list_candidates(store, arguments.block, None))
    if arguments.json:
        emit_json(_activation_to_dict(activation))
    else:
        changed = f"Photos whose active result changed: {activation.captures}."
        emit(
            "\n".join(
                [REVERTED_MESSAGE, changed, *_format_unmatched(activation)]
                if activation.captures
                else [ALREADY_ORIGINAL_MESSAGE]
            )
        )


def _reanalyze(arguments: argparse.Namespace, store: Store) -> None:
    """Reanalyze stored captures with the chosen networks and settings; print a summary."""
    from fieldcam.dataset.reprocess import AnalysisConfig

    models = load_verified_models(arguments.data, arguments.models)
    config = AnalysisConfig(models.hashes, Settings(arguments.method, arguments.stereo))
    done = _process(arguments, store, config)
    if arguments.json:
        narrate(models.notice)
        emit_json(_summary_to_dict(done))
    else:
        emit("\n".join([*_format_summary(done), "", models.notice]))


def _process(arguments: argparse.Namespace, store: Store, config: AnalysisConfig) -> _RunSummary:
    """Analyze the captures that have no result for `config` yet and summarize the run.

    The new results are also made the active ones if the arguments ask for it.
    """
    from fieldcam.dataset.reprocess import activate_results, compute_totals

    pending = [e for e in _list_candidates(store, arguments.block, config) if e.made is None]
    outcomes = tuple(_iter_outcomes(arguments, store, config.settings, pending)) if pending else ()
    captures = _list_candidates(store, arguments.block, config)
    both = [(e.season, e.capture.result, e.made) for e in captures if e.capture.result and e.made]
    problems = tuple(each for each in outcomes if each.problem)
    return _RunSummary(
        captures=len(captures),
        analyzed=len(outcomes) - len(problems),
        problems=problems,
        differing=sum(each.made not in (None, each.capture.result) for each in captures),
        before=compute_totals((season, before) for season, before, _ in both),
        after=compute_totals((season, after) for season, _, after in both),
        activation=activate_results(store, captures) if arguments.use else None,
    )


def _iter_outcomes(
    arguments: argparse.Namespace,
    store: Store,
    settings: Settings,
    pending: Sequence[Candidate],
) -> Iterator[ReprocessOutcome]:
    """Reanalyze the `pending` captures in a worker pool, yielding each outcome."""
    from fieldcam.dataset.reprocess import reprocess_captures
    from fieldcam.types.state import WorkerConfig

    setup = WorkerConfig(None, settings, store.folder.path, arguments.models)
    with _open_pool(arguments, setup, store.folder.path / "logs" / "reprocess.log") as pool:
        yield from show_analysis_progress(reprocess_captures(store, pool, pending), len(pending))


def _open_pool(
    arguments: argparse.Namespace, setup: WorkerConfig, log: Path
) -> AbstractContextManager[Pool]:
    """Open a Dask worker pool if `--scheduler` is given, or else a local process pool."""
    if arguments.scheduler is not None:
        from fieldcam.worker.batch import dask_pool

        return dask_pool(setup, arguments.scheduler)
    from fieldcam.worker.batch import local_pool

    return local_pool(setup, arguments.workers or system.count_cores(), log)


def _format_summary(done: _RunSummary) -> Iterator[str]:
    """Yield the reanalysis counts, any failures and a comparison of old and new results."""
    known = done.captures - done.analyzed - len(done.problems)
    yield (
        f"{format_count(done.captures, 'photo')}: {done.analyzed} analyzed now, {known} earlier,"
        f" {len(done.problems)} failed."
    )
    if done.problems:
        yield "\nFailed (run the same command to retry):"
        yield from (f"  {each.candidate.capture.name}: {each.problem}" for each in done.problems)
    if done.captures == len(done.problems):
        return
    yield from ("", *format_table(_compare_totals(done.before, done.after), "<>>"), "")
    if not done.differing:
        yield ALREADY_ACTIVE_MESSAGE
    elif done.activation is None:
        yield INACTIVE_MESSAGE
    else:
        yield ACTIVATED_MESSAGE
        yield from _format_unmatched(done.activation)


def _format_unmatched(activation: Activation) -> Iterator[str]:
    """Yield the photos whose corrections find no fruit in the active result."""
    if activation.unmatched:
        yield (
            "In these photos, a fruitlet that was struck out or matched by hand is missing from the"
            " active result:"
        )
        yield from (f"  {each.name}" for each in activation.unmatched)


def _compare_totals(before: ResultTotals, after: ResultTotals) -> list[tuple[str, ...]]:
    """Return table rows of verdict counts and size totals before and after reanalysis."""
    both = _totals_to_dict(before), _totals_to_dict(after)
    labels = {status.value: status.name for status in Status} | {"sized": "fruitlets sized"}
    return [
        ("photos with both results", "before", "new"),
        *((label, *(str(each[key]) for each in both)) for key, label in labels.items()),
        ("mean diameter mm", *(format_optional(each["mean_mm"], ".2f") for each in both)),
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
        "problems": [
            {"capture": each.candidate.capture.name, "text": each.problem} for each in done.problems
        ],
        "before": _totals_to_dict(done.before),
        "after": _totals_to_dict(done.after),
        "in_use": done.activation is not None,
        **_activation_to_dict(done.activation),
    }


def _activation_to_dict(activation: Activation | None) -> dict[str, Any]:
    """Convert an activation to JSON. None means that no results were activated."""
    unmatched = [each.name for each in activation.unmatched] if activation else []
    return {"changed": activation.captures if activation else 0, "unmatched": unmatched}
