"""A library that the system cannot load is named, and is not called a bug in fieldcam."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from fieldcam._util.crash_log import explain_import_error
from fieldcam.errors import ExitCode

pytestmark = pytest.mark.integration
VIDEO = Path(__file__).parents[3] / "fieldcam/ui/demo/recording/2026-05-21.mp4"
UNLOADABLE = "raise ImportError('DLL load failed')"
SOURCES = {
    # This library loads its C code only when it is used.
    "pupil_apriltags": """
import ctypes
class Detector:
    tag_detector_ptr = None
    def __init__(self, **options):
        ctypes.CDLL(__file__)
""",
    "scipy": "raise OSError('[WinError 126] The specified module could not be found')",
}


def run_without(library: str, folder: Path, *argv: object) -> subprocess.CompletedProcess[str]:
    (folder / f"{library}.py").write_text(SOURCES.get(library, UNLOADABLE))
    paths = os.pathsep.join((str(folder), *sys.path))
    environment = os.environ | {"PYTHONPATH": paths, "FIELDCAM_SOUND": "none"}
    command = [sys.executable, "-m", "fieldcam", "--data", str(folder / "data"), *map(str, argv)]
    return subprocess.run(command, env=environment, capture_output=True, text=True)


@pytest.mark.parametrize("library", ["onnxruntime", "cv2", "pupil_apriltags", "av", "scipy"])
def test_doctor_prints_all_rows(tmp_path: Path, library: str) -> None:
    checks = json.loads(run_without(library, tmp_path, "doctor", "--json").stdout)["checks"]
    assert {"machine", "data folder", "calibration", "sleep"} <= {row["name"] for row in checks}
    bad = [row["text"] for row in checks if row["health"] == "bad"]
    assert bad and all(f"The library {library} cannot be loaded" in text for text in bad)


@pytest.mark.parametrize(
    ("library", "argv"),
    [
        ("onnxruntime", ("scan", VIDEO, "--phone")),
        ("onnxruntime", ("demo", "--headless")),
        ("av", ("scan", VIDEO, "--phone")),
        ("pupil_apriltags", ("scan", VIDEO, "--phone")),
        ("scipy", ("demo", "--headless")),
        ("numpy", ("forecast",)),
    ],
)
def test_command_names_the_library(tmp_path: Path, library: str, argv: tuple[object, ...]) -> None:
    done = run_without(library, tmp_path, *argv)
    assert done.returncode not in (ExitCode.OK, ExitCode.INTERNAL)
    assert f"The library {library} cannot be loaded" in done.stderr
    assert "Traceback" not in done.stderr


def test_missing_module_of_fieldcam_remains_a_bug() -> None:
    assert explain_import_error(ImportError("No module", name="fieldcam.absent")) is None
