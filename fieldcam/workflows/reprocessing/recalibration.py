"""Correcting the calibration of a visit's captures afterward, and undoing that.

A correction has two phases. First, the new results and outlines are stored under the new
calibration's name, where they are inactive. That phase can be interrupted and continued. Then one
entry switches all captures at once. The UI process must not import this module, because it loads
OpenCV.
"""

from collections.abc import Callable, Sequence
from concurrent.futures import wait
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import date
from pathlib import Path

import msgspec
import numpy as np

from fieldcam._util.limits import CALIBRATION, read_untrusted
from fieldcam.errors import (
    AnalysisError,
    CalibrationError,
    FieldcamError,
    InputError,
    RemoteError,
    StorageError,
)
from fieldcam.formats.images import decode_stored
from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import Entry
from fieldcam.storage.journal.fold import fold
from fieldcam.storage.journal.season import Capture, Visit
from fieldcam.storage.store.captures import load_raw
from fieldcam.storage.store.folder import CALIBRATION_SUFFIX
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import Store
from fieldcam.types import (
    AnalysisResult,
    Calibration,
    Detection,
    ReasonCode,
    SavedCapture,
)
from fieldcam.types.results import PointPx, SpanPx, find_detection
from fieldcam.types.stored_lists import Outline
from fieldcam.types.warps import PixelWarp
from fieldcam.vision.calibration.formats.readers import load_camera
from fieldcam.vision.calibration.formats.sources import read_serials
from fieldcam.vision.calibration.rectification import (
    CalibratedCamera,
    Rectifier,
    load_cached_camera,
)
from fieldcam.vision.pipeline import INVALID_STEREO_REASONS
from fieldcam.worker.batch import Pool
from fieldcam.worker.submission import plan_analysis
from fieldcam.workflows.reprocessing.reanalysis import (
    STALL_TIMEOUT_S,
    AnalysisConfig,
    Candidate,
    find_result,
    has_lost_fruit,
)

SAMPLE_SIZE = 5
"""The number of captures on which a calibration is tried before anything is recorded."""
WARP_GRID_POINTS = 16
"""The number of points along each side of the image to which a warp is fitted."""
RECALIBRATED = "the calibration was corrected"
"""The reason of a correction and of the entries that follow from it, which are undone together."""

Measure = Callable[[SavedCapture, AnalysisResult, PointPx | SpanPx], Detection | None]
"""A function like `Backend.measure_at`."""


@dataclass(frozen=True, slots=True)
class Recalibration:
    """A plan to replace the calibration of a visit's captures."""

    season: StoredSeason
    day: date
    calibration: events.StoredFile
    captures: tuple[Capture, ...]
    others: tuple[Capture, ...]
    """The captures of another camera or image size, which keep their calibration."""

    def list_candidates(self, store: Store, config: AnalysisConfig) -> list[Candidate]:
        """Return each capture with the new calibration applied, and its result under it, if any."""
        season = store.load_season(self.season.block.id)
        candidates = []
        for capture in (season.captures[capture.id] for capture in self.captures):
            if capture.calibration != self.calibration:
                correction = events.Recalibrated(capture.id, self.calibration)
                capture = replace(capture, correction=correction, result=None)
            candidates.append(
                Candidate(season, capture, capture.result or find_result(capture, config))
            )
        return candidates


@dataclass(frozen=True, slots=True)
class CalibrationChange:
    """The result of correcting a calibration: a count, and the failures."""

    captures: int
    """The number of captures that have another calibration now."""
    unmeasured: tuple[Capture, ...] = ()
    """The captures with an outlined fruit that could not be measured again, and has no size."""
    unmatched: tuple[Capture, ...] = ()
    """As in `Activation`."""


