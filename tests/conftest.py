"""Shared fixtures and pytest hooks."""

from __future__ import annotations

import gc
import json
import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from functools import partial
from hashlib import sha256
from pathlib import Path
from typing import TYPE_CHECKING
from uuid import uuid4

import cv2
import numpy as np
import pytest
from filelock import FileLock
from hypothesis import HealthCheck, settings
from support.cli import CAMERA_INFO, HEIGHT, WIDTH
from support.factories.results import CAMERA
from support.fake_clips import Phone
from support.fake_pipeline import FakePipeline
from support.genicam import OPEN_MAPS
from support.phones import PhoneSeason
from support.processes import stop_inheriting_signal_handling
from support.recordings import WalkedDemo
from support.supervisor import PATIENT, TESTS, Watch, Watched
from support.synthetic_tags import tag_cells

from fieldcam.api import pairs
from fieldcam.types.state import WorkerConfig, WorkerLimits
from fieldcam.vision.pipeline import Pipeline

if TYPE_CHECKING:
    from support.emulated_camera.bus import UsbBus
    from support.emulated_camera.plugged_bus import PluggedBus
    from support.emulated_camera.shapes import EmulatedRig

# The duration of an example depends more on the machine than on the code.
settings.register_profile("checks", deadline=None, max_examples=30, derandomize=True)
settings.register_profile(
    "fuzz",
    deadline=None,
    max_examples=int(os.environ.get("FUZZ_EXAMPLES", "5000")),
    suppress_health_check=list(HealthCheck),
)
settings.load_profile(os.environ.get("HYPOTHESIS_PROFILE", "checks"))

REAL = Path(__file__).resolve().parents[2] / "shared" / "real"

MEASURED = "measured"

IN_MEMORY = Path("/dev/shm")
ROOM_BYTES = 8_000_000_000


def pytest_configure() -> None:
    """Isolate the run from inherited signal handling, and keep temporary files in memory."""
    if os.name == "posix":
        stop_inheriting_signal_handling()
    for name in ("DISPLAY", "WAYLAND_DISPLAY"):  # Reports would open in the browser.
        os.environ.pop(name, None)
    # Workers and subprocesses inherit this. Every core is busy, so BLAS threads would only spin.
    os.environ["WAKEPY_FAKE_SUCCESS"] = "1"  # A test must not keep the developer's desktop awake.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    # Every file is written with fsync, which takes 8 ms on a disk and no time in memory.
    if IN_MEMORY.is_dir() and shutil.disk_usage(IN_MEMORY).free > ROOM_BYTES:
        os.environ.setdefault("PYTEST_DEBUG_TEMPROOT", str(IN_MEMORY))


@pytest.fixture(scope="session")
def real() -> Path:
    """The folder of third-party photographs, stereo pairs and calibrations."""
    if not REAL.is_dir():
        pytest.skip(f"{REAL} is missing; see docs/explanation/model-card.md")
    return REAL


@pytest.fixture(scope="session")
def real_frames(request: pytest.FixtureRequest) -> Path:
    """The eight real frames of fruitlets, as downloaded or from the `real` folder."""
    from export.data.frames import FRAMES

    return FRAMES if FRAMES.is_dir() else Path(request.getfixturevalue("real"), "fruitlets")


