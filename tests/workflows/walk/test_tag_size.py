"""A block's tag size is set once and used everywhere that tags are detected."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import cast
from unittest.mock import Mock, patch

import pytest
from support.cli import Capture, run
from support.factories.evidence import evidence, in_right, judged, make_tag
from support.factories.results import CAMERA, make_analysis_result
from support.walks.stored import FIRST_DAY, StoredWalk, small_store

from fieldcam.storage.journal.events import BlockCreated, SettingChanged
from fieldcam.storage.store.store import Store, open_read_only
from fieldcam.types import (
    TAG_SIZE_MM,
    AnalysisResult,
    Calibration,
    Expectation,
    Setting,
    Settings,
    StereoPair,
)
from fieldcam.types.state import WorkerConfig
from fieldcam.ui.cli.common import resolve_tag_size
from fieldcam.vision.pipeline import Pipeline
from fieldcam.worker.analyzer import CaptureAnalyzer
from fieldcam.workflows.walk.live_walk import WalkConfig
from fieldcam.workflows.walk.setup import WalkSetup


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Store]:
    with small_store(tmp_path / "data") as opened:
        yield opened


def read_tag_size(data: Path, block: str) -> float | None:
    """Return the block's configured tag size, or None if it is not set."""
    with open_read_only(data) as found:
        return found.choose_season(block).get_settings().get(Setting.TAG_SIZE_MM)


class RecordingPipeline:
    """A pipeline that only records the tag size that it is given."""

    def __init__(self) -> None:
        self.sizes_mm: list[float] = []

    def analyze(
        self,
        pair: StereoPair,
        calibration: Calibration,
        expectation: Expectation,
        settings: Settings,
    ) -> AnalysisResult:
        self.sizes_mm.append(settings.tag_size_mm)
        return make_analysis_result()


def test_analysis_uses_tag_size_of_block(store: Store) -> None:
    """The size is looked up at analysis time, whichever code requests the analysis."""
    walk, noting = StoredWalk(store), RecordingPipeline()
    other = store.ensure_visit(store.ensure_block(BlockCreated("South")), FIRST_DAY)
    images = [walk.take(walk.visit(), 11), walk.take(other, 11)]
    analyst = CaptureAnalyzer(cast(Pipeline, noting), CAMERA, Settings())
    for size_mm in (30.0, 32.5):
        store.append(SettingChanged(walk.block, Setting.TAG_SIZE_MM, size_mm))
        for image in images:
            season = store.load_season(store.find_block_of(image.key) or "")
            analyst.analyze(season.locate_files(season.captures[image.key]), Expectation())
    assert noting.sizes_mm == [30.0, TAG_SIZE_MM, 32.5, TAG_SIZE_MM]


def test_tracking_uses_corrected_tag_size(store: Store) -> None:
    """Tracking rescales the tag's range by the corrected size; stored results are unchanged."""
    walk = StoredWalk(store)
    walk.accept(walk.visit(), 11)
    before = walk.season
    store.append(SettingChanged(walk.block, Setting.TAG_SIZE_MM, 2 * TAG_SIZE_MM))
    assert walk.season.load_lists(11).bases != before.load_lists(11).bases, (
        "the cluster is tracked again"
    )
    near, far = (each.load_scans(11)[0].views[0].result.tag for each in (before, walk.season))
    assert near is not None and far is not None
    assert near.range_mm is not None and far.range_mm == 2 * near.range_mm


def test_previews_use_tag_size_of_block(store: Store) -> None:
    setup, walk = WalkSetup(store, lambda: FIRST_DAY), StoredWalk(store)
    setup.block = walk.block
    setup.open_visit(FIRST_DAY)
    assert setup.visit is not None
    before = setup.walk_key
    setup.set_setting(Setting.TAG_SIZE_MM, 30.0)
    assert setup.walk_key != before, "another walk begins"
    with (
        patch("fieldcam.workflows.walk.live_walk.PreviewProcess") as previews,
        patch("fieldcam.workflows.walk.live_walk.LiveWalk"),
    ):
        WalkConfig(Mock(), WorkerConfig(None)).start_walk(store, setup.visit, print)
    assert previews.call_args.args[0].settings.tag_size_mm == 30.0
    setup.undo()
    assert setup.walk_key == before and walk.season.tag_size_mm == TAG_SIZE_MM


@pytest.mark.parametrize(("size_mm", "is_warned"), [(20, True), (TAG_SIZE_MM, False)])
def test_printing_tags_changes_no_size(
    store: Store, tmp_path: Path, capsys: Capture, size_mm: float, is_warned: bool
) -> None:
    walk = StoredWalk(store)
    walk.take(walk.visit(), 11)
    store.append(SettingChanged(walk.block, Setting.TAG_SIZE_MM, 26.5))
    argv = "tags-print", tmp_path / "tags.pdf", "--count", 2, "--block", "North", "--json"
    sized = ("--tag-size-mm", size_mm) if is_warned else ()
    _, out, err = run(capsys, "--data", store.folder.path, *argv, *sized)
    assert (json.loads(out)["tag_size_mm"], "Warning" in err) == (size_mm, is_warned)
    assert read_tag_size(store.folder.path, "North") == 26.5


@pytest.mark.parametrize(
    ("entered_mm", "block", "counts_mm"),
    [(None, None, TAG_SIZE_MM), (None, "North", 30.0), (25.0, "North", 25.0), (25.0, None, 25.0)],
)
def test_size_command_uses_tag_size_of_block(
    store: Store, entered_mm: float | None, block: str | None, counts_mm: float
) -> None:
    walk = StoredWalk(store)
    store.append(SettingChanged(walk.block, Setting.TAG_SIZE_MM, 30.0))
    assert resolve_tag_size(entered_mm, block, store.folder.path) == counts_mm


@pytest.mark.parametrize(("size_mm", "expected"), [("30", True), (str(TAG_SIZE_MM), False)])
def test_printing_without_block_gives_hint(
    tmp_path: Path, capsys: Capture, size_mm: str, expected: bool
) -> None:
    _, _, err = run(capsys, "tags-print", tmp_path / "tags.pdf", "--tag-size-mm", size_mm)
    assert ("Setup" in err) == expected


@pytest.mark.parametrize(
    ("wider", "code"), [(30 / TAG_SIZE_MM - 1, "calibration_drift"), (0.25, "mispaired")]
)
def test_wrong_tag_size_is_named_as_possible_cause(wider: float, code: str) -> None:
    """The reason must not blame only calibration drift, since recalibrating would not help."""
    (reason,) = judged(evidence(right_tag=in_right(make_tag(), wider=wider))).reasons
    assert reason.code == code
    measured_mm = TAG_SIZE_MM * (1 + wider + 0.0055)
    assert reason.text.startswith(
        f"The tag measures {measured_mm:.1f} mm but is set to 27.95 mm. If its printed size"
        " differs, correct it in"
    )
    right = evidence(right_tag=in_right(make_tag(), wider=wider), tag_size_mm=measured_mm)
    assert judged(right).reasons == ()
