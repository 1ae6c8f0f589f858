"""The traces of fruit that the networks may have missed."""

from dataclasses import replace

import numpy as np
import pytest
from support.factories.evidence import CAMERA, SEARCHED, evidence, judged, make_fruitlet

from fieldcam.types import UNTAGGED_ID, DisparityWindow, Expectation, Flag, Status
from fieldcam.vision.verdict import find_uncertain_spots

BESIDE = (880.0, 610.0)
FAR_ASIDE = (620.0, 300.0)


def _flat(range_mm: float) -> DisparityWindow:
    disparity = CAMERA.disparity_px(range_mm)
    return DisparityWindow(SEARCHED, np.full((720, 720), disparity, np.float32))


@pytest.mark.parametrize(
    "changes",
    [
        {"faint_px": (BESIDE,)},
        {"fruitlets": (make_fruitlet(), make_fruitlet(BESIDE, (Flag.BAD_OUTLINE,)))},
        {"fruitlets": (make_fruitlet(), make_fruitlet(BESIDE, in_target=False))},
        {
            "fruitlets": (
                make_fruitlet(),
                make_fruitlet(BESIDE, (Flag.NO_DEPTH, Flag.BAD_OUTLINE), False),
            )
        },
        {"faint_px": (BESIDE,), "tag": None, "expectation": Expectation(UNTAGGED_ID)},
    ],
    ids=["faint", "too unsure to be sized", "of no cluster", "no depth", "untagged"],
)
def test_possibly_missed_fruit_is_pointed_out_without_a_question(
    changes: dict[str, object],
) -> None:
    found = evidence(**changes)
    assert find_uncertain_spots(found) == (BESIDE,)
    assert judged(found).status is Status.ACCEPT


def test_untagged_cluster_without_sizes_requires_a_retake() -> None:
    hidden = (make_fruitlet(BESIDE, (Flag.HIDDEN,)),)
    seen = replace(evidence(fruitlets=hidden), tag=None, expectation=Expectation(UNTAGGED_ID))
    assert judged(seen).status is Status.RETAKE


def test_distant_weak_detection_is_ignored() -> None:
    assert find_uncertain_spots(evidence(faint_px=(FAR_ASIDE,))) == ()
    behind = evidence(faint_px=(BESIDE,), window=_flat(520.0))
    assert find_uncertain_spots(behind) == ()


def test_detection_of_unknown_range_may_belong_to_the_cluster() -> None:
    nothing = DisparityWindow(SEARCHED, np.full((720, 720), np.nan, np.float32))
    assert find_uncertain_spots(evidence(faint_px=(BESIDE,), window=nothing)) == (BESIDE,)
