"""Image quality measurements: blur, exposure and left-right agreement."""

from collections.abc import Callable
from dataclasses import replace

import cv2
import numpy as np
import numpy.typing as npt
import pytest
from support.factories.evidence import UNREAD, evidence, judged, make_fruitlet, make_tag
from support.synthetic_tags import IMAGE_CORNERS, draw_tag

from fieldcam.types import DisparityWindow, ImageU8, ReasonCode, Region, StereoPair, TagPose
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.quality import (
    PatchMatches,
    add_fruit_quality,
    match_patches,
    measure_edge_blur_px,
    measure_pair_quality,
    measure_tag_blur_px,
)
from fieldcam.vision.self_test import SAMPLE_CAMERA, load_sample_pair
from fieldcam.vision.tags import detect_tags

TAG_CORNERS_PX = 100 + 55.0 * IMAGE_CORNERS


@pytest.fixture(scope="module")
def tag() -> TagPose:
    """A tag detected in a sharp image, since detection is not under test here."""
    (tag,) = detect_tags(draw_tag(TAG_CORNERS_PX, (200, 200)))
    return tag


def drawn(blur_px: float = 0.7, dark: float = 25.0, light: float = 215.0) -> ImageU8:
    return draw_tag(TAG_CORNERS_PX, (200, 200), blur_px=blur_px, dark=dark, light=light)


@pytest.mark.parametrize("blur_px", [0.7, 1.5, 2.5, 3.5])
def test_blur_is_measured_from_tag_edges(blur_px: float, tag: TagPose) -> None:
    clear, faint = drawn(blur_px), drawn(blur_px, 60.0, 110.0)
    for image in (clear, noisy(clear), faint):
        assert measure_tag_blur_px(image, tag) == pytest.approx(blur_px, rel=0.2, abs=0.3)


@pytest.mark.parametrize("angle_rad", [0.0, 0.8, np.pi / 2])
def test_motion_blur_is_measured_in_its_worst_direction(angle_rad: float, tag: TagPose) -> None:
    smear = measure_tag_blur_px(smeared(drawn(), 11.0, angle_rad), tag)
    assert smear is not None
    assert smear > 2.2


def test_tag_without_contrast_gives_no_blur(tag: TagPose) -> None:
    assert measure_tag_blur_px(np.full((200, 200), 90, np.uint8), tag) is None


def texture(seed: int = 1, shape: tuple[int, int] = (480, 720)) -> ImageU8:
    """Draw discs of varied size and gray level, which give edges in every direction."""
    rng = np.random.default_rng(seed)
    image = np.full(shape, 90, np.uint8)
    for _ in range(400):
        x, y = rng.integers(0, shape[1]), rng.integers(0, shape[0])
        cv2.circle(
            image, (int(x), int(y)), int(rng.integers(3, 30)), int(rng.integers(20, 230)), -1
        )
    return np.asarray(cv2.GaussianBlur(image, (0, 0), 0.7), np.uint8)


def smeared(image: ImageU8, length_px: float, angle_rad: float) -> ImageU8:
    side = 2 * int(length_px) + 1
    path = np.zeros((side, side), np.float32)
    for step in np.linspace(-0.5, 0.5, 400) * length_px:
        x, y = side // 2 + step * np.cos(angle_rad), side // 2 + step * np.sin(angle_rad)
        path[round(y), round(x)] += 1
    return np.asarray(cv2.filter2D(image, -1, path / path.sum()), np.uint8)


def noisy(image: ImageU8) -> ImageU8:
    noise = np.random.default_rng(2).normal(0, 8, image.shape)
    return np.asarray(np.clip(image + noise, 0, 255), np.uint8)


Spoil = Callable[[ImageU8], ImageU8]


