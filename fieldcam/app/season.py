"""The tutorial's season: three visits of a made-up block, the last one left unfinished."""

from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack, closing
from multiprocessing import get_context
from pathlib import Path
from shutil import rmtree

from fieldcam.app.running import print_notice
from fieldcam.app.simulated import OrchardWalk, run_simulated_visit
from fieldcam.camera.simulated import OrchardProcess, plan_season
from fieldcam.disk.durable import fsync_folder, make_temp_path
from fieldcam.errors import InputError
from fieldcam.safe_path import enable_safe_path
from fieldcam.store.folder import find_database, resolve_data_path
from fieldcam.store.queries.blocks import list_blocks, list_visits
from fieldcam.store.store import open_store
from fieldcam.values import DataKind


def get_season_folder(data: Path | None) -> Path:
    """Return the `--data` folder, or else a folder next to the demo's."""
    path = resolve_data_path(data, DataKind.SIMULATED)
    return path if data is not None else path.with_name(f"{path.name}-season")


def ensure_season(path: Path) -> None:
    """Create the tutorial season atomically, unless it exists.

    It has three visits, the last of which is unfinished.

    Raises:
        InputError: If the folder holds something else.
    """
    if find_database(path).exists():
        return
    if path.exists() and any(path.iterdir()):
        raise InputError(f"{path} is not empty.", "Choose a new folder with --data.")
    print_notice("Generating a season of 50 clusters, which takes a few seconds …")
    temp_path = make_temp_path(path)
    try:
        _write_in_subprocess(temp_path)
        temp_path.replace(path)
        fsync_folder(path.parent)
    finally:
        rmtree(temp_path, ignore_errors=True)


def run_season(data: Path | None) -> None:
    """Run the app on the season's last visit until the operator quits."""
    path = get_season_folder(data)
    with ExitStack() as stack:
        orchard = stack.enter_context(closing(OrchardProcess(plan_season)))
        ensure_season(path)
        store = stack.enter_context(open_store(path, DataKind.SIMULATED))
        block = list_blocks(store.database)[0]
        last = list_visits(store.database, block.id)[-1]
        run_simulated_visit(store, orchard, OrchardWalk(block.id, last.id, last.day), data)


def _write_in_subprocess(path: Path) -> None:
    """Write the season in a subprocess, because rendering loads OpenCV."""
    enable_safe_path()
    with ProcessPoolExecutor(1, get_context("spawn")) as process:
        process.submit(_write_season, path).result()


def _write_season(path: Path) -> None:
    from fieldcam.app.season_rows import write_season

    write_season(path)
