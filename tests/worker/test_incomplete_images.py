"""An incomplete image requires a retake, even if fruitlets can be sized in it."""

from pathlib import Path

import numpy as np
import pytest
from support.factories.evidence import codes, evidence
from support.fake_pipeline import FakePipeline
from support.recorded_pairs import save

from fieldcam.formats.damage import find_damaged_sides, has_hole, is_truncated
from fieldcam.types import Calibration, Expectation, ImageU8, StereoPair
from fieldcam.types.state import WorkerConfig
from fieldcam.worker.analyzer import VisionBackend

HEIGHT, WIDTH = 540, 720
CAMERA = Calibration(WIDTH, HEIGHT, 858.0, 360.0, 270.0, 60.0)


def night(channels: int = 3) -> ImageU8:
    """Return an (H, W, 3) or (H, W) image of a flash-lit spot against a black sky."""
    rng = np.random.default_rng(3)
    y, x = np.mgrid[0:HEIGHT, 0:WIDTH]
    light = 200 * np.exp(-((x - 360) ** 2 + (y - 300) ** 2) / 180**2) - 8
    photo = light[..., None] + rng.normal(0, 3, (HEIGHT, WIDTH, channels))
    image: ImageU8 = np.clip(photo, 0, 255).astype(np.uint8)
    return image if channels == 3 else image[..., 0]


def dark(channels: int, by: int, read_as_color: bool = False) -> ImageU8:
    """Return a lit scene with `by` gray levels subtracted; at 40, it is 60% black."""
    rng = np.random.default_rng(5)
    y, x = np.mgrid[0:HEIGHT, 0:WIDTH]
    light = 60 * np.exp(-((x - 360) ** 2 + (y - 270) ** 2) / 200**2)
    leaves = 15 * np.sin(x / 23 + 3 * np.sin(y / 31)) * np.sin(y / 17)
    photo = (light + leaves)[..., None] + rng.normal(0, 4, (HEIGHT, WIDTH, channels))
    image: ImageU8 = np.clip(photo + 20 - by, 0, 255).astype(np.uint8)
    if channels == 1:
        return np.repeat(image, 3, axis=2) if read_as_color else image[..., 0]
    return image


NIGHTS = {
    f"{channels} channels, {'color, ' if color else ''}-{by}": dark(channels, by, color)
    for channels, color in ((1, False), (1, True), (3, False))
    for by in (0, 40)
}


def stored(image: ImageU8) -> ImageU8:
    """Return the pixel values as stored in the file, for corrupting in place."""
    is_gray = image.ndim == 3 and bool((image == image[..., :1]).all())
    return (image[..., 0] if is_gray else image).copy()


def read_again(values: ImageU8, image: ImageU8) -> ImageU8:
    """Convert stored values to the format in which `image` was loaded."""
    return values if values.ndim == image.ndim else np.repeat(values[..., None], 3, axis=2)


@pytest.mark.parametrize("image", NIGHTS.values(), ids=NIGHTS)
def test_good_night_image_has_no_hole(image: ImageU8) -> None:
    assert not has_hole(image)
    assert not is_truncated(image)


def test_synthetic_night_images_are_as_dark_as_real_ones() -> None:
    black = [float((image == 0).mean()) for image in NIGHTS.values()]
    assert 0.4 < max(black) < 0.7


@pytest.mark.parametrize("first", [180, 260, 340])
@pytest.mark.parametrize("image", NIGHTS.values(), ids=NIGHTS)
def test_repeated_rows_are_detected_at_night(image: ImageU8, first: int) -> None:
    torn = stored(image)
    torn[first : first + 60] = torn[first - 1]
    assert has_hole(read_again(torn, image))


@pytest.mark.parametrize("from_end", [False, True])
@pytest.mark.parametrize("fraction", [0.3, 0.45, 0.6, 0.7])
@pytest.mark.parametrize("image", NIGHTS.values(), ids=NIGHTS)
def test_truncation_is_detected_at_night(image: ImageU8, fraction: float, from_end: bool) -> None:
    torn = stored(image)
    flat = torn.reshape(-1)
    at = int(flat.size * fraction) // 512 * 512 + 15
    flat[slice(at, None) if from_end else slice(None, at)] = 0
    assert is_truncated(read_again(torn, image))


