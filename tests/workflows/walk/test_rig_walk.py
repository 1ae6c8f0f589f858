"""A live walk with the emulated rig: captures, button, unplugging and calibration."""

from collections.abc import Iterator
from datetime import date
from pathlib import Path

import numpy as np
import pytest
from support.cli import CAMERA_INFO
from support.emulated_rig import DISPARITY, HEIGHT, QUICK, WIDTH, Bench
from support.requests import RESTART, SHOOT, WALK_ON, Request
from support.walks.live import EventRecorder, ScriptedAnalysis, make_walk_result
from support.walks.stored import StoredWalk, small_store

from fieldcam.season.queries.calibration import UNCALIBRATED_MESSAGE, LatestCalibration
from fieldcam.storage.store.captures import load_raw
from fieldcam.storage.store.folder import CALIBRATION_SUFFIX
from fieldcam.storage.store.store import Store
from fieldcam.vision.calibration.history import get_next_calibration_path
from fieldcam.worker.submission import VerdictReady
from fieldcam.workflows.walk import shutter
from fieldcam.workflows.walk.live_walk import LiveWalk
from fieldcam.workflows.walk.messages import CameraFailed, CameraReady, Changed, Saved

pytestmark = pytest.mark.integration
CALIBRATION = CAMERA_INFO.format(width=WIDTH, height=HEIGHT, tx=-45.6)


class RigWalk:
    """A live walk with the emulated stereo rig and a scripted analysis."""

    def __init__(self, store: Store, bench: Bench) -> None:
        made = StoredWalk(store)
        self.store, self.bench = store, bench
        self.listener, self.analysis = EventRecorder(), ScriptedAnalysis()
        self.calibration = LatestCalibration(store)
        self.live = LiveWalk(
            store,
            made.visit(),
            bench.finder.open_rig,
            lambda changed: self.analysis,
            self.listener,
            calibration=self.calibration,
        )

    def calibrate(self, content: str = CALIBRATION) -> None:
        folder = get_next_calibration_path(self.bench.folder, date(2026, 5, 21))
        folder.mkdir(parents=True)
        (folder / "calibration.yml").write_text(content)

    def send(self, request: Request) -> None:
        request.send(self.live)

    def shoot(self) -> Saved:
        self.send(SHOOT)
        return self.listener.next(Saved)


@pytest.fixture
def walk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[RigWalk]:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr(shutter, "REOPEN_EVERY_S", 0.05)
    with small_store(tmp_path) as store:
        bench = Bench(store.folder.path)
        bench.write(QUICK + 'shutter_line = "Line0"\n')
        found = RigWalk(store, bench)
        yield found
        found.live.close()
        assert bench.backend.open_handles == 0


def test_captures_are_saved_with_calibration_and_analyzed(walk: RigWalk) -> None:
    walk.calibrate()
    walk.analysis.outcomes += [make_walk_result(11), make_walk_result(12)]
    for ordinal in (1, 2):
        saved = walk.shoot().capture
        raw = load_raw(saved)
        assert np.array_equal(raw.left[:, DISPARITY:], raw.right[:, :-DISPARITY])
        assert raw.trigger_ordinal == ordinal
        assert saved.calibration is not None and saved.calibration.read_text() == CALIBRATION
        walk.listener.next(VerdictReady)
        walk.send(WALK_ON)
    files = {each.name for each in walk.store.journal.list_files()}
    assert sum(name.endswith(CALIBRATION_SUFFIX) for name in files) == 1


def test_uncalibrated_captures_wait_for_first_calibration(walk: RigWalk) -> None:
    assert UNCALIBRATED_MESSAGE in walk.listener.next(CameraReady).notes
    saved = walk.shoot().capture
    assert saved.calibration is None
    state = walk.listener.next(Changed).state
    assert (state.uncalibrated, state.waiting) == (UNCALIBRATED_MESSAGE, 1)
    # The calibration note stays while it is missing; camera notes clear on reopening.
    (note,) = state.camera_notes
    assert "as the left camera" in note
    assert walk.analysis.asked == []
    walk.calibrate("nothing: 1\n")
    assert walk.shoot().capture.calibration is None
    assert walk.listener.next(Changed).state.uncalibrated.startswith(
        "Photos are saved but not analyzed"
    )
    walk.calibrate()
    walk.analysis.outcomes += [make_walk_result(11), make_walk_result(11)]
    walk.send(RESTART)
    walk.listener.next(VerdictReady)
    walk.listener.next(VerdictReady)
    assert {asked.calibration for asked, _ in walk.analysis.asked} == {walk.calibration.file}


def test_unplugging_loses_one_capture_and_walk_continues(walk: RigWalk) -> None:
    walk.calibrate()
    walk.shoot()
    walk.bench.emulated.unplug()
    walk.send(SHOOT)
    assert walk.listener.next(CameraFailed).error.message == "The camera was disconnected."
    walk.bench.emulated.plug()
    assert walk.listener.next(CameraReady).missed == "The camera was disconnected."
    assert walk.shoot().capture.calibration is not None


def test_idle_rig_is_detected_as_lost_and_reconnected(
    walk: RigWalk, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(shutter, "POLL_EVERY_S", 0.05)
    for _ in range(2):
        walk.shoot()
        walk.bench.emulated.unplug()
        assert walk.listener.next(CameraFailed).error.message == "The camera was disconnected."
        walk.bench.emulated.plug()
        assert not walk.listener.next(CameraReady).missed


def test_rig_button_triggers_capture(walk: RigWalk) -> None:
    walk.listener.next(CameraReady)
    walk.bench.cameras[0].press_shutter()
    assert walk.listener.next(Saved).tag_id == 11


def test_new_calibration_applies_only_to_later_captures(walk: RigWalk) -> None:
    walk.calibrate()
    first = walk.shoot().capture.calibration
    walk.calibrate(CALIBRATION.replace("-45.6", "-45.7"))
    second = walk.shoot().capture.calibration
    assert None not in (first, second) and first != second
