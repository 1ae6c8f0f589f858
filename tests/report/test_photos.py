"""A photo is drawn with its fruitlets from plain values."""

from collections.abc import Sequence
from itertools import combinations

import numpy as np
import pytest

from fieldcam.report.canvas import Canvas, Point, measure_pill_px, measure_text_px
from fieldcam.report.photos import Crop, Patch, Placed, Ring, draw_labels, draw_photo, place_labels
from fieldcam.types import Ellipse, ImageU8

RED = "#ff0000"
SIZE = (600, 600)
CROWD = [(280, 290), (325, 280), (300, 325), (340, 330), (260, 335), (300, 250)]


def make_ring(center_px: Point, text: str = "1") -> Ring:
    return Ring(Ellipse(center_px, 40.0, 40.0, 0.0), text, RED)


def find_red(image: ImageU8) -> np.ndarray:
    return np.argwhere((image[..., 0] > 200) & (image[..., 1] < 60))[:, ::-1]


def place(centers: Sequence[Point], avoid: Sequence[Patch] = ()) -> list[Placed]:
    rings = [make_ring(center, "12.3 mm") for center in centers]
    return place_labels(rings, Crop(0, 0, 1), SIZE, 30, avoid, (0, 20, 40, 80))


@pytest.mark.parametrize("shape", [(300, 400), (300, 400, 3)])
def test_picture_is_centered_on_the_fruitlet(shape: tuple[int, ...]) -> None:
    image = np.full(shape, 90, np.uint8)
    image[95:106, 295:306] = 160
    picture = draw_photo(image, [make_ring((300, 100))], (130, 130), label_px=16)
    assert picture.shape == (130, 130, 3)
    assert picture[65, 65].tolist() == [160, 160, 160]
    assert picture[65, 65 + 22, 0] > 200


def test_picture_is_black_beyond_the_photo() -> None:
    picture = draw_photo(np.full((300, 400), 90, np.uint8), [make_ring((0, 0))], (130, 130), 16)
    assert picture[5, 125].max() == 0
    assert picture[125, 125].min() == 90


def test_picture_without_rings_is_filled_by_the_photo() -> None:
    assert (draw_photo(np.full((401, 300), 90, np.uint8), [], (70, 50), 16) == 90).all()


def test_labels_overlap_neither_each_other_nor_fruit() -> None:
    placed = place(CROWD)
    assert len(placed) == len(CROWD)
    assert all(one.label.measure_gap(other.label) >= 0 for one, other in combinations(placed, 2))
    assert all(one.label.measure_gap(other.fruit) >= 0 for one in placed for other in placed)


def test_labels_stay_inside_the_picture_and_off_other_areas() -> None:
    banner = Patch(300, 0, radius=40, stretch=300)
    for each in place([(22, 62), (578, 62), (22, 578), (578, 578)], [banner]):
        half_width = measure_pill_px(each.ring.text, 30) / 2
        assert half_width <= each.label.x <= 600 - half_width
        assert 40 + 15 <= each.label.y <= 600 - 15


@pytest.mark.parametrize(("label_x", "has_leader"), [(138, False), (200, True)])
def test_only_a_distant_label_has_a_leader_line(label_x: float, has_leader: bool) -> None:
    canvas = Canvas.blank(SIZE, "#000000")
    placed = Placed(make_ring((100, 100)), Patch(100, 100, 20), Patch(label_x, 100, 15))
    draw_labels(canvas, [placed])
    assert (find_red(canvas.to_array())[:, 0].min() <= 121) == has_leader


def test_text_starts_on_its_baseline_and_has_its_measured_width() -> None:
    canvas = Canvas.blank(SIZE, "#000000")
    canvas.draw_text((100, 200), "9.13 mm", 30, RED)
    right, bottom = find_red(canvas.to_array()).max(axis=0)
    assert right == pytest.approx(100 + measure_text_px("9.13 mm", 30), abs=5)
    assert bottom == pytest.approx(200, abs=2)


def test_characters_that_the_font_lacks_are_replaced() -> None:
    fancy, plain = Canvas.blank(SIZE, "#000000"), Canvas.blank(SIZE, "#000000")
    fancy.draw_text((10, 50), "29–63 cm, Wädenswil", 20, RED)
    plain.draw_text((10, 50), "29-63 cm, Wadenswil", 20, RED)
    assert (fancy.to_array() == plain.to_array()).all()
