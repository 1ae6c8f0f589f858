"""Verdicts on exposure, sharpness, tags, stereo alignment and fruit."""

from dataclasses import replace
from typing import Any

import numpy as np
import pytest
from support.factories.evidence import (
    CAMERA,
    GAMMA_BIAS,
    UNREAD,
    codes,
    evidence,
    in_right,
    judged,
    make_fruitlet,
    make_tag,
    spots,
)

from fieldcam.types import Calibration, Expectation, Flag, Status
from fieldcam.vision.quality import PatchMatches

HALF_SIZE = Calibration(1440, 1080, 858.5, 719.5, 539.5, 60.0)
"""A camera with 2 x 2 binning: 1.95 px/mm at 440 mm."""


def test_a_good_pair_is_accepted() -> None:
    verdict = judged(evidence())
    assert verdict.status is Status.ACCEPT
    assert verdict.reasons == ()


CASES: list[tuple[str, dict[str, Any], Status, set[str]]] = [
    ("dark fruit", {"fruit_brightness": 23.0}, Status.RETAKE, {"too_dark"}),
    ("dim fruit", {"fruit_brightness": 65.0}, Status.ACCEPT, set()),
    ("one camera dark", {"right_white_ratio": 0.2}, Status.RETAKE, {"too_dark"}),
    (
        "all dark", UNREAD | {"fruit_brightness": None, "white_level": 20.0, "fruitlets": ()},
        Status.RETAKE, {"too_dark", "no_tag"},
    ),
    ("clipped fruit", {"clipped_fraction": 0.6}, Status.RETAKE, {"overexposed"}),
    ("a glint", {"clipped_fraction": 0.1}, Status.ACCEPT, set()),
    (
        "white-out",
        UNREAD | {"fruit_brightness": None, "clipped_fraction": 0.5, "fruitlets": ()},
        Status.RETAKE, {"overexposed", "no_tag"},
    ),
    ("blurred tag", {"tag_blur_px": 3.0}, Status.RETAKE, {"blurred"}),
    ("slight blur at working range", {"tag_blur_px": 2.3}, Status.RETAKE, {"blurred"}),
    (
        "the same blur in pixels, but closer", {"tag_blur_px": 2.3, "tag": make_tag(z_mm=350.0)},
        Status.ACCEPT, set(),
    ),
    ("soft edges but a sharp tag", {"edge_blur_px": 2.5}, Status.ACCEPT, set()),
    ("unread and blurred", UNREAD | {"edge_blur_px": 2.6}, Status.RETAKE, {"blurred", "no_tag"}),
    ("unread, sharp", UNREAD, Status.RETAKE, {"no_tag"}),
    ("wrong tag", {"expectation": Expectation(5, 3)}, Status.RETAKE, {"wrong_tag"}),
    (
        "two tags, none due",
        {"expectation": Expectation(None, 3), "tags_seen": (make_tag(), make_tag(tag_id=4))},
        Status.CONFIRM, {"several_tags"},
    ),
    (
        "two tags, one due", {"tags_seen": (make_tag(), make_tag(tag_id=4))},
        Status.ACCEPT, set(),
    ),
    (
        "the due tag twice", {"tags_seen": (make_tag(), make_tag(60.0))},
        Status.CONFIRM, {"several_tags"},
    ),
    (
        "unread, without an edge", UNREAD | {"edge_blur_px": float("inf")},
        Status.RETAKE, {"blurred", "no_tag"},
    ),
    ("another camera", {"other_camera": True}, Status.CONFIRM, {"other_camera"}),
    ("near", {"tag": make_tag(z_mm=250.0)}, Status.RETAKE, {"too_near"}),
    ("far", {"tag": make_tag(z_mm=700.0)}, Status.RETAKE, {"too_far"}),
    ("no fruit", {"fruitlets": (), "fruit_brightness": None}, Status.RETAKE, {"no_fruitlets"}),
    (
        "fruit without depth",
        {"fruitlets": (make_fruitlet(in_target=False),), "depth_fraction": 0.1},
        Status.RETAKE, {"no_depth"},
    ),
    (
        "a target without depth",
        {
            "fruitlets": (make_fruitlet(flags=(Flag.NO_DEPTH,)),),
            "expectation": Expectation(17),
        },
        Status.RETAKE, {"no_depth"},
    ),
]  # fmt: skip


@pytest.mark.parametrize(("changes", "status", "wanted"), [c[1:] for c in CASES],
                         ids=[c[0] for c in CASES])  # fmt: skip
def test_each_finding_has_its_reason(
    changes: dict[str, Any], status: Status, wanted: set[str]
) -> None:
    found = evidence(**changes)
    assert judged(found).status is status
    assert codes(found) == wanted


def test_low_resolution_shortens_the_working_range() -> None:
    assert "too_far" in codes(evidence(calibration=HALF_SIZE))
    near = evidence(calibration=HALF_SIZE, tag=make_tag(z_mm=300.0))
    assert "too_far" not in codes(near)
    assert "too_coarse" not in codes(evidence(tag=make_tag(z_mm=595.0)))


