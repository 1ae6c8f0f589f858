"""Tags are detected accurately and without false positives."""

import json
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import cv2
import numpy as np
import numpy.typing as npt
import pytest
from support.synthetic_tags import IMAGE_CORNERS, draw_tag

from fieldcam.formats.images import read_image
from fieldcam.types import Calibration, ImageU8, Region, TagPose
from fieldcam.vision.tags import TagHint, choose_tag, detect_tags, refit_corners

Array = npt.NDArray[np.float64]

CAMERA = Calibration(1440, 1080, 1717.0, 719.5, 539.5, 60.0)
PHOTOGRAPHS = Path("apriltag") / "nasa_swarmathon"


def square(side_px: float, center_px: tuple[float, float], turn_deg: float = 0.0) -> Array:
    turn = np.radians(turn_deg)
    rotation = np.array([(np.cos(turn), -np.sin(turn)), (np.sin(turn), np.cos(turn))])
    return np.asarray(IMAGE_CORNERS * side_px / 2 @ rotation.T + np.array(center_px))


@pytest.mark.parametrize("side_px", [16, 30, 60, 110])
@pytest.mark.parametrize("turn_deg", [0, 20, 90, 200])
def test_corners_use_integer_pixel_centers(side_px: int, turn_deg: int) -> None:
    truth = square(side_px, (80.3, 78.8), turn_deg)
    (tag,) = detect_tags(draw_tag(truth, (160, 160)))
    errors = np.array(tag.corners_px) - truth
    assert tag.id == 17
    assert np.abs(errors).max() < (0.1 if side_px >= 60 else 0.6)
    assert np.abs(np.array(tag.center_px) - (80.3, 78.8)).max() < (0.1 if side_px >= 60 else 0.4)


@pytest.mark.integration
@pytest.mark.parametrize("size_px", [(720, 540), (1440, 1080)])
@pytest.mark.parametrize("side_px", [20, 40, 110])
@pytest.mark.parametrize("hint", [TagHint(), TagHint(17, Region(250, 150, 450, 350))])
def test_hint_changes_no_corner(size_px: tuple[int, int], side_px: int, hint: TagHint) -> None:
    gray = draw_tag(square(side_px, (350.3, 241.8), 20), size_px)
    (plain,), (hinted,) = detect_tags(gray), detect_tags(gray, hint=hint)
    assert np.array(hinted.corners_px) == pytest.approx(np.array(plain.corners_px), abs=0.01)


@pytest.mark.integration
def test_outside_a_hint_only_large_tags_are_found() -> None:
    elsewhere = TagHint(3, Region(900, 600, 1200, 900))
    small, large = (draw_tag(square(each, (350, 240)), (1440, 1080)) for each in (20, 110))
    assert detect_tags(small) and not detect_tags(small, hint=elsewhere)
    assert [each.id for each in detect_tags(large, hint=elsewhere)] == [17]


def test_color_and_gray_images_give_the_same_tags() -> None:
    gray = draw_tag(square(60, (80, 80)), (160, 160))
    assert detect_tags(np.repeat(gray[..., None], 3, axis=2)) == detect_tags(gray)


@pytest.mark.parametrize("light", [15, 30, 60])
def test_dark_tag_is_still_decoded(light: int) -> None:
    image = draw_tag(square(100, (80, 80)), (160, 160), dark=3, light=light, noise=1)
    assert [tag.id for tag in detect_tags(image)] == [17]


@pytest.mark.parametrize("shade", [0.45, 0.35, 0.25])
@pytest.mark.parametrize("turn_deg", [0, 20, 65])
def test_tag_is_found_under_the_edge_of_a_shadow(shade: float, turn_deg: int) -> None:
    truth = square(110, (100.3, 98.8), turn_deg)
    sunlit = draw_tag(truth, (200, 200), dark=20, light=235, noise=1)
    light = np.ones((200, 200), np.float32)
    cv2.ellipse(light, (70, 60), (60, 35), 30, 0, 360, shade, cv2.FILLED)
    (tag,) = detect_tags((sunlit * cv2.GaussianBlur(light, (0, 0), 1)).astype(np.uint8))
    assert tag.id == 17
    assert np.abs(np.array(tag.corners_px) - truth).max() < 0.5


