"""`reprocess --calibration` corrects a visit, and statements stay with their fruit."""

import json
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest
from support.cli import Capture, assert_one_line_error, run
from support.exchange import send_all
from support.factories.clusters import Pose, made_view, ring
from support.factories.results import encoded
from support.recorded_pairs import write_calibration
from support.rigs import write_rig
from support.walks.reanalyzed import NEW, threads
from support.walks.stored import FIRST_DAY, StoredWalk, raw_pair, select, small_store

from fieldcam._version import __version__
from fieldcam.errors import AnalysisError, ExitCode, FieldcamError, RemoteUnreachableError
from fieldcam.growth.warnings import WarningCode
from fieldcam.season.commands.checks import Pick, add_outline, remove
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.forecast import check_records
from fieldcam.storage.journal.events import Exclusion, PassExcluded
from fieldcam.storage.store.store import Store
from fieldcam.tracking.tracks import find_refs
from fieldcam.types import (
    AnalysisResult,
    Detection,
    EntryId,
    Expectation,
    Flag,
    Reason,
    ReasonCode,
    SavedCapture,
    ScanState,
    Status,
    Verdict,
)
from fieldcam.types.results import PointPx, SpanPx, find_detection, get_center_px
from fieldcam.types.serialization import dump_json
from fieldcam.types.stored_lists import Outline
from fieldcam.vision.calibration.rectification import load_calibrated_camera
from fieldcam.vision.model_registry import find_models
from fieldcam.worker.batch import Pool

pytestmark = pytest.mark.integration
MODELS = find_models()
TAG = 11
SIZES_MM = [12.0, 11.0, 10.0, 9.0, 8.0]
"""The detector misses the last fruitlet."""
VIEWS = [made_view("", ring(SIZES_MM), Pose(orbit_deg=each)).result for each in (-35, 0, 35)]
TRUE = VIEWS[0].calibration
SCALE = 1.015
WRONG = replace(
    TRUE, cx_px=TRUE.cx_px + 70, cy_px=TRUE.cy_px - 50, baseline_mm=TRUE.baseline_mm * SCALE
)
DRIFT = Verdict(Status.RETAKE, (Reason(ReasonCode.CALIBRATION_DRIFT, ""),))
MISPAIRED = Verdict(Status.RETAKE, (Reason(ReasonCode.MISPAIRED, ""),))


def see(view: int, calibration: Path) -> AnalysisResult:
    """Return a view with all its fruitlets, displaced and scaled as a calibration does."""
    camera, true = load_calibrated_camera(calibration).calibration, VIEWS[view]
    dx, dy = round(camera.cx_px - TRUE.cx_px), round(camera.cy_px - TRUE.cy_px)
    scale = camera.baseline_mm / TRUE.baseline_mm
    fruitlets = []
    for each in sorted(true.fruitlets, key=lambda each: -(each.diameter_mm or 0)):
        x0, y0, x1, y1 = each.box_px
        moved = replace(
            each,
            center_px=(each.center_px[0] + dx, each.center_px[1] + dy),
            box_px=(x0 + dx, y0 + dy, x1 + dx, y1 + dy),
            mask=replace(each.mask, x0=each.mask.x0 + dx, y0=each.mask.y0 + dy),
            diameter_mm=(each.diameter_mm or 0) * scale,
        )
        fruitlets.append(moved)
    assert true.tag is not None
    x, y = true.tag.center_px
    return replace(
        true,
        fruitlets=tuple(fruitlets),
        tag=replace(true.tag, id=TAG, center_px=(x + dx, y + dy)),
        calibration=camera,
        verdict=MISPAIRED if scale > 1.08 else true.verdict,
        models=dict(NEW.models),
        software_version=__version__,
    )


def detect(view: int, calibration: Path) -> AnalysisResult:
    seen = see(view, calibration)
    return replace(seen, fruitlets=seen.fruitlets[:-1])


