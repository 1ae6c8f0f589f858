"""The verdict when the networks may have missed fruit."""

from dataclasses import replace

import numpy as np
import pytest
from support.factories.evidence import CAMERA, SEARCHED, evidence, judged, make_fruitlet, make_tag

from fieldcam.types import FIRST_UNTAGGED_ID, DisparityWindow, Expectation, Flag, ReasonCode, Status
from fieldcam.vision.clustering import get_hanging_point_mm
from fieldcam.vision.verdict import find_uncertain_spots

BESIDE = (880.0, 610.0)
FAR_ASIDE = (620.0, 300.0)
LOWER = ((870.0, 580.0), (900.0, 540.0))


def _flat(range_mm: float) -> DisparityWindow:
    disparity = CAMERA.disparity_px(range_mm)
    return DisparityWindow(SEARCHED, np.full((720, 720), disparity, np.float32))


def test_confidently_detected_cluster_is_accepted() -> None:
    assert judged(evidence()).status is Status.ACCEPT


def test_one_weak_detection_with_two_fruitlets_requires_confirmation() -> None:
    two = evidence(
        faint_px=(BESIDE,), fruitlets=evidence().fruitlets[:2], expectation=Expectation()
    )
    assert [reason.code for reason in judged(two).reasons] == [ReasonCode.UNCERTAIN_FRUIT]


def test_one_weak_detection_with_three_fruitlets_is_accepted() -> None:
    assert judged(evidence(faint_px=(BESIDE,))).status is Status.ACCEPT


@pytest.mark.parametrize(
    "changes",
    [
        {"faint_px": (BESIDE, (850.0, 500.0))},
        {"faint_px": (BESIDE,), "fruitlets": (make_fruitlet(),)},
        {"fruitlets": (make_fruitlet(), *(make_fruitlet(p, (Flag.BAD_OUTLINE,)) for p in LOWER))},
        {"fruitlets": (make_fruitlet(), replace(make_fruitlet((900, 540)), in_target=False))},
    ],
    ids=["faint", "faint beside one", "too unsure to be sized", "of no cluster"],
)  # fmt: skip
def test_many_weak_detections_require_confirmation(changes: dict[str, object]) -> None:
    verdict = judged(evidence(**changes))
    assert verdict.status is Status.CONFIRM
    reasons = [r for r in verdict.reasons if r.code is ReasonCode.UNCERTAIN_FRUIT]
    assert len(reasons) == 1
    assert "near the tag may be unmeasured fruit" in reasons[0].text


@pytest.mark.parametrize("flag", [Flag.HIDDEN, Flag.CUT_BY_BORDER, Flag.OUTLIER])
@pytest.mark.parametrize(
    ("sized", "unsized", "status"),
    [(0, 1, Status.CONFIRM), (1, 2, Status.CONFIRM), (2, 2, Status.ACCEPT)],
)
def test_mostly_unsized_cluster_requires_confirmation(
    flag: Flag, sized: int, unsized: int, status: Status
) -> None:
    fruitlets = (make_fruitlet(),) * sized + (make_fruitlet(BESIDE, (flag,)),) * unsized
    no_earlier_count = Expectation(17)
    assert judged(evidence(fruitlets=fruitlets, expectation=no_earlier_count)).status is status


def test_untagged_cluster_without_sizes_requires_a_retake() -> None:
    hidden = (make_fruitlet(BESIDE, (Flag.HIDDEN,)),)
    seen = replace(evidence(fruitlets=hidden), tag=None, expectation=Expectation(FIRST_UNTAGGED_ID))
    assert judged(seen).status is Status.RETAKE


def test_weak_box_without_depth_needs_confirmation_not_retake() -> None:
    leaf = make_fruitlet(BESIDE, (Flag.NO_DEPTH, Flag.BAD_OUTLINE), in_target=False)
    verdict = judged(evidence(fruitlets=(make_fruitlet(), leaf), expectation=Expectation()))
    assert [reason.code for reason in verdict.reasons] == [ReasonCode.UNCERTAIN_FRUIT]


def test_distant_weak_detection_is_ignored() -> None:
    assert find_uncertain_spots(evidence(faint_px=(FAR_ASIDE,))) == ()
    behind = evidence(faint_px=(BESIDE,), window=_flat(520.0))
    assert find_uncertain_spots(behind) == ()


def test_detection_of_unknown_range_may_belong_to_the_cluster() -> None:
    nothing = DisparityWindow(SEARCHED, np.full((720, 720), np.nan, np.float32))
    assert find_uncertain_spots(evidence(faint_px=(BESIDE,), window=nothing)) == (BESIDE,)


def test_a_blurred_capture_keeps_the_low_confidence_reason() -> None:
    verdict = judged(evidence(faint_px=(BESIDE, BESIDE), tag_blur_px=9.0))
    assert verdict.status is Status.RETAKE
    assert [r.code for r in verdict.reasons] == [ReasonCode.BLURRED, ReasonCode.UNCERTAIN_FRUIT]


@pytest.mark.parametrize(
    ("own_mm", "other_mm", "asked"),
    [(40.0, 80.0, False), (40.0, 51.0, False), (40.0, 49.0, True), (40.0, 40.0, True)],
)
def test_equally_near_cluster_requires_confirmation(
    own_mm: float, other_mm: float, asked: bool
) -> None:
    tag = make_tag()
    assert tag.translation_mm is not None
    x, y, z = get_hanging_point_mm(tag.translation_mm)
    own = replace(make_fruitlet(), centroid_mm=(x + own_mm, y, z))
    other = replace(make_fruitlet(FAR_ASIDE, in_target=False), cluster=1)
    other = replace(other, centroid_mm=(x - other_mm, y, z))
    codes = [r.code for r in judged(evidence(tag=tag, fruitlets=(own, other))).reasons]
    assert (ReasonCode.OTHER_CLUSTER in codes) == asked


@pytest.mark.parametrize(
    "changes",
    [
        {"fruitlets": (make_fruitlet(), *(make_fruitlet(BESIDE, (Flag.HIDDEN,)),) * 3)},
        {"faint_px": (BESIDE, (850.0, 500.0))},
    ],
    ids=["one of four sized", "faint detections"],
)
def test_untagged_capture_gets_the_low_confidence_check(changes: dict[str, object]) -> None:
    verdict = judged(evidence(tag=None, expectation=Expectation(FIRST_UNTAGGED_ID), **changes))
    assert verdict.status is Status.CONFIRM
    assert [r.code for r in verdict.reasons] == [ReasonCode.UNCERTAIN_FRUIT]


@pytest.mark.parametrize(("sized", "without_depth", "in_target"), [(1, 3, True), (3, 2, False)])
def test_fruit_without_depth_counts_as_unmeasured(
    sized: int, without_depth: int, in_target: bool
) -> None:
    lost = make_fruitlet(BESIDE, (Flag.NO_DEPTH,), in_target)
    fruitlets = (make_fruitlet(),) * sized + (lost,) * without_depth
    verdict = judged(evidence(fruitlets=fruitlets, expectation=Expectation(17)))
    assert [r.code for r in verdict.reasons] == [ReasonCode.UNCERTAIN_FRUIT]
