"""The verdict on both sides of each of its limits."""

from collections.abc import Sequence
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

from fieldcam.types import UNTAGGED_ID, Detection, Expectation, Flag, Status
from fieldcam.vision.quality import PatchMatches
from fieldcam.vision.verdict import find_uncertain_spots

Changes = dict[str, Any]
PX_PER_MM = CAMERA.px_per_mm(440)
TARGET = evidence().fruitlets
NO_FRUIT: Changes = {"fruitlets": (), "fruit_brightness": None}
UNTAGGED: Changes = UNREAD | {"expectation": Expectation(UNTAGGED_ID)}


def shifted(rows_px: float = 0.0, wider: float = 0.0) -> Changes:
    return {"right_tag": in_right(make_tag(), rows_px, GAMMA_BIAS + wider)}


def patches(
    rows_px: Sequence[float], disparities_px: Sequence[float], searched: int = 10
) -> Changes:
    shifts_px = np.column_stack(np.broadcast_arrays(disparities_px, rows_px))
    return {"right_tag": None, "matches": PatchMatches(searched, shifts_px)}


def neighbor(x_px: float, range_mm: float | None = 440.0, y_px: float = 540.0) -> Detection:
    apart = make_fruitlet((x_px, y_px), in_target=False)
    return replace(apart, range_mm=range_mm, cluster=None)


def at_border(x_px: float, y_px: float) -> Changes:
    return {"fruitlets": (make_fruitlet((x_px, y_px)),)}


LIMITS: list[tuple[str, Changes, Changes]] = [
    ("too_dark", {"fruit_brightness": 30.0}, {"fruit_brightness": 29.5}),
    ("too_dark", NO_FRUIT | {"white_level": 50.0}, NO_FRUIT | {"white_level": 49.5}),
    ("too_dark", {"right_white_ratio": 0.5}, {"right_white_ratio": 0.49}),
    ("overexposed", {"clipped_fraction": 0.1}, {"clipped_fraction": 0.11}),
    ("overexposed", NO_FRUIT | {"clipped_fraction": 0.3}, NO_FRUIT | {"clipped_fraction": 0.31}),
    ("blurred", {"tag_blur_px": 2.1}, {"tag_blur_px": 2.11}),
    ("blurred", {"tag_blur_px": 2.1, "tag": make_tag(z_mm=600)},
     {"tag_blur_px": 2.11, "tag": make_tag(z_mm=600)}),
    ("blurred", {"tag_blur_px": 2.6, "tag": make_tag(z_mm=350)},
     {"tag_blur_px": 2.7, "tag": make_tag(z_mm=350)}),
    ("blurred", UNREAD | {"edge_blur_px": 2.2}, UNREAD | {"edge_blur_px": 2.21}),
    ("too_near", {"tag": make_tag(z_mm=287)}, {"tag": make_tag(z_mm=286)}),
    ("too_far", {"tag": make_tag(z_mm=635)}, {"tag": make_tag(z_mm=637)}),
    ("wrong_tag", {}, {"expectation": Expectation(18, 3)}),
    ("several_tags", {"expectation": Expectation()},
     {"expectation": Expectation(), "tags_seen": (make_tag(), make_tag(tag_id=4))}),
    ("calibration_drift", shifted(1.15), shifted(1.25)),
    ("calibration_drift", shifted(wider=0.019), shifted(wider=0.021)),
    ("mispaired", shifted(7.9), shifted(8.1)),
    ("mispaired", shifted(wider=0.079), shifted(wider=0.081)),
    ("mispaired", shifted(1.5, 0.014), shifted(1.5, 0.016)),
    ("mispaired", shifted(1.1, -0.016), shifted(1.5, -0.016)),
    ("mispaired", shifted(1.5) | {"tag_blur_px": 9.0}, shifted(9.0) | {"tag_blur_px": 9.0}),
    ("calibration_drift", patches([1.2], [200] * 9), patches([1.25], [200] * 9)),
    ("calibration_drift", patches([3], [200] * 5, 5), patches([3], [200] * 6, 6)),
    ("mispaired", patches([8], [200] * 9), patches([8.1], [200] * 9)),
    ("mispaired", patches([-4, 0, 4] * 3, [20]), patches([-4.1, 0, 4.1] * 3, [20])),
    ("mispaired", patches([0], [20] * 4), patches([0], [20] * 3)),
    ("mispaired", patches([0], [200] * 2), patches([0], [200])),
    ("mispaired", patches([0], [200], 5), patches([0], [200], 6)),
    ("mispaired", {"right_tag": None, "matches": spots(3.0)},
     {"right_tag": None, "matches": spots(slope=0.015)}),
    ("swapped_eyes", patches([0], [-9] * 7 + [9] * 3), patches([0], [-9] * 8 + [9] * 2)),
    ("no_depth", {"fruitlets": (neighbor(860),), "depth_fraction": 0.4},
     {"fruitlets": (neighbor(860),), "depth_fraction": 0.39}),
    ("no_depth", {"fruitlets": (neighbor(899, y_px=721),), "depth_fraction": 0.0},
     {"fruitlets": (neighbor(898, y_px=719),), "depth_fraction": 0.0}),
    ("cut_by_border", at_border(1401, 540), at_border(1402, 540)),
    ("cut_by_border", at_border(272, 540), at_border(271, 540)),
    ("cut_by_border", at_border(860, 38), at_border(860, 37)),
    ("cut_by_border", at_border(860, 1041), at_border(860, 1042)),
    ("cut_by_border", {"tag": make_tag(y_mm=117.8)}, {"tag": make_tag(y_mm=118.7)}),
    ("cut_by_border", NO_FRUIT | {"tag": make_tag(y_mm=92.8)},
     NO_FRUIT | {"tag": make_tag(y_mm=93.7)}),
    ("no_fruitlets", UNTAGGED, UNTAGGED | NO_FRUIT),
    ("no_fruitlets", UNTAGGED | {"fruitlets": (*TARGET, make_fruitlet(flags=(Flag.HIDDEN,)))},
     UNTAGGED | {"fruitlets": (make_fruitlet(flags=(Flag.HIDDEN,)),)}),
    ("no_depth", UNTAGGED | {"fruitlets": (neighbor(860),)},
     UNTAGGED | {"fruitlets": (make_fruitlet(flags=(Flag.NO_DEPTH,), in_target=False),)}),
    ("cut_by_border", UNTAGGED,
     UNTAGGED | {"fruitlets": (*TARGET, make_fruitlet(flags=(Flag.CUT_BY_BORDER,)))}),
    ("too_far", UNTAGGED, UNTAGGED | {"fruitlets": (replace(TARGET[0], range_mm=700.0),)}),
]  # fmt: skip


