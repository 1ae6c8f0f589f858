"""Screen components: colors and pictures."""

from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from support.factories.states import shown_with
from support.walks.live import make_walk_result
from textual.color import Color
from textual.theme import Theme

from fieldcam.formats.images_raw import encode_raw
from fieldcam.report.canvas import Canvas
from fieldcam.report.photos import draw_rings, place_labels
from fieldcam.season.queries.decoder import demosaic_region, load_rectified_region
from fieldcam.types import PixelFormat, Region, StereoPair
from fieldcam.types.images import BAYER_CELLS, to_bayer
from fieldcam.ui.terminal.appearance import DARK, LIGHT
from fieldcam.ui.tui.runner import iter_variable_warnings
from fieldcam.ui.views.band import FILLS, Tone
from fieldcam.ui.views.sketch import Marks, PhotoSketch, sketch_photo, to_preview_rgb
from fieldcam.vision.calibration.rectification import load_calibrated_camera

MIN_CONTRAST = 7.0


@pytest.mark.parametrize("theme", [DARK, LIGHT], ids=lambda theme: theme.name)
@pytest.mark.parametrize(
    "name", ["primary", "secondary", "success", "warning", "error", "foreground"]
)
def test_status_colors_are_readable_in_sunlight(theme: Theme, name: str) -> None:
    assert contrast(getattr(theme, name), theme.background) >= MIN_CONTRAST


@pytest.mark.parametrize("theme", [DARK, LIGHT], ids=lambda theme: theme.name)
def test_bars_are_readable_in_sunlight(theme: Theme) -> None:
    assert contrast(theme.foreground, theme.panel) >= MIN_CONTRAST
    assert contrast(theme.primary, theme.panel) >= MIN_CONTRAST


@pytest.mark.parametrize("tone", Tone)
def test_band_is_readable_in_sunlight(tone: Tone) -> None:
    assert contrast("black", FILLS[tone]) >= MIN_CONTRAST


def contrast(color: str | None, ground: str | None) -> float:
    """Return the WCAG 2 contrast ratio, from 1 to 21."""
    assert color is not None and ground is not None
    both = (luminance(Color.parse(color)), luminance(Color.parse(ground)))
    return (max(both) + 0.05) / (min(both) + 0.05)


def luminance(color: Color) -> float:
    """Return the WCAG 2 relative luminance."""
    fractions = np.array(color.rgb) / 255
    linear = np.where(fractions <= 0.04045, fractions / 12.92, ((fractions + 0.055) / 1.055) ** 2.4)
    return float(linear @ [0.2126, 0.7152, 0.0722])


@pytest.mark.parametrize("pixel_format", [each for each in PixelFormat if "side" not in each])
def test_each_pixel_format_has_correct_colors(pixel_format: PixelFormat) -> None:
    red, green, blue = (200, 100, 50)
    cells = {
        PixelFormat.BAYER_RG8: [[red, green], [green, blue]],
        PixelFormat.BAYER_GR8: [[green, red], [blue, green]],
        PixelFormat.BAYER_GB8: [[green, blue], [red, green]],
        PixelFormat.BAYER_BG8: [[blue, green], [green, red]],
    }
    if pixel_format in (PixelFormat.RGB8, PixelFormat.RGB8_PHONE):
        image = np.full((4, 4, 3), (red, green, blue), np.uint8)
    elif pixel_format is PixelFormat.MONO8:
        image, red, blue = np.full((4, 4), green, np.uint8), green, green
    else:
        image = np.tile(np.array(cells[pixel_format], np.uint8), (2, 2))
    assert (to_preview_rgb(image, pixel_format) == (red, green, blue)).all()


def test_dark_photo_is_brightened_alike_in_every_crop(tmp_path: Path) -> None:
    shown = shown_with(tmp_path, make_walk_result(12), pixel_format=PixelFormat.MONO8)
    image = np.full((480, 640), 40, np.uint8)
    image[:50, :100] = 200
    shown.files.left.write_bytes(encode_raw(image))
    dark, mixed = (
        PhotoSketch(shown, Marks(), ((x, 20.5), 40)).render((120, 40))[0] for x in (360.5, 60.5)
    )
    assert (dark == 80).all() and (mixed[:, -1] == 80).all() and (mixed[:, 0] < 255).all()


def test_rings_and_labels_leave_the_fruit_visible(tmp_path: Path) -> None:
    shown = shown_with(tmp_path, make_walk_result(12, 4), struck=(3,))
    numbers = {n: 4 - n for n in range(4)}
    sketch, size = sketch_photo(replace(shown, numbers=numbers), Tone.GOOD), (300, 200)
    assert sketch is not None
    bare, crop = sketch.render(size)
    canvas = Canvas(bare)
    draw_rings(canvas, sketch.marks.rings, crop, 2.0)
    image = canvas.to_array()
    placed = place_labels(sketch.marks.rings, crop, size, 20.0)
    assert [each.ring.text for each in placed] == ["4", "3", "2"]
    for fruit in (each.fruit for each in placed):
        x, y, radius = fruit.x, fruit.y, fruit.radius
        is_changed = (image != bare).any(axis=2)[round(y)]
        assert not is_changed[round(x - radius) + 2 : round(x + radius) - 2].any()
        assert is_changed[round(x + radius) + 2]
        assert all(fruit.measure_gap(each.label) >= 0 for each in placed)


@pytest.mark.parametrize("pixel_format", BAYER_CELLS)
@pytest.mark.parametrize("region", [Region(0, 0, 8, 6), Region(1, 2, 6, 5), Region(3, 1, 8, 6)])
def test_any_region_of_a_bayer_image_keeps_its_colors(
    pixel_format: PixelFormat, region: Region
) -> None:
    raw = to_bayer(np.full((6, 8, 3), (200, 90, 30), np.uint8), pixel_format)
    assert (demosaic_region(raw, pixel_format, region) == (200, 90, 30)).all()


@pytest.mark.integration
def test_photo_is_rectified_like_the_image_that_was_analyzed(tmp_path: Path) -> None:
    calibration = Path(__file__).parents[2] / "samples" / "calibration" / "zed.conf"
    rows, columns = np.mgrid[0:376, 0:672]
    raw = np.stack([rows // 2, columns // 3, rows * 0], axis=2).astype(np.uint8)
    shown = shown_with(tmp_path, pixel_format=PixelFormat.RGB8)
    shown.files.left.write_bytes(encode_raw(raw))
    region = Region(20, 20, 120, 100)
    expected = (
        load_calibrated_camera(calibration, (672, 376))
        .rectify(StereoPair(raw, raw))
        .left[region.slices]
    )
    found = load_rectified_region(replace(shown.files, calibration=calibration), region)
    assert np.abs(found.astype(int) - expected).max() <= 1
    assert np.abs(found.astype(int) - raw[region.slices]).max() > 3


def test_unknown_choice_is_reported() -> None:
    odd = {"FIELDCAM_SOUND": "foo", "FIELDCAM_IMAGES": "blocks", "FIELDCAM_DATA": "/data"}
    assert [*iter_variable_warnings(odd)] == [
        "FIELDCAM_SOUND has the unknown value 'foo'. Valid values: tones, bell, none."
    ]
    assert len([*iter_variable_warnings({"FIELDCAM_SOUND": "Bell", "FIELDCAM_IMAGES": "png"})]) == 2
