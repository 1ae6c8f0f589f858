"""Real photos in which only the tagged cluster is labeled, by the center and width of each body.

The published frames of the paper's camera are model-labelled in this way, and every photo that an
operator confirmed has such labels. Other clusters in the photo are unlabeled, so everything away
from the labeled fruitlets and their card is unknown rather than background.
"""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import cv2
import numpy as np

from export.data.frames import FRAME_CAMERA, Frame
from export.data.segmentation.windows import Window, list_surroundings
from fieldcam.formats.images import read_image
from fieldcam.types import Floats, ImageU8, Region
from fieldcam.vision.backbone import USUAL_PX_PER_MM
from fieldcam.vision.calibration.rectification import as_gray

NO_BOXES = np.zeros((0, 4))
LABELED_MM = 20.0
"""The margin around a cluster's fruitlets in which no other cluster is expected."""
CONTEXT_MM = 45.0
"""The margin around the labeled area from which crops are taken."""
BOX_WIDTHS = 1.12
"""The mean side of the box around a body, which is longer than it is wide."""

FRAME_COPIES = 30


def cut_cluster(
    image: ImageU8,
    boxes_px: Floats,
    card_px: Floats,
    px_per_mm: float,
    unknown_px: Floats = NO_BOXES,
) -> Window:
    """Cut a cluster out of an (H, W, 3) image, and mark its surroundings as unknown.

    Args:
        image: The rectified left image.
        boxes_px: The (N, 4) boxes of all fruitlets of the cluster; N >= 1.
        card_px: (M, 2) points that are known not to be fruit, such as the tag's corners.
        px_per_mm: The resolution at the cluster's range.
        unknown_px: The (U, 4) boxes of detections that may belong to other clusters.
    """
    margin_px = LABELED_MM * px_per_mm
    known = np.concatenate([boxes_px[:, :2] - margin_px, boxes_px[:, 2:] + margin_px, card_px])
    labeled = Region(
        *known.min(axis=0).astype(int).tolist(), *known.max(axis=0).astype(int).tolist()
    )
    region = labeled.expand(round(CONTEXT_MM * px_per_mm)).intersect(
        Region.whole(*image.shape[1::-1])
    )
    zoom = USUAL_PX_PER_MM / px_per_mm
    origin = np.array([region.x0, region.y0] * 2)
    width, height = round(region.width * zoom), round(region.height * zoom)
    resized = cv2.resize(image[region.slices], (width, height), interpolation=cv2.INTER_AREA)
    x0, y0, x1, y1 = ((labeled.x0, labeled.y0, labeled.x1, labeled.y1) - origin) * zoom
    around = list_surroundings((x0, y0, x1, y1), width, height)
    return Window(
        np.asarray(resized, np.uint8),
        np.zeros((height, width), np.uint8),
        boxes=((boxes_px - origin) * zoom).astype(np.float32),
        unknown=np.concatenate([around, (unknown_px - origin) * zoom]).astype(np.float32),
    )


def iter_frame_windows(folder: Path, name: str, frame: Frame) -> Iterator[Window]:
    """Yield copies of the cluster in a published frame, each with other decoy traces.

    The lines that were removed from the frames end on the labeled fruitlets, and a network could
    learn to follow their traces.
    """
    centers = np.array([each.center_px for each in frame.fruitlets]) + 0.5
    halves = BOX_WIDTHS / 2 * np.array([[each.width_px] for each in frame.fruitlets])
    corners = np.array(frame.tag_corners)[:, :2]
    # The card's digits and stickers are below its tag.
    card = np.concatenate([corners, 2 * corners[:2] - corners[:1:-1]])
    boxes_px = np.hstack([centers - halves, centers + halves])
    px_per_mm = FRAME_CAMERA.px_per_mm(frame.tag_range_mm)
    window, traces = (
        cut_cluster(read_image(path / name), boxes_px, card, px_per_mm)
        for path in (folder, folder / "inpainted_pixels")
    )
    streaks = (as_gray(traces.image) > 0).astype(np.uint8)
    rng = np.random.default_rng(frame.tag)
    for _ in range(FRAME_COPIES):
        decoys = streaks[:, :: rng.choice([-1, 1])]
        decoys = np.roll(decoys, rng.integers(-150, 150, 2).tolist(), axis=(0, 1))
        image = cv2.inpaint(window.image, decoys, 3, cv2.INPAINT_TELEA)
        yield replace(window, image=np.asarray(image, np.uint8))
