"""Screen components: colors, big letters, the thumbnail and sounds."""

from dataclasses import replace
from functools import partial
from itertools import pairwise
from pathlib import Path

import numpy as np
import pytest
from support.factories.states import AIM, LAST_VISIT, shown_with
from support.walks.live import make_walk_result
from textual.color import Color
from textual.theme import Theme

from fieldcam.calibration.rectification import load_calibrated_camera
from fieldcam.dataset.decoder import demosaic_region, load_rectified_region
from fieldcam.io.images_raw import encode_raw
from fieldcam.tui import appearance
from fieldcam.tui.runner import iter_variable_warnings
from fieldcam.tui.sound import Bell, Player, Silence, Sound, Tune, choose_sound, synthesize
from fieldcam.tui.text.glyphs import HEIGHT, render_large, render_shape
from fieldcam.tui.text.walk import build_banner, format_list_heading, get_lights
from fieldcam.tui.widgets.capture_view import render_full_cells, render_half_blocks
from fieldcam.tui.widgets.sketch import (
    EXCLUDED,
    OUTLINE,
    CaptureSketch,
    Crop,
    choose_crop,
    downscale,
    render_capture,
    render_photo,
    to_preview_rgb,
)
from fieldcam.types import (
    FruitletRef,
    PixelFormat,
    Reason,
    ReasonCode,
    Region,
    Status,
    StereoPair,
    Verdict,
)
from fieldcam.types.images import BAYER_CELLS, to_bayer
from fieldcam.types.scans import FruitletList

MIN_CONTRAST = 7.0


@pytest.mark.parametrize("theme", appearance.ALL_THEMES, ids=lambda theme: theme.name)
@pytest.mark.parametrize("name", ["primary", "success", "warning", "error", "foreground"])
def test_status_colors_are_readable_in_sunlight(theme: Theme, name: str) -> None:
    assert contrast(getattr(theme, name), theme.background) >= MIN_CONTRAST


@pytest.mark.parametrize("theme", appearance.ALL_THEMES, ids=lambda theme: theme.name)
def test_bars_are_readable_in_sunlight(theme: Theme) -> None:
    assert contrast(theme.foreground, theme.panel) >= MIN_CONTRAST
    key, ground = (theme.variables[f"footer-{name}"] for name in ("key-foreground", "background"))
    assert contrast(key, ground) >= MIN_CONTRAST


def test_count_of_one_uses_singular() -> None:
    one = replace(AIM, fruitlets=FruitletList(LAST_VISIT[:1]))
    assert build_banner(one).message.endswith("It had 1 fruitlet on the last visit.")
    assert format_list_heading(one.fruitlets) == "1 fruitlet expected"


def test_indicator_is_unknown_if_not_measured(tmp_path: Path) -> None:
    """Depth is not judged without a tag, and sharpness is not judged in the dark."""

    def shining(*codes: ReasonCode) -> dict[str, bool | None]:
        reasons = tuple(Reason(code, "") for code in codes)
        unread = replace(make_walk_result(12), verdict=Verdict(Status.RETAKE, reasons))
        return get_lights(shown_with(tmp_path, unread))

    dark = shining(ReasonCode.TOO_DARK, ReasonCode.NO_TAG)
    assert dark == {"tag": False, "sharpness": None, "light": False, "depth": None}
    blurred = shining(ReasonCode.BLURRED, ReasonCode.NO_TAG)
    assert blurred == {"tag": False, "sharpness": False, "light": True, "depth": None}
    coarse = shining(ReasonCode.TOO_COARSE)
    assert coarse == {"tag": True, "sharpness": False, "light": True, "depth": True}


def test_theme_toggle_round_trips() -> None:
    for theme in appearance.ALL_THEMES:
        other = appearance.OPPOSITE_THEME[theme.name]
        assert other != theme.name and appearance.OPPOSITE_THEME[other] == theme.name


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


WORDS = ["LEFT", "RIGHT", "CONFIRM", "RETAKE", "SAVED", "TAKING", "AIM", "DONE", "CAMERA"]


