"""Startup of the app on this machine's camera and data folder, with recovery if needed."""

import os
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from fieldcam.app.rig import WalkConfig
from fieldcam.app.running import run_app
from fieldcam.camera.finding import RigFinder
from fieldcam.camera.head.logs import camera_log
from fieldcam.models import Models
from fieldcam.positioning.finding import find_receiver
from fieldcam.session.calibrating import LatestCalibration
from fieldcam.session.live import LiveWalk
from fieldcam.session.set_up.setting_up import WalkSetup
from fieldcam.store.recovery.startup import run_startup_check
from fieldcam.store.store import open_store
from fieldcam.values import DataKind
from fieldcam.values.events import Listener
from fieldcam.values.status import WorkerConfig


def run_field_app(path: Path, models: Models | None, problems: Sequence[str] = ()) -> None:
    """Run the app on a data folder until the operator quits.

    `models` is None if the networks are missing or corrupted. `problems` are shown at startup in
    addition to the findings of the startup check.
    """
    with open_store(path, DataKind.FIELD) as store, camera_log(path / "logs"):
        found = run_startup_check(store).messages
        calibration = LatestCalibration(store)
        rig = WalkConfig(
            RigFinder(path).open,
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
