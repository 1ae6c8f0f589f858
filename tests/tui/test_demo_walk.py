"""The demo visits every cluster on every day and compares the sizes with ground truth."""

import json
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from hashlib import sha256
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import numpy as np
import pytest
from support.factories.results import CAMERA, TAG, disc_mask, made_fruitlet, make_analysis_result
from support.fake_pipeline import FakePipeline
from support.recorded_pairs import Encoding, ImmediateAnalyzer

from fieldcam.camera.simulated import SimulatedCamera, SimulatedVisit
from fieldcam.cli import main
from fieldcam.errors import (
    AnalysisTimeoutError,
    CameraUnpluggedError,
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
from fieldcam.types.state import AnalysisState, AnalysisStatus, WorkerConfig, WorkerLimits
from fieldcam.vision.pipeline import Pipeline
from fieldcam.worker.analyzer import CaptureAnalyzer

pytestmark = pytest.mark.integration


def fake_capture(
    block: BlockPlan, cluster_index: int, day: int, view: int = 0, *_: object, **__: object
) -> SimpleNamespace:
    """Return a gray pair with two target fruitlets that grow by 0.5 mm a day."""
    image = np.full((4, 6, 3), 10 * cluster_index + day, np.uint8)
    taken_at = datetime(2026, 5, 21 + day, tzinfo=UTC)
    raw = RawPair(image, image, PixelFormat.RGB8, taken_at, 0, 0, "L", "R", 1, simulated=True)
    fruitlets = tuple(
        SimpleNamespace(
            id=i,
            in_target=True,
            diameter_mm=9.0 + 0.5 * day,
            visible=disc_mask(100.0 + 50 * i, 100.0, 18),
            visible_fraction=0.9,
        )
        for i in range(2)
    )
    tag_id = block.clusters[cluster_index].tag_id
    truth = SimpleNamespace(tag_id=tag_id, fruitlets=fruitlets, target=fruitlets)
    return SimpleNamespace(raw=raw, calibration=CAMERA, truth=truth)


def first_fruitlet(expectation: Expectation | None) -> AnalysisResult:
    """Return a result with only the first of the two fruitlets, always 9.1 mm."""
    assert expectation is not None and expectation.tag_id is not None
    fruitlets = [made_fruitlet(0, (100.0, 100.0), 9.1)]
    return make_analysis_result(
        fruitlets, tag=replace(TAG, id=expectation.tag_id), expectation=expectation
    )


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
        result = super().analyze(pair, calibration, expectation, settings)
        if len(self.asked) - 1 in self.too_slow:
            raise AnalysisTimeoutError("The analysis took longer than 10 s.")
        return result


@dataclass(frozen=True)
class InlineAnalysis(ImmediateAnalyzer):
    """An analysis that runs a fake pipeline in the calling thread."""

    pipeline: FlakyPipeline

    @property
    def status(self) -> AnalysisStatus:
        if self.pipeline.off:
            return AnalysisStatus(AnalysisState.STOPPED, last_error="The analysis has stopped.")
        return AnalysisStatus(AnalysisState.READY)

    def cancel_previews(self) -> None:
        """Do nothing, because nobody aims."""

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
    fake = FlakyPipeline(first_fruitlet)

    def start(
        setup: WorkerConfig,
        data: Path,
        changed: Callable[[AnalysisState], None],
        limits: WorkerLimits,
    ) -> InlineAnalysis:
        direct = CaptureAnalyzer(cast(Pipeline, fake), setup.camera, Settings())
        return InlineAnalysis(Encoding(direct), fake)

    monkeypatch.setattr("fieldcam.session.walk.start_analysis", start)
    monkeypatch.setattr("fieldcam.simulator.render_capture", fake_capture)
    return fake


WALK = ["demo", "--headless", "--clusters", "2", "--days", "0,2"]


@pytest.mark.workflow
def test_json_has_each_stop_with_ground_truth(
    tmp_path: Path, pipeline: FlakyPipeline, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main([*WALK, "--json", "--data", str(tmp_path)]) == ExitCode.OK
    document: dict[str, Any] = json.loads(capsys.readouterr().out)
    tags = [cluster.tag_id for cluster in BlockPlan.plan(seed=1, clusters=2).clusters]
    stops = [(capture["tag"], capture["day"]) for capture in document["captures"]]
    assert stops == [(tag, day) for day in (0, 2) for tag in tags]
    first, second = document["captures"][2]["fruitlets"]
    assert (first["diameter_mm"], first["true_diameter_mm"]) == (9.1, 10.0)
    assert not second["found"] and second["true_id"] == 1
    assert document["simulated"] is True
    assert document["summary"]["captures"] == 4
    assert document["summary"]["bias_mm"] == pytest.approx((0.1 - 0.9) / 2)


def test_each_visit_expects_each_tag(tmp_path: Path, pipeline: FlakyPipeline) -> None:
    main([*WALK, "--data", str(tmp_path)])
    tags = [cluster.tag_id for cluster in BlockPlan.plan(seed=1, clusters=2).clusters]
    assert [asked.expectation for asked in pipeline.asked] == [*map(Expectation, tags)] * 2


def test_demo_runs_headless_without_terminal(
    tmp_path: Path, pipeline: FlakyPipeline, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main([*WALK[:1], *WALK[2:], "--data", str(tmp_path)]) == ExitCode.OK
    assert "captures: 4" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("too_slow", "read", "expected"),
    [
        ({1}, 4, 0),  # retried immediately, when the queue is empty
        ({1, 2}, 4, 1),  # retried with the next day's captures
        ({0, 1, 2, 3}, 4, 2),
        ({3, 4}, 4, 1),  # retried at the end
        ({3, 4, 5}, 3, 2),
    ],
)
def test_failed_analysis_is_retried(
    tmp_path: Path,
    pipeline: FlakyPipeline,
    capsys: pytest.CaptureFixture[str],
    too_slow: set[int],
    read: int,
    expected: int,
) -> None:
    pipeline.too_slow = too_slow
    assert main([*WALK, "--data", str(tmp_path)]) == ExitCode.OK
    out, err = capsys.readouterr()
    assert f"captures: 4 stored, {read} analyzed, " in out
    assert err.count("took longer than 10 s.") == expected
    kept = fetch_rows(
        connect_read_only(tmp_path / DATABASE_NAME), "SELECT action FROM current_capture"
    )
    assert sum(row["action"] == "accept" for row in kept) == read


def test_captures_are_stored_when_worker_is_stopped(
    tmp_path: Path, pipeline: FlakyPipeline, capsys: pytest.CaptureFixture[str]
) -> None:
    pipeline.off = True
    assert main([*WALK, "--data", str(tmp_path)]) == ExitCode.OK
    out, err = capsys.readouterr()
    assert "captures: 4 stored, 0 analyzed, " in out
    assert err.count("The analysis has stopped.") == 4


def test_camera_loss_ends_walk_and_keeps_captures(
    tmp_path: Path,
    pipeline: FlakyPipeline,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    capture = SimulatedCamera.capture

    def once(camera: SimulatedCamera, deadline_s: float) -> RawPair:
        if pipeline.asked:
            raise CaptureTimeoutError("No pair came.")
        return capture(camera, deadline_s)

    monkeypatch.setattr(SimulatedCamera, "capture", once)
    assert main([*WALK, "--data", str(tmp_path)]) == ExitCode.DEVICE
    out, err = capsys.readouterr()
    assert "day 0: ACCEPT" in out and "No pair came." in err
    kept = fetch_rows(
        connect_read_only(tmp_path / DATABASE_NAME), "SELECT action FROM current_capture"
    )
    assert [row["action"] for row in kept] == ["accept"]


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
    """Every run prints the sizes of all captures, even after an interruption."""
    for times in (1, 2):
        assert main([*WALK, "--data", str(tmp_path)]) == ExitCode.OK
        assert "captures: 4 stored, 4 analyzed" in capsys.readouterr().out
        database = connect_read_only(tmp_path / DATABASE_NAME)
        assert len(fetch_rows(database, "SELECT id FROM result")) == 4 * times
        assert len(fetch_rows(database, "SELECT id FROM current_route")) == 1


def test_output_says_that_data_is_simulated(
    tmp_path: Path, pipeline: FlakyPipeline, capsys: pytest.CaptureFixture[str]
) -> None:
    main([*WALK, "--data", str(tmp_path)])
    out = capsys.readouterr().out
    assert "This orchard is simulated" in out
    assert "not found" in out
    assert "+0.10" in out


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
    assert len(kept) == 4
    assert all(row["simulated"] == 1 for row in kept)
    assert all(Objects(tmp_path).path(row["left_file"]).is_file() for row in kept)


def test_demo_refuses_folder_with_real_captures(
    tmp_path: Path, pipeline: FlakyPipeline, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "fieldcam-data.json").write_text('{"schema": 1, "kind": "field"}')
    assert main([*WALK, "--data", str(tmp_path)]) == ExitCode.STORAGE
    assert "holds field captures" in capsys.readouterr().err


def test_the_simulated_camera_is_unplugged_after_its_walk(pipeline: FlakyPipeline) -> None:
    block = BlockPlan.plan(seed=1, clusters=1)
    with SimulatedCamera(block, [SimulatedVisit(0, 2)]) as camera:
        with pytest.raises(CameraUnpluggedError):
            _ = camera.last
        assert camera.capture(10).simulated
        assert camera.last.truth.tag_id == block.clusters[0].tag_id
        with pytest.raises(CameraUnpluggedError):
            camera.capture(10)
