"""Properties of the verdict under any combination of faults."""

from collections.abc import Callable, Collection
from dataclasses import replace
from typing import Any

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from support.factories.evidence import evidence, in_right, judged, make_fruitlet, make_tag, spots

from fieldcam.types import UNTAGGED_ID, Expectation, Flag, ReasonCode, Status, Verdict
from fieldcam.vision.quality import PhotoEvidence

Fault = Callable[[PhotoEvidence], PhotoEvidence]
SEVERITY = (Status.ACCEPT, Status.CONFIRM, Status.RETAKE)
CENTERS_PX = ((860.0, 540.0), (870.0, 580.0), (900.0, 540.0), (890.0, 500.0), (910.0, 580.0))
STEREO_CODES = {ReasonCode.CALIBRATION_DRIFT, ReasonCode.MISPAIRED, ReasonCode.SWAPPED_CAMERAS}


def set_quality(**values: Any) -> Fault:
    return lambda e: replace(e, quality=replace(e.quality, **values))


def shift_rows(rows_px: float) -> Fault:
    def apply(e: PhotoEvidence) -> PhotoEvidence:
        right_tag = None if e.tag is None else in_right(e.tag, rows_px)
        return set_quality(matches=spots(-rows_px))(replace(e, right_tag=right_tag))

    return apply


def lose_sizes(flag: Flag, *indices: int, in_target: bool = True) -> Fault:
    def apply(e: PhotoEvidence) -> PhotoEvidence:
        fruitlets = (
            replace(f, diameter_mm=None, flags=(*f.flags, flag), in_target=f.in_target & in_target)
            if index in indices
            else f
            for index, f in enumerate(e.fruitlets)
        )
        return replace(e, fruitlets=tuple(fruitlets))

    return apply


def add_other_cluster(e: PhotoEvidence) -> PhotoEvidence:
    other = replace(make_fruitlet((400.0, 300.0), in_target=False), cluster=1)
    return replace(e, fruitlets=(*e.fruitlets, replace(other, centroid_mm=(-40.0, 0.0, 440.0))))


FRUIT_FAULTS: dict[str, Fault] = {
    "one occluded": lose_sizes(Flag.HIDDEN, 0),
    "three occluded": lose_sizes(Flag.HIDDEN, 0, 1, 2),
    "three without depth": lose_sizes(Flag.NO_DEPTH, 1, 2, 3),
    "two unclustered": lose_sizes(Flag.OUTLIER, 3, 4, in_target=False),
    "two unclustered without depth": lose_sizes(Flag.NO_DEPTH, 3, 4, in_target=False),
    "faint detections": lambda e: replace(e, faint_px=((880.0, 610.0),) * 3),
    "other cluster": add_other_cluster,
    "no fruit": lambda e: replace(e, fruitlets=()),
}
# These are applied in order, so that a larger shift replaces a smaller one.
IMAGE_FAULTS: dict[str, Fault] = {
    "slight drift": shift_rows(1.5),
    "severe drift": shift_rows(3.0),
    "mispaired": shift_rows(15.0),
    "tag occluded on the right": lambda e: replace(e, right_tag=None),
    "dark": set_quality(fruit_brightness=30.0),
    "overexposed": set_quality(clipped_fraction=0.6),
    "blurred": set_quality(tag_blur_px=4.0),
    "torn": lambda e: replace(e, torn=("left",)),
    "other camera": lambda e: replace(e, other_camera=True),
    "duplicate tag": lambda e: replace(e, tags_seen=(*e.tags_seen, make_tag(60.0))),
}
FAULTS = FRUIT_FAULTS | IMAGE_FAULTS
EXPECTATIONS = st.sampled_from(
    [Expectation(17), Expectation(17, 5), Expectation(17, 6), Expectation(UNTAGGED_ID)]
)
FAULT_SETS = st.sets(st.sampled_from(list(FAULTS)), max_size=3)


def judge_with(expectation: Expectation, faults: Collection[str]) -> Verdict:
    fruitlets = (replace(make_fruitlet(c), centroid_mm=(40.0, 0.0, 440.0)) for c in CENTERS_PX)
    tag = None if expectation.untagged else make_tag()
    found = evidence(tag=tag, fruitlets=tuple(fruitlets), expectation=expectation)
    for name, apply in FAULTS.items():
        if name in faults:
            found = apply(found)
    return judged(found)


@pytest.mark.integration
@settings(deadline=None)
@given(EXPECTATIONS, FAULT_SETS)
@example(Expectation(17), {"no fruit"})
@example(Expectation(17), {"slight drift"})
@example(Expectation(17), {"two unclustered"})
@example(Expectation(UNTAGGED_ID), {"no fruit"})
def test_adding_a_fault_never_improves_the_verdict(
    expectation: Expectation, faults: set[str]
) -> None:
    before = SEVERITY.index(judge_with(expectation, faults).status)
    for added in FAULTS:
        assert SEVERITY.index(judge_with(expectation, faults | {added}).status) >= before, added


@pytest.mark.integration
@settings(deadline=None)
@given(EXPECTATIONS, FAULT_SETS)
@example(Expectation(17), {"other cluster"})
def test_an_image_fault_hides_no_other_reason(expectation: Expectation, faults: set[str]) -> None:
    # Stereo findings replace each other, and cannot be measured in a spoiled image.
    before = {r.code for r in judge_with(expectation, faults).reasons} - STEREO_CODES
    for added in IMAGE_FAULTS:
        assert before <= {r.code for r in judge_with(expectation, faults | {added}).reasons}, added
