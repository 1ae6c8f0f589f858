"""Count the real fruitlets that fieldcam measures in the published frames of the paper's camera."""

import math
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import cv2
import numpy as np
from scipy.optimize import linear_sum_assignment

from export.common import format_markdown_table
from export.data.frames import (
    FRAME_CAMERA,
    FRAMES,
    SOURCE,
    Frame,
    FrameFruitlet,
    download_frames,
    read_frames,
)
from export.evaluate.photos import add_noise
from fieldcam._util.command_line import Count, Switch
from fieldcam.errors import InputError
from fieldcam.formats.images import read_image, write_png
from fieldcam.report.overlay import draw_overlay
from fieldcam.types import AnalysisResult, Detection, ImageU8, Status, StereoPair
from fieldcam.vision.model_registry import Models, find_models
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.segmentation import MIN_FAINT_SCORE, Segmenter

MATCH_WIDTHS, MIN_MATCH_PX = 0.7, 18.0
"""A detection is a labeled fruitlet if their centers are nearer than the larger of these."""
LABELED_MM, CARD_MM = 30.0, 35.0
"""Nearer than this to a labeled fruitlet or to the tag, an unlabeled detection is false."""
CARD_SCALE = 1.45
"""The part of the card that keeps its tilt in the right image, relative to the tag."""
MIN_RANGE_MM = 300.0
"""RETAKE is the right verdict for a nearer frame."""


@dataclass(frozen=True, slots=True, eq=False)
class FrameOutcome:
    """A frame's labels, and fieldcam's results without and with a point on each clear fruitlet."""

    frame: Frame
    result: AnalysisResult
    pointed: AnalysisResult
    ranked: tuple[tuple[float, bool], ...]
    """The score of each detection, faint or not, in the labeled area, and whether it is right."""

    def match(self, result: AnalysisResult) -> list[tuple[FrameFruitlet, Detection]]:
        """Pair labels and detections one to one by the distance between their centers."""
        labels = self.frame.fruitlets
        found = result.fruitlets
        costs = np.ones((len(labels), len(found)))
        for i, j in np.ndindex(*costs.shape):
            reach_px = max(MATCH_WIDTHS * labels[i].width_px, MIN_MATCH_PX)
            costs[i, j] = min(math.dist(labels[i].center_px, found[j].center_px) / reach_px, 1)
        pairs = zip(*linear_sum_assignment(costs), strict=True)
        return [(labels[i], found[j]) for i, j in pairs if costs[i, j] < 1]

    def compute_width_errors(self, result: AnalysisResult) -> list[float]:
        """Return measured / labeled - 1 for the width of each clear fruitlet that has a size."""
        px_per_mm = FRAME_CAMERA.px_per_mm(self.frame.tag_range_mm)
        return [
            found.diameter_mm * px_per_mm / label.width_px - 1
            for label, found in self.match(result)
            if label.clear and found.diameter_mm is not None
        ]

    def count(self) -> dict[str, int]:
        """Return the counts that the table of figures sums over the frames."""
        frame = self.frame
        pairs = self.match(self.result)
        clear = sum(each.clear for each in frame.fruitlets)
        found = [each for label, each in pairs if label.clear]
        members = [each for each in found if each.in_target]
        matched = [each for _, each in pairs]
        unmatched = (each for each in self.result.target if each not in matched)
        false = sum(_is_labeled_area(frame, each.center_px) for each in unmatched)
        status = self.result.verdict.status
        return {
            "frames": 1,
            "clearly visible fruitlets": clear,
            "found": len(found),
            "measured": len(self.compute_width_errors(self.result)),
            "measured in the tag's cluster": sum(each.diameter_mm is not None for each in members),
            "measured when each is pointed at": len(self.compute_width_errors(self.pointed)),
            "false fruit in the cluster": false,
            "RETAKE within the working range": status is Status.RETAKE
            and frame.tag_range_mm >= MIN_RANGE_MM,
            "false ACCEPT": status is Status.ACCEPT and (false > 0 or len(members) < clear),
        }


def lay_on_plane(left: ImageU8, frame: Frame) -> StereoPair:
    """Make a pair in which the tag keeps its pose, and everything else is at the tag's range."""
    shift_px = round(FRAME_CAMERA.disparity_px(frame.tag_range_mm))
    right = np.zeros_like(left)
    right[:, :-shift_px] = left[:, shift_px:]
    corners = np.array(frame.tag_corners, np.float32)
    in_left, in_right = corners[:, :2].copy(), corners[:, :2].copy()
    in_right[:, 0] -= FRAME_CAMERA.disparity_px(corners[:, 2])
    warped = cv2.warpPerspective(
        left, cv2.getPerspectiveTransform(in_left, in_right), FRAME_CAMERA.size_px
    )
    center = in_right.mean(axis=0)
    card = np.zeros(left.shape[:2], np.uint8)
    cv2.fillConvexPoly(card, (center + CARD_SCALE * (in_right - center)).astype(np.int32), 1)
    return add_noise(left, np.where(card[..., None], warped, right).astype(np.uint8))


