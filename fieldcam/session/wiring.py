"""The assembly of a walk from a camera and an analysis worker."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

from sqlite_utils import Database

from fieldcam.camera.gps import Source
from fieldcam.camera.interface import CAPTURE_TIMEOUT_S, FlashStereoDevice
from fieldcam.session.calibration import CameraCalibration
from fieldcam.session.setup import WalkSetup
from fieldcam.session.walk import LiveWalk
from fieldcam.store.queries.blocks import get_tag_size_mm
from fieldcam.store.queries.captures import get_row
from fieldcam.store.store import Store
from fieldcam.types import EntryId
from fieldcam.types.events import Listener
from fieldcam.types.state import AnalysisStatus, WorkerConfig, WorkerLimits
from fieldcam.worker.supervisor import DEFAULT_LIMITS, Supervisor


def _ignore_status(status: AnalysisStatus) -> None:
    """Ignore a status change."""


def start_analysis(
    setup: WorkerConfig,
    data: Path,
    changed: Callable[[AnalysisStatus], None] = _ignore_status,
    limits: WorkerLimits = DEFAULT_LIMITS,
) -> Supervisor:
    """Start the analysis worker, logging its output in the data folder."""
    return Supervisor(setup, data / "logs" / "analysis.log", changed, limits)


@dataclass(frozen=True, slots=True)
class WalkConfig:
    """The camera and worker configuration for a walk."""

    open_camera: Callable[[], FlashStereoDevice]
    """Opens the camera or raises CameraUnpluggedError. It is called again after a loss."""
    config: WorkerConfig
    limits: WorkerLimits = DEFAULT_LIMITS
    deadline_s: float = CAPTURE_TIMEOUT_S
    """The time limit for receiving a pair."""
    calibration: CameraCalibration | None = None
    """The calibration stored with each capture, or None if `config` describes the camera."""
    find_gps: Callable[[], Source | None] = lambda: None
    """Finds a GPS receiver, which may be plugged in later."""

    def start_walk(
        self, store: Store, visit: EntryId, listener: Listener, setup: WalkSetup | None = None
    ) -> LiveWalk:
        """Start a walk of this visit. With `setup`, the date is checked before each capture."""
        analysis = with_block_tag_size(self.config, store.database, visit)
        return LiveWalk(
            store,
            visit,
            self.open_camera,
            lambda changed: start_analysis(analysis, store.folder.path, changed, self.limits),
            listener,
            self.deadline_s,
            self.calibration,
            **({} if setup is None else {"another_day": setup.check_date}),
            find_gps=self.find_gps,
        )


def with_block_tag_size(setup: WorkerConfig, database: Database, visit: EntryId) -> WorkerConfig:
    """Return a worker configuration with the block's tag size, which previews use too."""
    size_mm = get_tag_size_mm(database, get_row(database, "visit", visit)["block"])
    return replace(setup, settings=replace(setup.settings, tag_size_mm=size_mm))
