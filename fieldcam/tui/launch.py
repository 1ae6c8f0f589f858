"""Startup of the app on this machine's camera and data folder, with recovery if needed."""

import os
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

from fieldcam.camera.discovery import CameraFinder, check_camera_present
from fieldcam.camera.gps import find_receiver
from fieldcam.camera.rig.device import camera_log
from fieldcam.dataset.numbers import open_numbered_store
from fieldcam.errors import (
    CorruptDatabaseError,
    DeviceError,
    MissingImagesError,
    MissingRowsError,
    StorageError,
)
from fieldcam.session.calibration import LatestCalibration
from fieldcam.session.setup import WalkSetup
from fieldcam.session.walk import LiveWalk, WalkConfig
from fieldcam.store.folder import find_database
from fieldcam.store.recovery.integrity import check_images, check_rows
from fieldcam.store.recovery.repair import format_recovery, recover
from fieldcam.store.recovery.startup import run_startup_check
from fieldcam.tui.dialogs.startup import (
    StartChoice,
    confirm_missing_images,
    confirm_recovery,
    offer_demo,
)
from fieldcam.tui.runner import run_app
from fieldcam.types import DataKind
from fieldcam.types.events import Listener
from fieldcam.types.state import WorkerConfig
from fieldcam.vision.model_registry import Models


def run_field_app(path: Path, models: Models | None, problems: Sequence[str] = ()) -> None:
    """Run the app on a data folder until the operator quits.

    `models` is None if the networks are missing or corrupted. `problems` are shown at startup in
    addition to the findings of the startup check.
    """
    with open_numbered_store(path, DataKind.FIELD) as store, camera_log(path / "logs"):
        found = run_startup_check(store).messages
        calibration = LatestCalibration(store)
        rig = WalkConfig(
            CameraFinder(path).open,
            WorkerConfig(None, data=path),
            calibration=calibration,
            find_gps=partial(find_receiver, os.environ),
        )
        setup = WalkSetup(store)
        setup.resume()

        def start(listener: Listener) -> LiveWalk:
            assert setup.visit is not None  # The app starts a walk only once a visit is open.
            return rig.start_walk(store, setup.visit, listener, setup)

        run_app(start, [*problems, *found], models=models, setup=setup)


def launch_app(
    path: Path, networks: Callable[[], tuple[Models | None, list[str]]], demo: Callable[[], None]
) -> None:
    """Run the app, or the demo if there is no camera and the operator chooses it.

    `networks` returns the verified models, or None with error messages. A database error is raised
    if the operator declines recovery.
    """
    lines: list[str] = []
    try:
        check_rows(path)
    except (MissingRowsError, CorruptDatabaseError) as error:
        lines = _offer_recovery(path, error)
    try:
        check_images(path)
    except MissingImagesError as error:
        if not confirm_missing_images(error):
            raise
    no_camera = "" if find_database(path).exists() else _get_camera_error(path)
    if no_camera:
        choice = offer_demo(no_camera)
        if choice is None:
            return
        if choice is StartChoice.DEMO:
            demo()
            return
    models, problems = networks()
    try:
        run_field_app(path, models, [*problems, *lines])
    except CorruptDatabaseError as error:
        run_field_app(path, models, [*problems, *_offer_recovery(path, error)])


def _offer_recovery(path: Path, error: StorageError) -> list[str]:
    """Offer recovery and return its messages, raising `error` if the operator declines."""
    if not confirm_recovery(error):
        raise error
    return list(format_recovery(recover(path)))


def _get_camera_error(data: Path) -> str:
    """Return the reason why no camera is available, or an empty string if one is."""
    try:
        check_camera_present(data)
    except DeviceError as error:
        return str(error)
    return ""
