"""Training crops keep masks, boxes and pixels aligned."""

from pathlib import Path

import numpy as np
import pytest
from shards import write_shard

from export.data.segmentation import augment, dataset
from export.data.segmentation import crops as windows
from export.train.segmentation_trainer import make_target

pytestmark = pytest.mark.export


def _window(side: int = 200) -> windows.Window:
    """Return a window with two bright fruitlets, one of them partly occluded."""
    y, x = np.mgrid[0:side, 0:side]
    near = np.hypot(x - 70, y - 80) < 30
    far = np.hypot(x - 120, y - 80) < 28
    labels = np.where(near, 1, np.where(far, 2, 0)).astype(np.uint8)
    image = np.zeros((side, side, 3), np.uint8)
    image[labels == 1] = 200
    image[labels == 2] = 120
    return windows.Window(image, labels, np.stack([near, far]))


@pytest.mark.parametrize("turns", range(4))
@pytest.mark.parametrize("flip", [False, True])
@pytest.mark.parametrize(("side", "out"), [(160, 96), (100, 160), (128, 128)])
def test_masks_stay_aligned_with_the_pixels(turns: int, flip: bool, side: int, out: int) -> None:
    sample = windows.cut_crop(_window(), windows.CropTransform(30, 35, side, out, turns, flip), 176)
    assert sample.image.shape == (176, 176, 3)
    bright, dim = sample.masks[0, 0], sample.masks[1, 0]
    assert np.all(sample.image[bright == 255] > 190)
    assert np.all(np.abs(sample.image[dim == 255].astype(int) - 120) < 10)
    assert np.all(sample.masks[:, 1] >= sample.masks[:, 0])
    for mask, (x0, y0, x1, y1) in zip(sample.masks[:, 0], sample.boxes, strict=True):
        rows, columns = np.nonzero(mask > 127)
        assert (x0, y0) == (columns.min(), rows.min())
        assert (x1, y1) == (columns.max() + 1, rows.max() + 1)


def test_scale_matches_the_placement() -> None:
    small = windows.cut_crop(_window(), windows.CropTransform(0, 0, 200, 100, 0, False), 100)
    area = small.masks[0, 1].sum() / 255.0
    assert area == pytest.approx(np.pi * 30**2 / 4, rel=0.01)


@pytest.mark.parametrize(
    ("hidden_below", "expected"), [(0, [False, False]), (86, [False, False]), (102, [False, True])]
)
def test_barely_visible_fruitlets_are_ignored_and_last(
    hidden_below: int, expected: list[bool]
) -> None:
    window = _window()
    labels = window.labels.copy()
    rows = np.arange(labels.shape[0])[:, None]
    labels[(labels == 1) & (rows < hidden_below)] = 0
    sample = windows.cut_crop(
        windows.Window(window.image, labels, window.whole),
        windows.CropTransform(0, 0, 200, 200, 0, False),
        200,
    )
    assert (np.arange(len(sample.boxes)) >= sample.certain).tolist() == expected
    target = make_target(sample)
    assert target["labels"].tolist() == [-1 if e else 1 for e in expected]
    assert len(sample.masks) == expected.count(False)


def test_fruitlets_outside_the_crop_are_excluded() -> None:
    sample = windows.cut_crop(_window(), windows.CropTransform(0, 0, 90, 90, 0, False), 90)
    assert len(sample.boxes) == 1


def test_crops_contain_their_focus() -> None:
    window = _window()
    rng = np.random.default_rng(0)
    settings = windows.CropSettings(64, 0.7, 1.45)
    with_fruit = 0
    for _ in range(60):
        where = windows.sample_transform(window, settings, rng)
        assert 0 <= where.x <= 200 - where.side
        assert 0 <= where.y <= 200 - where.side
        with_fruit += bool(window.labels[where.y :, where.x :][: where.side, : where.side].any())
    assert with_fruit > 48


def test_lighting_augmentation_changes_only_color() -> None:
    rng = np.random.default_rng(1)
    image = rng.integers(0, 255, (64, 80, 3), dtype=np.uint8)
    fruit = np.zeros((64, 80), np.float32)
    changed = [augment.jitter(image, fruit, np.random.default_rng(i)) for i in range(30)]
    assert all(c.shape == image.shape and c.dtype == np.uint8 for c in changed)
    assert any(not np.array_equal(c, image) for c in changed)


def test_crops_depend_only_on_the_generator(tmp_path: Path) -> None:
    source = dataset.make_rendered_source([write_shard(tmp_path, seed) for seed in range(3)])
    settings = windows.CropSettings(96, 0.7, 1.45)
    one, same, other = (
        source.draw_crop(settings, np.random.default_rng(n)).image for n in (1, 1, 2)
    )
    assert np.array_equal(one, same) and not np.array_equal(one, other)


def test_calyx_belongs_to_the_visible_mask_but_not_to_the_skin(tmp_path: Path) -> None:
    window = windows.read_window(write_shard(tmp_path, 0))
    sample = windows.cut_crop(window, windows.CropTransform(0, 0, 128, 128, 0, False), 128)
    areas = sample.masks.sum(axis=(2, 3))
    assert (areas / areas[:, 1:2]).ravel() == pytest.approx([1, 1, 0.5, 1, 1, 1], abs=0.03)