@pytest.mark.parametrize("shade", [0.45, 0.35, 0.25])
@pytest.mark.parametrize("turn_deg", [0, 20, 65])
def test_shaded_tag_is_found_beside_a_sunlit_one(shade: float, turn_deg: int) -> None:
    truth = square(110, (100.3, 98.8), turn_deg)
    own, other = (draw_tag(truth, (200, 200), n, dark=20, light=235, noise=1) for n in (17, 18))
    light = np.ones((200, 200), np.float32)
    cv2.ellipse(light, (70, 60), (60, 35), 30, 0, 360, shade, cv2.FILLED)
    shaded = (own * cv2.GaussianBlur(light, (0, 0), 1)).astype(np.uint8)
    tags = sorted(detect_tags(np.hstack([shaded, other])), key=lambda tag: tag.id)
    assert [tag.id for tag in tags] == [17, 18]
    assert np.abs(np.array(tags[0].corners_px) - truth).max() < 0.5


def project(points_mm: Array) -> Array:
    return np.column_stack(
        (
            CAMERA.focal_px * points_mm[:, 0] / points_mm[:, 2] + CAMERA.cx_px,
            CAMERA.focal_px * points_mm[:, 1] / points_mm[:, 2] + CAMERA.cy_px,
        )
    )


@pytest.mark.parametrize("tilt_deg", [(0, 0, 0), (25, 0, 10), (0, -30, 170), (15, 20, -80)])
def test_pose_of_a_tag_of_known_size(tilt_deg: tuple[float, float, float]) -> None:
    rotation = cv2.Rodrigues(np.radians(np.array(tilt_deg, dtype=np.float64)))[0]
    center_mm = np.array([12.0, -20.0, 440.0])
    square_mm = np.column_stack((IMAGE_CORNERS * 27.95 / 2, np.zeros(4)))
    corners_px = project(square_mm @ rotation.T + center_mm)
    shift = np.floor(corners_px.mean(axis=0)) - 100
    image = np.full((1080, 1440), 128, np.uint8)
    x, y = (int(value) for value in shift)
    image[y : y + 200, x : x + 200] = draw_tag(corners_px - shift, (200, 200))
    (tag,) = detect_tags(image, CAMERA)
    assert tag.translation_mm == pytest.approx(tuple(center_mm), abs=0.3)
    turn_between = np.array(tag.rotation) @ rotation.T
    assert np.degrees(np.arccos(min(1.0, (np.trace(turn_between) - 1) / 2))) < 2.0


def test_without_a_calibration_a_tag_has_no_pose() -> None:
    (tag,) = detect_tags(draw_tag(square(60, (80, 80)), (160, 160)))
    assert tag.translation_mm is None and tag.rotation is None and tag.range_mm is None


def test_two_tags_with_one_id_are_both_reported() -> None:
    tag = draw_tag(square(60, (80, 80)), (160, 160))
    assert [found.id for found in detect_tags(np.hstack((tag, tag)))] == [17, 17]


def textures() -> list[ImageU8]:
    rng = np.random.default_rng(3)
    noise = rng.normal(0, 1, (480, 640)).astype(np.float32)
    smooth = [cv2.GaussianBlur(noise, (0, 0), sigma) for sigma in (0.5, 1, 2, 4, 8)]
    gray = [cv2.normalize(image, np.empty(0), 0, 255, cv2.NORM_MINMAX) for image in smooth]
    checks = np.kron(rng.integers(0, 2, (80, 106)), np.ones((6, 6))) * 255
    black_and_white = [np.where(image > 0, 255, 0) for image in smooth]
    flat = [np.zeros((480, 640)), np.full((480, 640), 255)]
    return [np.asarray(image, np.uint8) for image in (*gray, *black_and_white, checks, *flat)]


@pytest.mark.integration
def test_nothing_is_found_in_textures() -> None:
    assert [detect_tags(texture) for texture in textures()] == [()] * len(textures())


def tag(tag_id: int, x: float, y: float) -> TagPose:
    return TagPose(tag_id, (x, y), (), None, None, 50.0)


@pytest.mark.parametrize(
    ("tags", "expected", "chosen"),
    [
        ((), 7, None),
        ((tag(1, 10, 10), tag(2, 300, 200)), None, (2, 300)),
        ((tag(1, 10, 10), tag(2, 300, 200)), 1, (1, 10)),
        ((tag(1, 10, 10), tag(2, 300, 200)), 9, (2, 300)),
        ((tag(7, 10, 10), tag(7, 290, 240), tag(2, 319, 239)), 7, (7, 290)),
    ],
)
def test_expected_tag_is_chosen_else_the_most_central(
    tags: tuple[TagPose, ...], expected: int | None, chosen: tuple[int, float] | None
) -> None:
    found = choose_tag(tags, expected, (640, 480))
    assert (None if found is None else (found.id, found.center_px[0])) == chosen


