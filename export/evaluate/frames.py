"""Count the real fruitlets that fieldcam measures in the published frames of the paper's camera.

`python -m export evaluate-frames FOLDER [--models DIR] [--tag ID] [--overlays DIR]` reads left
images and their `labels.json`. The frames have no right images, so each is laid on a plane at its
tag's range. This tests the search region, detection, outlines and the verdict, but not depth.
"""

import argparse
import math
import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import cv2
import numpy as np
from scipy.optimize import linear_sum_assignment

from export.common import format_markdown_table, run_command
from export.data.frames import FRAME_CAMERA, Frame, FrameFruitlet, read_frames
from export.evaluate.photos import add_noise
from fieldcam.cli.arguments import Parser, parse_count
from fieldcam.errors import InputError
from fieldcam.io.images import read_image, write_png
from fieldcam.report.overlay import draw_overlay
from fieldcam.types import AnalysisResult, Fruitlet, ImageU8, Status, StereoPair
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.pipeline import Pipeline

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

    def match(self, result: AnalysisResult) -> list[tuple[FrameFruitlet, Fruitlet]]:
        """Pair labels and detections one to one by the distance between their centers."""
        labels, found = self.frame.fruitlets, result.fruitlets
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
        frame, pairs = self.frame, self.match(self.result)
        clear = sum(each.clear for each in frame.fruitlets)
        found = [each for label, each in pairs if label.clear]
        members = [each for each in found if each.in_target]
        matched = [each for _, each in pairs]
        false = sum(
            self._is_labeled_area(each) for each in self.result.target if each not in matched
        )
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

    def _is_labeled_area(self, fruitlet: Fruitlet) -> bool:
        frame, at_px = self.frame, fruitlet.center_px
        px_per_mm = FRAME_CAMERA.px_per_mm(frame.tag_range_mm)
        tag_px = np.mean(frame.tag_corners, axis=0)[:2]
        fruit_px = min(math.dist(at_px, each.center_px) for each in frame.fruitlets)
        return fruit_px < LABELED_MM * px_per_mm or math.dist(at_px, tag_px) < CARD_MM * px_per_mm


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
    center, card = in_right.mean(axis=0), np.zeros(left.shape[:2], np.uint8)
    cv2.fillConvexPoly(card, (center + CARD_SCALE * (in_right - center)).astype(np.int32), 1)
    return add_noise(left, np.where(card[..., None], warped, right).astype(np.uint8))


def measure_frames(
    pipeline: Pipeline, folder: Path, tag: int | None = None, overlays: Path | None = None
) -> Iterator[FrameOutcome]:
    """Analyze a folder's frames, or those of one tag, and optionally write their overlays."""
    for name, frame in read_frames(folder).items():
        if tag in (None, frame.tag):
            pair = lay_on_plane(read_image(folder / name), frame)
            points = [each.center_px for each in frame.fruitlets if each.clear]
            result = pipeline.analyze(pair, FRAME_CAMERA)
            if overlays is not None:
                overlays.mkdir(parents=True, exist_ok=True)
                write_png(overlays / name, draw_overlay(pair.left, result, name))
            yield FrameOutcome(
                frame, result, pipeline.analyze(pair, FRAME_CAMERA, manual_px=points)
            )


def format_frame_table(columns: Mapping[str, Sequence[FrameOutcome]]) -> str:
    """Format the figures of some frames, with one labeled column per network."""
    rows: dict[str, list[str]] = {}
    for outcomes in columns.values():
        counts = [each.count() for each in outcomes]
        cells = {label: str(sum(each[label] for each in counts)) for label in counts[0]}
        errors = [error for each in outcomes for error in each.compute_width_errors(each.result)]
        cells["width against the labels: bias"] = f"{np.mean(errors):+.1%}" if errors else "-"
        cells["width against the labels: MAE"] = f"{np.abs(errors).mean():.1%}" if errors else "-"
        for label, cell in cells.items():
            rows.setdefault(label, []).append(cell)
    return format_markdown_table(["", *columns], *([label, *row] for label, row in rows.items()))


def measure_held_out(runs: Path, folder: Path) -> dict[str, list[FrameOutcome]]:
    """Measure the frames with networks that were not trained on them.

    `runs` holds the training runs `no-frames` and, for each tag, `without-TAG`.
    """

    def measure(run: str, tag: int | None) -> list[FrameOutcome]:
        pipeline = Pipeline.from_models(find_models(named=runs / run))
        return list(measure_frames(pipeline, folder, tag))

    tags = sorted({frame.tag for frame in read_frames(folder).values()})
    return {
        "trained without any frame": measure("no-frames", None),
        "trained on the other tags": [
            each for tag in tags for each in measure(f"without-{tag}", tag)
        ],
    }


def main(argv: list[str] | None = None) -> int:
    """Print the figures and return the exit status."""
    parser = Parser(
        prog="python -m export evaluate-frames",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("folder", type=Path, help="folder with the frames and labels.json")
    parser.add_argument("--models", type=Path, help="folder with other networks and their manifest")
    parser.add_argument("--tag", type=parse_count, metavar="ID", help="use only this tag's frames")
    parser.add_argument("--overlays", type=Path, metavar="DIR", help="folder for annotated images")

    def run() -> None:
        options = parser.parse_args(argv)
        pipeline = Pipeline.from_models(find_models(named=options.models))
        outcomes = list(measure_frames(pipeline, options.folder, options.tag, options.overlays))
        if not outcomes:
            raise InputError(
                f"{options.folder} has no such frames.", "Check --tag and labels.json."
            )
        sys.stdout.write(format_frame_table({"": outcomes}))

    return run_command(run)
