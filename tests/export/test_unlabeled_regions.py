"""What the losses ignore or reject: distant fruit, other clusters and boxes without fruit."""

import numpy as np
import pytest
import torch

from export.data.frames import read_frames
from export.data.segmentation import clusters, windows
from export.models.certainty_head import compute_background_loss
from export.models.detector_loss import Targets, match_boxes
from export.models.mask_branch import compute_overflow, make_soft_targets

pytestmark = pytest.mark.export


def is_unknown(boxes, window: windows.Window) -> list[bool]:
    fruit = windows.get_all_boxes(window)
    kinds = torch.tensor([[1] * len(fruit) + [-1] * len(window.unknown)])
    labels = torch.from_numpy(np.concatenate([fruit, window.unknown]))[None]
    truth = Targets(labels, kinds, torch.tensor([window.min_labeled_px]))
    return match_boxes(torch.tensor(boxes, dtype=torch.float32)[None], truth)[1][0].tolist()


def test_small_unlabeled_boxes_in_a_photo_are_unknown() -> None:
    boxes = windows.to_box_array([(15, 25, 65, 75)])
    window = windows.make_photo_window(np.zeros((160, 160, 3), np.uint8), boxes, boxes[:0])
    small, small_on_fruit, large = (5, 140, 20, 155), (35, 45, 50, 60), (5, 110, 50, 155)
    assert is_unknown([small, small_on_fruit, large], window) == [True, False, False]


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


def cut_dotted_cluster(px_per_mm: float) -> windows.Window:
    """Cut a cluster of one white 10 mm square out of a textured photo."""
    image = np.random.default_rng(0).integers(0, 100, (1080, 1440, 3), np.uint8)
    end = 500 + round(10 * px_per_mm)
    image[500:end, 500:end] = 255
    boxes_px = np.array([[500.0, 500, end, end]])
    return clusters.cut_cluster(image, boxes_px, np.zeros((0, 2)), px_per_mm)


@pytest.mark.parametrize("px_per_mm", [3.0, 7.0])
def test_cluster_photo_has_the_usual_scale_and_unknown_surroundings(px_per_mm: float) -> None:
    window = cut_dotted_cluster(px_per_mm)
    rows, columns = np.nonzero(window.image[..., 0] > 170)
    seen = columns.min(), rows.min(), columns.max() + 1, rows.max() + 1
    assert window.boxes[0] == pytest.approx(seen, abs=1) and seen[2] - seen[0] == pytest.approx(
        39, abs=1
    )
    beside, neighbor = (window.boxes[0] + shift for shift in (50, 160))
    assert is_unknown(np.stack([beside, neighbor]), window) == [False, True]


def test_each_copy_of_a_frame_has_other_decoy_traces(real_frames) -> None:
    copies = list(clusters.iter_frame_windows(real_frames, *next(iter(read_frames().items()))))
    assert len({each.image.tobytes() for each in copies}) == clusters.FRAME_COPIES
