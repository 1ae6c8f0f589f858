"""`fieldcam prune`: room on a laptop, from pictures that an office and another disk hold."""

from __future__ import annotations

import argparse
from collections import Counter
from collections.abc import Iterator
from itertools import groupby
from typing import TYPE_CHECKING

from fieldcam.cli.arguments import Parser, Subparsers, add_command
from fieldcam.cli.console import can_be_asked, emit, narrate, says_yes
from fieldcam.cli.progress import progress
from fieldcam.words import number_of

if TYPE_CHECKING:
    from sqlite_utils import Database

    from fieldcam.store.store import Store
    from fieldcam.sync.pruning import Prunable, Stays

SUMMARY = "list pictures that an office and another disk hold, and delete their images here"


def register(commands: Subparsers[Parser]) -> None:
    parser = add_command(commands, "prune", SUMMARY, _prune)
    parser.add_argument(
        "--yes", action="store_true", help="delete without asking; else only a typed yes does"
    )


def _prune(arguments: argparse.Namespace) -> None:
    from fieldcam.store.folder import data_path
    from fieldcam.store.store import open_store
    from fieldcam.sync.pruning import prunable

    with open_store(data_path(arguments.data)) as store:
        found = prunable(store)
        emit("\n".join([*_listed(store.database, found), *_summary(found)]))
        if not found.pictures:
            return
        if arguments.yes or _said_yes():
            _delete(store, found)
        else:
            narrate("Nothing was deleted. Only a typed yes, or --yes in a script, deletes.")


def _delete(store: Store, found: Prunable) -> None:
    from fieldcam.sync.pruning import prune

    pictures = progress(prune(store, found.pictures), len(found.pictures), "picture")
    became = dict(pictures)
    gone = [picture for picture, why in became.items() if why is None]
    what = f"{number_of(len(gone), 'picture')}, {_size(sum(p.bytes for p in gone))}"
    emit(f"Images deleted here: {what}. Their rows and sizes stay.")
    for line in _staying(Counter(why for why in became.values() if why)):
        emit(line)


def _said_yes() -> bool:
    return can_be_asked() and says_yes("Delete their images on this machine?")


def _listed(database: Database, found: Prunable) -> Iterator[str]:
    """A line for all pictures of one tag and day."""
    from fieldcam.store.recovery.integrity import owners

    named = owners(database) if found.pictures else {}
    for what, pictures in groupby(found.pictures, lambda picture: named[picture.id]):
        of_one = list(pictures)
        yield f"{what}: {number_of(len(of_one), 'picture')}, {_size(sum(p.bytes for p in of_one))}"


def _summary(found: Prunable) -> Iterator[str]:
    pictures = found.pictures
    how_many, size = number_of(len(pictures), "picture"), _size(sum(p.bytes for p in pictures))
    if pictures:
        yield f"{how_many} can go, {size}: an office has them, and another disk."
    else:
        yield "No picture can go."
    yield from _staying(found.stay)
    yield from (f"Not asked: {why}" for why in found.silent)


def _staying(stay: Counter[Stays]) -> Iterator[str]:
    for why, count in stay.items():
        yield f"{number_of(count, 'picture')} must stay: {why.value}."


def _size(count: int) -> str:
    return f"{count / 1e6:,.1f} MB"
