"""Startup of the app on this machine's camera and data folder, with recovery if needed."""

from collections.abc import Sequence
from functools import cache, partial
from pathlib import Path

from fieldcam.camera.discovery import CameraFinder
from fieldcam.camera.interface import StereoCamera
from fieldcam.camera.log import camera_log
from fieldcam.errors import (
    CameraUnpluggedError,
    CorruptDatabaseError,
    MissingImagesError,
    MissingRowsError,
    StorageError,
)
from fieldcam.season.queries.calibration import LatestCalibration
from fieldcam.storage.store.recovery import check_images, recover, run_startup_check
from fieldcam.storage.store.store import Store
from fieldcam.storage.store.tables import open_with_tables
from fieldcam.types import DataKind
from fieldcam.types.state import WorkerConfig
from fieldcam.ui.tui.dialogs.startup import ask_to_ignore_missing_images, ask_to_recover
from fieldcam.ui.tui.runner import run_app
from fieldcam.ui.tui.start_options import StartOptions, is_camera_attached
from fieldcam.ui.web.addresses import ListenAddress
from fieldcam.vision.model_registry import Models
from fieldcam.workflows.walk.live_walk import LiveWalk, WalkConfig
from fieldcam.workflows.walk.messages import Listener
from fieldcam.workflows.walk.setup import WalkSetup


def launch_app(
    path: Path,
    models: Models | None,
    problems: Sequence[str] = (),
    viewfinder: ListenAddress | None = None,
    is_review: bool = False,
) -> bool:
    """Run the app on a data folder until the user quits, after offering recovery if needed.

    Args:
        path: The data folder, which need not exist.
        models: The verified networks, or None if they are missing or corrupted.
        problems: Messages to show first, in addition to the findings of the startup check.
        viewfinder: The address on which to serve the viewfinder from the start.
        is_review: Whether to open the review, which also takes the demo's simulated data.

    Returns:
        Whether the user left the app to see the demo.

    Raises:
        StorageError: If the folder is damaged, and the user declines to recover it or to go on.
    """
    lines: list[str] = []
    try:
        check_images(path)
    except (MissingRowsError, CorruptDatabaseError) as error:
        lines = _offer_recovery(path, error)
    except MissingImagesError as error:
        if not ask_to_ignore_missing_images(error):
            raise
    run = partial(_run_on_folder, path, models, viewfinder, is_review)
    try:
        return run([*problems, *lines])
    except CorruptDatabaseError as error:
        return run([*problems, *_offer_recovery(path, error)])


def _run_on_folder(
    path: Path,
    models: Models | None,
    viewfinder: ListenAddress | None,
    is_review: bool,
    problems: Sequence[str],
) -> bool:
    kind = None if is_review else DataKind.FIELD
    with open_with_tables(path, kind) as store, camera_log(path / "logs"):
        lines = [*problems, *run_startup_check(store)]
        setup = WalkSetup(store)
        analysis = WorkerConfig(None, data=path)

        @cache
        def configure_camera() -> WalkConfig:
            return WalkConfig(
                CameraFinder(path).open, analysis, calibration=LatestCalibration(store)
            )

        def start_camera(listener: Listener) -> LiveWalk:
            return _start_walk(configure_camera(), store, setup, listener)

        start_calipers = partial(_start_walk, WalkConfig(_open_no_camera, analysis), store, setup)
        if not is_review and is_camera_attached(path):
            setup.resume()
        start_options = StartOptions(path, start_calipers, setup.block is not None, is_review)
        return run_app(
            start_camera,
            lines,
            models=models,
            setup=setup,
            start_options=start_options,
            data=path,
            viewfinder=viewfinder,
        )


def _open_no_camera() -> StereoCamera:
    raise CameraUnpluggedError("This computer has no camera.")


def _start_walk(config: WalkConfig, store: Store, setup: WalkSetup, listener: Listener) -> LiveWalk:
    assert setup.visit is not None  # The app starts a walk only once a visit is open.
    return config.start_walk(store, setup.visit, listener, setup)


def _offer_recovery(path: Path, error: StorageError) -> list[str]:
    """Offer recovery and return its messages, raising `error` if the operator declines."""
    if not ask_to_recover(error):
        raise error
    return recover(path)
