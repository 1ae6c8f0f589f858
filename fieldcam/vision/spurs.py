"""Following each detection's stalk to its spur.

A small network looks at the surroundings of one fruit, and says where the stalks of its cluster
meet. It needs only the fruit's center, so it serves every detector and camera.
"""

from collections.abc import Sequence
from dataclasses import replace

import cv2
import numpy as np

from fieldcam.types import Detection, ImageU8
from fieldcam.types.results import SpurVote
from fieldcam.vision.onnx_session import Network, Signature, to_network_input

SIGNATURE = Signature(frozenset({"crops"}), frozenset({"offsets_mm", "sds_mm"}), channel_axis=1)
CROP_MM, CROP_PX = 84.0, 96
"""The side of the square that the network sees, on the fruit and in its input."""


def add_spur_votes(
    network: Network, image: ImageU8, fruitlets: Sequence[Detection], px_per_mm: Sequence[float]
) -> tuple[Detection, ...]:
    """Return the detections, each with its vote for the position of its spur.

    Args:
        network: The spur network.
        image: The (H, W, 3) RGB or (H, W) gray image that shows them.
        fruitlets: The detections.
        px_per_mm: The image's resolution at each one's range.
    """
    if not fruitlets:
        return ()
    crops = []
    for fruitlet, scale in zip(fruitlets, px_per_mm, strict=True):
        side_px = max(round(CROP_MM * scale), 1)  # A wrong depth can be any distance.
        square = cv2.getRectSubPix(image, (side_px, side_px), fruitlet.center_px)
        crop = cv2.resize(square, (CROP_PX, CROP_PX), interpolation=cv2.INTER_AREA)
        crops.append(to_network_input(np.asarray(crop, np.uint8)))
    output = network.run({"crops": np.stack(crops)})
    voted = []
    for index, (fruitlet, scale) in enumerate(zip(fruitlets, px_per_mm, strict=True)):
        x, y = (fruitlet.center_px + scale * output["offsets_mm"][index]).tolist()
        sd_px = scale * float(output["sds_mm"][index])
        voted.append(replace(fruitlet, spur=SpurVote((x, y), sd_px)))
    return tuple(voted)