@pytest.mark.parametrize(("code", "within", "beyond"), LIMITS, ids=[each[0] for each in LIMITS])
def test_reason_appears_only_beyond_its_limit(code: str, within: Changes, beyond: Changes) -> None:
    assert code not in codes(evidence(**within))
    assert code in codes(evidence(**beyond))


@pytest.mark.parametrize(
    ("small", "large"),
    [
        (shifted(1.95), shifted(2.05)),
        (shifted(wider=0.029), shifted(wider=0.031)),
        (patches([2.0], [200] * 9), patches([2.05], [200] * 9)),
    ],
)
def test_only_a_large_drift_stops_the_walk(small: Changes, large: Changes) -> None:
    assert judged(evidence(**small)).status is Status.CONFIRM
    assert judged(evidence(**large)).status is Status.RETAKE


@pytest.mark.parametrize(
    ("other", "is_uncertain"),
    [
        (neighbor(870 + 44.5 * PX_PER_MM), True),
        (neighbor(870 + 45.5 * PX_PER_MM), False),
        (neighbor(880, 474.5), True),
        (neighbor(880, 475.0), False),
        (neighbor(880, 404.0), False),
        (neighbor(880, None), True),
        (make_fruitlet(flags=(Flag.HIDDEN,)), False),
        (make_fruitlet(flags=(Flag.BAD_OUTLINE,)), True),
    ],
)
def test_possibly_unmeasured_fruit_is_near_the_target(other: Detection, is_uncertain: bool) -> None:
    found = find_uncertain_spots(evidence(fruitlets=(*TARGET, other)))
    assert found == ((other.center_px,) if is_uncertain else ())


@pytest.mark.parametrize(("hidden", "uncertain"), [(3, 0), (4, 4)])
def test_hidden_fruitlets_are_suspect_only_as_a_majority(hidden: int, uncertain: int) -> None:
    fruitlets = *TARGET, *[make_fruitlet(flags=(Flag.HIDDEN,))] * hidden
    assert len(find_uncertain_spots(evidence(fruitlets=fruitlets))) == uncertain


def test_faint_detection_in_the_background_is_ignored() -> None:
    found = evidence(faint_px=((880.0, 610.0),))
    found.window.disparity_px[426:435, 516:525] = 150.0
    assert find_uncertain_spots(found) == ()


@pytest.mark.parametrize(
    ("changes", "phrase"),
    [
        ({"tag": make_tag(z_mm=700)}, "70 cm away"),
        (shifted(wider=0.05), "measures 29.3 mm but is set to 27.95 mm"),
        ({"fruit_brightness": 20.0}, "The fruit is too dark. It needs more light"),
        (NO_FRUIT | {"white_level": 49.0, "has_flash": True}, "photo is too dark. Move closer"),
        ({"right_white_ratio": 0.1, "has_flash": True}, "lens and flash"),
        ({"clipped_fraction": 0.5}, "Shade the cluster"),
        ({"torn": ("right",)}, "The right image is"),
        ({"torn": ("left", "right")}, "Both images are"),
    ],
)  # fmt: skip
def test_wording_fits_the_evidence(changes: Changes, phrase: str) -> None:
    assert phrase in judged(evidence(**changes)).reasons[0].text


@pytest.mark.parametrize("fault", [shifted(wider=-1.9), shifted(12.0) | {"is_one_frame": True}])
def test_lenses_are_not_blamed_if_the_setup_is_wrong(fault: Changes) -> None:
    blind: Changes = {"fruitlets": (make_fruitlet(flags=(Flag.NO_DEPTH,)),)}
    assert "no_depth" not in codes(evidence(**blind, **fault))
    assert "no_depth" in codes(evidence(**blind, **shifted(12.0)))


def test_printed_tag_is_not_blamed_for_a_row_offset() -> None:
    assert "The tag measures" not in judged(evidence(**shifted(1.5))).reasons[0].text


def test_tag_gives_the_scale_if_no_target_fruitlet_has_a_range() -> None:
    blind = [replace(each, range_mm=None) for each in TARGET]
    assert find_uncertain_spots(evidence(fruitlets=(*blind, neighbor(1300)))) == ()
