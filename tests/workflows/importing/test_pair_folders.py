"""Recorded pairs are stored intact, once and under the right tag, on any number of runs."""

import os
import random
import shutil
import signal
import time
from collections import Counter
from collections.abc import Callable
from datetime import date
from pathlib import Path
from typing import cast

import numpy as np
import pytest
from support.factories.results import make_analysis_result
from support.recorded_pairs import (
    HEIGHT,
    WIDTH,
    Encoding,
    FakeAnalyst,
    ImmediateAnalyzer,
    write_calibration,
    write_image,
    write_pairs,
)
from support.walks.stored import list_actions, list_events, raw_pair, save, small_store

from fieldcam.errors import (
    AnalysisError,
    AnalysisTimeoutError,
    CalibrationError,
    StorageError,
    WorkerStoppedError,
)
from fieldcam.formats.capture_folders import read_capture_folder
from fieldcam.formats.images import read_image
from fieldcam.season.commands.location import find_last_walk
from fieldcam.season.queries.export import list_accepted_captures
from fieldcam.storage.journal.events import Analyzed, BlockCreated, Event, WalkOpened
from fieldcam.storage.store.recovery import run_startup_check, verify_folder
from fieldcam.storage.store.store import Store, open_store
from fieldcam.types import (
    Action,
    AnalysisResult,
    Calibration,
    DataKind,
    Expectation,
    SavedCapture,
    Settings,
    Status,
    StereoPair,
)
from fieldcam.types.fruitlet_lists import NextStep
from fieldcam.types.serialization import EncodedResult
from fieldcam.vision.pipeline import Pipeline
from fieldcam.worker.analyzer import CaptureAnalyzer
from fieldcam.workflows.importing.requests import ImportReport, ImportRequest, Outcome
from fieldcam.workflows.importing.run import run_import
from fieldcam.workflows.reprocessing.backlog import list_backlog

pytestmark = pytest.mark.integration
THREE = ("2026-05-21/17_1", "2026-05-21/18_1", "2026-05-25/17_1")


def run(
    store: Store, folder: Path, analyst: FakeAnalyst | Encoding, block: str = "North"
) -> ImportReport:
    request = ImportRequest((folder,), store.folder.path, block)
    return run_import(request, service=ImmediateAnalyzer(analyst))


def count_outcomes(report: ImportReport) -> Counter[str]:
    return Counter(each.outcome.value for each in report.files)


def entries(store: Store) -> int:
    return store.journal.version


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    return write_pairs(tmp_path / "season", THREE)


@pytest.fixture
def store(tmp_path: Path) -> Store:
    return small_store(tmp_path / "data")


@pytest.mark.workflow
def test_each_pair_is_stored_under_its_day_block_and_tag(store: Store, folder: Path) -> None:
    analyst = FakeAnalyst()
    report = run(store, folder, analyst)
    assert count_outcomes(report) == {"measured": 3}
    (season,) = store.iter_seasons()
    assert (season.block.name, season.route) == ("North", (17, 18))
    first, second = season.clusters[17].captures
    assert [first.day, second.day] == [date(2026, 5, 21), date(2026, 5, 25)]
    assert (first.taken.tag_expected, first.taken.view) == (17, 1)
    assert list_actions(season) == [Action.ACCEPT] * 3
    assert analyst.asked[2][1] == Expectation(17)
    assert [visit.scanned for visit in season.visits.values()] == [2, 1]
    assert {entry.operator for entry in season.entries} == {"import"}


def test_views_of_one_tag_are_one_finished_scan(store: Store, tmp_path: Path) -> None:
    stems = [f"2026-05-{day}/17_{view}" for day in (21, 25) for view in (1, 2, 3)]
    analyst = FakeAnalyst()
    first, second = run(store, write_pairs(tmp_path / "scans", stems), analyst).scans
    for scan in (first, second):
        assert scan.state.is_known and scan.listed.next_step is NextStep.DONE
        assert [len(each.refs) for each in scan.listed.fruitlets] == [3] * 3
    assert [each.rate_mm_per_day for each in second.listed.fruitlets] == [0.0] * 3
    assert [each.cluster_mm is not None for _, each in analyst.asked] == [False, True, False] * 2


