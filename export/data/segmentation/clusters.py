"""Real photos in which only the tagged cluster is labeled, by the center and width of each body.

The published frames of the paper's camera are model-labelled in this way, and every photo that an
operator confirmed has such labels. Other clusters in the photo are unlabeled, so everything away
from the labeled fruitlets and their card is unknown rather than background.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import cv2
import numpy as np

from export.data.frames import FRAME_CAMERA, Frame
from export.data.segmentation.crops import Window
from export.data.segmentation.dataset import Source, compute_fingerprint
from fieldcam.formats.images import read_image
from fieldcam.types import BoolMask, Floats, ImageU8, Region
from fieldcam.vision.backbone import USUAL_PX_PER_MM
from fieldcam.vision.calibration.rectification import as_gray

NO_BOXES = np.zeros((0, 4))
LABELED_MM = 20.0
"""The margin around a cluster's fruitlets in which no other cluster is expected."""
CONTEXT_MM = 45.0
"""The margin around the labeled area from which crops are taken."""
BOX_WIDTHS = 1.12
"""The mean side of the box around a body, which is longer than it is wide."""


@dataclass(frozen=True, slots=True, eq=False)
class ClusterPhoto:
    """The part of a photo around one cluster, at the resolution that the detector expects."""

    window: Window
    streaks: BoolMask | None = None
    """(H, W) mask of the pixels that were inpainted, if the photo came from a figure."""


def cut_cluster(
    image: ImageU8,
    boxes_px: Floats,
    card_px: Floats,
    px_per_mm: float,
    streaks: BoolMask | None = None,
    unknown_px: Floats = NO_BOXES,
) -> ClusterPhoto:
    """Cut a cluster out of an (H, W, 3) image, and mark its surroundings as unknown.

    Args:
        image: The rectified left image.
        boxes_px: The (N, 4) boxes of all fruitlets of the cluster; N >= 1.
        card_px: (M, 2) points that are known not to be fruit, such as the tag's corners.
        px_per_mm: The resolution at the cluster's range.
        streaks: An (H, W) mask of inpainted pixels.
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

    def cut(array: ImageU8) -> ImageU8:
        resized = cv2.resize(array[region.slices], (width, height), interpolation=cv2.INTER_AREA)
        return np.asarray(resized, np.uint8)

    x0, y0, x1, y1 = ((labeled.x0, labeled.y0, labeled.x1, labeled.y1) - origin) * zoom
    around = (0, 0, x0, height), (x1, 0, width, height), (0, 0, width, y0), (0, y1, width, height)
    window = Window(
        cut(image),
        np.zeros((height, width), np.uint8),
        np.zeros((0, height, width), bool),
        ((boxes_px - origin) * zoom).astype(np.float32),
        np.concatenate([around, (unknown_px - origin) * zoom]).astype(np.float32),
    )
    return ClusterPhoto(window, None if streaks is None else cut(streaks.astype(np.uint8)) > 0)


def make_cluster_source(photos: Sequence[ClusterPhoto]) -> Source:
    """Return a source of cluster photos.

    The lines that were removed from the published frames end on the labeled fruitlets, and a
    network could learn to follow their traces. Each window therefore gets decoy traces elsewhere.
    """

    def draw_window(rng: np.random.Generator) -> Window:
        photo = photos[int(rng.integers(len(photos)))]
        window = photo.window
        if photo.streaks is None:
            return window
        decoys = photo.streaks[:, :: rng.choice([-1, 1])]
        decoys = np.roll(decoys, rng.integers(-150, 150, 2).tolist(), axis=(0, 1))
        image = cv2.inpaint(window.image, decoys.astype(np.uint8), 3, cv2.INPAINT_TELEA)
        return replace(window, image=np.asarray(image, np.uint8))

    contents = ((each.window.image.tobytes(), each.window.boxes.tolist()) for each in photos)
    return Source("cluster", compute_fingerprint(contents), draw_window)


def load_frame(folder: Path, name: str, frame: Frame) -> ClusterPhoto:
    """Load the cluster of one published frame."""
    centers = np.array([each.center_px for each in frame.fruitlets]) + 0.5
    halves = BOX_WIDTHS / 2 * np.array([[each.width_px] for each in frame.fruitlets])
    corners = np.array(frame.tag_corners)[:, :2]
    # The card's digits and stickers are below its tag.
    card = np.concatenate([corners, 2 * corners[:2] - corners[:1:-1]])
    inpainted = folder / "inpainted_pixels" / name
    streaks = as_gray(read_image(inpainted)) > 0 if inpainted.exists() else None
    boxes_px = np.hstack([centers - halves, centers + halves])
    px_per_mm = FRAME_CAMERA.px_per_mm(frame.tag_range_mm)
    return cut_cluster(read_image(folder / name), boxes_px, card, px_per_mm, streaks)