@dataclass
class Farm:
    """A data folder with one scan, and workers that see whatever a calibration makes of it."""

    store: Store
    visit: OpenVisit
    capsys: Capture
    right: Path
    wrong: Path
    views: list[EntryId] = field(default_factory=list)
    errors: dict[EntryId, FieldcamError] = field(default_factory=dict)
    analyzed: int = 0

    def take(self, has_calibration: bool = True, verdict: Verdict | None = None) -> None:
        own = self.store.save_calibration(self.wrong.read_bytes()) if has_calibration else None
        raw = raw_pair(len(self.views))
        key = self.store.save(raw, self.visit.id, tag_expected=TAG, calibration=own).key
        result = detect(len(self.views) % 3, self.wrong)
        self.store.save_result(key, encoded(replace(result, verdict=verdict or result.verdict)), 1)
        self.views.append(key)

    def scan(self, has_calibration: bool = True) -> None:
        for _ in VIEWS:
            self.take(has_calibration)

    def analyze(self, _: object, saved: SavedCapture, expectation: Expectation) -> bytes:
        if saved.key in self.errors:
            raise self.errors[saved.key]
        assert saved.calibration is not None
        self.analyzed += 1
        return dump_json(detect(self.views.index(saved.key) % 3, saved.calibration))

    def measure_at(
        self, saved: SavedCapture, _: AnalysisResult, at_px: PointPx | SpanPx
    ) -> Detection | None:
        seen = see(self.views.index(saved.key), saved.calibration or self.wrong)
        found = find_detection(seen.fruitlets, get_center_px(at_px))
        return found and replace(found, flags=(Flag.MANUAL,))

    def outline(self, calibration: Path, visit: OpenVisit | None = None) -> None:
        missed = replace(see(0, calibration).fruitlets[-1], flags=(Flag.MANUAL,))
        visit = visit or self.visit
        correction = visit.now.season.captures[self.views[0]].correction_name
        add_outline(visit, Outline(self.views[0], missed, correction))

    def run(self, *options: object) -> tuple[int, str, str]:
        where = "--data", self.store.folder.path, "--block", "North", "--date", FIRST_DAY
        return run(self.capsys, "reprocess", *where, *options)

    def correct(self, *options: object) -> dict[str, Any]:
        code, out, err = self.run(*(options or ("--calibration", self.right)), "--json")
        assert code == ExitCode.OK, err
        document: dict[str, Any] = json.loads(out)
        return document

    def list_sizes(self) -> dict[int, float | None]:
        rows = self.visit.now.load_list(TAG).fruitlets
        return {each.number: each.diameter_mm and round(each.diameter_mm, 3) for each in rows}


def scaled(*numbers: int, by: float = 1.0) -> dict[int, float]:
    return {number: round(SIZES_MM[number - 1] * by, 3) for number in numbers}


def pick(number: int) -> Pick:
    return Pick(TAG, FIRST_DAY, number)


@pytest.fixture
def farm(tmp_path: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch) -> Iterator[Farm]:
    @contextmanager
    def open_pool(*_: object) -> Iterator[Pool]:
        with ThreadPoolExecutor(1) as executor:
            yield threads(executor, made.analyze)

    right = write_rig(tmp_path / "right.yml", TRUE, TRUE)
    wrong = write_rig(tmp_path / "wrong.yml", TRUE, WRONG)
    with small_store(tmp_path / "field") as store:
        visit = OpenVisit(store, StoredWalk(store).visit(), is_approved=True)
        made = Farm(store, visit, capsys, right, wrong)
        monkeypatch.setattr("fieldcam.worker.batch.local_pool", open_pool)
        monkeypatch.setattr("fieldcam.worker.analyzer.VisionBackend.measure_at", made.measure_at)
        monkeypatch.setattr("fieldcam.ui.cli.reprocess.load_verified_models", lambda *_: MODELS)
        yield made


