"""The status of the camera, disk, calibration and batteries, for the Device screen."""

from collections.abc import Iterable
from dataclasses import dataclass

from sqlite_utils import Database

from fieldcam.calibration.stored_drift import TagSizes, collect_tag_sizes
from fieldcam.session.going_home import SyncSummary, summarize_sync
from fieldcam.store.objects import get_objects
from fieldcam.store.queries.usage import (
    estimate_bytes_per_capture,
    find_last_camera,
    list_recent_results,
)
from fieldcam.store.readings import fetch_result
from fieldcam.store.space import DiskSpace
from fieldcam.values import EntryId, LastCamera

MAX_CHECKED_RESULTS = 10
"""The number of recent results that the calibration check uses."""


@dataclass(frozen=True, slots=True)
class Disk:
    """The disk space of the data folder."""

    free_bytes: int
    reserve_bytes: int
    captures_left: int | None
    """None until a first capture shows how large they are."""


@dataclass(frozen=True, slots=True)
class Equipment:
    """The status that is available without decoding any result."""

    camera: LastCamera | None
    disk: Disk
    results: tuple[EntryId, ...]
    """The results to use for the calibration check."""
    sync: SyncSummary


def load_equipment(database: Database) -> Equipment:
    """Load the equipment status of a database's data folder."""
    each, space = estimate_bytes_per_capture(database), DiskSpace(get_objects(database).folder)
    left = None if each is None else space.captures_left(each)
    disk = Disk(space.free_bytes, space.reserve_bytes, left)
    results = list_recent_results(database, MAX_CHECKED_RESULTS)
    return Equipment(find_last_camera(database), disk, results, summarize_sync(database))


def measure_tag_sizes(database: Database, results: Iterable[EntryId]) -> TagSizes:
    """Measure tag sizes for the calibration check. Takes about 30 ms per result."""
    return collect_tag_sizes(fetch_result(database, key) for key in results)
