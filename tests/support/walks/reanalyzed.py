"""A stored block that is reprocessed instantly, without running any network."""

from collections.abc import Callable
from concurrent.futures import Executor
from dataclasses import replace
from pathlib import Path

from fieldcam._version import __version__
from fieldcam.errors import AnalysisError
from fieldcam.storage.journal.events import Analyzed
from fieldcam.storage.store.captures import read_result
from fieldcam.storage.store.store import open_read_only
from fieldcam.types import Expectation, SavedCapture, Settings
from fieldcam.types.serialization import EncodedResult, dump_json, parse_result
from fieldcam.vision.calibration.formats.document import CALIBRATION_NAMES
from fieldcam.vision.calibration.history import get_next_calibration_path
from fieldcam.vision.model_registry import find_models
from fieldcam.worker.batch import Pool
from fieldcam.workflows.reprocessing.reanalysis import AnalysisConfig
from support.recorded_pairs import write_calibration
from support.walks.grown import DAYS, grown_field

SMALLER_MM = 0.3
NEW = AnalysisConfig(find_models().hashes, Settings())
"""The analysis configuration of the second results."""
Read = Callable[[object, SavedCapture, Expectation], bytes]


def calibrated_field(folder: Path) -> Path:
    """Create the data folder of `grown_field` with a calibration for its camera."""
    grown_field(folder)
    write_calibration(get_next_calibration_path(folder, DAYS[0]) / CALIBRATION_NAMES[0])
    return folder


def smaller(_: object, saved: SavedCapture, expectation: Expectation) -> bytes:
    """Return the first result, reordered and without its last fruitlet."""
    with open_read_only(saved.left.parents[2]) as store:
        first = store.load_capture(saved.key).facts.all(Analyzed)[0]
        before = read_result(store.objects.path(first.file.name))
    found = [
        replace(f, id=3 - f.id, diameter_mm=f.diameter_mm - SMALLER_MM)
        for f in before.fruitlets[:-1]
        if f.diameter_mm is not None
    ]
    fruitlets = tuple(sorted(found, key=lambda f: f.id))
    models, version = dict(NEW.models), __version__
    return dump_json(replace(before, fruitlets=fruitlets, models=models, software_version=version))


def threads(executor: Executor, read: Read = smaller) -> Pool:
    """Return a pool of threads in this process."""

    def analyze(saved: SavedCapture, expectation: Expectation) -> EncodedResult:
        try:
            return parse_result(read(None, saved, expectation))
        except OSError as error:  # A real worker also reports it as an analysis error.
            raise AnalysisError(f"It ended: {error}.") from error

    return Pool(2, lambda saved, expectation: executor.submit(analyze, saved, expectation))
