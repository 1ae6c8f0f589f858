"""The backbone's grid covers any image at a constant scale, and ignores underexposure."""

from dataclasses import dataclass, field
from typing import Any

import numpy as np
import numpy.typing as npt
import pytest

from fieldcam.types.images import brighten
from fieldcam.vision.backbone import MAX_TILE_PATCHES, OVERLAP_PATCHES, PATCH_MM, PATCH_PX, Backbone
from fieldcam.vision.onnx_session import Arrays


@dataclass
class MeanNetwork:
    """A network whose features are the mean colors of the patches."""

    grids: list[tuple[int, int]] = field(default_factory=list)

    def run(self, inputs: Arrays) -> dict[str, npt.NDArray[Any]]:
        rows, columns = (side // PATCH_PX for side in inputs["image"].shape[1:])
        self.grids.append((rows, columns))
        patches = inputs["image"].reshape(3, rows, PATCH_PX, columns, PATCH_PX)
        return {"features": patches.mean(axis=(2, 4))}


@pytest.mark.parametrize(("rows", "columns"), [(2, 3), (36, 32), (37, 80)])
def test_tiles_are_joined_without_gaps_or_shifts(rows: int, columns: int) -> None:
    patches = np.random.default_rng(0).integers(100, 255, (rows, columns, 3), np.uint8)
    network, image = MeanNetwork(), patches.repeat(28, axis=0).repeat(28, axis=1)
    features = Backbone(network).encode(image, px_per_mm=28 / PATCH_MM)
    np.testing.assert_allclose(features, patches.transpose(2, 0, 1))
    assert np.max(network.grids) <= MAX_TILE_PATCHES + 2 * OVERLAP_PATCHES


@pytest.mark.parametrize("px_per_mm", [2.7, 3.9, 7.3])
def test_grid_is_independent_of_range(px_per_mm: float) -> None:
    image = np.full((round(180 * px_per_mm),) * 2, 120, np.uint8)
    assert Backbone(MeanNetwork()).encode(image, px_per_mm).shape == (3, 32, 32)


def test_dark_photo_is_brightened_without_saturating_the_card() -> None:
    dark = np.full((40, 40, 3), 35, np.uint8)
    dark[:2] = 240
    lifted = brighten(dark)
    assert np.median(lifted) == pytest.approx(80, abs=2) and 240 < lifted.max() < 255
    assert np.array_equal(brighten(lifted + np.uint8(5)), lifted + 5)
    assert np.array_equal(brighten(dark[:2], whole=dark), lifted[:2])
