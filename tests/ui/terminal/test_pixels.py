"""Images survive their encoding as sixels, as kitty graphics and on the framebuffer."""

import re
import zlib
from base64 import b64decode
from pathlib import Path

import numpy as np
import pytest

from fieldcam.types import Floats, ImageU8
from fieldcam.ui.terminal.pixels import (
    KITTY_CHUNK,
    Framebuffer,
    encode_kitty,
    encode_sixel,
    erase_kitty,
)

COLORS = np.array([(0, 0, 0), (255, 0, 0), (0, 255, 0), (40, 90, 250), (255, 255, 255)], np.uint8)
SIXEL = r"#(\d+)(?:;2;(\d+);(\d+);(\d+))?|(?:!(\d+))?([?-~])|([$-])"


def decode_sixel(text: str) -> Floats:
    """Decode an (h, w, 3) image as a terminal would. A pixel that is never painted is NaN."""
    framed = re.fullmatch(r'\x1bP0;1q"1;1;(\d+);(\d+)(.*)\x1b\\', text)
    assert framed is not None and not re.sub(SIXEL, "", framed[3])
    image = np.full((int(framed[2]), int(framed[1]), 3), np.nan)
    palette, color, x, y = {}, "", 0, 0
    for register, red, green, blue, count, sixel, move in re.findall(SIXEL, framed[3]):
        if red:
            palette[register] = [2.55 * int(each) for each in (red, green, blue)]
        elif register:
            color = register
        elif move:
            x, y = 0, y + 6 * (move == "-")
        else:
            rows = [y + bit for bit in range(6) if (ord(sixel) - ord("?")) >> bit & 1]
            start, x = x, x + int(count or 1)
            assert x <= image.shape[1]
            image[rows, start:x] = palette[color]
    return image


def make_noise(height: int, width: int) -> ImageU8:
    return np.random.default_rng(0).integers(0, 256, (height, width, 3), np.uint8)


@pytest.mark.parametrize(("height", "run_px"), [(6, 1), (20, 1), (12, 13), (6, 1100)])
def test_sixels_reproduce_a_few_colors(height: int, run_px: int) -> None:
    image = COLORS[make_noise(height, 7)[..., 0] % len(COLORS)].repeat(run_px, axis=1)
    np.testing.assert_allclose(decode_sixel(encode_sixel(image)), image[: height // 6 * 6], atol=2)


def test_sixels_can_enlarge_an_image() -> None:
    image = COLORS[make_noise(10, 7)[..., 0] % len(COLORS)].repeat(2, axis=1)
    enlarged = image[:9].repeat(2, axis=0).repeat(2, axis=1)
    np.testing.assert_allclose(decode_sixel(encode_sixel(image, zoom=2)), enlarged, atol=2)


def test_sixels_approximate_many_colors() -> None:
    image = make_noise(36, 50)
    assert np.abs(decode_sixel(encode_sixel(image)) - image).mean() < 16


@pytest.mark.parametrize("height", [1, 60])
def test_kitty_payload_is_the_image(height: int) -> None:
    image = make_noise(height, 100)[:, ::2]
    chunks = re.findall(r"\x1b_G(.*?);(.*?)\x1b\\", encode_kitty(image, 7, (20, 9)))
    keys = [dict(pair.split("=") for pair in head.split(",")) for head, _ in chunks]
    assert [keys[0][name] for name in "isvcr"] == ["7", "50", str(height), "20", "9"]
    assert [each["m"] for each in keys] == ["1"] * (len(keys) - 1) + ["0"]
    assert all(each.keys() == {"q", "m"} for each in keys[1:])
    assert all(len(data) <= KITTY_CHUNK for _, data in chunks)
    assert zlib.decompress(b64decode("".join(data for _, data in chunks))) == image.tobytes()
    assert "i=7" in erase_kitty(7)


def find_screen(folder: Path, bits: int) -> Framebuffer | None:
    """Return a black framebuffer of 4x3 pixels, whose rows are padded to 20 bytes."""
    (sysfs := folder / "sys" / "fb1").mkdir(parents=True)
    for name, value in {"virtual_size": "4,3", "stride": 20, "bits_per_pixel": bits}.items():
        (sysfs / name).write_text(f"{value}\n")
    (folder / "fb1").write_bytes(bytes(60))
    return Framebuffer.find({"FRAMEBUFFER": str(folder / "fb1")}, sysfs.parent)


@pytest.mark.parametrize(("bits", "pixel"), [(32, b"\x08\x80\xff\xff"), (16, b"\x01\xfc")])
def test_framebuffer_is_drawn_on_within_its_bounds(tmp_path: Path, bits: int, pixel: bytes) -> None:
    screen, image = find_screen(tmp_path, bits), np.full((5, 5, 3), (255, 128, 8), np.uint8)
    assert screen is not None
    for x_px, y_px in ((2, 1), (9, 0), (0, 9)):
        screen.draw(image, x_px, y_px)
    row = (bytes(2 * len(pixel)) + 2 * pixel).ljust(20, b"\0")
    assert screen.device.read_bytes() == bytes(20) + 2 * row
    screen.device.unlink()
    screen.draw(image, 0, 0)
    assert not screen.device.exists()


def test_unusable_framebuffer_is_not_found(tmp_path: Path) -> None:
    assert find_screen(tmp_path, 24) is None
    assert Framebuffer.find({}, tmp_path) is None