@pytest.mark.parametrize(
    ("changes", "phrase"),
    [
        ({}, "Aim at the tag, turn it toward you, and move leaves"),
        ({"edge_blur_px": 9.0}, "No tag was detected in the photo."),
        ({"other_family": "tag25h9"}, "Found a tag25h9 tag, but"),
        ({"other_family": "tag25h9", "edge_blur_px": 9.0}, "No tag was detected in the photo."),
    ],
)
def test_undetected_tag_is_reported_with_its_cause(changes: dict[str, Any], phrase: str) -> None:
    (text,) = [r.text for r in judged(evidence(**UNREAD | changes)).reasons if r.code == "no_tag"]
    assert phrase in text


@pytest.mark.parametrize(
    ("rows_px", "wider", "status", "wanted"),
    [
        (0.3, GAMMA_BIAS, Status.ACCEPT, set()),
        (0.0, GAMMA_BIAS + 0.012, Status.ACCEPT, set()),
        (1.6, GAMMA_BIAS, Status.CONFIRM, {"calibration_drift"}),
        (-3.5, GAMMA_BIAS, Status.RETAKE, {"calibration_drift"}),
        (0.0, GAMMA_BIAS + 0.025, Status.CONFIRM, {"calibration_drift"}),
        (0.0, GAMMA_BIAS + 0.04, Status.RETAKE, {"calibration_drift"}),
        (0.0, GAMMA_BIAS - 0.012, Status.ACCEPT, set()),
        (0.0, GAMMA_BIAS - 0.025, Status.CONFIRM, {"calibration_drift"}),
        (15.0, GAMMA_BIAS, Status.RETAKE, {"mispaired"}),
        (0.0, 0.2, Status.RETAKE, {"mispaired"}),
        (4.0, 0.04, Status.RETAKE, {"mispaired"}),
        (0.0, -1.9, Status.RETAKE, {"swapped_eyes"}),
    ],
)
def test_tag_in_both_images_separates_drift_from_mispairing(
    rows_px: float, wider: float, status: Status, wanted: set[str]
) -> None:
    found = evidence(right_tag=in_right(make_tag(), rows_px, wider))
    assert judged(found).status is status
    assert codes(found) == wanted


@pytest.mark.parametrize("z_mm", [250.0, 700.0])
def test_out_of_range_tag_does_not_indicate_drift(z_mm: float) -> None:
    tag = make_tag(z_mm=z_mm)
    found = codes(evidence(tag=tag, right_tag=in_right(tag, 3.0, 0.05)))
    assert not found & {"calibration_drift", "mispaired"}


def test_overexposed_tag_does_not_indicate_drift() -> None:
    found = evidence(right_tag=in_right(make_tag(), 0.0, 0.05), clipped_fraction=0.5)
    assert codes(found) == {"overexposed"}


def test_row_offset_that_grows_with_disparity_means_mispairing() -> None:
    shifted = in_right(make_tag(), 4.0)
    assert codes(evidence(right_tag=shifted, matches=spots(-4.0))) == {"calibration_drift"}
    assert codes(evidence(right_tag=shifted, matches=spots(slope=-0.017))) == {"mispaired"}


@pytest.mark.parametrize(
    ("sides", "wanted"),
    [
        (spots(), set()),
        (spots(disparity_px=-234.0), {"swapped_eyes"}),
        (spots(rows_px=20.0), {"mispaired"}),
        (spots(rows_px=3.0), {"calibration_drift"}),
        (spots(rows_px=1.5), {"calibration_drift"}),
        (spots(rows_px=0.8), set()),
        (spots(found=3), set()),
        (spots(rows_px=3.0, found=3), {"mispaired"}),
        (PatchMatches(2, np.zeros((0, 2))), set()),
    ],
)
def test_feature_matches_are_used_if_one_image_lacks_the_tag(
    sides: PatchMatches, wanted: set[str]
) -> None:
    assert codes(evidence(right_tag=None, matches=sides)) == wanted
    assert codes(evidence(**UNREAD, matches=sides)) == wanted | {"no_tag"}


@pytest.mark.parametrize(
    ("x_px", "y_px"), [(250.0, 540.0), (1425.0, 540.0), (860.0, 20.0), (860.0, 1065.0)]
)
def test_cluster_at_the_border_of_either_image_is_truncated(x_px: float, y_px: float) -> None:
    """The right camera cannot see the first 234 columns of the left image."""
    scale = CAMERA.focal_px / 440.0
    toward = (np.array([x_px, y_px]) - (CAMERA.cx_px, CAMERA.cy_px)) / scale
    beside = toward - 35 * toward / np.linalg.norm(toward)
    found = evidence(
        tag=make_tag(float(beside[0]), float(beside[1])),
        fruitlets=(make_fruitlet((x_px, y_px)),),
        expectation=Expectation(17),
    )
    assert codes(found) == {"cut_by_border"}


def test_neighbor_at_the_border_is_ignored() -> None:
    others = (*evidence().fruitlets, make_fruitlet((1430, 540), in_target=False))
    assert codes(evidence(fruitlets=others)) == set()