def test_files_and_calibration_are_kept_byte_for_byte(store: Store, folder: Path) -> None:
    write_calibration(folder / "2026-05-25" / "calibration.yml", 61.0)
    run(store, folder, FakeAnalyst())
    for saved, file in zip(captures(store), read_capture_folder(folder).captures, strict=True):
        assert saved.calibration is not None
        assert saved.left.read_bytes() == file.left.read_bytes()
        assert saved.right.read_bytes() == file.right.read_bytes()
        assert saved.calibration.read_bytes() == cast(Path, file.calibration).read_bytes()
    assert verify_folder(store.folder.path).is_ok
    assert run_startup_check(store) == []


def captures(store: Store) -> list[SavedCapture]:
    return [s.locate_files(each) for s in store.iter_seasons() for each in s.captures.values()]


def test_a_second_run_adds_nothing(store: Store, folder: Path) -> None:
    run(store, folder, FakeAnalyst())
    before, analyst = entries(store), FakeAnalyst()
    report = run(store, folder, analyst)
    assert count_outcomes(report) == {"known": 3}
    assert (entries(store), analyst.asked) == (before, [])


def test_pair_whose_analysis_fails_is_imported_on_next_run(store: Store, folder: Path) -> None:
    before = entries(store)
    failing = FakeAnalyst(error=AnalysisError("The analysis crashed in the middle."))
    report = run(store, folder, failing)
    assert count_outcomes(report) == {"unusable": 3} and entries(store) == before
    assert all("crashed" in each.reason for each in report.files)
    assert count_outcomes(run(store, folder, FakeAnalyst())) == {"measured": 3}
    assert list_backlog(store) == []


def test_stopped_worker_ends_run(store: Store, folder: Path) -> None:
    with pytest.raises(WorkerStoppedError):
        run(store, folder, FakeAnalyst(error=WorkerStoppedError("The analysis has stopped.")))
    assert captures(store) == []


def test_retake_verdict_is_stored_but_not_accepted(store: Store, folder: Path) -> None:
    run(store, folder, FakeAnalyst(status=Status.RETAKE))
    assert list_actions(store.choose_season(None)) == [None] * 3
    assert count_events(store, Analyzed) == 3


def test_imported_visit_is_closed_and_walked_one_resumes(store: Store, folder: Path) -> None:
    run(store, folder, FakeAnalyst())
    assert find_last_walk(store) is None
    block = store.ensure_block(BlockCreated("South"))
    store.append(walked := WalkOpened(block, store.ensure_visit(block, date(2026, 5, 21))))
    south = write_pairs(folder.parent / "south", ["2026-05-25/4_1"], ".jpg")
    run(store, south, FakeAnalyst(), "South")
    assert find_last_walk(store) == walked


def test_same_images_in_another_block_are_held_back(store: Store, folder: Path) -> None:
    run(store, folder, FakeAnalyst())
    report = run(store, folder, FakeAnalyst(), "South")
    assert count_outcomes(report) == {"held": 3} and "block North" in report.files[0].reason


def test_same_images_under_two_names_are_stored_once(store: Store, folder: Path) -> None:
    for side in ("left", "right"):
        shutil.copy(folder / f"{THREE[0]}_{side}.png", folder / f"2026-05-25/19_1_{side}.png")
    assert count_outcomes(run(store, folder, FakeAnalyst())) == {"measured": 3, "unusable": 1}


def test_authors_folder_layout_keeps_timestamps(store: Store, tmp_path: Path) -> None:
    tree = tmp_path / "tree"
    for side, seed in (("LEFT", 1), ("RIGHT", 2)):
        write_image(tree / "17_2023-05-20-03-10-00" / "COLOR" / f"0_{side}.png", seed)
    write_calibration(tree / "2023_05_19.yml")
    assert count_outcomes(run(store, tree, FakeAnalyst())) == {"measured": 1}
    (found,) = store.choose_season("North").captures.values()
    assert found.taken.exposure.taken_at.isoformat().startswith("2023-05-20T03:10:00")
    assert found.day == date(2023, 5, 19)


Spoil = Callable[[Path], object]
SPOILT: dict[str, tuple[Spoil, str]] = {
    "empty": (lambda day: (day / "17_1_left.png").write_bytes(b""), "is empty"),
    "no image": (lambda day: (day / "17_1_left.png").write_text("hello"), "is not a PNG"),
    "truncated": (
        lambda day: (day / "17_1_left.png").write_bytes((day / "18_1_left.png").read_bytes()[:99]),
        "is truncated",
    ),
    "sizes differ": (lambda day: write_image(day / "17_1_left.png", 7, (48, 62, 3)), "62 x 48"),
    "another camera's": (
        lambda day: [write_image(day / f"17_1_{s}.png", 7, (50, 64, 3)) for s in ("left", "right")],
        "but the calibration is for 64 x 48",
    ),
    "gone": (lambda day: (day / "17_1_right.png").unlink(), ""),
}  # fmt: skip


