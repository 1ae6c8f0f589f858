"""The real fruitlet photos: their splits, their outlines, and the completion of their labels."""

import json

import numpy as np
import pytest
import torch

from export.data.segmentation.fruitlet_photos import Label, Outline, Split, list_fruitlet_photos
from export.data.segmentation.windows import Window, to_box_array
from export.train import calibration
from export.train.labeling import merge_labels
from fieldcam.errors import InputError
from fieldcam.formats.images import write_png

pytestmark = pytest.mark.export


def draw_polygon(long_px, short_px):
    angles = np.linspace(0, 2 * np.pi, 60, endpoint=False)
    return np.stack([50 + short_px * np.cos(angles), 60 + long_px * np.sin(angles)], 1).tolist()


def test_training_photos_are_no_neighbors_of_the_others():
    numbers = {split: [n for n in range(1700, 2310) if split.contains(n)] for split in Split}
    for split in (Split.CALIBRATION, Split.TEST):
        assert np.abs(np.subtract.outer(numbers[Split.TRAINING], numbers[split])).min() == 4
    assert np.abs(np.subtract.outer(numbers[Split.CALIBRATION], numbers[Split.TEST])).min() > 3


def test_a_third_of_the_photos_with_polygons_is_for_testing(real):
    folder = real / "fruitlet_photos"
    counts = [sum(bool(p.outlines) for p in list_fruitlet_photos(folder, each)) for each in Split]
    assert counts[-1] >= sum(counts) / 3


@pytest.mark.parametrize(
    ("long_px", "short_px", "is_whole"), [(15, 10, True), (20, 10, False), (9, 7, False)]
)
def test_whole_fruitlet_is_plump_and_wide_enough(long_px, short_px, is_whole):
    outline = Outline.measure(Label((0, 0, 1, 1), draw_polygon(long_px, short_px)))
    assert (outline.width_px, outline.is_whole) == (pytest.approx(2 * short_px, abs=0.1), is_whole)


def test_core_is_as_wide_as_its_polygon_but_shorter(tmp_path):
    labels = {"1700.png": [{"box_px": [40, 45, 60, 75], "polygon_px": draw_polygon(15, 10)}]}
    (tmp_path / "labels.json").write_text(json.dumps(labels))
    write_png(tmp_path / "1700.png", np.zeros((120, 100, 3), np.uint8))
    (photo,) = list_fruitlet_photos(tmp_path, Split.TRAINING)
    (core,) = photo.read_whole_outlines().cores
    assert [*core[:4], abs(core[4])] == pytest.approx([50, 60, 13, 10, np.pi / 2], abs=0.05)


def test_folder_without_labels_is_an_input_error(tmp_path):
    with pytest.raises(InputError, match=r"labels\.json"):
        list_fruitlet_photos(tmp_path, Split.TEST)


def test_teacher_adds_sure_fruit_ignores_unsure_fruit_and_moves_no_label():
    image = np.zeros((9, 9, 3), np.uint8)
    window = Window(image, image[..., 0], boxes=to_box_array([(0, 0, 30, 30)]))
    same, sure, unsure = [2, 2, 31, 31], [50, 0, 80, 30], [100, 0, 130, 30]
    speck, leaf = [150, 0, 158, 8], [200, 0, 230, 30]
    boxes = torch.tensor([same, sure, unsure, speck, leaf], dtype=torch.float32)
    fruit, unknown = merge_labels(window, boxes, torch.tensor([0.99, 0.99, 0.5, 0.99, 0.1]))
    assert (fruit.tolist(), unknown.tolist()) == ([[0, 0, 30, 30], sure], [unsure, speck])


def draw_errors(count, factor, seed):
    """Return errors whose sd is `factor` times the predicted one, with a bias of 0.3 px."""
    rng = np.random.default_rng(seed)
    return [
        calibration.SizeError(2 * 0.3 / 4 + sign * factor * sd * 8 * size, 8, 0.0, sd, 4)
        for sd, size in zip(rng.uniform(0.01, 0.06, count), rng.normal(size=count), strict=True)
        for sign in (-1, 1)
    ]


@pytest.mark.parametrize(("real_factor", "expected"), [(0.5, 1.0), (2.0, 2 * 1.645 / 1.96)])
def test_calibration_finds_the_bias_and_widens_the_sd_for_real_fruit(real_factor, expected):
    rendered, real = draw_errors(1500, 1.0, 0), draw_errors(1500, real_factor, 1)
    bias_px = calibration.fit_edge_bias_px(rendered)
    uncertainty = calibration.fit_uncertainty(rendered, real, bias_px)
    assert bias_px == 0.3
    assert uncertainty.sd_mm(8, 0.0, 0.04) == pytest.approx(expected * 0.32, rel=0.1)
