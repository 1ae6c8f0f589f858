"""The strip's layout and scale."""

from itertools import combinations

import numpy as np
import pytest

from fieldcam.report.canvas import Canvas, Size, trace_circle
from fieldcam.report.photos import Ring
from fieldcam.report.strip import Card, Palette, Tile, draw_strip
from fieldcam.types import Ellipse

PALETTE = Palette(background="#000000", blank="#202020", text="#ffffff")


def photograph_disk(diameter_mm: float, px_per_mm: float) -> Tile:
    canvas = Canvas.blank((200, 200), "#000000")
    width_px = diameter_mm * px_per_mm
    canvas.fill_polygon(trace_circle((80.5, 110.5), width_px / 2), "#ff0000")
    ring = Ring(Ellipse((80.0, 110.0), width_px, width_px, 0.0), "", "#000000")
    return Tile(canvas.to_array(), ring, px_per_mm)


def make_card(number: int, *tiles: Tile) -> Card:
    return Card(number, "#00ff00", tiles, "10.0 > 12.0", "+0.50", "#ffffff")


def test_photos_from_different_distances_are_drawn_at_one_scale() -> None:
    card = make_card(1, photograph_disk(8.0, px_per_mm=6.0), photograph_disk(12.0, px_per_mm=3.0))
    image, areas = draw_strip([card], 20.0, (400, 300), 20, PALETTE)
    is_red = np.max((image[..., 0] > 127) & (image[..., 1] < 50), axis=0)
    left, middle, right = (round(x) for x in (areas[1].x0, areas[1].center[0], areas[1].x1))
    assert 20 * is_red[left:middle].mean() == pytest.approx(8.0, abs=0.4)
    assert 20 * is_red[middle:right].mean() == pytest.approx(12.0, abs=0.4)


@pytest.mark.parametrize("size", [(510, 220), (420, 460), (730, 540)])
@pytest.mark.parametrize("tiles", [1, 2])
def test_up_to_ten_cards_fit_without_overlap(size: Size, tiles: int) -> None:
    for count in range(1, 11):
        cards = [make_card(n, *[Tile(note="fallen")] * tiles) for n in range(count)]
        image, areas = draw_strip(cards, 20.0, size, 20, PALETTE)
        assert image.shape == (size[1], size[0], 3) and len(areas) == count
        for area in areas.values():
            assert area.x0 >= 0 and area.y0 >= 0 and area.x1 <= size[0]
            assert area.y1 <= size[1] // 6 * 6, "sixels drop the last rows"
            assert area.x1 - area.x0 >= 45 * tiles
        for one, other in combinations(areas.values(), 2):
            assert not any(one.contains(corner) for corner in other.corners)


@pytest.mark.parametrize("size", [(8, 6), (30, 16), (400, 16)])
def test_picture_without_room_is_still_drawn(size: Size) -> None:
    cards = [make_card(n, photograph_disk(8.0, 4.0), Tile(note="fallen")) for n in range(10)]
    image, _ = draw_strip(cards, 20.0, size, 16, PALETTE)
    assert np.shape(image) == (size[1], size[0], 3)