@pytest.mark.parametrize(
    ("spoil", "blurred"),
    [
        (lambda i: i, False),
        (noisy, False),
        (lambda i: (i // 4 + 60).astype(np.uint8), False),
        (lambda i: cv2.GaussianBlur(i, (0, 0), 2.5), True),
        (lambda i: smeared(i, 10.0, 0.0), True),
        (lambda i: smeared(i, 10.0, 0.7), True),
    ],
    ids=["sharp", "noisy", "low contrast", "defocused", "smeared", "smeared aslant"],
)
def test_blur_is_measured_from_any_edges(spoil: Spoil, blurred: bool) -> None:
    blur = measure_edge_blur_px(spoil(texture()))
    assert blur is not None
    assert (blur > 1.9) == blurred


def test_blank_image_has_no_edges() -> None:
    assert measure_edge_blur_px(np.full((200, 200), 30, np.uint8)) is None


def moved(image: ImageU8, left_px: float, down_px: float) -> ImageU8:
    matrix = np.array([[1, 0, -left_px], [0, 1, down_px]], np.float32)
    size = (image.shape[1], image.shape[0])
    return np.asarray(cv2.warpAffine(image, matrix, size), np.uint8)


@pytest.mark.parametrize("shift", [(90.0, 0.0), (-90.0, 0.0), (60.0, 3.5), (60.0, -25.0)])
def test_features_are_matched_with_subpixel_accuracy(shift: tuple[float, float]) -> None:
    left = texture()
    found = match_patches(left, moved(left, *shift), Region(200, 60, 520, 420))
    assert found.matched_fraction > 0.7
    np.testing.assert_allclose(np.median(found.shifts_px, axis=0), (shift[0], -shift[1]), atol=0.3)
    assert found.swapped_fraction == float(shift[0] < 0)


def test_features_of_another_scene_are_not_matched() -> None:
    found = match_patches(texture(1), texture(2), Region(200, 60, 520, 420))
    assert found.matched_fraction < 0.2


def test_image_quality_is_measured_on_the_fruit() -> None:
    gray = texture()
    gray[100:136, 300:336] = 250
    pair = StereoPair(np.dstack([gray] * 3), np.dstack([moved(gray, 90.0, 0.0)] * 3))
    region = Region(200, 60, 520, 420)
    disparity: npt.NDArray[np.float32] = np.full((360, 320), 90.0, np.float32)
    disparity[:58] = np.nan
    fruitlet = make_fruitlet((318.0, 118.0))
    quality = measure_pair_quality(pair, region, make_tag())
    quality = add_fruit_quality(quality, pair.left, DisparityWindow(region, disparity), [fruitlet])
    assert quality.fruit_brightness == pytest.approx(250.0)
    assert quality.clipped_fraction == pytest.approx(1.0)
    assert quality.depth_fraction == pytest.approx(0.5)
    assert quality.right_white_ratio == pytest.approx(1.0, abs=0.1)


@pytest.mark.parametrize("gray", [0, 255])
def test_a_black_or_white_frame_has_a_reason(gray: int) -> None:
    image = np.full((1080, 1440, 3), gray, np.uint8)
    region = Region(0, 0, 1440, 1080)
    quality = measure_pair_quality(StereoPair(image, image), region, None)
    found = replace(evidence(**UNREAD, fruitlets=()), quality=quality)
    expected = ReasonCode.TOO_DARK if gray == 0 else ReasonCode.OVEREXPOSED
    assert judged(found).reasons[0].code is expected


def test_dark_background_fruit_does_not_make_the_image_dark() -> None:
    gray = texture() // 8
    gray[100:136, 300:336] = 150
    region = Region(200, 60, 520, 420)
    window = DisparityWindow(region, np.full((360, 320), 90.0, np.float32))
    behind = (replace(make_fruitlet((x, 300.0)), in_target=False) for x in (300.0, 400.0))
    fruitlets = (make_fruitlet((318.0, 118.0)), *behind)
    quality = measure_pair_quality(StereoPair(gray, gray), region, make_tag())
    assert add_fruit_quality(quality, gray, window, fruitlets).fruit_brightness == 150


def test_saturated_card_is_not_overexposure() -> None:
    gray, tag = np.full((1080, 1440), 40, np.uint8), make_tag()
    x, y = map(round, tag.center_px)
    gray[y - 75 : y + 220, x - 75 : x + 75] = 255
    region = Region(360, 100, 1080, 900)
    assert measure_pair_quality(StereoPair(gray, gray), region, tag).clipped_fraction == 0


def test_patches_are_sought_again_if_a_leaf_fills_the_region() -> None:
    scene, leaf = (
        cv2.resize(np.random.default_rng(seed).integers(0, 255, (60, 80), np.uint8), (800, 600))
        for seed in (1, 2)
    )
    right = np.roll(scene, -100, axis=1).astype(np.uint8)
    left = scene.astype(np.uint8)
    left[200:400, 300:500] = leaf[200:400, 300:500]
    matches = match_patches(left, right, Region(320, 220, 480, 380))
    assert matches.matched_fraction > 0.4 and matches.rows_px == pytest.approx(0, abs=0.5)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("shift_px", "roll_deg", "zoom"),
    [
        ((0, 0), 0, 1),
        ((0, -3), 0, 1),
        ((0, 12), 0, 1),
        ((300, 0), 0, 1),
        ((0, 0), 2, 1),
        ((0, 0), 0, 1.03),
    ],
)
def test_pair_whose_patches_do_not_match_keeps_its_sizes_if_its_disparity_fits(
    shift_px: tuple[int, int], roll_deg: float, zoom: float, monkeypatch: pytest.MonkeyPatch
) -> None:
    is_good = (shift_px, roll_deg, zoom) == ((0, 0), 0, 1)
    unmatched = PatchMatches(96, np.zeros((0, 2)))
    monkeypatch.setattr("fieldcam.vision.quality.match_patches", lambda *_: unmatched)
    monkeypatch.setattr("fieldcam.vision.pipeline.find_in_right", lambda *_: None)
    pair = load_sample_pair()
    matrix = cv2.getRotationMatrix2D((500, 500), roll_deg, zoom)
    matrix[:, 2] += shift_px
    right = cv2.warpAffine(pair.right, matrix, pair.size_px, borderMode=cv2.BORDER_REPLICATE)
    pair = replace(pair, right=np.asarray(right, np.uint8))
    result = Pipeline.from_models(find_models()).analyze(pair, SAMPLE_CAMERA)
    codes = {reason.code for reason in result.verdict.reasons}
    assert (ReasonCode.MISPAIRED not in codes) == is_good
    assert any(fruitlet.diameter_mm for fruitlet in result.fruitlets) == is_good
