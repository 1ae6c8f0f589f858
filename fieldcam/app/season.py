"""The tutorial's season: three visits of a made-up block, the last one left unfinished."""

from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack, closing
from multiprocessing import get_context
from pathlib import Path
from shutil import rmtree

from fieldcam.app.running import say
from fieldcam.app.simulated import OrchardWalk, walk_orchard
from fieldcam.camera.simulated import OrchardProcess, plan_season
from fieldcam.disk.durable import fsync_folder, part_of
from fieldcam.errors import BadInput
from fieldcam.safe_path import keep_children_safe
from fieldcam.store.folder import data_path, database_in
from fieldcam.store.queries.blocks import blocks, visits
from fieldcam.store.store import open_store
from fieldcam.values import DataKind


def season_folder(data: Path | None) -> Path:
    """Return the `--data` folder, or else a folder next to the demo's."""
    path = data_path(data, DataKind.SIMULATED)
    return path if data is not None else path.with_name(f"{path.name}-season")


def keep_season(path: Path) -> None:
    """Create the tutorial season atomically, unless it exists.

    It has three visits, the last of which is unfinished.

    Raises:
        InputError: If the folder holds something else.
    """
    if database_in(path).exists():
        return
    if path.exists() and any(path.iterdir()):
        raise BadInput(f"{path} is not empty.", "Choose a new folder with --data.")
    say("Generating a season of 50 clusters, which takes a few seconds …")
    making = part_of(path)
    try:
        _write_beside(making)
        making.replace(path)
        fsync_folder(path.parent)
    finally:
        rmtree(making, ignore_errors=True)


def walk_season(data: Path | None) -> None:
    """Run the app on the season's last visit until the operator quits."""
    path = season_folder(data)
    with ExitStack() as stack:
        orchard = stack.enter_context(closing(OrchardProcess(plan_season)))
        keep_season(path)
        store = stack.enter_context(open_store(path, DataKind.SIMULATED))
        block = blocks(store.database)[0]
        last = visits(store.database, block.id)[-1]
        walk_orchard(store, orchard, OrchardWalk(block.id, last.id, last.day), data)


def _write_beside(path: Path) -> None:
    """Write the season in a subprocess, because rendering loads OpenCV."""
    keep_children_safe()
    with ProcessPoolExecutor(1, get_context("spawn")) as process:
        process.submit(_write, path).result()


def _write(path: Path) -> None:
    from fieldcam.app.season_rows import write_season

    write_season(path)
