"""Startup of the app on this machine's camera and data folder, with recovery if needed."""

import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path

from fieldcam._util import system
from fieldcam._util.atomic import write_durably
from fieldcam.camera.discovery import CameraFinder, check_camera_present
from fieldcam.camera.gps import find_receiver
from fieldcam.camera.interface import StereoCamera
from fieldcam.camera.rig.device import camera_log
from fieldcam.errors import (
    CameraUnpluggedError,
    CorruptDatabaseError,
    DeviceError,
    MissingImagesError,
    MissingRowsError,
    StorageError,
    UnsupportedSystemError,
)
from fieldcam.session.calibration import LatestCalibration
from fieldcam.session.messages import Listener
from fieldcam.session.setup import WalkSetup
from fieldcam.session.walk import LiveWalk, WalkConfig
from fieldcam.store.folder import LOG_NAME, find_database
from fieldcam.store.recovery import check_images, recover, run_startup_check
from fieldcam.store.store import Store
from fieldcam.store.tables import open_with_tables
from fieldcam.tui.base_app import run_to_answer
from fieldcam.tui.dialogs.startup import (
    StartChoice,
    ask_for_camera,
    confirm_missing_images,
    confirm_recovery,
)
from fieldcam.tui.palette import ExtraCommand
from fieldcam.tui.runner import load_appearance, run_app
from fieldcam.tui.start_app import StartApp
from fieldcam.types import DataKind
from fieldcam.types.state import WorkerConfig
from fieldcam.vision.model_registry import Models

NO_CAMERA_NAME = "no-camera"
"""The file whose presence in a data folder means that its user has no camera."""
LINUX_ONLY = (
    "Taking photos needs a Linux laptop. This computer can still measure saved photos, collect"
    " the laptops' data, and forecast from caliper sizes."
)


def run_field_app(path: Path, models: Models | None, problems: Sequence[str] = ()) -> None:
    """Run the app on a data folder until the operator quits.

    `models` is None if the networks are missing or corrupted. `problems` are shown at startup in
    addition to the findings of the startup check.
    """
    with open_with_tables(path, DataKind.FIELD) as store, camera_log(path / "logs"):
        found = run_startup_check(store)
        calibration = LatestCalibration(store)
        rig = WalkConfig(
            CameraFinder(path).open,
            WorkerConfig(None, data=path),
            calibration=calibration,
            find_gps=partial(find_receiver, os.environ),
        )
        setup = WalkSetup(store)
        setup.resume()

        def forget_camera() -> str:
            write_durably(path / NO_CAMERA_NAME, b"")
            return "Next time, fieldcam will open on the start screen unless a camera is attached."

        switch = ExtraCommand("Work without a camera", "Calipers and spreadsheets", forget_camera)
        start = partial(_start_walk, rig, store, setup)
        run_app(start, [*problems, *found], extra_commands=[switch], models=models, setup=setup)


def run_without_camera(path: Path, problems: Sequence[str] = ()) -> None:
    """Alternate between the start screen and caliper walks until the user quits."""

    def open_no_camera() -> StereoCamera:
        raise CameraUnpluggedError("This computer has no camera.")

    config = WalkConfig(open_no_camera, WorkerConfig(None, data=path))
    with open_with_tables(path, DataKind.FIELD) as store:
        if not (path / NO_CAMERA_NAME).exists():
            write_durably(path / NO_CAMERA_NAME, b"")
        lines = [*problems, *run_startup_check(store)]
        while chosen := run_to_answer(StartApp(path, load_appearance(), lines)):
            setup, lines = WalkSetup(store), []
            setup.resume_operator()
            if chosen.block is not None:
                setup.choose_block(chosen.block)
            run_app(partial(_start_walk, config, store, setup), setup=setup, task=chosen.task)


def _start_walk(config: WalkConfig, store: Store, setup: WalkSetup, listener: Listener) -> LiveWalk:
    assert setup.visit is not None  # The app starts a walk only once a visit is open.
    return config.start_walk(store, setup.visit, listener, setup)


def launch_app(
    path: Path, networks: Callable[[], tuple[Models | None, list[str]]], demo: Callable[[], None]
) -> None:
    """Run the app with or without a camera, or the demo if the user chooses it.

    `networks` returns the verified models, or None with error messages. A database error is raised
    if the operator declines recovery.
    """
    lines: list[str] = []
    try:
        check_images(path)
    except (MissingRowsError, CorruptDatabaseError) as error:
        lines = _offer_recovery(path, error)
    except MissingImagesError as error:
        if not confirm_missing_images(error):
            raise
    if (choice := _choose_start(path)) is StartChoice.DEMO:
        demo()
    if choice in (None, StartChoice.DEMO):
        return
    if choice is StartChoice.CAMERA and system.IS_LINUX:
        models, problems = networks()
        run = partial(run_field_app, path, models)
    else:
        problems = [LINUX_ONLY] if choice is StartChoice.CAMERA else []
        run = partial(run_without_camera, path)
    try:
        run([*problems, *lines])
    except CorruptDatabaseError as error:
        run([*problems, *_offer_recovery(path, error)])


def _choose_start(path: Path) -> StartChoice | None:
    """Return how to start, asking only in a new data folder with no camera attached."""
    is_new = not (find_database(path).exists() or (path / LOG_NAME).exists())
    has_camera = system.IS_LINUX and not (path / NO_CAMERA_NAME).exists()
    if has_camera and not is_new:
        return StartChoice.CAMERA
    with suppress(DeviceError, UnsupportedSystemError):
        check_camera_present(path)
        (path / NO_CAMERA_NAME).unlink(missing_ok=True)
        return StartChoice.CAMERA
    return ask_for_camera() if is_new else StartChoice.CALIPERS


def _offer_recovery(path: Path, error: StorageError) -> list[str]:
    """Offer recovery and return its messages, raising `error` if the operator declines."""
    if not confirm_recovery(error):
        raise error
    return recover(path)
