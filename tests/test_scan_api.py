"""`fieldcam.Scan` and `size(expect=)`, with a pipeline that needs no networks."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from support.factories.clusters import GROWN, Pose, Sphere, later, made_view, ring
from support.fake_pipeline import FakePipeline

import fieldcam
from fieldcam.errors import InputError
from fieldcam.types import Expectation, Reason, ReasonCode, Status, Verdict
from fieldcam.types.results import AnalysisResult
from fieldcam.types.scans import NextStep

pytestmark = pytest.mark.usefixtures("own_folders")
Pair = tuple[Path, Path, Path]


def show(
    pipeline: FakePipeline, spheres: Sequence[Sphere], orbit_deg: float = 0, tag_id: int = 17
) -> None:
    """Make the pipeline find these fruitlets and this tag in any pair."""

    def answer(expectation: Expectation | None) -> AnalysisResult:
        result = made_view("", spheres, Pose(orbit_deg=orbit_deg)).result
        assert expectation is not None and result.tag is not None
        result = replace(result, tag=replace(result.tag, id=tag_id), expectation=expectation)
        if expectation.tag_id not in (None, tag_id):
            wrong = Reason(ReasonCode.WRONG_TAG, "")
            result = replace(result, verdict=Verdict(Status.RETAKE, (wrong,)))
        return result

    pipeline.answer = answer


@pytest.fixture
def scan(pipeline: FakePipeline, pair: Pair) -> fieldcam.Scan:
    """A scan with one view of six fruitlets."""
    scan = fieldcam.Scan(pair[2], "2026-05-21")
    show(pipeline, ring())
    scan.add(*pair[:2])
    return scan


@pytest.mark.integration
def test_scans_give_growth_rates(scan: fieldcam.Scan, pipeline: FakePipeline, pair: Pair) -> None:
    for orbit_deg in (40, -40):
        assert scan.next_step in ("left", "right", "up", "down")
        show(pipeline, ring(), orbit_deg)
        scan.add(*pair[:2])
    second = fieldcam.Scan(pair[2], "2026-05-23", scan)
    show(pipeline, later(ring()))
    second.add(*pair[:2])
    assert (scan.next_step, second.next_step, second.tag) == (NextStep.DONE, NextStep.DONE, 17)
    rates = [each["rate_mm_per_day"] for each in second.to_records()]
    assert rates == pytest.approx([GROWN / 2] * 6)
    located = [bool(each.expectation and each.expectation.cluster_mm) for each in pipeline.asked]
    assert located == [False, True, False, False], "the first and the third view are wide"


@pytest.mark.parametrize(("orbit_deg", "tag_id"), [(40, 18), (0, 17)], ids=["other tag", "repeat"])
def test_unusable_view_changes_no_fruitlet(
    scan: fieldcam.Scan, pipeline: FakePipeline, pair: Pair, orbit_deg: float, tag_id: int
) -> None:
    expected = [each | {"centers_px": [*each["centers_px"], None]} for each in scan.to_records()]
    show(pipeline, ring(), orbit_deg, tag_id)
    scan.add(*pair[:2])
    assert (scan.to_records(), scan.next_step) == (expected, NextStep.RETAKE)


def test_options_do_not_admit_another_cluster(
    scan: fieldcam.Scan, pipeline: FakePipeline, pair: Pair
) -> None:
    before = [each["diameter_mm"] for each in scan.to_records()]
    with pytest.raises(InputError):
        scan.add(*pair[:2], tag=18)
    others = [Sphere(k, np.array([14.0 * k - 14, 0, 0]), 13.0) for k in range(3)]
    pipeline.answer = lambda _: replace(made_view("", others, Pose()).result, tag=None)
    scan.add(*pair[:2], untagged=True, cluster_mm=None)
    assert [each["diameter_mm"] for each in scan.to_records()] == before


def test_missing_file_leaves_the_scan_unchanged(scan: fieldcam.Scan, pair: Pair) -> None:
    before = scan.to_records()
    with pytest.raises(InputError):
        scan.add(pair[0], pair[1].with_name("missing.png"))
    assert scan.to_records() == before


@pytest.mark.parametrize(
    ("day", "tag"), [("2026-05-21", None), ("2026-05-20", None), ("May", None), ("2026-05-25", 18)]
)
def test_previous_scan_must_be_earlier_and_of_the_same_tag(
    scan: fieldcam.Scan, day: str, tag: int | None
) -> None:
    with pytest.raises(InputError):
        fieldcam.Scan(scan.calibration, day, scan, tag=tag)


@pytest.mark.parametrize(
    ("expect", "codes"),
    [(6, []), (7, [ReasonCode.FEWER_THAN_BEFORE]), (5, [ReasonCode.MORE_THAN_BEFORE])],
)
def test_size_compares_the_count_with_the_expected_one(
    pipeline: FakePipeline, pair: Pair, expect: int, codes: list[ReasonCode]
) -> None:
    show(pipeline, ring())
    verdict = fieldcam.size(*pair, expect=expect).verdict
    assert [each.code for each in verdict.reasons] == codes
    assert verdict.status is (Status.CONFIRM if codes else Status.ACCEPT)
