"""The status of the camera, disk, calibration and batteries, for the Device screen."""

from collections.abc import Iterable
from dataclasses import dataclass

from sqlite_utils import Database

from fieldcam.calibration.stored_drift import TagSizes, tag_sizes
from fieldcam.session.going_home import HomeFacts, home_facts
from fieldcam.store.objects import objects_beside
from fieldcam.store.queries.usage import bytes_per_capture, last_camera, newest_readings
from fieldcam.store.readings import stored_reading
from fieldcam.store.space import Space
from fieldcam.values import EntryId, LastCamera

MAX_PICTURES = 10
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
    readings: tuple[EntryId, ...]
    """The results to use for the calibration check."""
    home: HomeFacts


def equipment(database: Database) -> Equipment:
    """Load the equipment status of a database's data folder."""
    each, space = bytes_per_capture(database), Space(objects_beside(database).folder)
    left = None if each is None else space.captures_left(each)
    disk = Disk(space.free_bytes, space.reserve_bytes, left)
    readings = newest_readings(database, MAX_PICTURES)
    return Equipment(last_camera(database), disk, readings, home_facts(database))


def sizes_of_tags(database: Database, readings: Iterable[EntryId]) -> TagSizes:
    """Measure tag sizes for the calibration check. Takes about 30 ms per result."""
    return tag_sizes(stored_reading(database, key) for key in readings)