def plan_recalibration(store: Store, season: StoredSeason, day: date, file: Path) -> Recalibration:
    """Find the captures of a day whose camera and image size a calibration file is for.

    Raises:
        InputError: If the block has no captures on that day.
        CalibrationError: If the file is unreadable, or is for none of the captures.
    """
    visit = _get_visit(season, day)
    content = read_untrusted(file, CALIBRATION)
    serials = read_serials(file)
    calibrated_px: dict[tuple[int, int], tuple[int, int]] = {}
    mismatches = {}
    for capture in visit.captures:
        exposure = capture.taken.exposure
        capture_serials = exposure.left_serial, exposure.right_serial
        size_px = _find_image_size(season, capture)
        if size_px is not None and size_px not in calibrated_px and not capture.taken.is_phone:
            calibrated_px[size_px] = load_camera(file, size_px).size_px
        if capture.taken.is_phone:
            mismatches[capture] = "is for a stereo camera, but the photos are from a phone"
        elif size_px is not None and size_px != calibrated_px[size_px]:
            wanted, actual = (
                "{} x {}".format(*sides_px) for sides_px in (calibrated_px[size_px], size_px)
            )
            mismatches[capture] = f"is for images of {wanted} pixels, but the photos have {actual}"
        elif serials is not None and all(capture_serials) and capture_serials != serials:
            wanted, actual = (
                " and ".join(dict.fromkeys(pair)) for pair in (serials, capture_serials)
            )
            mismatches[capture] = f"is for the camera {wanted}, but the photos are from {actual}"
    fitting = tuple(capture for capture in visit.captures if capture not in mismatches)
    if mismatches and not any(_find_image_size(season, capture) for capture in fitting):
        raise CalibrationError(
            f"{file} {next(iter(mismatches.values()))}.",
            "Use a calibration of the camera that took them. Nothing was changed.",
        )
    return Recalibration(season, day, store.save_calibration(content), fitting, tuple(mismatches))


def _get_visit(season: StoredSeason, day: date) -> Visit:
    days = [visit.day for visit in season.visits.values() if visit.captures]
    if day not in days:
        raise InputError(
            f'Block "{season.block.label}" has no photos of {day}.',
            f"Days with photos: {', '.join(map(str, days)) or 'none'}.",
        )
    return season.visits[day]


def _find_image_size(season: StoredSeason, capture: Capture) -> tuple[int, int] | None:
    """Return the width and height of a capture's images, or None if nothing of it is readable."""
    if (result := _load_result(season, capture.facts.last(events.Analyzed))) is not None:
        return result.calibration.size_px
    with suppress(StorageError, InputError):
        height, width = load_raw(season.locate_files(capture), decode_stored).left.shape[:2]
        return width, height
    return None


def _load_result(season: StoredSeason, result: events.Analyzed | None) -> AnalysisResult | None:
    with suppress(StorageError):
        return None if result is None else season.load_result(result)
    return None


