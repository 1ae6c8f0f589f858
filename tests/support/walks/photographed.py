"""A stored block with real images, a calibration and two clusters per capture."""

from dataclasses import replace
from datetime import datetime, timedelta
from pathlib import Path

import numpy as np

from fieldcam.season.commands.checks import remove
from fieldcam.season.commands.navigation import go_to
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal.events import Kept, PhotoNoted
from fieldcam.types import (
    AnalysisResult,
    DisparityWindow,
    EntryId,
    ImageU8,
    PixelFormat,
    RawPair,
    Region,
)
from fieldcam.vision.calibration.rig import format_rectified_calibration
from support.factories.results import CAMERA, encoded, made_fruitlet, make_analysis_result
from support.requests import apply, choose_other_cluster, do, on, on_list, one_more
from support.walks.stored import NEAR_TAG, START, StoredWalk, small_store

TARGET, OTHER = ((100.0, 100.0), (130.0, 100.0), (160.0, 104.5)), ((300.0, 100.0),)
"""The centers of fruitlets 0, 1, 2 and 3, in both clusters."""
WINDOW = Region(60, 60, 360, 160)


def shaded_image(level: int) -> ImageU8:
    """Return a (480, 640, 3) image with a different color at each position."""
    rows, columns = np.mgrid[: CAMERA.height_px, : CAMERA.width_px]
    return np.stack([columns % 256, rows % 256, np.full_like(rows, level)], -1).astype(np.uint8)


def two_clusters(tag_id: int) -> AnalysisResult:
    """Make a result with a three-fruitlet target (one unsized) and a one-fruitlet cluster."""
    target = [made_fruitlet(n, xy, 9.0 + n if n < 2 else None) for n, xy in enumerate(TARGET)]
    other = [made_fruitlet(3, OTHER[0], 8.0, in_target=False, cluster=1)]
    disparity_px = np.full((WINDOW.height, WINDOW.width), 103.6, np.float32)
    disparity_px[:10] = np.nan
    result = make_analysis_result([*target, *other], tag=replace(NEAR_TAG, id=tag_id))
    return replace(result, window=DisparityWindow(WINDOW, disparity_px))


class Photographed:
    """A helper that stores captures of a block and annotates them."""

    def __init__(self, folder: Path) -> None:
        self.store = small_store(folder)
        self.walk = StoredWalk(self.store)
        self.visit = self.walk.visit()
        self._calibration = self.store.save_calibration(format_rectified_calibration(CAMERA))
        self._taken: datetime = START

    def take(self, tag_id: int, calibrated: bool = True) -> EntryId:
        """Store an accepted capture and return its ID."""
        self._taken += timedelta(seconds=20)
        level = self._taken.second + self._taken.minute
        left, right = shaded_image(level), shaded_image(level + 100)
        format_ = PixelFormat.RGB8
        raw = RawPair(left, right, format_, self._taken, 5, 7, "L1", "R1", 3)
        calibration = self._calibration if calibrated else None
        saved = self.store.save(raw, visit=self.visit, tag_expected=tag_id, calibration=calibration)
        self.store.save_result(saved.key, encoded(two_clusters(tag_id)), 400.0)
        self.store.append(Kept(saved.key))
        return saved.key


def corrected_field(folder: Path) -> Path:
    """Store tag 11 with a removed and a hidden fruitlet and a note, and switch tag 12's target."""
    field = Photographed(folder)
    with field.store as store:
        capture = field.take(11)
        field.take(12)
        visit = OpenVisit(store, field.visit)
        for request in (
            do(go_to, 11),
            on(1, remove),
            one_more(),
        ):
            apply(visit, request)
        store.append(PhotoNoted(capture, "=windy"))
        apply(visit, on_list(choose_other_cluster, tag_id=12))
        field.walk.take(field.visit, 21)
    return folder
