"""The camera in a simulated hand, and the app's walk with it."""

import shutil
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import numpy as np
import pytest
from support.recordings import WalkedDemo

from export.data.render_sweeps import DAYS, plan_block
from export.evaluate import walks
from export.evaluate.operators import Operator
from export.evaluate.pass_scores import score_cluster
from export.evaluate.passes import check_by_all, format_loops, format_report
from export.evaluate.walks import ClusterWalk, Loop
from export.simulator.cameras import CameraPreset
from export.simulator.hand_held import PATIENCE_S, STREAMS, HandHeldCamera
from export.simulator.passes import LOOP_S, SimulatedPass
from fieldcam.camera.autocapture.machine import PassEnded

pytestmark = pytest.mark.integration
BLANK = np.zeros((2, 2, 3), np.uint8)


def open_camera(preset: CameraPreset, is_windy: bool = False) -> HandHeldCamera:
    return HandHeldCamera(plan_block(1092, preset), 0, day=0, attempt=0, is_windy=is_windy)


@pytest.fixture
def no_rendering(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(SimulatedPass, "render_left", lambda *_: BLANK)
    monkeypatch.setattr(SimulatedPass, "render_pair", lambda *_: ((BLANK, BLANK), None))


@pytest.mark.usefixtures("no_rendering")
@pytest.mark.parametrize("preset", STREAMS)
def test_loop_has_the_measured_rate_and_gap(preset: CameraPreset) -> None:
    camera = open_camera(preset)
    camera.start_loop()
    times_s: list[float] = []
    while (preview := camera.preview(1)) is not None:
        if 0 <= preview.time_s - camera.filmed.start_s < LOOP_S:
            times_s.append(preview.time_s)
            if len(times_s) % 6 == 0:
                camera.capture(1)
    assert len(times_s) / LOOP_S == pytest.approx(STREAMS[preset].previews_per_s, abs=0.2)
    assert np.diff(times_s).max() == pytest.approx(STREAMS[preset].gap_s, abs=0.1)


@pytest.mark.usefixtures("no_rendering")
def test_hand_waits_for_the_tone_and_then_gives_up() -> None:
    camera = open_camera(CameraPreset.ZED_MINI)
    *_, last = iter(lambda: camera.preview(1), None)
    assert last.time_s == pytest.approx(PATIENCE_S, abs=0.2)
    assert not camera.filmed.compute_direction_deg(last.time_s).any()


def test_rolling_shutter_shows_each_fruit_where_it_is_when_its_row_is_read() -> None:
    camera = open_camera(CameraPreset.ZED_MINI, is_windy=True)
    camera.start_loop()
    rolling = camera.filmed
    instant = replace(rolling, readout_s=0.0)
    shifts_px = []
    for time_s in 2.0, 3.0, 4.0:
        fruit, center_px = rolling.locate_fruitlets_px(time_s).popitem()
        read_s = time_s + (center_px[1] / 1080 - 0.5) * rolling.readout_s
        assert center_px == pytest.approx(instant.locate_fruitlets_px(read_s)[fruit], abs=0.4)
        shifts_px.append(np.subtract(center_px, instant.locate_fruitlets_px(time_s)[fruit]))
    assert np.abs(shifts_px).max() > 0.8


def test_cluster_gets_two_attempts_and_stays_in_the_truth(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    outcomes = iter([[PassEnded(8, 2, False)], [], [PassEnded(8, 9, True)]])
    monkeypatch.setattr(walks, "circle", lambda *given: Loop(given[-1], next(outcomes), {}))
    walk = ClusterWalk(plan_block(1091, CameraPreset.FLASH_RIG), 0, tmp_path / "00")
    walk.run()
    assert [loop.attempt for loop in walk.load_loops()] == [0, 1, 0]
    assert format_loops(walk.load_loops()).startswith("1 of 2 loops")
    cluster = check_by_all(walk)[Operator.ATTENTIVE]
    stayed = score_cluster(cluster)["stayed"]
    assert stayed > 0
    report = list(format_report([cluster] * 2))
    assert f"- lost: no usable view on one day: {2 * stayed:.0f}" in report
    assert not any("| nan |" in line for line in report)


def test_only_clusters_without_their_data_are_walked_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(walks, "FOLDER", tmp_path)
    monkeypatch.setattr(walks, "open_process_pool", ThreadPoolExecutor)
    circle = Mock(return_value=Loop(0, [PassEnded(8, 9, True)], {}))
    monkeypatch.setattr(walks, "circle", circle)
    _, freed = walks.walk_block(1091, CameraPreset.FLASH_RIG, clusters=2, processes=1)
    shutil.rmtree(freed.folder / "data")
    circle.reset_mock()
    walks.walk_block(1091, CameraPreset.FLASH_RIG, clusters=2, processes=1)
    assert circle.call_count == len(DAYS)
    assert len(freed.load_cluster().scans) == len(DAYS)


def test_another_version_analyzes_the_kept_photos_again(
    walked_demo: WalkedDemo, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    plan = plan_block(1091, CameraPreset.FLASH_RIG)
    clusters = (replace(plan.clusters[0], tag_id=8),)
    walk = ClusterWalk(replace(plan, clusters=clusters), 0, tmp_path)
    shutil.copytree(walked_demo.folder, tmp_path / "data")
    (tmp_path / "loops.json").write_text("[]")
    views = [view for scan in walk.load_cluster().scans for view in scan.views]
    newer = replace(views[0].result, software_version="9.0")
    pipeline = Mock(**{"analyze.return_value": newer})
    monkeypatch.setattr(walks, "load_pipeline", lambda: pipeline)
    walk.update()
    assert pipeline.analyze.call_count == 0
    monkeypatch.setattr(walks, "__version__", "9.0")
    for _ in range(2):
        replace(walk).update()
        assert pipeline.analyze.call_count == len(views)