@pytest.mark.parametrize(("spoil", "phrase"), SPOILT.values(), ids=SPOILT)
def test_only_invalid_pairs_are_skipped(
    store: Store, folder: Path, spoil: Spoil, phrase: str
) -> None:
    spoil(folder / "2026-05-21")
    bad, *good = run(store, folder, FakeAnalyst()).files
    assert bad.outcome is Outcome.UNUSABLE and phrase in bad.reason
    assert [each.outcome for each in good] == [Outcome.MEASURED] * 2
    assert len(captures(store)) == 2


def test_no_block_is_created_if_all_pairs_are_skipped(store: Store, folder: Path) -> None:
    (folder / "calibration.yml").write_text("nonsense")
    assert count_outcomes(run(store, folder, FakeAnalyst())) == {"unusable": 3}
    assert store.load_catalog().blocks == ()
    good = write_pairs(folder.parent / "good", THREE, ".jpg")
    run(store, good, FakeAnalyst())
    assert count_outcomes(run(store, good, FakeAnalyst(), "South")) == {"held": 3}
    assert [block.name for block in store.load_catalog().blocks] == ["North"]


def test_invalid_calibration_affects_only_its_day(store: Store, folder: Path) -> None:
    (folder / "2026-05-21" / "calibration.yml").write_text("nonsense")
    assert count_outcomes(run(store, folder, FakeAnalyst())) == {"unusable": 2, "measured": 1}


class RecordingPipeline:
    """A pipeline that records its inputs."""

    def __init__(self) -> None:
        self.seen: list[tuple[StereoPair, Calibration]] = []

    def analyze(
        self, pair: StereoPair, calibration: Calibration, expectation: Expectation, _: Settings
    ) -> AnalysisResult:
        self.seen.append((pair, calibration))
        return make_analysis_result(expectation=expectation)


@pytest.mark.parametrize("suffix", [".png", ".jpg", ".ppm", ".pgm"])
def test_analysis_gets_stored_images_and_calibration(
    store: Store, tmp_path: Path, suffix: str
) -> None:
    folder = write_pairs(tmp_path / "season", THREE[:1], suffix)
    pipeline = RecordingPipeline()
    analyst = CaptureAnalyzer(cast(Pipeline, pipeline), None, Settings())
    run(store, folder, Encoding(analyst))
    (file,) = read_capture_folder(folder).captures
    ((pair, calibration),) = pipeline.seen
    np.testing.assert_array_equal(pair.left, read_image(file.left))
    np.testing.assert_array_equal(pair.right, read_image(file.right))
    assert calibration.width_px == WIDTH
    assert calibration.baseline_mm == pytest.approx(60.0)


def test_raw_pairs_are_rectified_by_their_own_file(store: Store, tmp_path: Path) -> None:
    folder = write_pairs(tmp_path / "season", THREE[:1])
    matrix, rotation = [80.0, 0, 32, 0, 80, 24, 0, 0, 1], [1.0, 0, 0, 0, 1, 0, 0, 0, 1]
    lines = [f"M{n}: {matrix}\nD{n}: [0.0, 0, 0, 0, 0]" for n in (1, 2)]
    lines += [f"R: {rotation}", "T: [-0.06, 0, 0]"]
    (folder / "calibration.yml").write_text("\n".join(lines))
    pipeline = RecordingPipeline()
    run(store, folder, Encoding(CaptureAnalyzer(cast(Pipeline, pipeline), None, Settings())))
    ((pair, calibration),) = pipeline.seen
    assert pair.size_px == (WIDTH, HEIGHT)
    assert calibration.baseline_mm == pytest.approx(60.0)


def test_missing_calibration_gives_one_line_error(store: Store) -> None:
    saved = save(store, raw_pair())
    analyst = CaptureAnalyzer(cast(Pipeline, RecordingPipeline()), None, Settings())
    with pytest.raises(CalibrationError, match="photo has no calibration"):
        analyst.analyze(saved, Expectation())