@pytest.mark.parametrize("word", [*WORDS, "NOT SAVED", "NO SIZES", "ALL DONE", "0123456789/"])
def test_letters_are_full_blocks_of_one_width(word: str) -> None:
    lines = render_large(word)
    assert len(lines) == HEIGHT and len({len(line) for line in lines}) == 1
    assert set("".join(lines)) <= {"█", " "}
    assert [len(line) for line in render_large(word, 2)] == [2 * len(line) for line in lines]


@pytest.mark.parametrize("name", ["tick", "query", "cross", "dots", "none"])
def test_shapes_have_the_same_height_as_letters(name: str) -> None:
    lines = render_shape(name)
    assert len(lines) == HEIGHT and len({len(line) for line in lines}) == 1


def test_thumbnail_uses_block_means() -> None:
    image = np.arange(4 * 6 * 3, dtype=np.uint8).reshape(4, 6, 3)
    small = downscale(image, Crop(0, 0, 2), (3, 2))
    np.testing.assert_array_equal(
        small, image.reshape(2, 2, 3, 2, 3).mean(axis=(1, 3)).astype(np.uint8)
    )


def test_area_outside_image_is_black() -> None:
    small = downscale(np.full((4, 4, 3), 9, np.uint8), Crop(-2, -2, 2), (4, 4))
    expected = np.zeros((4, 4), bool)
    expected[1:3, 1:3] = True
    np.testing.assert_array_equal(small.any(axis=2), expected)


def test_image_smaller_than_grid_repeats_pixels() -> None:
    small = downscale(np.full((6, 8, 3), 9, np.uint8), Crop(0, 0, 0.2), (40, 30))
    assert small.shape == (30, 40, 3) and (small == 9).all()


@pytest.mark.parametrize("pixel_format", [each for each in PixelFormat if "side" not in each])
def test_each_pixel_format_has_correct_colors(pixel_format: PixelFormat) -> None:
    red, green, blue = (200, 100, 50)
    cells = {
        PixelFormat.BAYER_RG8: [[red, green], [green, blue]],
        PixelFormat.BAYER_GR8: [[green, red], [blue, green]],
        PixelFormat.BAYER_GB8: [[green, blue], [red, green]],
        PixelFormat.BAYER_BG8: [[blue, green], [green, red]],
    }
    if pixel_format is PixelFormat.RGB8:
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
    shown.left.write_bytes(encode_raw(image))
    dark, mixed = (render_photo(shown, Crop(x0, 0, 1), (120, 40)) for x0 in (300, 0))
    assert (dark == 80).all() and (mixed[:, -1] == 80).all() and (mixed[:, 0] < 255).all()


def test_thumbnail_shows_target_and_outlines(tmp_path: Path) -> None:
    result = make_walk_result(12)
    shown = shown_with(tmp_path, result, struck=(1,), pixel_format=PixelFormat.MONO8)
    shown.left.write_bytes(encode_raw(np.full((480, 640), 90, np.uint8)))
    small = render_capture(shown, (200, 60), None, Crop(60, 70, 1))
    for fruitlet in result.target:
        row, column = round(fruitlet.center_px[1] - 70), round(fruitlet.center_px[0] - 60)
        color = EXCLUDED if fruitlet.id == 1 else OUTLINE
        assert color in map(tuple, small[row, column + 9 : column + 12])
        assert (small[row, column - 7 : column + 8] == 90).all()


