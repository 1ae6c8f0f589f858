"""The live rings on drawn fruit that turns, shifts, and passes behind a leaf."""

import math
from collections.abc import Container
from dataclasses import replace

import cv2
import numpy as np
import pytest
from support.factories.evidence import make_tag
from support.factories.results import CAMERA

from fieldcam.types import DetectionRef, Floats, Presence
from fieldcam.types.aiming import ImageMotion, LiveRing, RingFruitlet, RingSource
from fieldcam.types.fruitlet_lists import FruitletList, ListedFruitlet
from fieldcam.vision.calibration.rectification import CalibratedCamera, Rectifier
from fieldcam.vision.calibration.rig import RigLens, StereoRig
from fieldcam.vision.live_rings import LiveFrame, RingFollower

MIDDLE_MM = np.array([0.0, 0.0, 440.0])
OFFSETS_MM = np.array([(-15.0, 0, -12), (0, -12, 14), (16, 4, 0), (-1, 13, -2)])
DIAMETER_MM, STEP, TURN_DEG = 8.0, 2, 2.0
WIDTH_PX = DIAMETER_MM * CAMERA.px_per_mm(440)
SOURCE = RingSource(
    0.0,
    tuple(
        RingFruitlet(number, tuple(MIDDLE_MM + offset_mm), DIAMETER_MM, is_detected=True)
        for number, offset_mm in enumerate(OFFSETS_MM)
    ),
)


def locate_px(index: int) -> Floats:
    """Return the fruit's (4, 2) true centers in a frame."""
    rotation, _ = cv2.Rodrigues(np.radians([0, index * TURN_DEG, 0]))
    sway_px = 25 * np.array([math.sin(index / 3), math.cos(index / 4) - 1])
    return np.asarray(CAMERA.project(OFFSETS_MM @ rotation.T + MIDDLE_MM) + sway_px)