@pytest.mark.integration
def test_detector_is_thread_safe() -> None:
    images = [draw_tag(square(60, (80, 80)), (160, 160), tag_id) for tag_id in range(8)]
    with ThreadPoolExecutor(4) as pool:
        found = list(pool.map(detect_tags, images * 4))
    assert [[tag.id for tag in tags] for tags in found] == [[i] for i in range(8)] * 4


@pytest.mark.integration
def test_process_exits_cleanly_after_detection() -> None:
    program = (
        "import numpy as np\n"
        "from fieldcam.vision.tags import detect_tags\n"
        "held = detect_tags(np.zeros((90, 90), np.uint8))\n"
    )
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "")


def reference_tags(path: Path) -> list[tuple[int, Array]]:
    """Load IDs and (4, 2) corners; the file puts the first pixel's center at (0.5, 0.5)."""
    rows = [re.findall(r"-?\d+\.?\d*", line) for line in path.read_text().splitlines()]
    return [
        (int(row[0]), np.array(row[1:], dtype=np.float64).reshape(4, 2) - 0.5)
        for row in rows
        if len(row) == 9
    ]


def sides_px(corners: Array) -> Array:
    return np.asarray(np.linalg.norm(corners - np.roll(corners, 1, axis=0), axis=1))


@pytest.mark.parametrize(
    ("name", "count"),
    [
        ("33369213973_9d9bb4cc96_c", 12),
        ("34085369442_304b6bafd9_c", 25),
        ("34139872896_defdb2f8d9_c", 10),
    ],
)
def test_photographed_tags_match_the_reference(real: Path, name: str, count: int) -> None:
    found = detect_tags(read_image(real / PHOTOGRAPHS / f"{name}.jpg"))
    references = reference_tags(real / PHOTOGRAPHS / f"{name}.txt")
    assert len(references) == count
    large_enough = [(i, corners) for i, corners in references if sides_px(corners).min() >= 12]
    for tag_id, corners in large_enough:
        errors = [np.linalg.norm(np.array(t.corners_px) - corners, axis=1).max() for t in found]
        nearest = int(np.argmin(errors))
        assert errors[nearest] < 0.5, f"tag at {corners.mean(axis=0)}"
        assert found[nearest].id == tag_id


@pytest.mark.integration
def test_pyapriltags_reads_the_same_tags(real: Path) -> None:
    paths = [*(real / PHOTOGRAPHS).glob("*.jpg"), *(real / "fruitlets").glob("*.png")]
    script = """
import json, pathlib, sys
sys.modules["pupil_apriltags"] = None
from fieldcam.formats.images import read_image
from fieldcam.vision.tags import detect_tags
for path in sys.argv[1:]:
    print(json.dumps(sorted(tag.center_px for tag in detect_tags(read_image(pathlib.Path(path))))))
"""
    command = [sys.executable, "-c", script, *map(str, paths)]
    lines = subprocess.run(command, capture_output=True, check=True).stdout.splitlines()
    assert len(paths) == 11
    for path, line in zip(paths, lines, strict=True):
        centers_px = sorted(tag.center_px for tag in detect_tags(read_image(path)))
        assert centers_px
        # A tag that is too small to refine has whole-pixel edges, which the two round differently.
        assert np.array(json.loads(line)) == pytest.approx(np.array(centers_px), abs=1), path


@pytest.mark.integration
def test_photographs_of_apples_contain_no_tags(real: Path) -> None:
    photographs = sorted((real / "apples_green" / "images").glob("*.jpg"))
    assert len(photographs) == 15
    assert [path.name for path in photographs if detect_tags(read_image(path))] == []


def test_refit_removes_the_glow_of_white_into_black() -> None:
    truth = square(70, (80.3, 78.8), 20)
    # An overexposed image clips its blurred edges, which moves them toward the black.
    soft = draw_tag(truth, (160, 160), blur_px=1.3)
    glowing = np.asarray(cv2.convertScaleAbs(soft, alpha=1.9), np.uint8)
    (tag,) = detect_tags(glowing)
    refitted = refit_corners(glowing, tag)
    assert refitted is not None and np.abs(refitted - truth).max() < 0.15
    assert np.abs(np.array(tag.corners_px) - truth).max() > 0.4


def test_refit_refuses_a_tag_that_is_partly_covered() -> None:
    image = draw_tag(square(70, (80, 80)), (160, 160))
    (tag,) = detect_tags(image)
    image[:, 85:] = np.random.default_rng(0).integers(0, 255, (160, 75))
    assert refit_corners(image, tag) is None
