"""Conversion of the network's boxes and mask cells to instances in image pixels."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt
import pytest
from support.synthetic_tags import draw_card

from fieldcam.errors import ModelError
from fieldcam.types import Region
from fieldcam.vision.backbone import Backbone
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.onnx_session import Arrays, OnnxModel
from fieldcam.vision.segmentation import (
    EXTRA_BOXES,
    RawInstances,
    Segmenter,
    decode_instances,
    find_faint_centers,
    get_signature,
    is_cut,
    resample,
)

Array = npt.NDArray[Any]
CELLS = 28
IMAGE = Region(0, 0, 200, 160)


def disc_cells(
    box: tuple[float, float, float, float], center: tuple[float, float], radius: float
) -> npt.NDArray[np.float64]:
    """Return (1, M, M) logits of a disc whose center is given in pixel coordinates."""
    step = (np.arange(CELLS) + 0.5) / CELLS
    x = box[0] + step * (box[2] - box[0]) - 0.5
    y = box[1] + step * (box[3] - box[1]) - 0.5
    return (radius - np.hypot(x[None, :] - center[0], y[:, None] - center[1]))[None]


def raw(*discs: tuple[float, float, float, float], channels: int = 1) -> RawInstances:
    """Build one instance for each (x, y, radius, score)."""
    boxes = [(x - r - 4.3, y - r - 4.9, x + r + 5.2, y + r + 3.8) for x, y, r, _ in discs]
    cells = [disc_cells(b, (x, y), r) for b, (x, y, r, _) in zip(boxes, discs, strict=True)]
    return RawInstances(
        boxes_px=np.array([(x - r, y - r, x + r, y + r) for x, y, r, _ in discs]),
        scores=np.array([s for *_, s in discs]),
        mask_boxes_px=np.array(boxes),
        mask_logits=np.stack([np.repeat(c, channels, axis=0) for c in cells]),
    )


@pytest.mark.parametrize("center", [(60.0, 50.0), (60.37, 49.81)])
def test_cells_land_on_their_pixels(center: tuple[float, float]) -> None:
    (found,) = decode_instances(raw((*center, 20.0, 0.9)), IMAGE, 0.4)
    rows, columns = np.nonzero(found.visible.window)
    assert columns.mean() + found.visible.x0 == pytest.approx(center[0], abs=0.06)
    assert rows.mean() + found.visible.y0 == pytest.approx(center[1], abs=0.06)
    assert found.visible.area_px == pytest.approx(np.pi * 400, rel=0.01)
    assert found.whole_logits is None


def test_resampling_is_exact_for_linear_logits() -> None:
    box = (10.3, 20.7, 66.3, 76.7)
    step = (np.arange(CELLS) + 0.5) / CELLS
    cells = np.broadcast_to(box[0] + step * 56 - 0.5, (CELLS, CELLS))
    pixels = resample(cells, box, Region(10, 20, 67, 77))
    np.testing.assert_allclose(pixels[5, 3:54], np.arange(13, 64), atol=1e-4)


def test_masks_are_clipped_to_the_region() -> None:
    region = Region(50, 40, 120, 100)
    (found,) = decode_instances(raw((52.0, 60.0, 15.0, 0.9)), region, 0.4)
    assert found.visible.region.x0 == 50
    assert is_cut(found, region)
    (inside,) = decode_instances(raw((85.0, 70.0, 15.0, 0.9)), region, 0.4)
    assert not is_cut(inside, region)


def test_overlapping_instances_split_their_pixels() -> None:
    found = decode_instances(raw((60.0, 60.0, 20.0, 0.9), (90.0, 60.0, 20.0, 0.8)), IMAGE, 0.4)
    painted = np.zeros((160, 200), dtype=int)
    for instance in found:
        painted[instance.visible.region.slices] += instance.visible.window
    assert painted.max() == 1
    left, right = found
    columns = np.nonzero(left.visible.window)[1]
    assert (columns + left.visible.x0).max() in (74, 75)
    columns = np.nonzero(right.visible.window)[1]
    assert (columns + right.visible.x0).min() in (75, 76)
    assert ((left.visible_logits > 0) == left.visible.window).all()


def test_weak_duplicate_and_tiny_detections_are_dropped() -> None:
    found = decode_instances(
        raw(
            (60.0, 60.0, 20.0, 0.6),
            (61.0, 60.0, 19.0, 0.5),
            (120.0, 60.0, 20.0, 0.9),
            (160.0, 120.0, 20.0, 0.3),
            (30.0, 130.0, 2.0, 0.9),
        ),
        IMAGE,
        0.4,
    )
    assert [f.score for f in found] == [0.9, 0.6]


class OneDisc:
    """A network that returns one disc in the center of any input."""

    def __init__(self) -> None:
        self.shape: tuple[int, ...] = ()

    def run(self, inputs: Mapping[str, Array]) -> dict[str, Array]:
        self.shape = inputs["image"].shape
        _, height, width = self.shape
        made = raw(((width - 1) / 2, (height - 1) / 2, 10.0, 0.9), channels=2)
        return {
            "boxes": made.boxes_px,
            "scores": made.scores,
            "mask_boxes": made.mask_boxes_px,
            "mask_logits": made.mask_logits,
        }


@pytest.mark.parametrize(
    ("scale", "shape", "area"), [(1.0, (3, 60, 80), 314), (0.5, (3, 30, 40), 1257)]
)
def test_a_region_is_segmented_in_image_pixels_at_any_scale(
    scale: float, shape: tuple[int, ...], area: int
) -> None:
    network = OneDisc()
    segmenter = Segmenter(network, 0.4, scale)
    region = Region(100, 50, 180, 110)
    image = np.random.default_rng(0).integers(0, 256, (160, 200, 3), np.uint8)
    (found,) = segmenter.segment(image, region).instances
    rows, columns = np.nonzero(found.visible.window)
    assert network.shape == shape
    assert columns.mean() + found.visible.x0 == pytest.approx(139.5, abs=0.1)
    assert rows.mean() + found.visible.y0 == pytest.approx(79.5, abs=0.1)
    assert found.visible.area_px == pytest.approx(area, rel=0.02)
    assert found.whole_logits is not None


@pytest.mark.integration
@pytest.mark.parametrize("level", [0, 128, 255])
def test_bundled_network_finds_nothing_in_an_even_image(level: int) -> None:
    found = Segmenter.from_model(find_models().segmentation).segment(
        np.full((400, 400, 3), level, np.uint8)
    )
    assert not found.instances and not found.faint_px


@pytest.mark.integration
@pytest.mark.parametrize("tag_id", [11, 17, 18])
def test_bundled_network_finds_nothing_in_a_drawn_tag(tag_id: int) -> None:
    found = Segmenter.from_model(find_models().segmentation).segment(draw_card(tag_id))
    assert not found.instances and not found.faint_px


def test_low_score_detections_are_kept_as_locations() -> None:
    made = raw((60, 60, 20, 0.9), (62, 58, 18, 0.5), (140, 60, 9, 0.5), (140, 100, 9, 0.1))
    found = decode_instances(made, IMAGE, 0.8)
    assert len(found) == 1
    assert find_faint_centers(made, found, 0.8) == ((140.0, 60.0),)


def with_certainty(made: RawInstances, seen: float = 0.9, width_sd: float = 0.02) -> RawInstances:
    """Give all instances the same predicted visible fraction and width error."""
    ones = np.ones(len(made.scores))
    return replace(made, seen_fractions=seen * ones, width_sds=width_sd * ones)


def test_faint_detection_with_a_certain_outline_is_a_fruitlet() -> None:
    made = with_certainty(raw((140, 60, 15, 0.6), (60, 60, 20, 0.9)))
    found = decode_instances(made, IMAGE, 0.8, max_faint_width_sd=0.04)
    assert [(each.score, each.is_detected) for each in found] == [(0.9, True), (0.6, False)]
    assert find_faint_centers(made, found, 0.8) == ()
    assert len(decode_instances(made, IMAGE, 0.8)) == 1


@pytest.mark.parametrize(
    "made",
    [
        pytest.param(with_certainty(raw((90, 80, 15, 0.6)), width_sd=0.05), id="uncertain"),
        pytest.param(with_certainty(raw((90, 80, 15, 0.6)), seen=0.4), id="mostly hidden"),
        pytest.param(with_certainty(raw((90, 80, 15, 0.1))), id="very low score"),
        pytest.param(with_certainty(raw((90, 80, 65, 0.6))), id="as large as a leaf"),
        pytest.param(raw((90, 80, 15, 0.6)), id="no certainty head"),
    ],
)
def test_other_faint_detections_are_not_fruitlets(made: RawInstances) -> None:
    assert decode_instances(made, IMAGE, 0.8, max_faint_width_sd=0.04) == ()


def test_faint_17_mm_fruit_close_up_is_not_taken_for_a_leaf() -> None:
    made = with_certainty(raw((90, 80, 65, 0.6)))
    assert len(decode_instances(made, IMAGE, 0.8, 0.04, px_per_mm=130 / 17)) == 1


def test_faint_outline_around_a_fruitlet_is_not_a_second_one() -> None:
    made = with_certainty(raw((60, 60, 15, 0.9), (66, 60, 28, 0.6)))
    (found,) = decode_instances(made, IMAGE, 0.8, max_faint_width_sd=0.04)
    assert found.visible.area_px == pytest.approx(np.pi * 15**2, rel=0.02)


@pytest.mark.parametrize("content", [None, b"", b"not a network"])
def test_missing_or_corrupt_network_is_reported(tmp_path: Path, content: bytes | None) -> None:
    path = tmp_path / "segmentation.onnx"
    if content is not None:
        path.write_bytes(content)
    with pytest.raises(ModelError, match=r"segmentation\.onnx") as raised:
        OnnxModel(path, get_signature(has_backbone=False)).run(
            {"image": np.zeros((3, 20, 20), np.float32)}
        )
    assert raised.value.hint


@dataclass
class DiscNetwork:
    """A network that outlines the same disc at the center of its input for every extra box."""

    score: float
    width_sd: float
    side_px: float

    def run(self, inputs: Arrays) -> dict[str, npt.NDArray[np.float64]]:
        count, center_px = len(inputs[EXTRA_BOXES]), inputs["image"].shape[1] / 2
        box = center_px + np.array([-1, -1, 1, 1]) * self.side_px / 2
        logits = 13 - np.hypot(*(np.mgrid[:28, :28] - 13.5))
        return {
            "boxes": np.tile(box, (count, 1)),
            "mask_boxes": np.tile(box, (count, 1)),
            "scores": np.full(count, self.score),
            "mask_logits": np.tile(logits, (count, 2, 1, 1)),
            "visible_fractions": np.full(count, 0.9),
            "width_sds": np.full(count, self.width_sd),
        }


class BlankNetwork:
    def run(self, inputs: Arrays) -> dict[str, npt.NDArray[np.float64]]:
        return {"features": np.zeros_like(inputs["image"][:, ::14, ::14])}


@pytest.mark.parametrize(
    ("network", "is_fruit"),
    [
        (DiscNetwork(0.4, 0.03, 50), True),
        (DiscNetwork(0.1, 0.03, 50), False),
        (DiscNetwork(0.99, 0.075, 50), False),
        (DiscNetwork(0.4, 0.04, 120), False),
    ],
)
def test_point_needs_a_fair_score_and_a_small_certain_outline(
    network: DiscNetwork, is_fruit: bool
) -> None:
    segmenter = Segmenter(network, 0.8, backbone=Backbone(BlankNetwork()))
    found = segmenter.outline_at(np.zeros((400, 400, 3), np.uint8), (200, 200))
    assert (found is not None) == is_fruit
