"""What the losses ignore or reject: distant fruit, other clusters and boxes without fruit."""

import numpy as np
import pytest
import torch

from export.data.segmentation import clusters, crops
from export.models.certainty_head import compute_background_loss
from export.models.detector import may_be_unlabeled, overlaps_ignored
from export.models.mask_branch import compute_overflow, make_soft_targets
from fieldcam.types import BoolMask

pytestmark = pytest.mark.export

SIDE_PX = 160


def photo_with_masks() -> crops.Window:
    """Return a green photo with one whole magenta fruit and one that is half hidden."""
    y, x = np.mgrid[:SIDE_PX, :SIDE_PX]
    whole, half = np.hypot(x - 40, y - 50) < 25, (np.hypot(x - 110, y - 100) < 25) & (x < 110)
    image = np.where((whole | half)[..., None], (200, 0, 200), (0, 120, 0)).astype(np.uint8)
    labels = (whole + 2 * half).astype(np.uint8)
    return crops.make_photo_window(image, labels, crops.to_box_array(), crops.to_box_array(), 2)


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


def cut_dotted_cluster(px_per_mm: float, streaks: BoolMask | None = None) -> clusters.ClusterPhoto:
    """Cut a cluster of one white 10 mm square out of a textured photo."""
    image = np.random.default_rng(0).integers(0, 100, (1080, 1440, 3), np.uint8)
    end = 500 + round(10 * px_per_mm)
    image[500:end, 500:end] = 255
    boxes_px = np.array([[500.0, 500, end, end]])
    return clusters.cut_cluster(image, boxes_px, np.zeros((0, 2)), px_per_mm, streaks)


@pytest.mark.parametrize("px_per_mm", [3.0, 7.0])
def test_cluster_photo_has_the_usual_scale_and_unknown_surroundings(px_per_mm: float) -> None:
    window = cut_dotted_cluster(px_per_mm).window
    rows, columns = np.nonzero(window.image[..., 0] > 170)
    seen = columns.min(), rows.min(), columns.max() + 1, rows.max() + 1
    assert window.boxes[0] == pytest.approx(seen, abs=1) and seen[2] - seen[0] == pytest.approx(
        39, abs=1
    )
    beside, neighbor = (torch.from_numpy(window.boxes) + shift for shift in (50, 160))
    assert not overlaps_ignored(beside, torch.from_numpy(window.unknown))
    assert overlaps_ignored(neighbor, torch.from_numpy(window.unknown))


def test_decoy_streaks_appear_at_varying_positions() -> None:
    streaks = np.zeros((1080, 1440), bool)
    streaks[520:523] = True
    photo = cut_dotted_cluster(3.9, streaks)
    source, rows = clusters.make_cluster_source([photo]), set()
    for seed in range(5):
        window = source.draw_window(np.random.default_rng(seed))
        assert window is not None
        rows.add(np.flatnonzero((window.image != photo.window.image).any(axis=(1, 2)))[0])
    assert len(rows) == 5