def draw_frame(index: int, hidden: Container[int] = ()) -> LiveFrame:
    image = np.full((CAMERA.height_px // STEP, CAMERA.width_px // STEP, 3), 20, np.uint8)
    for number, center_px in enumerate(locate_px(index) / STEP):
        if number not in hidden:
            center = (16 * center_px).round().astype(int).tolist()
            radius = round(16 * WIDTH_PX / STEP / 2)
            cv2.circle(image, center, radius, (120, 170, 90), -1, cv2.LINE_AA, shift=4)
    return LiveFrame(index / 8, image, STEP, ImageMotion(turn_deg=(0, TURN_DEG, 0)))


def check_rings(rings: tuple[LiveRing, ...], index: int, hidden: Container[int] = ()) -> None:
    shown = [number for number in range(len(OFFSETS_MM)) if number not in hidden]
    assert [ring.number for ring in rings] == shown
    misses_px = np.array([ring.center_px for ring in rings]) - locate_px(index)[shown]
    assert np.abs(misses_px).max() < WIDTH_PX / 4


@pytest.mark.parametrize("delay_frames", [0, 12])
@pytest.mark.parametrize("is_gray", [False, True])
def test_rings_catch_up_and_leave_out_a_fruit_while_it_is_hidden(
    delay_frames: int, is_gray: bool
) -> None:
    follower = RingFollower()
    for index in range(20):
        hidden = [1] if 5 < index < 15 else []
        frame = draw_frame(index, hidden)
        if is_gray:
            frame = frame._replace(image=frame.image[..., 1])
        source = SOURCE if index >= delay_frames else None
        rings = follower.follow(frame, source, CalibratedCamera(CAMERA))
        if source is None:
            assert not rings
        else:
            check_rings(rings, index, hidden)


@pytest.mark.parametrize("hidden", [(0, 1, 2, 3), (0, 1, 2)])
def test_rings_go_once_too_little_fruit_agrees(hidden: tuple[int, ...]) -> None:
    follower = RingFollower()
    frames = (draw_frame(index, hidden if index > 2 else ()) for index in range(12))
    shown = [bool(follower.follow(frame, SOURCE, CalibratedCamera(CAMERA))) for frame in frames]
    assert shown == [index <= 2 for index in range(12)]


@pytest.mark.parametrize("measured_deg", [0.5 * TURN_DEG, 2 * TURN_DEG])
def test_matches_correct_a_turn_that_is_measured_wrongly(measured_deg: float) -> None:
    follower = RingFollower()
    for index in range(24):
        frame = draw_frame(index)._replace(motion=ImageMotion(turn_deg=(0, measured_deg, 0)))
        rings = follower.follow(frame, SOURCE, CalibratedCamera(CAMERA))
    misses_px = np.array([ring.center_px for ring in rings]) - locate_px(23)
    assert np.linalg.norm(misses_px, axis=1).max() < WIDTH_PX / 2


def draw_panned_frame(time_s: float, pan_px: int) -> LiveFrame:
    """Draw the first frame farther to the right, which only the pose of its tag reveals."""
    tag = make_tag(pan_px / CAMERA.px_per_mm(440), 40.0, 440.0, camera=CAMERA)
    tag = replace(tag, rotation=tuple(map(tuple, np.eye(3))))
    image = np.roll(draw_frame(0).image, pan_px // STEP, axis=1)
    return LiveFrame(time_s, image, STEP, ImageMotion(), tag)


@pytest.mark.parametrize("first_s", [0.0, -0.1])
def test_rings_follow_the_tag_through_a_fast_pan_also_from_between_two_frames(
    first_s: float,
) -> None:
    follower = RingFollower()
    camera = CalibratedCamera(CAMERA)
    follower.follow(draw_panned_frame(first_s, round(400 * first_s)), None, camera)
    rings = follower.follow(draw_panned_frame(0.2, 80), SOURCE, camera)
    centers_px = np.array([ring.center_px for ring in rings])
    assert centers_px == pytest.approx(locate_px(0) + np.array([80, 0]), abs=WIDTH_PX / 4)


@pytest.mark.parametrize("has_tag", [False, True])
@pytest.mark.parametrize(("time_s", "motion"), [(0.1, None), (2.0, ImageMotion(is_certain=False))])
def test_only_the_tag_carries_rings_over_a_loss_of_the_motion(
    has_tag: bool, time_s: float, motion: ImageMotion | None
) -> None:
    follower = RingFollower()
    camera = CalibratedCamera(CAMERA)
    first = draw_panned_frame(0.0, 0)
    assert follower.follow(first, SOURCE, camera)
    lost = first._replace(time_s=time_s, motion=motion, tag=first.tag if has_tag else None)
    for frame in lost, first._replace(time_s=time_s + 0.1):
        assert bool(follower.follow(frame, SOURCE, camera)) is has_tag


def test_fruitlet_that_few_views_show_needs_the_last_one_for_a_ring() -> None:
    rows = tuple(
        ListedFruitlet(
            number,
            Presence.SEEN,
            refs=tuple(DetectionRef(view, number) for view in views),
            place_mm=(0.0, 0.0, 400.0),
        )
        for number, views in enumerate(("a", "ab", "d", ""))
    )
    source = RingSource.from_list(FruitletList(rows, used=tuple("abcd")), {"d": 0.0})
    assert source is not None
    assert [fruitlet.number for fruitlet in source.fruitlets] == [1, 2]


def test_large_frames_are_kept_for_a_result_that_is_four_seconds_late() -> None:
    follower = RingFollower()
    for index in range(41):
        frame = draw_frame(index)
        frame = frame._replace(image=np.pad(frame.image, ((0, 100), (0, 400), (0, 0))))
        rings = follower.follow(frame, SOURCE if index == 40 else None, CalibratedCamera(CAMERA))
    check_rings(rings, 40)


def test_view_that_found_no_fruit_leaves_the_rings() -> None:
    missed = tuple(replace(fruitlet, is_detected=False) for fruitlet in SOURCE.fruitlets)
    follower = RingFollower()
    for index, source in enumerate((SOURCE, SOURCE, RingSource(1 / 8, missed))):
        check_rings(follower.follow(draw_frame(index), source, CalibratedCamera(CAMERA)), index)


def test_view_without_a_frame_gets_no_rings() -> None:
    unknown = replace(SOURCE, time_s=-1.0)
    assert not RingFollower().follow(draw_frame(0), unknown, CalibratedCamera(CAMERA))


@pytest.mark.parametrize("is_swapped", [False, True])
def test_point_is_projected_into_the_first_raw_image(is_swapped: bool) -> None:
    rotation = np.asarray(cv2.Rodrigues(np.radians([1.0, -2.0, 0.5]))[0], np.float64)
    matrix = np.array([[1700.0, 0, 710], [0, 1700, 550], [0, 0, 1]])
    plain = RigLens(matrix, np.zeros(5), np.eye(3))
    first = RigLens(matrix, np.array([-0.2, 0.05, 0, 0, 0]), rotation)
    lenses = (plain, first) if is_swapped else (first, plain)
    rectifier = Rectifier(StereoRig(*lenses, CAMERA, is_swapped))
    x, y = 400, 180
    ray = np.array([x - CAMERA.cx_px, y - CAMERA.cy_px, CAMERA.focal_px]) / CAMERA.focal_px
    point_mm = 440 * ray + np.array([CAMERA.baseline_mm * is_swapped, 0, 0])
    maps = rectifier.right_maps if is_swapped else rectifier.left_maps
    (found_px,) = CalibratedCamera(CAMERA, rectifier).project_to_preview_px(point_mm[None])
    assert found_px == pytest.approx([source[y, x] for source in maps], abs=0.01)
