"""The labels of a batch stay on their pixels, whatever the crop, the mirror and the backdrop."""

from dataclasses import replace

import numpy as np
import pytest
import torch
from drawn_windows import CPU, draw_window, load_bank

from export.data.segmentation import augment, batches
from export.data.segmentation.bank import FRUIT, IGNORED, Bank, Source
from export.data.segmentation.windows import (
    UNKNOWN_CORE,
    Window,
    ignore_slivers,
    keep_whole_masks,
    to_box_array,
)
from fieldcam.types.images import brighten

pytestmark = pytest.mark.export


@pytest.fixture
def plain_light(monkeypatch):
    monkeypatch.setattr(batches, "augment", lambda images: images)
    monkeypatch.setattr(batches, "brighten", lambda images: images)
    torch.manual_seed(0)


def find_white_box(image):
    rows, columns = torch.nonzero(image.amin(0) > 215, as_tuple=True)
    return torch.stack([columns.min(), rows.min(), columns.max() + 1, rows.max() + 1]).tolist()


@pytest.mark.usefixtures("plain_light")
def test_boxes_follow_the_pixels():
    image = np.zeros((300, 420, 3), np.uint8)
    image[100:130, 200:260] = 255
    window = Window(image, image[..., 0] * 0, boxes=to_box_array([(200, 100, 260, 130)]))
    images, truth = batches.draw_detector_batch(load_bank(window), 40, 128, 0.7)
    shown = truth.kinds[:, 0] == FRUIT
    for image, box in zip(images[shown], truth.boxes[shown, 0], strict=True):
        assert box.tolist() == pytest.approx(find_white_box(image), abs=1.3)
    sides = truth.boxes[shown, 0, 2:] - truth.boxes[shown, 0, :2]
    assert set((sides[:, 0] > sides[:, 1]).tolist()) == {True, False}
    assert set(truth.kinds[:, 0].tolist()) == {FRUIT, IGNORED, 0}


@pytest.mark.usefixtures("plain_light")
@pytest.mark.parametrize("radius_px", [9.0, 18.0, 55.0])
def test_masks_have_the_exact_edge_of_their_fruit(radius_px):
    batch = batches.draw_mask_batch(load_bank(draw_window(radius_px=radius_px)), 12)
    for image, box, masks in zip(batch.images, batch.boxes, batch.masks, strict=False):
        visible, whole, skin = masks[:3].numpy()
        assert np.abs(visible - image[0].numpy() / 255).sum() < 0.02 * visible.sum()
        assert visible.sum() == pytest.approx(whole.sum(), rel=0.002)
        assert skin.sum() / visible.sum() == pytest.approx(0.805, abs=0.03)
        assert box.tolist() == pytest.approx(find_white_box(image), abs=1.3)


@pytest.mark.usefixtures("plain_light")
def test_fruit_of_unlike_sizes_keeps_its_labels_in_one_batch():
    small, large = draw_window(radius_px=9.0), draw_window(radius_px=35.0)
    bank = Bank.load([Source([small, replace(large, cores=np.nan * large.cores)])], CPU)
    batch = batches.draw_mask_batch(bank, 40)
    widths_px = (batch.boxes[:40, 2:] - batch.boxes[:40, :2]).amin(1)
    assert batch.has_core.tolist() == (widths_px < 30).tolist()
    assert 0 < batch.has_core.sum() < 40 < len(batch.boxes)
    for image, box, masks in zip(batch.images, batch.boxes, batch.masks, strict=False):
        assert (masks[0] - image[0] / 255).abs().sum() < 0.05 * masks[0].sum()
        assert box.tolist() == pytest.approx(find_white_box(image), abs=1.3)


@pytest.mark.usefixtures("plain_light")
def test_real_outline_teaches_its_width_but_not_its_ends():
    real, rendered = (
        batches.draw_mask_batch(load_bank(draw_window(is_rendered=each)), 1).masks[0]
        for each in (False, True)
    )
    is_rim = (real[1] > 0) & (real[1] < 1)
    assert 0.3 < real[3][is_rim].mean() < 0.7
    assert rendered[3][rendered[4] > 0].all()


@pytest.mark.usefixtures("plain_light")
def test_pasted_photo_spares_the_fruit_and_its_own_fruit_is_ignored():
    green = np.full((300, 300, 3), (0, 90, 0), np.uint8)
    photo = Window(green, green[..., 0], boxes=to_box_array([(130, 130, 170, 170)]))
    bank = Bank.load([Source([draw_window()]), Source([photo], 1e-9, is_backdrop=True)], CPU)
    images, truth = batches.draw_detector_batch(bank, 16, 256, 0.7)
    is_pasted = (images[:, 1] > images[:, 0] + 1).flatten(1).any(1)
    assert is_pasted.tolist() == [True] * 4 + [False] * 12
    assert ((truth.kinds == IGNORED).any(1) >= is_pasted).all()
    assert ((truth.kinds == FRUIT).sum(1) <= 1).all()
    assert (images[truth.kinds[:, 0] == FRUIT].amin(1).flatten(1).amax(1) == 255).all()


def test_sources_get_their_shares_whatever_their_sizes():
    window = draw_window()
    bank = Bank.load([Source([window] * 3, 0.6), Source([window], 0.4)], CPU)
    assert bank.window_weights.tolist() == pytest.approx([0.2, 0.2, 0.2, 0.4])
    assert bank.mask_weights.sum(1).tolist() == pytest.approx([0.2, 0.2, 0.2, 0.4])
    assert bank.leave_out(1).window_weights.tolist() == pytest.approx([0.2, 0.2, 0.2, 0.0])
    assert bank.leave_out(1).checksum != bank.checksum


def test_checksum_changes_with_a_pixel_or_a_label():
    window = draw_window()
    darker = replace(window, image=window.image // 2)
    boxed = replace(window, boxes=to_box_array([(1, 1, 9, 9)]))
    assert len({load_bank(each).checksum for each in (window, draw_window(), darker, boxed)}) == 3


def test_augmentation_changes_the_colors_but_moves_no_edge():
    torch.manual_seed(0)
    images = torch.full((64, 3, 48, 48), 0.1)
    images[..., 24:] = 0.7
    changed = augment.augment(images)
    assert changed.mean((1, 2, 3)).std() > 0.03
    assert (changed.mean((1, 2)).diff().argmax(1) == 23).all()


@pytest.mark.parametrize("level", [10, 50, 200])
def test_batches_are_brightened_as_in_the_field(level):
    image = np.random.default_rng(0).integers(1, level, (64, 64, 3), np.uint8)
    lifted = 255 * augment.brighten(torch.from_numpy(image).permute(2, 0, 1)[None] / 255)
    assert np.abs(lifted[0].permute(1, 2, 0).numpy() - brighten(image)).max() < 1.5


def test_mask_without_a_core_can_be_reduced_to_its_box():
    window = draw_window()
    labels = 2 * window.labels
    labels[:10, :20] = 1
    cores = np.array([UNKNOWN_CORE, window.cores[0]], np.float32)
    kept = keep_whole_masks(replace(window, labels=labels, cores=cores))
    assert np.array_equal(kept.labels, window.labels) and np.array_equal(kept.cores, window.cores)
    assert kept.boxes.tolist() == [[0, 0, 20, 10]]


def test_specks_and_slivers_become_ignore_regions():
    boxes = [[0, 0, 30, 30], [0, 0, 10, 10], [0, 0, 20, 60]]
    window = ignore_slivers(replace(draw_window(), boxes=to_box_array(boxes)))
    assert (window.boxes.tolist(), window.unknown.tolist()) == (boxes[:1], boxes[1:])
