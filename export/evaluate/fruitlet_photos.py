"""Score the detector and its outlines on real daylight photos of fruitlets.

The photos have no scale. They are taken to have `USUAL_PX_PER_MM`, which makes the median fruitlet
7 mm wide.
"""

import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import cv2
import numpy as np
from scipy.optimize import linear_sum_assignment

from export.common import format_markdown_table
from export.data.segmentation.fruitlet_photos import Outline, Split, list_fruitlet_photos
from fieldcam.formats.images import read_image, write_png
from fieldcam.types import ImageU8, Instance, Mask
from fieldcam.vision.backbone import USUAL_PX_PER_MM
from fieldcam.vision.model_registry import SegmentationModel, find_models
from fieldcam.vision.segmentation import Segmenter
from fieldcam.vision.sizing import SizedOutline, SizingParameters, size_without_depth

MIN_LABEL_PX = 12.0
MATCH_WIDTHS, MIN_MATCH_PX = 0.7, 10.0
"""A detection is a labeled fruitlet if their centers are nearer than the larger of these."""
NO_OCCLUDERS = Mask(0, 0, np.zeros((1, 1), bool))
MATCHED_RGB, UNLABELED_RGB, LABEL_RGB = (0, 255, 255), (255, 0, 0), (255, 0, 255)


@dataclass(frozen=True, slots=True, eq=False)
class PhotoOutcome:
    """The detections in a photo that has polygons."""

    path: Path
    labeled: list[tuple[Outline, Instance | None]]
    """Each polygon, and its detection unless it was missed."""
    unlabeled: list[Instance]
    """The other detections. The labels are incomplete, so most of these are fruit."""

    def size_whole(
        self, sizing: SizingParameters
    ) -> Iterator[tuple[float, Instance, SizedOutline]]:
        """Yield the true width in mm, the detection and its size, for each whole one found."""
        for outline, found in self.labeled:
            if outline.is_whole and found:
                _, size = size_without_depth(found, NO_OCCLUDERS, USUAL_PX_PER_MM, sizing)
                yield outline.width_px / USUAL_PX_PER_MM, found, size

    def draw(self) -> ImageU8:
        """Return the photo with a ring around each detection, and a dot on each label."""
        image = read_image(self.path)
        matched = [found for _, found in self.labeled if found]
        for instances, color in ((matched, MATCHED_RGB), (self.unlabeled, UNLABELED_RGB)):
            for x0, y0, x1, y1 in np.array([each.box_px for each in instances], int).tolist():
                radius_px = max(x1 - x0, y1 - y0) // 2 + 3
                cv2.circle(image, ((x0 + x1) // 2, (y0 + y1) // 2), radius_px, color)
        for outline, _ in self.labeled:
            cv2.circle(image, outline.center_px.astype(int).tolist(), 2, LABEL_RGB, -1)
        return image


def match_photos(model: SegmentationModel, folder: Path, split: Split) -> Iterator[PhotoOutcome]:
    """Run a network on the photos of a split that have polygons."""
    segmenter = Segmenter.from_model(model)
    for photo in list_fruitlet_photos(folder, split):
        if not (outlines := photo.outlines):
            continue
        instances = segmenter.segment(read_image(photo.path)).instances
        found = [each for each in instances if each.is_detected]
        centers_px = np.reshape([each.visible.center_px for each in found], (-1, 2)) + 0.5
        offsets_px = np.array([each.center_px for each in outlines])[:, None] - centers_px
        reach_px = [[max(MATCH_WIDTHS * each.width_px, MIN_MATCH_PX)] for each in outlines]
        costs = np.minimum(np.linalg.norm(offsets_px, axis=2) / reach_px, 1)
        pairs = zip(*linear_sum_assignment(costs), strict=True)
        matches = {int(row): found[column] for row, column in pairs if costs[row, column] < 1}
        yield PhotoOutcome(
            photo.path,
            [(outline, matches.get(row)) for row, outline in enumerate(outlines)],
            [each for each in found if each not in matches.values()],
        )


def format_photo_table(outcomes: Sequence[PhotoOutcome], model: SegmentationModel) -> str:
    """Format the counts of found fruitlets, and the errors of their widths."""
    labeled = [pair for outcome in outcomes for pair in outcome.labeled]
    whole = [found is not None for outline, found in labeled if outline.is_whole]
    every = [found is not None for outline, found in labeled if outline.width_px >= MIN_LABEL_PX]
    sizing = SizingParameters(uncertainty=model.uncertainty, edge_bias_px=model.edge_bias_px)
    sized = [
        (size.diameter_mm / true_mm - 1, size.sd_mm / true_mm)
        for outcome in outcomes
        for true_mm, _, size in outcome.size_whole(sizing)
        if size.diameter_mm and size.sd_mm
    ]
    rows = [
        ("whole fruitlets found", f"{sum(whole)} of {len(whole)}"),
        ("all labeled fruitlets found", f"{sum(every)} of {len(every)}"),
        ("detections without a label", str(sum(len(each.unlabeled) for each in outcomes))),
        ("whole fruitlets sized", str(len(sized))),
    ]
    if sized:
        errors, sds = np.array(sized).T
        rows += [
            ("width: MAE", f"{np.abs(errors).mean():.1%}"),
            ("width: median error", f"{np.median(errors):+.1%}"),
            ("widths within 1.96 sd", f"{(np.abs(errors) <= 1.96 * sds).sum()} of {len(sized)}"),
        ]
    return format_markdown_table((f"in {len(outcomes)} photos", "result"), *rows)


def evaluate_photos(
    folder: Path, /, *, models: Path | None = None, overlays: Path | None = None
) -> None:
    """Count the fruitlets found in real daylight photos that no network was trained on.

    A whole fruitlet is at least 16 px wide, and its publisher's polygon is plump and convex, so
    that little hides it. Its width is compared with the polygon's least width.

    Args:
        folder: The `fruitlet_photos` of docs/explanation/model-card.md.
        models: A folder with other networks and their manifest.
        overlays: A folder for annotated images, in which detections without a label are red.
    """
    model = find_models(named=models).segmentation
    outcomes = list(match_photos(model, folder, Split.TEST))
    if overlays:
        overlays.mkdir(parents=True, exist_ok=True)
        for outcome in outcomes:
            write_png(overlays / f"{outcome.path.stem}.png", outcome.draw())
    sys.stdout.write(format_photo_table(outcomes, model))