@pytest.mark.parametrize("size", [(38, 18), (70, 50)])
def test_labels_are_beside_the_fruit_and_the_close_up_is_bare(
    tmp_path: Path, size: tuple[int, int]
) -> None:
    shown = shown_with(tmp_path, make_walk_result(12, 3), pixel_format=PixelFormat.MONO8)
    shown.left.write_bytes(encode_raw(np.full((480, 640), 90, np.uint8)))
    assert shown.record.result is not None
    refs = [FruitletRef(shown.record.result.id, n) for n in range(3)]
    sketch = CaptureSketch(shown.with_numbers(dict(zip(refs, (3, 2, 1), strict=True))), chosen=0)
    painted = sketch.paint(size)
    beside = [label for label in painted.labels if label.ref is not None]
    assert [(label.ref, label.text) for label in beside] == list(zip(refs, "321", strict=True))
    assert all(sketch.find_at(label.x, label.y, size) not in refs for label in beside)
    assert (painted.image[:, -size[0] // 3 :] == 90).all()


@pytest.mark.parametrize("pixel_format", BAYER_CELLS)
@pytest.mark.parametrize("region", [Region(0, 0, 8, 6), Region(1, 2, 6, 5), Region(3, 1, 8, 6)])
def test_any_region_of_a_bayer_image_keeps_its_colors(
    pixel_format: PixelFormat, region: Region
) -> None:
    raw = to_bayer(np.full((6, 8, 3), (200, 90, 30), np.uint8), pixel_format)
    assert (demosaic_region(raw, pixel_format, region) == (200, 90, 30)).all()


def test_photo_is_rectified_like_the_image_that_was_analyzed(tmp_path: Path) -> None:
    calibration = Path(__file__).parents[1] / "samples" / "calibration" / "zed.conf"
    rows, columns = np.mgrid[0:376, 0:672]
    raw = np.stack([rows // 2, columns // 3, rows * 0], axis=2).astype(np.uint8)
    shown = shown_with(tmp_path, pixel_format=PixelFormat.RGB8)
    shown.left.write_bytes(encode_raw(raw))
    region = Region(20, 20, 120, 100)
    expected = (
        load_calibrated_camera(calibration, (672, 376))
        .rectify(StereoPair(raw, raw))
        .left[region.slices]
    )
    found = load_rectified_region(replace(shown, calibration=calibration), region)
    assert np.abs(found.astype(int) - expected).max() <= 1
    assert np.abs(found.astype(int) - raw[region.slices]).max() > 3


def test_whole_image_is_shown_without_result() -> None:
    assert choose_crop((640, 480), (40, 30)) == Crop(0, 0, 16)


def test_image_is_rendered_as_half_blocks() -> None:
    small = np.zeros((4, 5, 3), np.uint8)
    assert [strip.text for strip in render_half_blocks(small)] == ["▀▀▀▀▀"] * 2
    assert [strip.text for strip in render_full_cells(small)] == ["     "] * 4


def test_no_two_verdicts_sound_alike() -> None:
    for rings, tune in enumerate((Tune.MORE, Tune.GOOD, Tune.ASK, Tune.BAD)):
        rung: list[float] = []

        def later(after_s: float, _: object, rung: list[float] = rung) -> None:
            rung.append(after_s)

        Bell(partial(rung.append, 0.0), later).run(tune)
        assert len(rung) == rings
        assert all(after - before > 0.2 for before, after in pairwise(rung))
    assert len({synthesize(tune) for tune in Tune}) == len(Tune)


def test_missing_audio_player_is_not_an_error() -> None:
    Player(["/nonexistent/player"]).run(Tune.GOOD)


def test_playing_a_sound_does_not_block() -> None:
    """A pipe buffers 64 KiB without a reader."""
    assert max(len(synthesize(tune)) for tune in Tune) < 1 << 16


@pytest.mark.parametrize("player", ["aplay", "paplay"])
def test_the_sound_is_chosen_by_name(monkeypatch: pytest.MonkeyPatch, player: str) -> None:
    def chosen(name: str) -> type[Sound]:
        return type(choose_sound(name, lambda: None, lambda after_s, call: None))

    monkeypatch.setattr("shutil.which", lambda name: None)
    assert [chosen(name) for name in ("", "bell", "none")] == [Bell, Bell, Silence]
    monkeypatch.setattr("shutil.which", lambda name: name if name == player else None)
    assert [chosen(name) for name in ("", "bell", "none")] == [Player, Bell, Silence]


def test_unknown_choice_is_reported() -> None:
    odd = {"FIELDCAM_SOUND": "foo", "FIELDCAM_IMAGES": "blocks", "FIELDCAM_DATA": "/data"}
    assert [*iter_variable_warnings(odd)] == [
        "FIELDCAM_SOUND has the unknown value 'foo'. Valid values: bell, none."
    ]
    assert len([*iter_variable_warnings({"FIELDCAM_SOUND": "Bell", "FIELDCAM_IMAGES": "png"})]) == 2