@pytest.mark.parametrize("has_calibration", [True, False])
def test_statements_stay_with_their_fruit_and_undo_restores_all(
    farm: Farm, has_calibration: bool
) -> None:
    farm.store.save_calibration(farm.wrong.read_bytes())  # A walk stores the one that it uses.
    farm.scan(has_calibration)
    farm.outline(farm.wrong)
    remove(farm.visit, pick(2))
    before = farm.list_sizes()
    assert before == scaled(1, 3, 4, 5, by=SCALE)
    done = farm.correct()
    assert (done["changed"], done["unmatched"], done["unmeasured"]) == (3, [], [])
    assert farm.list_sizes() == scaled(1, 3, 4, 5)
    name = farm.store.save_calibration(farm.right.read_bytes()).name
    assert select(farm.store, "SELECT DISTINCT calibration FROM captures") == [(name,)]
    assert select(farm.store, "SELECT round(diameter_mm, 3) FROM fruitlets WHERE number = 5") == [
        (8.0,)
    ]
    assert (farm.correct()["changed"], farm.analyzed) == (0, 3)
    assert farm.correct("--undo")["changed"] == 3
    assert farm.list_sizes() == before
    assert_one_line_error(*farm.run("--undo"), ExitCode.BAD_INPUT)


def test_statements_after_a_correction_survive_another_and_both_undos(farm: Farm) -> None:
    farm.scan()
    farm.correct()
    remove(farm.visit, pick(2))
    farm.outline(farm.right)
    third = replace(TRUE, cx_px=TRUE.cx_px - 90, baseline_mm=TRUE.baseline_mm * 0.99)
    farm.correct("--calibration", write_rig(farm.right.with_name("third.yml"), TRUE, third))
    assert farm.list_sizes() == scaled(1, 3, 4, 5, by=0.99)
    for scale in (1.0, SCALE):
        farm.correct("--undo")
        assert farm.list_sizes() == scaled(1, 3, 4, 5, by=scale)


def test_numbers_stay_if_the_first_calibration_is_lost(farm: Farm) -> None:
    farm.scan(has_calibration=False)
    remove(farm.visit, pick(2))
    assert farm.correct()["unmatched"] == []
    assert farm.list_sizes() == scaled(1, 3, 4)


def test_stored_pixels_name_the_same_fruit_after_a_correction(farm: Farm) -> None:
    farm.scan()
    season = farm.visit.now.season
    refs = season.load_list(TAG, FIRST_DAY).fruitlets[0].refs
    pixels = season.locate_refs(refs)
    farm.correct()
    (scan,) = farm.visit.now.season.load_scans(TAG)
    assert find_refs(scan.views, pixels) == list(refs)
    assert farm.visit.now.season.locate_refs(refs) == pixels


def test_correction_syncs_with_a_crew_that_did_not_know_of_it(farm: Farm, tmp_path: Path) -> None:
    farm.scan()
    with small_store(tmp_path / "crew") as crew:
        send_all(farm.store, crew)
        farm.correct()
        theirs = OpenVisit(crew, farm.visit.id)
        remove(theirs, pick(2))
        farm.outline(farm.wrong, theirs)
        crew.save_result(farm.views[1], encoded(detect(1, farm.wrong)), 2)
        send_all(crew, farm.store)
        assert 8.0 * SCALE not in farm.list_sizes().values()
        assert {k: mm for k, mm in farm.list_sizes().items() if mm} == scaled(1, 3, 4)
        farm.correct()
        send_all(farm.store, crew)
        assert farm.list_sizes() == scaled(1, 3, 4, 5)
        day = farm.visit.now.day
        assert theirs.now.season.load_list(TAG, day) == farm.visit.now.season.load_list(TAG, day)


def test_correction_can_be_undone_after_a_photo_was_withdrawn(farm: Farm) -> None:
    farm.take()
    farm.scan()
    farm.correct()
    block = farm.visit.now.season.block.id
    farm.store.append(PassExcluded(block, (farm.views[0],), Exclusion.WITHDRAWN))
    assert set(farm.list_sizes().values()) == set(scaled(1, 2, 3, 4).values())
    assert farm.correct("--undo")["changed"] == 3
    assert set(farm.list_sizes().values()) == set(scaled(1, 2, 3, 4, by=SCALE).values())


