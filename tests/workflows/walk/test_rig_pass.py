"""A pass with the emulated flash rig, whose cameras see the demo's first cluster."""

from contextlib import closing
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from support.emulated_camera.scenes import mosaic
from support.emulated_camera.sensor import Sensor
from support.emulated_rig import Bench
from support.recordings import FRAMES_PER_PASS, FRAMES_PER_S, read_frames
from support.walks.live import EventRecorder

from fieldcam.camera.rig.device import UsbStereoRig
from fieldcam.season.commands.visit import VisitReader
from fieldcam.season.queries.calibration import store_fixed_calibration
from fieldcam.storage.journal.events import BlockCreated
from fieldcam.storage.store.store import open_store
from fieldcam.types import DataKind, Preview
from fieldcam.types.fruitlet_lists import PASS_VIEWS
from fieldcam.types.state import WorkerConfig
from fieldcam.ui.demo.block import CALIBRATION, VISITS
from fieldcam.ui.demo.truth import load_truth
from fieldcam.worker.submission import VerdictReady
from fieldcam.workflows.walk.live_walk import WalkConfig

pytestmark = pytest.mark.integration


def test_rig_alternates_between_dim_previews_and_flash_photos(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    frames = read_frames(count=FRAMES_PER_PASS - 8)
    scenes = [[mosaic(half) for half in np.hsplit(each[..., ::-1], 2)] for each in frames]
    shown, take_preview = [0], UsbStereoRig.preview

    def advance(rig: UsbStereoRig, deadline_s: float) -> Preview | None:
        """Move on by one frame, so that the test does not depend on the machine's speed."""
        shown[0] += 1
        found = take_preview(rig, deadline_s)
        return found and replace(found, time_s=shown[0] / FRAMES_PER_S)

    def look(_: int) -> tuple[np.ndarray, np.ndarray]:
        left, right = scenes[min(shown[0], len(scenes) - 1)]
        return left, right

    take_photo = UsbStereoRig.capture
    monkeypatch.setattr(UsbStereoRig, "preview", advance)
    monkeypatch.setattr(UsbStereoRig, "capture", lambda rig, limit_s, _: take_photo(rig, limit_s))
    filmed, heard = load_truth(VISITS[0].video).passes[0], EventRecorder()
    with open_store(tmp_path, DataKind.FIELD) as store:
        store.operator = "operator"
        bench = Bench(tmp_path, source=look, side=Sensor(width_px=1440, height_px=1080))
        config = WalkConfig(
            bench.finder.open_rig,
            WorkerConfig(CALIBRATION),
            calibration=store_fixed_calibration(store, CALIBRATION),
            frame_s=None,
        )
        visit = store.ensure_visit(store.ensure_block(BlockCreated("North")), VISITS[0].day)
        with closing(config.start_walk(store, visit, heard)) as walk:
            walk.set_preview(True)
            for _ in range(PASS_VIEWS):
                heard.next(VerdictReady)
        listed = VisitReader(store, visit).now.load_list(filmed.tag_id)
    assert len(listed.used) == PASS_VIEWS
    assert sorted(each.diameter_mm or 0 for each in listed.fruitlets) == pytest.approx(
        sorted(each.diameter_mm for each in filmed.fruitlets), abs=0.6
    )
