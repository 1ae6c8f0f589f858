"""The headless demo scans clusters on each day and compares the sizes with ground truth."""

import json
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from hashlib import sha256
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import numpy as np
import pytest
from support.factories.clusters import Pose, made_view, ring
from support.fake_pipeline import FakePipeline
from support.recorded_pairs import Encoding, ImmediateAnalyzer

from fieldcam.camera.simulated import SimulatedCamera, SimulatedVisit
from fieldcam.cli import main
from fieldcam.errors import (
    AnalysisTimeoutError,
    CaptureTimeoutError,
    ExitCode,
    StorageFullError,
    WorkerStoppedError,
)
from fieldcam.simulator import BlockPlan
from fieldcam.store.connection import connect_read_only, fetch_rows
from fieldcam.store.folder import DATABASE_NAME, DiskSpace, Objects
from fieldcam.types import (
    AnalysisResult,
    Calibration,
    Expectation,
    PixelFormat,
    RawPair,
    Settings,
    StereoPair,
)
from fieldcam.types.cameras import SCAN_YAWS_DEG
from fieldcam.types.state import AnalysisState, AnalysisStatus, WorkerConfig, WorkerLimits
from fieldcam.vision.pipeline import Pipeline
from fieldcam.worker.analyzer import CaptureAnalyzer

pytestmark = pytest.mark.integration


SIZES_MM = (9.0, 8.0, 7.5)
ERROR_MM = 0.1


def make_view(day: int, view: int, error_mm: float = 0.0) -> AnalysisResult:
    """Return a view of three fruitlets that grow by 0.5 mm a day."""
    spheres = ring(each + 0.5 * day + error_mm for each in SIZES_MM)
    return made_view("", spheres, Pose(orbit_deg=SCAN_YAWS_DEG[view])).result


def render(framed: tuple[BlockPlan, SimulatedVisit], fault: str) -> SimpleNamespace:
    """Return a tiny pair whose color is its cluster, day and view, with the ground truth."""
    block, visit = framed
    image = np.full((4, 6, 3), (visit.cluster_index, visit.day, visit.view), np.uint8)
    taken_at = datetime(2026, 5, 21 + visit.day, tzinfo=UTC)
    raw = RawPair(image, image, PixelFormat.RGB8, taken_at, 0, 0, "L", "R", 1, simulated=True)
    fruitlets = tuple(
        SimpleNamespace(
            id=f.id, in_target=True, diameter_mm=f.diameter_mm, visible=f.mask, visible_fraction=0.9
        )
        for f in make_view(visit.day, visit.view).fruitlets
    )
    tag_id = block.clusters[visit.cluster_index].tag_id
    truth = SimpleNamespace(tag_id=tag_id, fruitlets=fruitlets, target=fruitlets)
    return SimpleNamespace(raw=raw, truth=truth)


@dataclass
class FlakyPipeline(FakePipeline):
    """A pipeline that sometimes times out, or is stopped."""

    too_slow: set[int] = field(default_factory=set)
    """The zero-based indices of the calls that time out."""
    off: bool = False

    def analyze(
        self,
        pair: StereoPair,
        calibration: Calibration,
        expectation: Expectation | None = None,
        settings: Settings | None = None,
        points_px: object = (),
    ) -> AnalysisResult:
        if self.off:
            raise WorkerStoppedError("The analysis has stopped.")
        super().analyze(pair, calibration, expectation, settings)
        if len(self.asked) - 1 in self.too_slow:
            raise AnalysisTimeoutError("The analysis took longer than 10 s.")
        _, day, view = pair.left[0, 0].tolist()
        result = make_view(day, view, ERROR_MM)
        assert result.tag is not None and expectation is not None and expectation.tag_id is not None
        tag = replace(result.tag, id=expectation.tag_id)
        return replace(result, tag=tag, tags_seen=(tag.id,), expectation=expectation, window=None)