def try_calibration(store: Store, pool: Pool, pending: Sequence[Candidate]) -> None:
    """Test a new calibration on a few captures, and raise if it gives them no depth.

    Raises:
        CalibrationError: If the two images of most of them do not match under the calibration.
        RemoteError: If the pool is lost.
    """
    futures = {}
    for candidate in pending[:: max(len(pending) // SAMPLE_SIZE, 1)][:SAMPLE_SIZE]:
        request = plan_analysis(candidate.season, candidate.capture)
        with suppress(StorageError):  # The full run reports the captures that fail.
            futures[request.saved] = pool.submit(request.saved, request.expectation)
    wait(futures.values(), STALL_TIMEOUT_S)
    results = {}
    for saved, future in futures.items():
        if not future.done():
            continue
        try:
            results[saved] = pool.outcome(future)
        except RemoteError:
            raise
        except FieldcamError:
            continue
    verdicts = [result.decoded.verdict for result in results.values()]
    faults = [
        verdict
        for verdict in verdicts
        if INVALID_STEREO_REASONS & {r.code for r in verdict.reasons}
    ]
    if 2 * len(faults) > len(verdicts):
        raise CalibrationError(
            f"The calibration does not fit the photos: in {len(faults)} of {len(verdicts)} that"
            " were tried, it gives no usable depth.",
            "Check that it is of this camera as it was on that day, and check the tag size in"
            " Setup. Nothing was changed.",
        )
    for saved, result in results.items():
        duration_ms = result.decoded.timing_ms.get("total", 0.0)
        store.save_result(
            saved.key, result, duration_ms, is_comparison=True, correction=saved.correction
        )


def apply_recalibration(
    store: Store, plan: Recalibration, config: AnalysisConfig, measure: Measure
) -> CalibrationChange:
    """Measure the outlined fruit again, and then switch all captures in one transaction.

    A capture that has no result under the new calibration is switched too. It then counts as not
    analyzed, so that its old sizes are never mixed with the new ones.

    Raises:
        AnalysisError: If no capture has such a result. Nothing is switched.
    """
    candidates = plan.list_candidates(store, config)
    if not any(candidate.new_result for candidate in candidates):
        raise AnalysisError(
            "No photo could be analyzed, so the calibration was not corrected.",
            "Run `fieldcam verify`, and then the same command again.",
        )
    season = candidates[0].season
    before = season.captures
    after = [_preview_capture(season, candidate) for candidate in candidates]
    unmeasured = tuple(
        capture for capture in after if not _measure_outlines(store, season, capture, measure)
    )
    changed = [capture for capture in after if capture.correction != before[capture.id].correction]
    stated: list[events.Event] = [capture.correction for capture in changed if capture.correction]
    for capture in after:
        if capture.result and capture not in changed and before[capture.id].result is None:
            stated.append(events.ResultChosen(capture.id, capture.result.file.name))
    if not stated:
        return CalibrationChange(0, unmeasured)
    store.append(*stated, why=RECALIBRATED)
    now = store.load_season(season.block.id)
    switched = (now.captures[capture.id] for capture in changed)
    unmatched = tuple(
        capture
        for capture in switched
        if capture.result and has_lost_fruit(now, capture, capture.result)
    )
    return CalibrationChange(len(changed), unmeasured, unmatched)


def _preview_capture(season: StoredSeason, candidate: Candidate) -> Capture:
    """Return a capture as it will be once its calibration is corrected. Nothing is stored.

    The plan's `Recalibrated` event lacks the result and the warp, which only the analysis gives.
    """
    stored = season.captures[candidate.capture.id]
    previewed = replace(candidate.capture, result=candidate.new_result)
    planned = previewed.correction
    if planned is None or planned == stored.correction:
        return previewed  # It has that calibration already.
    result_name = candidate.new_result.file.name if candidate.new_result else None
    warp = _fit_warp(season, stored, previewed)
    complete = msgspec.structs.replace(planned, result=result_name, warp=warp)
    return replace(previewed, correction=complete)


def _fit_warp(season: StoredSeason, before: Capture, after: Capture) -> PixelWarp:
    """Fit the map from a capture's original rectified pixels to its recalibrated ones."""
    old_result = _load_result(season, before.result)
    new_result = _load_result(season, after.result)
    size_px = _find_image_size(season, before)
    new = _find_camera(season, after, new_result, size_px) if size_px else None
    if size_px is None or new is None:
        return before.warp
    old = _find_camera(season, before, old_result, size_px)
    is_exact = old is not None and old.is_swapped == new.is_swapped
    if old is None:
        if old_result is None:  # It was never analyzed, so no event names a pixel of it.
            return before.warp
        old = _assume_same_lens(new, old_result.calibration)
    columns, rows = (np.linspace(0, side, WARP_GRID_POINTS) for side in size_px)
    grid = [(float(x), float(y)) for x in columns for y in rows]
    current_px = np.array([before.warp.apply(point_px) for point_px in grid])
    moved_px = new.from_raw_px(old.to_raw_px(current_px))
    if not is_exact and old_result and old_result.tag and new_result and new_result.tag:
        # The fruit hangs near its tag, so it is displaced by about as much.
        predicted_px = new.from_raw_px(old.to_raw_px(np.array([old_result.tag.center_px])))
        moved_px += new_result.tag.center_px - predicted_px
    # A lens model diverges far outside the image that it was fitted to.
    is_valid = (np.abs(moved_px - grid) < size_px).all(axis=1)
    return PixelWarp.fit(np.array(grid)[is_valid], moved_px[is_valid], size_px)


def _find_camera(
    season: StoredSeason, capture: Capture, result: AnalysisResult | None, size_px: tuple[int, int]
) -> CalibratedCamera | None:
    """Return the camera that rectified a capture for a result, or None if its file is gone."""
    codes = [reason.code for reason in result.verdict.reasons] if result else []
    is_rendered = season.is_simulated and capture.calibration is None
    if result and (is_rendered or ReasonCode.ALREADY_RECTIFIED in codes):
        return CalibratedCamera(result.calibration)
    objects = season.folder.objects
    if capture.calibration is not None:
        with suppress(CalibrationError):
            camera = load_cached_camera(objects.path(capture.calibration.name), size_px)
            return camera if camera.calibration.size_px == size_px else None
    elif result is not None:  # The calibration that was current then was stored too.
        for path in objects.folder.glob(f"objects/*/*{CALIBRATION_SUFFIX}"):
            with suppress(CalibrationError):
                if (camera := load_cached_camera(path, size_px)).calibration == result.calibration:
                    return camera
    return None


def _assume_same_lens(camera: CalibratedCamera, rectified: Calibration) -> CalibratedCamera:
    if camera.rectifier is None:
        return CalibratedCamera(rectified)
    return CalibratedCamera(
        rectified, Rectifier(replace(camera.rectifier.rig, rectified=rectified))
    )


def _measure_outlines(
    store: Store, season: StoredSeason, capture: Capture, measure: Measure
) -> bool:
    """Measure a capture's outlines of other calibrations again. Return whether all succeeded."""
    if capture.tag_id is None or _load_result(season, capture.result) is None:
        return True
    outlines = season.get_scan(capture.tag_id, capture.day).checked.outlines
    view = season.load_view(capture, is_unaided=True)
    saved = season.locate_files(capture)
    is_complete = True
    for index, outline in enumerate(outlines):
        if outline.capture != capture.id or view.find_measured(outline) is not None:
            continue
        # The operator saw the earlier outlines, one of which may have split a detection.
        result = view.with_outlines(outlines[:index]).result
        detection = _measure_outline(outline, capture.warp, saved, result, measure)
        if detection is None:
            is_complete = False
            continue
        store.append(events.Remeasured(capture.id, outline.key, detection, saved.correction))
        view = replace(view, remeasured={**view.remeasured, outline.key: detection})
    return is_complete


def _measure_outline(
    outline: Outline,
    warp: PixelWarp,
    saved: SavedCapture,
    result: AnalysisResult,
    measure: Measure,
) -> Detection | None:
    """Repeat the operator's point, or else measure between the edges of the earlier outline."""

    def move(point_px: PointPx) -> PointPx:
        return warp.apply(outline.warp.invert(point_px))

    old = outline.detection
    x, y = old.center_px
    attempts: list[PointPx | SpanPx] = []
    if not outline.is_circle:
        # The center itself may be occluded.
        visible_px = np.argwhere(old.mask.window)[:, ::-1] + (old.mask.x0, old.mask.y0)
        distances_px = np.linalg.norm(visible_px - visible_px.mean(axis=0), axis=1)
        attempts.append(move(tuple(visible_px[distances_px.argmin()].tolist())))
    if old.outline is not None and old.diameter_mm is not None:
        radius_px = old.outline.minor_px / 2
        attempts.append((*move((x - radius_px, y)), *move((x + radius_px, y))))
    for at_px in attempts:
        with suppress(InputError, StorageError):
            detection = measure(saved, result, at_px)
            is_same = (
                detection is not None and find_detection([detection], move((x, y))) is not None
            )
            if detection and is_same and (detection.diameter_mm or old.diameter_mm is None):
                return detection
    return None


def undo_recalibration(
    store: Store, season: StoredSeason, day: date, measure: Measure
) -> CalibrationChange:
    """Undo a day's latest correction. Fruit that was outlined since is measured again.

    Raises:
        InputError: If the day has no captures, or no correction.
    """
    keys = {capture.id for capture in _get_visit(season, day).captures}
    marked = (entry for entry in season.entries if entry.reason == RECALIBRATED)
    visit_entries = [
        entry for entry in marked if any(event.parent in keys for event in entry.events)
    ]
    # One correction has several entries if it was repeated for photos that arrived later.
    undone: list[Entry] = []
    latest = None
    for index, entry in enumerate(visit_entries):
        event = entry.events[0]
        if isinstance(event, events.Recalibrated) and event.calibration != latest:
            latest = event.calibration
            undone = visit_entries[index:]
    if not undone:
        raise InputError(
            f"The calibration of {day} has not been corrected.", "Nothing was changed."
        )
    remaining = [entry for entry in season.entries if entry not in undone]
    captures = fold([*season.catalog.entries, *remaining], season.block.id).visits[day].captures
    changed = [
        capture
        for capture in captures
        if capture.correction != season.captures[capture.id].correction
    ]
    unmeasured = tuple(
        capture for capture in changed if not _measure_outlines(store, season, capture, measure)
    )
    store.append(*(events.Undone(entry.id) for entry in undone))
    return CalibrationChange(len(changed), unmeasured)
