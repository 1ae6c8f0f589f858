"""Analysis of all stored captures that have no result, in all blocks and days."""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass

from fieldcam.errors import ReadingDamaged
from fieldcam.session.calibrating import OwnCalibration
from fieldcam.session.reading import Keeping, Reader
from fieldcam.session.viewing import WalkView, expected_at
from fieldcam.store.queries.resuming import waiting_for_analysis
from fieldcam.store.queries.usage import standing_readings
from fieldcam.store.readings import stored_reading
from fieldcam.store.store import Store
from fieldcam.values import Calibration, DataKind
from fieldcam.values.events import AnalysisTrouble


@dataclass(frozen=True, slots=True)
class CaughtUp:
    """The outcome for one capture."""

    tag_id: int | None
    problem: str = ""
    """The reason why it still has no result."""


def catch_up(store: Store, reader: Reader) -> Iterator[CaughtUp]:
    """Analyze each pending capture and yield its outcome.

    No capture is accepted automatically, because it may have been rejected before. Field captures
    without a calibration use the current one.
    """
    own = OwnCalibration(store) if store.folder.kind is DataKind.FIELD else None
    for picture in waiting_for_analysis(store.database):
        saved = picture.saved if own is None else own.completed(picture.saved)
        if own is not None and saved is None:
            yield CaughtUp(picture.tag_expected, own.problem)
        if saved is None:
            continue
        view = None if picture.visit is None else WalkView(store, picture.visit)
        keeping = Keeping(store, view, once=True)
        expected = expected_at(store.database, picture.visit, picture.tag_expected)
        event = keeping.read(reader, saved, expected)
        problem = event.error.message if isinstance(event, AnalysisTrouble) else ""
        yield CaughtUp(picture.tag_expected, problem)


def simulated_camera(store: Store) -> Calibration | None:
    """Return the calibration of the newest intact result if the data is simulated.

    An early version stored no calibration with simulated captures, which are all rectified.
    """
    if store.folder.kind is not DataKind.SIMULATED:
        return None
    for reading in standing_readings(store.database):
        with suppress(ReadingDamaged):
            return stored_reading(store.database, reading).calibration
    return None
