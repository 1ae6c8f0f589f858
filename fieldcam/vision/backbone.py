"""The frozen backbone of the bundled Mask R-CNN: the first blocks of DINOv2-small.

DINOv2 (Oquab et al. 2023) was trained without labels on many kinds of photos, so heads that learn
from renders also recognize real fruit. The backbone is a file of its own that never changes.
Training uses the same file, so the heads learn from the features that they will get in the field.
"""

from concurrent.futures import ThreadPoolExecutor
from itertools import pairwise
from pathlib import Path
from typing import Self

import cv2
import numpy as np

from fieldcam._util.cores import count_threads
from fieldcam.types import FloatMap, ImageU8
from fieldcam.types.images import brighten
from fieldcam.vision.onnx_session import Network, OnnxModel, Signature, to_network_input

SIGNATURE = Signature(frozenset({"image"}), frozenset({"features"}), channel_axis=0)
PATCH_PX = 14
"""The side of the square that one feature vector describes, in the backbone's input."""
USUAL_PX_PER_MM = 3.9
"""The resolution of the paper's camera at its usual range, which is assumed if it is unknown."""
PATCH_MM = 5.64
"""The side of a patch on the fruit. Images are resized to this, whatever the camera and range."""
MAX_TILE_PATCHES = 20
"""Attention costs grow with the square of the area, so images are processed in tiles of about the
size of the training crops.
"""
OVERLAP_PATCHES = 2


class Backbone:
    """A feature extractor for images of any size."""

    def __init__(self, network: Network, threads: int = 1) -> None:
        """Run the network on up to `threads` tiles at a time."""
        self.network = network
        self._threads = threads

    @classmethod
    def from_file(cls, path: Path, threads: int | None = None) -> Self:
        """Create a backbone from its ONNX file, which is loaded on first use."""
        # Tiles run side by side, and a single one gets all of the threads.
        return cls(OnnxModel(path, SIGNATURE, threads), threads or count_threads())

    def encode(self, image: ImageU8, px_per_mm: float = USUAL_PX_PER_MM) -> FloatMap:
        """Compute the (C, h, w) float32 features of a grid of patches that covers an image.

        Args:
            image: An (H, W, 3) RGB or (H, W) gray image.
            px_per_mm: The image's resolution at the range of the fruit.
        """
        rows, columns = (max(round(side / px_per_mm / PATCH_MM), 2) for side in image.shape[:2])
        size = columns * PATCH_PX, rows * PATCH_PX
        resized = np.asarray(cv2.resize(image, size, interpolation=cv2.INTER_AREA), np.uint8)
        pixels = to_network_input(brighten(resized))
        with ThreadPoolExecutor(self._threads) as pool:
            tiles = [
                [pool.submit(self._encode_tile, pixels, down, across) for across in _split(columns)]
                for down in _split(rows)
            ]
        return np.block([[tile.result() for tile in row] for row in tiles])

    def _encode_tile(self, pixels: FloatMap, rows: range, columns: range) -> FloatMap:
        """Return the features of some patches, computed together with those around them."""
        top, left = (max(span.start - OVERLAP_PATCHES, 0) for span in (rows, columns))
        bottom, right = (span.stop + OVERLAP_PATCHES for span in (rows, columns))
        tile = pixels[:, top * PATCH_PX : bottom * PATCH_PX, left * PATCH_PX : right * PATCH_PX]
        features = self.network.run({"image": np.ascontiguousarray(tile)})["features"]
        return features[:, rows.start - top :, columns.start - left :][
            :, : len(rows), : len(columns)
        ]


def _split(patches: int) -> list[range]:
    ends = np.linspace(0, patches, -(-patches // MAX_TILE_PATCHES) + 1).round().astype(int)
    return [range(start, stop) for start, stop in pairwise(ends)]
