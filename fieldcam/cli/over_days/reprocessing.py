"""`fieldcam reprocess`: reanalysis of stored captures with other networks or settings."""

from __future__ import annotations

import argparse
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fieldcam.cli.arguments import (
    Parser,
    Subparsers,
    add_command,
    add_json,
    add_method,
    add_networks,
    add_stereo,
    name,
    positive_count,
)
from fieldcam.cli.console import emit, emit_json, narrate, table
from fieldcam.cli.networks import checked_models
from fieldcam.cli.over_days.stored_block import stored_block
from fieldcam.cli.progress import reading
from fieldcam.values import Settings
from fieldcam.words import number_of, or_dash

if TYPE_CHECKING:
    from fieldcam.analysis.batch.pool import Pool
    from fieldcam.session.over_days.choosing import Chosen
    from fieldcam.session.over_days.reprocessing import Reread
    from fieldcam.store.queries.recipes import ReadingTotals, ReadPicture, Recipe
    from fieldcam.store.store import Store
    from fieldcam.values import EntryId
    from fieldcam.values.status import Setup

OPERATOR = "reprocess"
BESIDE = (
    "The new results are stored but inactive, so growth and the screens are unchanged."
    " Run the same command with --use to activate them."
)
IN_USE = (
    "The new results are now active for growth and all screens. The earlier ones are"
    " kept, and `fieldcam reprocess --back` reactivates them. Future photos are analyzed"
    " with the networks that `fieldcam models list` shows."
)
COUNTING = "These results are already active."
BACK = "The original results from walks and imports are active again."
AS_BEFORE = "The original results from walks and imports are already active."


def register(commands: Subparsers[Parser]) -> None:
    """Register the `reprocess` command."""
    parser = add_command(
        commands, "reprocess", "reanalyze stored photos with other networks or settings", _reprocess
    )
    parser.add_argument("--block", type=name, metavar="NAME", help="a stored block (default: all)")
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
        help="analyze nothing, and reactivate the original results",
    )
    where = parser.add_mutually_exclusive_group()
    where.add_argument(
        "--workers",
        type=positive_count,
        metavar="N",
        help="the number of local processes (default: one per core)",
    )
    where.add_argument(
        "--scheduler", metavar="ADDRESS", help="a Dask scheduler, such as tcp://office:8786"
    )
    add_json(parser)


@dataclass(frozen=True, slots=True)
class _Done:
    """The outcome of a run."""

    pictures: int
    read: int
    """The number analyzed in this run. The others have a result from an earlier one."""
    problems: tuple[Reread, ...]
    apart: int
    """The number of captures whose active result was a different one."""
    before: ReadingTotals
    """The totals over the captures that have both results, as for `after`."""
    after: ReadingTotals
    chosen: Chosen | None
    """None if the new results were not activated."""


def _reprocess(arguments: argparse.Namespace) -> None:
    from fieldcam.store.folder import data_path
    from fieldcam.store.store import open_store

    with open_store(data_path(arguments.data)) as store:
        store.sign_in(OPERATOR)
        block = arguments.block and stored_block(store.database, arguments.block).id
        if arguments.back:
            _go_back(arguments, store, block)
        else:
            _read_again(arguments, store, block)


def _go_back(arguments: argparse.Namespace, store: Store, block: EntryId | None) -> None:
    from fieldcam.session.over_days.choosing import let_count
    from fieldcam.store.queries.recipes import pictures_as_first_read

    chosen = let_count(store, pictures_as_first_read(store.database, block))
    if arguments.json:
        emit_json(_of_choice(chosen))
    else:
        changed = f"Photos whose active result changed: {chosen.pictures}."
        emit("\n".join([BACK, changed, *_words_lines(chosen)] if chosen.pictures else [AS_BEFORE]))


def _read_again(arguments: argparse.Namespace, store: Store, block: EntryId | None) -> None:
    from fieldcam.store.queries.recipes import Recipe

    models = checked_models(arguments.data, arguments.models)
    recipe = Recipe(models.hashes, Settings(arguments.method, arguments.stereo))
    done = _run(arguments, store, recipe, block)
    if arguments.json:
        narrate(models.honesty)
        emit_json(_document(done))
    else:
        emit("\n".join([*_lines(done), "", models.honesty]))