@dataclass(frozen=True)
class InlineAnalysis(ImmediateAnalyzer):
    """An analysis that runs a fake pipeline in the calling thread."""

    pipeline: FlakyPipeline

    @property
    def status(self) -> AnalysisStatus:
        if self.pipeline.off:
            return AnalysisStatus(AnalysisState.STOPPED, last_error="The analysis has stopped.")
        return AnalysisStatus(AnalysisState.READY)

    def restart(self) -> None:
        """Do nothing, because this analysis never stops permanently."""

    def close(self) -> None:
        """Do nothing, because there is nothing to release."""


@pytest.fixture
def pipeline(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> FlakyPipeline:
    folder = tmp_path / "models"
    folder.mkdir()
    (folder / "net.onnx").write_bytes(b"network")
    entry = {"file": "net.onnx", "sha256": sha256(b"network").hexdigest(), "score_threshold": 0.5}
    entry |= {"search_px": 32, "multiple": 16, "scale": 0.5}
    manifest = {"schema": 1, "segmentation": entry, "stereo": entry}
    (folder / "manifest.json").write_text(json.dumps(manifest))
    fake = FlakyPipeline()

    def start(
        setup: WorkerConfig,
        data: Path,
        changed: Callable[[AnalysisState], None],
        limits: WorkerLimits,
    ) -> InlineAnalysis:
        direct = CaptureAnalyzer(cast(Pipeline, fake), setup.camera, Settings())
        return InlineAnalysis(Encoding(direct), fake)

    monkeypatch.setattr("fieldcam.session.walk.start_analysis", start)
    monkeypatch.setattr("fieldcam.camera.simulated._frame", lambda *framed: framed)
    monkeypatch.setattr("fieldcam.camera.simulated._render", render)
    return fake


WALK = ["demo", "--headless", "--clusters", "1", "--days", "0,2"]
PHOTOS = 4
"""The first visit takes three views, and the second takes one."""


def list_actions(data: Path) -> list[str | None]:
    sql = "SELECT action FROM current_capture ORDER BY logical_time"
    with closing(connect_read_only(data / DATABASE_NAME)) as database:
        return [row["action"] for row in fetch_rows(database, sql)]


@pytest.mark.workflow
def test_json_has_each_scan_with_ground_truth(
    tmp_path: Path, pipeline: FlakyPipeline, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main([*WALK, "--clusters", "2", "--json", "--data", str(tmp_path)]) == ExitCode.OK
    document: dict[str, Any] = json.loads(capsys.readouterr().out)
    tags = [cluster.tag_id for cluster in BlockPlan.plan(seed=1, clusters=2).clusters]
    scans = [(s["tag"], s["day"], len(s["analysis_ms"]), s["next_step"]) for s in document["scans"]]
    assert scans == [(tag, day, views, "done") for day, views in ((0, 3), (2, 1)) for tag in tags]
    expected = [asked.expectation and asked.expectation.tag_id for asked in pipeline.asked]
    assert expected == [tag for tag, _, views, _ in scans for _ in range(views)]
    first = document["scans"][2]["fruitlets"][0]
    figures = first["diameter_mm"], first["true_diameter_mm"], first["rate_mm_per_day"]
    assert figures == pytest.approx((10.1, 10.0, 0.5))
    assert document["simulated"] is True and document["recommendation"]["text"]
    assert document["summary"]["captures"] == 2 * PHOTOS
    assert document["summary"]["bias_mm"] == pytest.approx(ERROR_MM)


def test_clusters_that_are_not_scanned_are_sketched(
    tmp_path: Path, pipeline: FlakyPipeline, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main([*WALK, "--clusters", "3", "--scanned", "1", "--data", str(tmp_path)]) == 0
    assert "With 2 more clusters of simulated sizes" in capsys.readouterr().out
    assert len(pipeline.asked) == PHOTOS and list_actions(tmp_path) == ["accept"] * (PHOTOS + 4)


def test_demo_runs_headless_without_terminal(
    tmp_path: Path, pipeline: FlakyPipeline, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main([*WALK[:1], *WALK[2:], "--data", str(tmp_path)]) == ExitCode.OK
    out = capsys.readouterr().out
    assert "day 0: DONE after 3 views" in out and "4 photos gave 12 sizes" in out
    assert "This orchard is simulated" in out and "bias +0.10 mm" in out


@pytest.mark.parametrize(("too_slow", "reports"), [({1}, 0), ({1, 2}, 1)])
def test_analysis_that_timed_out_is_retried(
    tmp_path: Path,
    pipeline: FlakyPipeline,
    capsys: pytest.CaptureFixture[str],
    too_slow: set[int],
    reports: int,
) -> None:
    pipeline.too_slow = too_slow
    assert main([*WALK, "--data", str(tmp_path)]) == ExitCode.OK
    assert capsys.readouterr().err.count("took longer than 10 s.") == reports
    with closing(connect_read_only(tmp_path / DATABASE_NAME)) as database:
        assert not fetch_rows(database, "SELECT id FROM current_capture WHERE result IS NULL")


def test_captures_are_stored_when_worker_is_stopped(
    tmp_path: Path, pipeline: FlakyPipeline, capsys: pytest.CaptureFixture[str]
) -> None:
    pipeline.off = True
    assert main([*WALK, "--data", str(tmp_path)]) == ExitCode.OK
    assert capsys.readouterr().err.count("The analysis has stopped.") == 2
    assert list_actions(tmp_path) == [None, None]


def test_camera_loss_ends_walk_and_keeps_captures(
    tmp_path: Path,
    pipeline: FlakyPipeline,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    capture = SimulatedCamera.capture

    def fail_on_second_day(camera: SimulatedCamera, deadline_s: float) -> RawPair:
        if len(pipeline.asked) == 3:
            raise CaptureTimeoutError("No pair came.")
        return capture(camera, deadline_s)

    monkeypatch.setattr(SimulatedCamera, "capture", fail_on_second_day)
    assert main([*WALK, "--data", str(tmp_path)]) == ExitCode.DEVICE
    out, err = capsys.readouterr()
    assert "day 0: DONE" in out and "No pair came." in err
    assert list_actions(tmp_path) == ["accept"] * 3


def test_full_disk_ends_walk_before_first_capture(
    tmp_path: Path, pipeline: FlakyPipeline, monkeypatch: pytest.MonkeyPatch
) -> None:
    def full(space: DiskSpace) -> None:
        raise StorageFullError("Only 3 MB are free.")

    monkeypatch.setattr(DiskSpace, "check", full)
    assert main([*WALK, "--data", str(tmp_path)]) == ExitCode.STORAGE
    assert pipeline.asked == []


def test_completed_row_can_be_walked_again(
    tmp_path: Path, pipeline: FlakyPipeline, capsys: pytest.CaptureFixture[str]
) -> None:
    for _ in range(2):
        assert main([*WALK, "--data", str(tmp_path)]) == ExitCode.OK
        assert capsys.readouterr().out.count(": DONE after") == 2
        database = connect_read_only(tmp_path / DATABASE_NAME)
        assert len(fetch_rows(database, "SELECT id FROM current_route")) == 1


def test_captures_are_stored_and_marked_as_simulated(
    tmp_path: Path, pipeline: FlakyPipeline
) -> None:
    main([*WALK, "--data", str(tmp_path)])
    database = connect_read_only(tmp_path / DATABASE_NAME)
    kept = fetch_rows(
        database,
        "SELECT simulated, left_file, status FROM capture JOIN result"
        " ON result.capture = capture.id",
    )
    assert len(kept) == PHOTOS
    assert all(row["simulated"] == 1 for row in kept)
    assert all(Objects(tmp_path).path(row["left_file"]).is_file() for row in kept)


def test_demo_refuses_folder_with_real_captures(
    tmp_path: Path, pipeline: FlakyPipeline, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "fieldcam-data.json").write_text('{"schema": 1, "kind": "field"}')
    assert main([*WALK, "--data", str(tmp_path)]) == ExitCode.STORAGE
    assert "holds field captures" in capsys.readouterr().err


def test_simulated_camera_orbits_the_cluster_that_it_is_aimed_at(pipeline: FlakyPipeline) -> None:
    with SimulatedCamera(BlockPlan.plan(seed=1, clusters=2)) as camera:
        camera.aim(1, 4)
        assert [camera.capture(60).left[0, 0].tolist() for _ in range(2)] == [[1, 4, 0], [1, 4, 1]]
        assert camera.preview(1) is None
