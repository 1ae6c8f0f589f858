"""The assembly of a walk from a camera and an analysis worker."""

from collections.abc import Callable
from dataclasses import dataclass, replace

from sqlite_utils import Database

from fieldcam.analysis.supervisor import DEFAULTS
from fieldcam.app.analysis import start_analysis
from fieldcam.camera.port import DEADLINE_S, FlashStereoDevice
from fieldcam.positioning.fixes import Source
from fieldcam.session.calibrating import CameraCalibration
from fieldcam.session.live import LiveWalk
from fieldcam.session.set_up.setting_up import SetUp
from fieldcam.store.queries.blocks import tag_size_mm
from fieldcam.store.queries.lookups import row_of
from fieldcam.store.store import Store
from fieldcam.values import EntryId
from fieldcam.values.events import Listener
from fieldcam.values.status import Limits, Setup


@dataclass(frozen=True, slots=True)
class Rig:
    """The camera and worker configuration for a walk."""

    open_camera: Callable[[], FlashStereoDevice]
    """Opens the camera or raises CameraUnpluggedError. It is called again after a loss."""
    setup: Setup
    limits: Limits = DEFAULTS
    deadline_s: float = DEADLINE_S
    """The time limit for receiving a pair."""
    calibration: CameraCalibration | None = None
    """The calibration stored with each capture, or None if `config` describes the camera."""
    find_gps: Callable[[], Source | None] = lambda: None
    """Finds a GPS receiver, which may be plugged in later."""

    def walk(
        self, store: Store, visit: EntryId, listener: Listener, setup: SetUp | None = None
    ) -> LiveWalk:
        """Start a walk of this visit. With `setup`, the date is checked before each capture."""
        analysis = with_cards_of(self.setup, store.database, visit)
        return LiveWalk(
            store,
            visit,
            self.open_camera,
            lambda changed: start_analysis(analysis, store.folder.path, changed, self.limits),
            listener,
            self.deadline_s,
            self.calibration,
            **({} if setup is None else {"another_day": setup.another_day}),
            find_gps=self.find_gps,
        )


def with_cards_of(setup: Setup, database: Database, visit: EntryId) -> Setup:
    """Return a worker configuration with the block's tag size, which previews use too."""
    size_mm = tag_size_mm(database, row_of(database, "visit", visit)["block"])
    return replace(setup, settings=replace(setup.settings, tag_size_mm=size_mm))