def _run(
    arguments: argparse.Namespace, store: Store, recipe: Recipe, block: EntryId | None
) -> _Done:
    from fieldcam.session.over_days.choosing import let_count
    from fieldcam.store.queries.recipes import pictures_by, totals

    unread = [each for each in pictures_by(store.database, recipe, block) if each.made is None]
    outcomes = tuple(_outcomes(arguments, store, recipe.settings, unread)) if unread else ()
    pictures = pictures_by(store.database, recipe, block)
    both = [(each.result, each.made) for each in pictures if each.result and each.made]
    problems = tuple(each for each in outcomes if each.problem)
    return _Done(
        pictures=len(pictures),
        read=len(outcomes) - len(problems),
        problems=problems,
        apart=sum(before != after for before, after in both),
        before=totals(store.database, (before for before, _ in both)),
        after=totals(store.database, (after for _, after in both)),
        chosen=let_count(store, pictures) if arguments.use else None,
    )


def _outcomes(
    arguments: argparse.Namespace, store: Store, settings: Settings, unread: Sequence[ReadPicture]
) -> Iterator[Reread]:
    from fieldcam.session.catching_up import simulated_camera
    from fieldcam.session.over_days.reprocessing import read_beside
    from fieldcam.values.status import Setup

    setup = Setup(simulated_camera(store), settings, store.folder.path, arguments.models)
    with _pool(arguments, setup, store.folder.path / "logs" / "reprocess.log") as pool:
        yield from reading(read_beside(store, pool, unread), len(unread))


def _pool(arguments: argparse.Namespace, setup: Setup, log: Path) -> AbstractContextManager[Pool]:
    if arguments.scheduler is not None:
        from fieldcam.analysis.batch.dask_workers import cluster

        return cluster(setup, arguments.scheduler)
    from fieldcam.analysis.batch.pool import cores, local_pool

    return local_pool(setup, arguments.workers or cores(), log)


def _lines(done: _Done) -> Iterator[str]:
    known = done.pictures - done.read - len(done.problems)
    yield (
        f"{number_of(done.pictures, 'photo')}: {done.read} analyzed now, {known} earlier,"
        f" {len(done.problems)} failed."
    )
    if done.problems:
        yield "\nFailed (run the same command to retry):"
        yield from (f"  {each.picture.name}: {each.problem}" for each in done.problems)
    if done.pictures == len(done.problems):
        return
    yield from ("", *table(_compared(done.before, done.after), "<>>"), "")
    if not done.apart:
        yield COUNTING
    elif done.chosen is None:
        yield BESIDE
    else:
        yield IN_USE
        yield from _words_lines(done.chosen)


def _words_lines(chosen: Chosen) -> Iterator[str]:
    if chosen.carried:
        yield f"Marks, names and matches transferred: {chosen.carried}."
    if chosen.left:
        yield (
            "In these photos, a marked, named or matched fruitlet is missing from the active"
            " result:"
        )
        yield from (f"  {each.name}" for each in chosen.left)


def _compared(before: ReadingTotals, after: ReadingTotals) -> list[tuple[str, str, str]]:
    return [
        ("photos with both results", "before", "new"),
        ("ACCEPT", str(before.accept), str(after.accept)),
        ("CONFIRM", str(before.confirm), str(after.confirm)),
        ("RETAKE", str(before.retake), str(after.retake)),
        ("fruitlets sized", str(before.sized), str(after.sized)),
        ("mean diameter mm", or_dash(before.mean_mm, ".2f"), or_dash(after.mean_mm, ".2f")),
    ]


def _document(done: _Done) -> dict[str, Any]:
    return {
        "pictures": done.pictures,
        "read": done.read,
        "problems": [
            {"picture": each.picture.name, "text": each.problem} for each in done.problems
        ],
        "before": asdict(done.before),
        "after": asdict(done.after),
        "in_use": done.chosen is not None,
        **_of_choice(done.chosen),
    }


def _of_choice(chosen: Chosen | None) -> dict[str, Any]:
    return {
        "changed": 0 if chosen is None else chosen.pictures,
        "words_carried": 0 if chosen is None else chosen.carried,
        "words_left": [] if chosen is None else [each.name for each in chosen.left],
    }
