"""Startup of the app on this machine's camera and data folder, with recovery if needed."""

import os
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from fieldcam.app.rig import Rig
from fieldcam.app.running import run
from fieldcam.camera.finding import HeadFinder
from fieldcam.camera.head.logs import camera_log
from fieldcam.models import Models
from fieldcam.positioning.finding import find_receiver
from fieldcam.session.calibrating import OwnCalibration
from fieldcam.session.live import LiveWalk
from fieldcam.session.set_up.setting_up import SetUp
from fieldcam.store.recovery.startup import startup_check
from fieldcam.store.store import open_store
from fieldcam.values import DataKind
from fieldcam.values.events import Listener
from fieldcam.values.status import Setup


def walk_field(path: Path, models: Models | None, problems: Sequence[str] = ()) -> None:
    """Run the app on a data folder until the operator quits.

    `models` is None if the networks are missing or corrupted. `problems` are shown at startup in
    addition to the findings of the startup check.
    """
    with open_store(path, DataKind.FIELD) as store, camera_log(path / "logs"):
        found = startup_check(store).sentences
        own = OwnCalibration(store)
        rig = Rig(
            HeadFinder(path).open,
            Setup(None, data=path),
            calibration=own,
            find_gps=partial(find_receiver, os.environ),
        )
        setup = SetUp(store)
        setup.resume()

        def start(listener: Listener) -> LiveWalk:
            assert setup.visit is not None  # The app starts a walk only once a visit is open.
            return rig.walk(store, setup.visit, listener, setup)

        run(start, [*problems, *found], models=models, setup=setup)