def _is_labeled_area(frame: Frame, at_px: tuple[float, float]) -> bool:
    px_per_mm = FRAME_CAMERA.px_per_mm(frame.tag_range_mm)
    tag_px = np.mean(frame.tag_corners, axis=0)[:2]
    fruit_px = min(math.dist(at_px, each.center_px) for each in frame.fruitlets)
    return fruit_px < LABELED_MM * px_per_mm or math.dist(at_px, tag_px) < CARD_MM * px_per_mm


def rank_detections(
    segmenter: Segmenter, image: ImageU8, frame: Frame
) -> Iterator[tuple[float, bool]]:
    """Yield each score in the labeled area, and whether it is the best for a clear fruitlet.

    Detections of unclear fruitlets are neither right nor wrong, and are left out.
    """
    px_per_mm = FRAME_CAMERA.px_per_mm(frame.tag_range_mm)
    free = list(frame.fruitlets)
    found = segmenter.segment(image, None, px_per_mm).instances
    for each in sorted(found, key=lambda each: -each.score):
        x, y = np.reshape(each.box_px, (2, 2)).mean(axis=0).tolist()
        label = min(free, key=lambda label: math.dist(label.center_px, (x, y)), default=None)
        reach_px = max(MATCH_WIDTHS * label.width_px, MIN_MATCH_PX) if label else 0.0
        if label and math.dist(label.center_px, (x, y)) < reach_px:
            free.remove(label)
            yield from [(each.score, True)] * label.clear
        elif _is_labeled_area(frame, (x, y)):
            yield each.score, False


def compute_average_precision(ranked: Iterable[tuple[float, bool]], labeled: int) -> float:
    """Return the area under the interpolated precision-recall curve (Everingham et al. 2010)."""
    is_right = np.array([each for _, each in sorted(ranked, key=lambda each: -each[0])], bool)
    precisions = np.cumsum(is_right) / np.arange(1, len(is_right) + 1)
    return float(np.maximum.accumulate(precisions[::-1])[::-1][is_right].sum() / labeled)


def measure_frames(
    models: Models, folder: Path, tag: int | None = None, overlays: Path | None = None
) -> Iterator[FrameOutcome]:
    """Analyze a folder's frames, or those of one tag, and optionally write their overlays."""
    pipeline = Pipeline.from_models(models)
    eager = Segmenter.from_model(replace(models.segmentation, score_threshold=MIN_FAINT_SCORE))
    for name, frame in read_frames().items():
        if tag in (None, frame.tag):
            pair = lay_on_plane(read_image(folder / name), frame)
            points = [each.center_px for each in frame.fruitlets if each.clear]
            result = pipeline.analyze(pair, FRAME_CAMERA)
            if overlays is not None:
                overlays.mkdir(parents=True, exist_ok=True)
                write_png(overlays / name, draw_overlay(pair.left, result, name))
            pointed = pipeline.analyze(pair, FRAME_CAMERA, manual_px=points)
            ranked = tuple(rank_detections(eager, pair.left, frame))
            yield FrameOutcome(frame, result, pointed, ranked)


def format_frame_table(columns: Mapping[str, Sequence[FrameOutcome]]) -> str:
    """Format the figures of some frames, with one labeled column per network."""
    rows: dict[str, list[str]] = {}
    for outcomes in columns.values():
        counts = [each.count() for each in outcomes]
        cells = {label: str(sum(each[label] for each in counts)) for label in counts[0]}
        ranked = (each for outcome in outcomes for each in outcome.ranked)
        average = compute_average_precision(ranked, int(cells["clearly visible fruitlets"]))
        cells["average precision (AP)"] = f"{average:.2f}"
        errors = [error for each in outcomes for error in each.compute_width_errors(each.result)]
        cells["width against the labels: bias"] = f"{np.mean(errors):+.1%}" if errors else "-"
        cells["width against the labels: MAE"] = f"{np.abs(errors).mean():.1%}" if errors else "-"
        for label, cell in cells.items():
            rows.setdefault(label, []).append(cell)
    return format_markdown_table(["", *columns], *([label, *row] for label, row in rows.items()))


def evaluate_frames(
    folder: Path = FRAMES,
    /,
    *,
    download: Switch = False,
    source: str = SOURCE,
    models: Path | None = None,
    tag: Count | None = None,
    overlays: Path | None = None,
) -> None:
    """Count the fruitlets measured in real frames, against model-labelled centers and widths.

    The frames have no right images, so each is laid on a plane at its tag's range. This tests the
    search region, detection, outlines and the verdict, but not depth. A result is called held out
    only if the network's own record shows that it was not trained on the frames.

    Args:
        folder: The folder of the frames.
        download: Rebuild the frames from the figures of Freeman and Kantor (arXiv 2503.03200).
        source: The URL of those figures, or of a mirror.
        models: A folder with other networks and their manifest.
        tag: Use only this tag's frames.
        overlays: A folder for annotated images.
    """
    networks = find_models(named=models)
    if download:
        download_frames(folder, source)
    if not folder.is_dir():
        raise InputError(f"{folder} does not exist.", "Add --download.")
    outcomes = list(measure_frames(networks, folder, tag, overlays))
    if not outcomes:
        raise InputError(f"No frame has the tag {tag}.")
    is_held_out = networks.segmentation.metadata.get("saw_frames") is False
    sys.stdout.write(format_frame_table({"held out" if is_held_out else "not held out": outcomes}))
