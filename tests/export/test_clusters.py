"""Pasted clusters have exact labels, and unlabeled distant fruit is not learned as background."""

import cv2
import numpy as np
import pytest
import torch

from export.data.segmentation import clusters, crops, sprites
from export.models.certainty_head import compute_background_loss
from export.models.mask_branch import compute_overflow, make_soft_targets
from export.models.mask_rcnn import may_be_unlabeled

pytestmark = pytest.mark.export

SIDE_PX = 160


def photo_with_masks() -> crops.Window:
    """Return a green photo with one whole magenta fruit and one that is half hidden."""
    y, x = np.mgrid[:SIDE_PX, :SIDE_PX]
    whole, half = np.hypot(x - 40, y - 50) < 25, (np.hypot(x - 110, y - 100) < 25) & (x < 110)
    image = np.where((whole | half)[..., None], (200, 0, 200), (0, 120, 0)).astype(np.uint8)
    labels = (whole + 2 * half).astype(np.uint8)
    return crops.make_photo_window(image, labels, crops.to_box_array(), crops.to_box_array(), 2)


def test_only_whole_fruit_is_cut_out_and_without_background() -> None:
    (skin,) = clusters.cut_skins([photo_with_masks(), None])
    y, x = np.mgrid[: sprites.SKIN_PX, : sprites.SKIN_PX] - (sprites.SKIN_PX - 1) / 2
    assert skin[np.hypot(x, y) <= sprites.SKIN_PX / 2][:, 1].max() < 30


def test_pasted_fruit_is_often_split_by_stalks_but_keeps_one_outline() -> None:
    split = total = 0
    for seed in range(12):
        window = clusters.draw_window(np.random.default_rng(seed))
        for label, whole in enumerate(window.whole, 1):
            visible = (window.labels == label).astype(np.uint8)
            assert cv2.connectedComponents(whole.astype(np.uint8))[0] == 2
            split += cv2.connectedComponents(visible)[0] > 2
            total += 1
    assert total > 30 and split > 0.2 * total


def test_covered_boxes_of_the_photo_stop_being_labels() -> None:
    grid = [(x, y, x + 20.0, y + 20.0) for x in range(0, 140, 20) for y in range(0, 140, 20)]
    gray = np.full((SIDE_PX, SIDE_PX, 3), 90, np.uint8)
    photo = crops.make_photo_window(
        gray, gray[..., 0] * 0, crops.to_box_array(grid), crops.to_box_array()
    )
    pasted = clusters.paste_clusters(photo, (), np.random.default_rng(1))
    assert 0 < len(pasted.boxes) < len(grid) and len(pasted.unknown)
    for x0, y0, x1, y1 in pasted.boxes.astype(int):
        assert (pasted.labels[y0:y1, x0:x1] > 0).mean() <= 0.2


def test_small_unlabeled_boxes_in_a_photo_are_unknown() -> None:
    window = photo_with_masks()
    sample = crops.cut_crop(window, crops.CropTransform(0, 0, SIDE_PX, 80, 0, False), 80)
    assert sample.min_labeled_px == pytest.approx(window.min_labeled_px / 2)
    target = {
        "boxes": torch.from_numpy(crops.get_all_boxes(window)),
        "min_labeled_px": torch.tensor(window.min_labeled_px),
    }
    small, small_on_fruit, large = (5, 140, 20, 155), (35, 45, 50, 60), (5, 110, 50, 155)
    boxes = torch.tensor([small, small_on_fruit, large], dtype=torch.float32)
    assert may_be_unlabeled(boxes, target).tolist() == [True, False, False]
    assert not may_be_unlabeled(boxes, {"boxes": target["boxes"]}).any()


def test_fruit_outside_its_window_counts_as_error() -> None:
    masks = torch.zeros(2, 2, 100, 100)
    masks[:, :, 30:70, 30:70] = 1
    windows = torch.tensor([[20.0, 20.0, 80.0, 80.0], [20.0, 20.0, 50.0, 80.0]])
    overflow = compute_overflow(masks, make_soft_targets(masks, windows, 28), windows)
    assert overflow.tolist() == pytest.approx([0.0, 0.5], abs=0.02)


def test_certainty_is_penalized_on_background() -> None:
    confident, uncertain = torch.tensor([[3.0, -4.0]]), torch.tensor([[-6.0, 0.0]])
    assert compute_background_loss(confident, 1) > 3
    assert compute_background_loss(uncertain, 1) < 0.01
    assert compute_background_loss(confident[:0], 1) == 0