@pytest.fixture(scope="session")
def sketched_season(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A data folder with three visits, sketched once for all workers. Copy it before opening it."""
    from support.sketched_season import write_season

    base = tmp_path_factory.getbasetemp()
    shared = base.parent if "PYTEST_XDIST_WORKER" in os.environ else base
    with FileLock(shared / "season.lock"):
        if not (shared / "season").exists():
            partial_season = tmp_path_factory.mktemp("season") / "season"
            write_season(partial_season)
            partial_season.rename(shared / "season")
    return shared / "season"


@pytest.fixture(scope="session")
def walked_demo(tmp_path_factory: pytest.TempPathFactory) -> WalkedDemo:
    """The demo's data folder, walked once for all workers. Copy it before changing it."""
    if folder := os.environ.get("FIELDCAM_WALKED_DEMO"):  # The demo step of .ci/run has left it.
        return WalkedDemo(Path(folder))
    base = tmp_path_factory.getbasetemp()
    shared = base.parent if "PYTEST_XDIST_WORKER" in os.environ else base
    walked = WalkedDemo(shared / "demo")
    with FileLock(shared / "demo.lock"):
        if not walked.folder.exists():
            walked.walk()
    return walked


@pytest.fixture(scope="session")
def phone_season(tmp_path_factory: pytest.TempPathFactory) -> PhoneSeason:
    """A phone's two visits, imported once for all workers. Copy the data before changing it."""
    base = tmp_path_factory.getbasetemp()
    shared = base.parent if "PYTEST_XDIST_WORKER" in os.environ else base
    season = PhoneSeason(shared / "phone")
    with FileLock(shared / "phone.lock"):
        if not season.data.exists():
            season.film_and_import()
    return season


@pytest.fixture
def phone(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Phone:
    """A folder for fake clips, which any import of this test can read and analyze."""
    (made := Phone(tmp_path)).install(monkeypatch)
    return made


@pytest.fixture
def served_bus() -> Iterator[PluggedBus]:
    """A USB bus that subprocesses started with its `environment` see through real libusb."""
    from support.emulated_camera.bus import UsbBus
    from support.emulated_camera.plugged_bus import PluggedBus, find_unsupported_reason

    if reason := find_unsupported_reason():
        pytest.skip(reason)
    with PluggedBus(UsbBus()) as served:
        yield served


@pytest.fixture
def usb_bus(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> UsbBus:
    """The only USB bus that pyusb sees in this process, with instant timeouts."""
    import usb.core
    from support.emulated_camera.backend import EmulatedBackend
    from support.emulated_camera.bus import UsbBus
    from support.emulated_camera.clocks import SteppedClock

    bus = UsbBus(SteppedClock())
    backend, find = EmulatedBackend(bus), usb.core.find
    monkeypatch.setattr(usb.core, "find", lambda **how: find(**how | {"backend": backend}))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    return bus


@pytest.fixture(autouse=True)
def close_node_maps() -> Iterator[None]:
    """Stop the subprocesses that `support.genicam.node_map` has started."""
    with OPEN_MAPS:
        yield


@pytest.fixture
def stereo_cameras(usb_bus: UsbBus) -> EmulatedRig:
    """A plugged-in stereo rig of two small cameras."""
    from support.emulated_camera.scenes import gradients
    from support.emulated_camera.sensor import Sensor
    from support.emulated_camera.shapes import Shape, make_emulated_rig

    head = make_emulated_rig(usb_bus, Shape.TWO_DEVICES, gradients(64, 48), Sensor(width_px=64))
    head.plug()
    return head


@pytest.fixture
def note(record_property: Callable[[str, object], None]) -> Callable[[str], None]:
    """A function that records a line to print in the summary at the end of the run."""
    return partial(record_property, MEASURED)


@pytest.fixture
def watch(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Watch]:
    monkeypatch.setenv("PYTHONPATH", f"{TESTS}{os.pathsep}{TESTS.parent}")
    with ExitStack() as stack:

        def start(
            work: str = "Scripted", limits: WorkerLimits = PATIENT, data: Path | None = None
        ) -> Watched:
            watched = Watched(WorkerConfig(CAMERA, data=data), tmp_path / "a.log", limits, work)
            stack.enter_context(watched.supervisor)
            return watched

        yield start


@pytest.fixture
def gate(tmp_path: Path) -> Path:
    """A FIFO to use as a capture's left file; reading it gives the worker's process ID."""
    path = tmp_path / "gate"
    os.mkfifo(path)
    return path


@pytest.fixture(scope="session", autouse=True)
def own_cache(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Use a cache folder that is private to this test run."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_CACHE_HOME", str(tmp_path_factory.mktemp("cache")))
        yield


@pytest.fixture(autouse=True)
def own_state(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Keep the app's switches and reports from the user, and its switches from other tests."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", str(tmp_path_factory.getbasetemp() / f"state-{uuid4()}"))
        patch.setenv("XDG_DOCUMENTS_DIR", str(tmp_path_factory.getbasetemp()))
        yield


@pytest.fixture
def own_folders(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Keep tests from reading or writing the user's real folders."""
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "xdg-data"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "xdg-state"))
    monkeypatch.delenv("FIELDCAM_DATA", raising=False)


@pytest.fixture
def pair(tmp_path: Path) -> tuple[Path, Path, Path]:
    """Left and right images that show tag 17, and their calibration."""
    left = np.full((HEIGHT, WIDTH, 3), 120, np.uint8)
    card = cv2.resize(tag_cells(17), (96, 96), interpolation=cv2.INTER_NEAREST)
    left[200:296, 300:396] = card[..., None]
    paths = tmp_path / "left.png", tmp_path / "right.png", tmp_path / "calibration.yml"
    cv2.imwrite(str(paths[0]), left)
    cv2.imwrite(str(paths[1]), np.roll(left, -100, axis=1))
    paths[2].write_text(CAMERA_INFO.format(width=WIDTH, height=HEIGHT, tx=-45.6))
    return paths


@pytest.fixture
def data(tmp_path: Path) -> Path:
    """A data folder with two networks that pass verification but cannot be run."""
    folder = tmp_path / "data" / "models"
    folder.mkdir(parents=True)
    content = b"network"
    entry = {"file": "net.onnx", "sha256": sha256(content).hexdigest()}
    (folder / "net.onnx").write_bytes(content)
    manifest = {
        "schema": 1,
        "segmentation": {**entry, "score_threshold": 0.5},
        "stereo": {**entry, "search_px": 32, "multiple": 16, "scale": 0.5},
    }
    (folder / "manifest.json").write_text(json.dumps(manifest))
    return folder.parent


@pytest.fixture(autouse=True)
def one_worker(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make imports ask their fake analyzers in the same order on any computer."""
    monkeypatch.setattr("fieldcam._util.system.measure_free_memory_bytes", lambda: 0)


@pytest.fixture(autouse=True)
def fresh_networks() -> None:
    """Keep the API from reusing networks, real or fake, that an earlier test loaded."""
    pairs._loaded_pipeline.clear()  # noqa: SLF001


@pytest.fixture
def pipeline(monkeypatch: pytest.MonkeyPatch) -> FakePipeline:
    """A fake pipeline that replaces the shipped networks."""
    fake = FakePipeline()
    monkeypatch.setattr(Pipeline, "from_models", lambda models, threads=None: fake)
    return fake


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        if {"real", "real_frames"}.intersection(getattr(item, "fixturenames", ())):
            item.add_marker("real")


def pytest_collection_finish() -> None:
    """Keep the garbage collector from repeatedly scanning all modules and tests."""
    gc.freeze()
    gc.set_threshold(200_000, 5, 5)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Print the notes from the test reports of all worker processes."""
    every = (each for group in terminalreporter.stats.values() for each in group)
    reports = [each for each in every if isinstance(each, pytest.TestReport)]
    ended = [each for each in reports if each.when == "call" or each.skipped]
    measured = [line for each in ended for key, line in each.user_properties if key == MEASURED]
    for line in sorted(map(str, measured)):
        terminalreporter.write_line(f"Measured: {line}")
    on_real = [each.skipped for each in ended if "real" in each.keywords]
    skipped = sum(on_real)
    terminalreporter.write_line(
        f"Tests on real input: {len(on_real) - skipped} ran, {skipped} skipped."
    )