@pytest.mark.parametrize("kib", [4, 64])
@pytest.mark.parametrize(
    "fill", [b"\0", b"\xff", b"\x55\xaa", b"\xde\xad\xbe\xef", bytes(range(16))], ids=repr
)
@pytest.mark.parametrize("image", NIGHTS.values(), ids=NIGHTS)
def test_repeating_fill_pattern_is_a_hole(image: ImageU8, fill: bytes, kib: int) -> None:
    torn = stored(image)
    flat = torn.reshape(-1)
    for fraction in (0.35, 0.5):
        at = int(flat.size * fraction) // 512 * 512 - 15
        kept = flat.copy()
        length = kib * 1024
        flat[at : at + length] = np.frombuffer(fill * (length // len(fill)), np.uint8)
        assert has_hole(read_again(torn, image))
        flat[:] = kept


def edged(rows: int, slope: float, value: int) -> ImageU8:
    """Return an image whose bottom is covered by a black or saturated straight edge."""
    image = dark(3, 0)
    y, x = np.mgrid[0:HEIGHT, 0:WIDTH]
    image[y > HEIGHT - rows + slope * x] = value
    return image


@pytest.mark.parametrize("value", [0, 255])
@pytest.mark.parametrize("slope", [1 / 200, 1 / 20, -1 / 200, 1 / 3])
def test_slanted_edge_is_not_a_hole(value: int, slope: float) -> None:
    assert not is_truncated(edged(200, slope, value))
    assert not has_hole(edged(200, slope, value)[::-1])


@pytest.mark.parametrize("image", NIGHTS.values(), ids=NIGHTS)
def test_sensor_margin_at_night_is_not_a_hole(image: ImageU8) -> None:
    for rows in (slice(None, 30), slice(-30, None)):
        margin = image[100:440].copy()
        margin[rows] = 0
        sides = {"left": (Path("a.ppm"), margin)}
        assert find_damaged_sides(sides) == ()


@pytest.mark.parametrize(("channels", "kib"), [(1, 4), (1, 64), (3, 4), (3, 64), (3, 256)])
@pytest.mark.parametrize("value", [0, 255, 90])
def test_constant_run_is_a_hole(channels: int, value: int, kib: int) -> None:
    torn = night(channels)
    center = torn.nbytes // 2 // 512 * 512
    torn.reshape(-1)[center : center + kib * 1024] = value
    assert has_hole(torn)


@pytest.mark.parametrize("channels", [1, 3])
@pytest.mark.parametrize("from_end", [False, True])
def test_raw_image_missing_its_start_or_end_is_truncated(channels: int, from_end: bool) -> None:
    torn = night(channels)
    flat = torn.reshape(-1)
    center = flat.size // 2 // 512 * 512 + 15
    flat[slice(center, None) if from_end else slice(None, center)] = 0
    assert is_truncated(torn)


@pytest.mark.parametrize("bayer", [False, True])
def test_repeated_rows_are_a_hole(bayer: bool) -> None:
    torn = night(1)
    for row in range(300, 340):
        torn[row] = torn[298 + row % 2 if bayer else 299]
    assert has_hole(torn)


def white_card() -> ImageU8:
    image = night()
    image[200:400, 100:600] = 255
    return image


def upscaled() -> ImageU8:
    return np.repeat(np.repeat(night(1)[::2, ::2], 2, axis=0), 2, axis=1)


def drawn() -> ImageU8:
    image = np.full((HEIGHT, WIDTH, 3), 120, np.uint8)
    image[100:300, 200:500] = (40, 160, 60)
    return image


@pytest.mark.parametrize(
    "whole",
    [night(1), night(3), white_card(), upscaled(), drawn(), np.zeros((HEIGHT, WIDTH), np.uint8)],
    ids=["gray", "color", "white card", "upscaled", "drawn", "black"],
)
def test_complete_image_has_no_hole(whole: ImageU8) -> None:
    assert not has_hole(whole)
    assert not is_truncated(whole)


def test_black_rectification_margin_is_not_a_hole() -> None:
    margin = night()
    margin[:30] = 0
    sides = {"left": (Path("a.png"), margin), "right": (Path("a.JPG"), margin)}
    assert find_damaged_sides(sides) == ()
    assert (
        find_damaged_sides({side: (Path("a.ppm"), image) for side, (_, image) in sides.items()})
        == ()
    )
    margin.reshape(-1)[700_000:] = 0
    assert find_damaged_sides(sides) == ()
    assert find_damaged_sides(
        {"left": (Path("a.ppm"), night()), "right": (Path("b.PPM"), margin)}
    ) == ("right",)


def test_stored_pair_reports_which_image_is_incomplete(
    tmp_path: Path, pipeline: FakePipeline
) -> None:
    left = night()
    left.reshape(-1)[400_000 : 400_000 + 262_144] = 0
    saved = save(tmp_path, StereoPair(left, night()))
    VisionBackend(WorkerConfig(CAMERA)).analyze(saved, Expectation(17))
    assert pipeline.asked[0].pair.torn == ("left",)


def test_incomplete_image_has_its_own_verdict_reason() -> None:
    assert codes(evidence()) == set()
    assert codes(evidence(torn=("left",))) == {"torn"}
    assert codes(evidence(torn=("left", "right"), fruitlets=())) == {"torn", "no_fruitlets"}