def test_interrupted_run_changes_nothing_and_continues(farm: Farm) -> None:
    for _ in range(7):
        farm.take()
    farm.errors[farm.views[-1]] = RemoteUnreachableError("The cluster was lost.")
    assert farm.run("--calibration", farm.right)[0] == ExitCode.REMOTE
    assert run(farm.capsys, "reprocess", "--back", "--data", farm.store.folder.path)[0] == 0
    assert farm.list_sizes() == scaled(1, 2, 3, 4, by=SCALE)
    farm.errors.clear()
    farm.analyzed = 0
    farm.correct()
    assert farm.list_sizes() == scaled(1, 2, 3, 4) and farm.analyzed <= 2
    assert run(farm.capsys, "reprocess", "--back", "--data", farm.store.folder.path)[0] == 0
    assert farm.list_sizes() == scaled(1, 2, 3, 4)


def test_photo_that_fails_is_left_out_until_it_succeeds(farm: Farm) -> None:
    farm.scan()
    farm.errors = dict.fromkeys(farm.views, AnalysisError("It crashed."))
    assert farm.run("--calibration", farm.right)[0] != ExitCode.OK
    assert farm.list_sizes() == scaled(1, 2, 3, 4, by=SCALE)
    farm.errors = {farm.views[0]: AnalysisError("It crashed.")}
    assert len(farm.correct()["problems"]) == 1
    assert farm.list_sizes() == scaled(1, 2, 3, 4)
    assert len(farm.visit.now.load_list(TAG).used) == 2
    farm.errors.clear()
    assert farm.correct()["problems"] == []
    assert len(farm.visit.now.load_list(TAG).used) == 3


def test_scan_that_the_wrong_calibration_spoiled_is_measured(farm: Farm) -> None:
    for _ in VIEWS:
        farm.take(verdict=DRIFT)
    farm.correct()
    assert farm.visit.now.season.load_state(TAG, FIRST_DAY) is ScanState.MEASURED
    farm.correct("--undo")
    assert farm.visit.now.season.load_state(TAG, FIRST_DAY) is ScanState.TODO


def test_view_that_drifted_counts_again_unless_the_operator_discarded_it(farm: Farm) -> None:
    farm.take(verdict=DRIFT)
    block = farm.visit.now.season.block.id
    farm.store.append(PassExcluded(block, (farm.views[0],), Exclusion.RETAKEN))
    farm.take(verdict=DRIFT)
    farm.take()
    farm.take()
    farm.correct()
    assert farm.visit.now.load_list(TAG).used == tuple(farm.views[1:])


def test_photo_that_arrives_later_gives_a_warning_until_it_is_corrected(farm: Farm) -> None:
    def list_codes() -> list[WarningCode]:
        return [each.code for each in check_records(farm.visit.now.season, {})]

    farm.scan()
    farm.correct()
    farm.take()
    assert list_codes() == [WarningCode.MIXED_CALIBRATIONS]
    assert farm.correct()["changed"] == 1 and list_codes() == []
    assert farm.correct("--undo")["changed"] == 4 and list_codes() == []


@pytest.mark.parametrize("fault", ["size", "depth", "camera", "text", "missing"])
def test_calibration_that_does_not_fit_is_refused_before_anything_is_recorded(
    farm: Farm, tmp_path: Path, fault: str
) -> None:
    farm.scan()
    file = tmp_path / "other.yml"
    if fault == "size":
        write_calibration(file)
    elif fault == "depth":
        write_rig(file, TRUE, replace(TRUE, baseline_mm=TRUE.baseline_mm * 1.3))
    elif fault == "camera":
        file.write_text(f"{farm.right.read_text()}left_serial: A\nright_serial: B\n")
    elif fault == "text":
        file.write_text("Dear diary")
    entries = farm.visit.now.season.entries
    code, out, err = farm.run("--calibration", file)
    assert (code, out) == (ExitCode.BAD_INPUT, ""), err
    assert farm.visit.now.season.entries == entries


@pytest.mark.parametrize(
    "options",
    [
        ("--undo",),
        ("--undo", "--block", "North"),
        ("--date", "2026-05-21"),
        ("--undo", "--block", "North", "--date", "2026-05-22"),
        ("--undo", "--block", "North", "--date", "2026-05-21", "--back"),
    ],
)
def test_incomplete_command_is_refused(farm: Farm, options: tuple[str, ...]) -> None:
    found = run(farm.capsys, "reprocess", "--data", farm.store.folder.path, *options)
    assert_one_line_error(*found, ExitCode.BAD_INPUT)
