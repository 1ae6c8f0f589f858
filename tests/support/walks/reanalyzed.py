"""A stored block that is reprocessed instantly, without running any network."""

from collections.abc import Callable
from concurrent.futures import Executor
from contextlib import closing
from dataclasses import replace
from pathlib import Path

from fieldcam._version import __version__
from fieldcam.calibration.formats.document import CALIBRATION_NAMES
from fieldcam.calibration.history import get_next_calibration_path
from fieldcam.errors import AnalysisError, FieldcamError
from fieldcam.store.captures import fetch_result
from fieldcam.store.queries.captures import AnalysisConfig
from fieldcam.store.read_only import open_read_only
from fieldcam.types import Expectation, SavedCapture, Settings
from fieldcam.types.serialization import dump_result
from fieldcam.vision.model_registry import find_models
from fieldcam.worker.batch import Pool
from support.recorded_pairs import write_calibration
from support.walks.grown import DAYS, grown_field

SMALLER_MM = 0.3
NEW = AnalysisConfig(find_models().hashes, Settings())
"""The analysis configuration of the second results."""
Read = Callable[[object, SavedCapture, Expectation], str]


def calibrated_field(folder: Path) -> Path:
    """Create the data folder of `grown_field` with a calibration for its camera."""
    grown_field(folder)
    write_calibration(get_next_calibration_path(folder, DAYS[0]) / CALIBRATION_NAMES[0])
    return folder


def smaller(_: object, saved: SavedCapture, expectation: Expectation) -> str:
    """Return the first result, reordered and without its last fruitlet."""
    with closing(open_read_only(saved.record.parent)) as opened:
        sql = "SELECT id FROM result WHERE capture = ? ORDER BY rowid LIMIT 1"
        (key,) = (row["id"] for row in opened.database.query(sql, [saved.key]))
        before = fetch_result(opened.database, key)
    found = [
        replace(f, id=3 - f.id, diameter_mm=f.diameter_mm - SMALLER_MM)
        for f in before.fruitlets[:-1]
        if f.diameter_mm is not None
    ]
    fruitlets = tuple(sorted(found, key=lambda f: f.id))
    models, version = dict(NEW.models), __version__
    return dump_result(
        replace(before, fruitlets=fruitlets, models=models, software_version=version)
    )


def threads(executor: Executor, read: Read = smaller) -> Pool:
    """Return a pool of threads in this process."""
    return Pool(executor, 2, read, None, lambda saved: saved, explained)


def explained(error: BaseException) -> FieldcamError:
    return AnalysisError(f"It ended: {error}.")
