"""Ground truth stays aligned when a pair is cropped, scaled, mirrored or augmented."""

from functools import partial
from pathlib import Path

import cv2
import numpy as np
import pytest

from export.data.stereo import dataset as data
from export.data.stereo import samples as augment
from export.data.stereo import samples as sample
from export.data.stereo import scenes

pytestmark = pytest.mark.export

SIDE = 128
OFFSET_PX = 200


def _sample_image(columns: np.ndarray) -> np.ndarray:
    """Sample a smooth (rows, columns, 3) uint8 image at fractional columns."""
    rows = np.arange(columns.shape[0])[:, None]
    waves = [np.sin(columns / a + rows / b) for a, b in ((5, 9), (7, 6), (11, 8))]
    return np.stack([127 + 100 * wave for wave in waves], axis=-1).astype(np.uint8)


@pytest.fixture
def plane(tmp_path: Path) -> Path:
    """A rendered window of a slanted plane, its left 20 columns at infinity."""
    columns = np.broadcast_to(np.arange(SIDE, dtype=float), (SIDE, SIDE))
    slope, base = 0.05, 6.0
    disparity = (base + slope * columns + OFFSET_PX).astype(np.float32)
    # Column x of the right image comes from (x + base) / (1 - slope) in the left.
    np.savez_compressed(
        tmp_path / "1.npz",
        left=_sample_image(columns),
        right=_sample_image((columns + base) / (1 - slope)),
        offset_px=np.int32(OFFSET_PX),
        disparity=np.where(columns < 20, np.nan, disparity).astype(np.float32),
        noc=np.ones((SIDE, SIDE), bool),
        labels=np.where(columns > 90, 2, 0).astype(np.uint8),
    )
    return tmp_path / "1.npz"


def _mismatch(pair: object) -> float:
    """Return the mean gray difference between left pixels and their true matches."""
    columns = np.arange(pair.disparity.shape[1]) - pair.disparity
    inside = (columns >= 0) & (columns <= pair.disparity.shape[1] - 1)
    matched = sample.sample_columns(columns, pair.right[..., 0].astype(np.float32))
    difference = np.abs(matched - pair.left[..., 0])
    used = inside & pair.seen
    assert used.mean() > 0.3
    return float(difference[used].mean())


@pytest.mark.parametrize("size", [64, 48, 100])
def test_downscaled_pair_matches_the_downscaled_truth(plane: Path, size: int) -> None:
    small = sample.shrink(data.read_shard(plane), size, size)
    assert _mismatch(small) < 2.0


def test_half_pixel_ground_truth_error_is_detected(plane: Path) -> None:
    small = sample.shrink(data.read_shard(plane), 64, 64)
    moved = sample.StereoSample(
        small.left, small.right, small.disparity + 0.5, small.seen, small.decided, small.fruit
    )
    assert _mismatch(moved) > 2 * _mismatch(small) + 2


def test_downscaling_by_two_averages_four_pixels() -> None:
    grid = np.arange(16, dtype=np.float32).reshape(4, 4) / 10
    grid[0, 0] = 90
    flags = np.ones((4, 4), bool)
    blank = np.zeros((4, 4, 3), np.uint8)
    small = sample.shrink(
        sample.StereoSample(blank, blank, grid.astype(np.float32), flags, flags, flags), 2, 2
    )
    assert np.isnan(small.disparity[0, 0])
    assert small.disparity[1, 1] == pytest.approx(grid[2:, 2:].mean() / 2, abs=1e-4)
    assert not small.decided[0, 0]
    assert small.decided[1, 1]


@pytest.mark.parametrize("later", [-9, 0, 13])
def test_crop_with_another_offset_still_matches(plane: Path, later: int) -> None:
    window = data.read_shard(plane)
    piece = data.cut_square(window, 16, 24, 80, later)
    expected = window.disparity[16:96, 24:104] + later
    assert np.allclose(piece.disparity, expected)
    assert _mismatch(piece) < 2.0


def test_mirrored_swap_still_matches(plane: Path) -> None:
    turned = sample.mirror_pair(data.read_shard(plane))
    assert _mismatch(turned) < 2.0


def test_pixels_seen_only_by_the_other_camera_are_unlabeled(plane: Path) -> None:
    turned = sample.mirror_pair(data.read_shard(plane))
    assert not turned.decided[~np.isfinite(turned.disparity)].any()


def test_photographs_become_textures_unless_corrupt(tmp_path: Path) -> None:
    image = np.random.default_rng(0).integers(0, 255, (90, 120, 3), dtype=np.uint8)
    good, bad = tmp_path / "good.png", tmp_path / "bad.png"
    assert cv2.imwrite(str(good), image)
    bad.write_bytes(good.read_bytes()[:30])
    rng = np.random.default_rng(3)
    atlas = scenes.make_photo_texture(good, rng)
    assert atlas is not None
    assert atlas.shape == (scenes.ATLAS_PX, scenes.ATLAS_PX, 3)
    assert scenes.make_photo_texture(bad, rng) is None
    pair = scenes.LayeredScenes(seed=4, textures=3, photographs=[good, bad]).draw(rng, 128, 32)
    assert _mismatch(pair) < 6.0


def test_fruit_stays_on_its_columns(plane: Path) -> None:
    small = sample.shrink(data.read_shard(plane), 64, 64)
    assert np.array_equal(np.flatnonzero(small.fruit[5]), np.arange(46, 64))
    # Column 91 is at 91 - 6 - 0.05 * 91 = 80.45 in the right image, which is then mirrored.
    turned = sample.mirror_pair(data.read_shard(plane))
    assert np.flatnonzero(turned.fruit[5]).max() in (127 - 81, 127 - 80)


def test_infinity_counts_as_unmatched(plane: Path) -> None:
    batch = data.to_batch([data.read_shard(plane)])
    assert not batch.known[..., :20].any()
    assert batch.matched[..., :20].sum() == 0
    assert batch.decided.all()


def test_pixels_leaving_the_window_count_as_unmatched() -> None:
    flat = np.full((16, 32), 5, np.float32)
    flags = np.ones((16, 32), bool)
    blank = np.zeros((16, 32, 3), np.uint8)
    batch = data.to_batch([sample.StereoSample(blank, blank, flat, flags, flags, ~flags)])
    assert batch.matched[0, 0, 0].tolist() == [0.0] * 5 + [1.0] * 27


def test_synthetic_scene_matches_its_truth() -> None:
    rng = np.random.default_rng(5)
    pair = scenes.LayeredScenes(seed=4, textures=3).draw(rng, 128, 32)
    assert _mismatch(pair) < 3.0
    assert 0.01 < 1 - pair.seen.mean() < 0.6


def test_augmentation_keeps_truth_and_only_adds_occlusion() -> None:
    rng = np.random.default_rng(6)
    pair = scenes.LayeredScenes(seed=4, textures=2).draw(rng, 96, 32)
    for _ in range(8):
        changed = augment.augment_sample(pair, rng)
        assert np.array_equal(changed.disparity, pair.disparity)
        assert not (changed.seen & ~pair.seen).any()


def test_batches_repeat_for_a_seed_wherever_their_files_are(
    tmp_path: Path, plane: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(data, "LayeredScenes", partial(scenes.LayeredScenes, textures=1))
    monkeypatch.setattr(data, "SIDES_PX", (48,))  # The window is too small for the usual crops.
    first = data.StereoBatches([plane], [], 0.0, 2, 3)
    left, description = first[5].left, first.describe()
    moved = data.StereoBatches([plane.rename(tmp_path / "other.npz")], [], 0.0, 2, 3)
    assert moved[5].left.equal(left) and moved.describe() == description