def test_orphaned_files_from_crash_are_imported(store: Store, tmp_path: Path) -> None:
    folder = write_pairs(tmp_path / "season", THREE[:1], ".ppm")
    (file,) = read_capture_folder(folder).captures
    for path in (file.left, file.right):
        store.objects.save(path.read_bytes(), ".ppm")
    assert count_outcomes(run(store, folder, FakeAnalyst())) == {"measured": 1}
    assert list_backlog(store) == []
    assert count_outcomes(run(store, folder, FakeAnalyst())) == {"known": 1}


def import_in_subprocess(data: Path, folder: Path) -> int:
    """Import in a subprocess that exits with 0 on success, and return its process ID."""
    child = os.fork()
    if child == 0:
        status = 1
        try:
            with small_store(data) as store:
                run(store, folder, FakeAnalyst())
            status = 0
        finally:
            os._exit(status)
    return child


def test_killed_import_is_resumed(tmp_path: Path) -> None:
    stems = [f"2026-05-{day}/{tag}_1" for day in (21, 25) for tag in range(12)]
    folder, data = write_pairs(tmp_path / "season", stems, ".ppm"), tmp_path / "data"
    chance = random.Random(1)
    for _ in range(12):
        child = import_in_subprocess(data, folder)
        time.sleep(chance.uniform(0.01, 0.25))
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)
        with small_store(data) as store:
            run_startup_check(store)
    with small_store(data) as store:
        run(store, folder, FakeAnalyst())
        assert (
            len(captures(store)) == len(list_accepted_captures(store.choose_season("North"))) == 24
        )
        assert count_outcomes(run(store, folder, FakeAnalyst())) == {"known": 24}
        assert verify_folder(store.folder.path).is_ok


def test_two_runs_at_once_add_each_pair_once(tmp_path: Path) -> None:
    stems = [f"2026-05-21/{tag}_1" for tag in range(12)]
    folder, data = write_pairs(tmp_path / "season", stems), tmp_path / "data"
    small_store(data).close()
    children = [import_in_subprocess(data, folder) for _ in range(3)]
    assert [os.waitpid(child, 0)[1] for child in children] == [0, 0, 0]
    with small_store(data) as store:
        assert len(captures(store)) == 12
        assert len(store.choose_season("North").route) == 12


def test_simulated_folder_rejects_recorded_pairs(tmp_path: Path, folder: Path) -> None:
    with open_store(tmp_path / "demo", DataKind.SIMULATED) as demo:
        with pytest.raises(StorageError, match="simulated photos"):
            run(demo, folder, FakeAnalyst())
        assert captures(demo) == [] and list(demo.objects.iter_paths()) == []


def test_good_original_repairs_corrupt_copy(store: Store, folder: Path) -> None:
    run(store, folder, FakeAnalyst())
    copy = captures(store)[0]
    whole = copy.left.read_bytes()
    copy.left.write_bytes(whole[:100] + bytes(len(whole) - 100))
    assert count_outcomes(run(store, folder, FakeAnalyst())) == {"known": 3}
    assert copy.left.read_bytes() == whole
    assert verify_folder(store.folder.path).is_ok


class BusyAnalyst(FakeAnalyst):
    """An analysis that times out on its first attempts."""

    def __init__(self, failures: int) -> None:
        super().__init__()
        self.failures = failures

    def analyze(self, saved: SavedCapture, expectation: Expectation) -> EncodedResult:
        if self.failures:
            self.failures -= 1
            raise AnalysisTimeoutError("The analysis did not answer in time.")
        return super().analyze(saved, expectation)


def test_timed_out_analysis_is_retried(store: Store, folder: Path) -> None:
    assert count_outcomes(run(store, folder, BusyAnalyst(1))) == {"measured": 3}


def test_other_views_go_in_if_one_keeps_failing(store: Store, tmp_path: Path) -> None:
    folder = write_pairs(tmp_path / "season", [f"2026-05-21/17_{view}" for view in (1, 2, 3)])
    assert count_outcomes(run(store, folder, BusyAnalyst(2))) == {"unusable": 1, "measured": 2}
    assert count_outcomes(run(store, folder, FakeAnalyst())) == {"measured": 1, "known": 2}


def count_events(store: Store, kind: type[Event]) -> int:
    return sum(len(list_events(season, kind)) for season in store.iter_seasons())