@pytest.mark.parametrize(
    ("gap_mm", "found", "wanted"),
    [
        (15.0, True, {"cut_by_border"}),
        (30.0, True, set()),
        (30.0, False, {"cut_by_border"}),
        (60.0, False, {"no_fruitlets"}),
    ],
)
def test_tag_at_the_border_means_a_truncated_cluster(
    gap_mm: float, found: bool, wanted: set[str]
) -> None:
    scale = CAMERA.focal_px / 440.0
    tag = make_tag((CAMERA.width_px - 1 - CAMERA.cx_px) / scale - gap_mm)
    inwards = make_fruitlet((tag.center_px[0] - 60.0, tag.center_px[1]))
    fruitlets = (inwards,) if found else ()
    assert codes(evidence(tag=tag, fruitlets=fruitlets, expectation=Expectation(17))) == wanted


def test_distant_fruitlet_without_depth_is_not_in_the_cluster() -> None:
    far_off = make_fruitlet((1300, 900), in_target=False)
    assert codes(evidence(fruitlets=(far_off,), depth_fraction=0.0)) == {"no_fruitlets"}


@pytest.mark.parametrize(("lost", "wanted"), [(1, set()), (2, {"no_depth"})])
def test_fruitlets_near_the_tag_without_depth_require_a_retake(lost: int, wanted: set[str]) -> None:
    measured = (make_fruitlet(), make_fruitlet((870, 580)))
    blind = (make_fruitlet((800 + 40 * i, 600), (Flag.NO_DEPTH,), False) for i in range(lost))
    found = evidence(fruitlets=(*measured, *blind), expectation=Expectation(17))
    assert codes(found) == wanted


@pytest.mark.parametrize(
    ("changes", "status", "code"),
    [
        ({"fruitlets": ()}, Status.RETAKE, "no_fruitlets"),
        ({"fruitlets": (make_fruitlet(flags=(Flag.NO_DEPTH,)),)}, Status.RETAKE, "no_depth"),
        ({"other_camera": True}, Status.CONFIRM, "other_camera"),
    ],
)
def test_calibration_drift_hides_no_other_reason(
    changes: dict[str, Any], status: Status, code: str
) -> None:
    drifted = evidence(right_tag=in_right(make_tag(), rows_px=1.5), **changes)
    assert judged(drifted).status is status
    assert codes(drifted) >= {"calibration_drift", code}


@pytest.mark.parametrize(("strays", "wanted"), [(1, set()), (2, {"cut_by_border"})])
def test_one_stray_detection_at_the_border_needs_no_retake(strays: int, wanted: set[str]) -> None:
    tag = make_tag((CAMERA.width_px - 1 - CAMERA.cx_px) / CAMERA.px_per_mm(440.0) - 50)
    cluster = [make_fruitlet((tag.center_px[0] - 60, y)) for y in (400, 440, 480)]
    stray = replace(make_fruitlet((1425, 540), (Flag.CUT_BY_BORDER,), False), cluster=None)
    assert codes(evidence(tag=tag, fruitlets=(*cluster, *[stray] * strays))) == wanted


def test_dim_but_measurable_fruit_is_accepted() -> None:
    assert codes(evidence(fruit_brightness=40.0, white_level=35.0)) == set()


def test_no_retake_is_advised_if_one_frame_does_not_fit_the_calibration() -> None:
    apart = evidence(right_tag=in_right(make_tag(), rows_px=12.0))
    assert "Retake" in judged(apart).reasons[0].text
    (reason,) = judged(replace(apart, is_one_frame=True)).reasons
    assert reason.code == "mispaired" and "Retake" not in reason.text


def test_frames_that_were_rectified_already_need_confirmation() -> None:
    verdict = judged(evidence(was_rectified=True))
    assert (verdict.status, verdict.reasons[0].code) == (Status.CONFIRM, "already_rectified")


@pytest.mark.parametrize("error_px", [-6.0, -4.0, 4.0, 6.0])
def test_one_misplaced_corner_does_not_indicate_drift(error_px: float) -> None:
    def misplace(wider: float) -> set[str]:
        tag = in_right(make_tag(), wider=wider)
        (x, y), *others = tag.corners_px
        return codes(evidence(right_tag=replace(tag, corners_px=((x + error_px, y), *others))))

    assert misplace(GAMMA_BIAS) == set()
    assert misplace(GAMMA_BIAS + 0.04) == {"calibration_drift"}


@pytest.mark.parametrize("rows_px", [(2.7, 2.6, 0.1, -9.9), (-3.9, 3.9, 3.9, -3.9)])
def test_tags_rows_indicate_drift_unless_the_scene_is_aligned(rows_px: tuple[float, ...]) -> None:
    """These offsets are from a leaf on the tag's border, and from a rolled camera."""
    tag = in_right(make_tag())
    corners_px = np.add(tag.corners_px, np.outer(rows_px, (0, 1))).tolist()
    moved = evidence(right_tag=replace(tag, corners_px=tuple(map(tuple, corners_px))))
    assert codes(moved) == {"calibration_drift"}
    assert codes(replace(moved, is_disparity_confirmed=True)) == set()
