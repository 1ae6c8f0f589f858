"""`fieldcam.Scan` and `size(expect=)`, with a pipeline that needs no networks."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

import numpy as np
import pytest
from support.factories.clusters import GROWN, Pose, Sphere, later, made_view, ring, zigzag
from support.fake_pipeline import FakePipeline

import fieldcam
from fieldcam.errors import InputError
from fieldcam.types import Expectation, Flag, Reason, ReasonCode, Status, Verdict
from fieldcam.types.fruitlet_lists import NextStep
from fieldcam.types.results import AnalysisResult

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


def add_loop(
    scan: fieldcam.Scan, pipeline: FakePipeline, pair: Pair, spheres: Sequence[Sphere]
) -> fieldcam.Scan:
    """Add three views without a depth map, in which no missing fruitlet seems to have fallen."""
    for orbit_deg in (0, 35, -35):
        result = made_view("", spheres, Pose(orbit_deg=orbit_deg), has_depth_map=False).result
        pipeline.answer = partial(lambda result, expectation: result, result)
        scan.add(*pair[:2])
    return scan


def scan_twice(pipeline: FakePipeline, pair: Pair, spheres: Sequence[Sphere]) -> fieldcam.Scan:
    """Return the scan of some fruit, four days after one of `ring`."""
    first = add_loop(fieldcam.Scan(pair[2], "2026-05-21"), pipeline, pair, ring())
    return add_loop(fieldcam.Scan(pair[2], "2026-05-25", first), pipeline, pair, spheres)


def list_values(scan: fieldcam.Scan, key: str) -> list[object]:
    return [record[key] for record in scan.to_records()]


@pytest.mark.integration
def test_excluded_fruit_is_included_again_with_all_of_its_views(
    pipeline: FakePipeline, pair: Pair
) -> None:
    scan = scan_twice(pipeline, pair, later(ring()))
    before = scan.to_records()
    scan.exclude(2)
    assert scan.to_records()[1]["diameter_mm"] is None
    assert scan.include(1, before[1]["centers_px"][1]) == before[1]
    assert (scan.to_records(), scan.next_step) == (before, NextStep.CONFIRM)
    scan.confirm()
    assert (scan.to_records(), scan.next_step) == (before, NextStep.DONE)


@pytest.mark.integration
@pytest.mark.parametrize("is_span", [False, True])
def test_undetected_fruit_is_measured_and_gets_its_rate(
    pipeline: FakePipeline, pair: Pair, is_span: bool
) -> None:
    scan = scan_twice(pipeline, pair, later(ring(without=2)))
    (missed,) = made_view("", later(ring())[2:3], Pose()).result.fruitlets
    x, y = missed.center_px
    assert scan.include(0, (x, y)) is None
    pipeline.outline = replace(missed, cluster=None, flags=(Flag.MANUAL,))
    record = scan.include(0, (x - 10, y, x + 10, y) if is_span else (x, y))
    assert record is not None and record["rate_mm_per_day"] == pytest.approx(GROWN / 4)
    assert len(scan.to_records()) == 6


@pytest.mark.integration
@pytest.mark.parametrize(("is_hidden", "fallen"), [(False, 1), (True, 0)])
def test_confirmation_makes_a_missing_fruitlet_fall_unless_it_is_hidden(
    pipeline: FakePipeline, pair: Pair, is_hidden: bool, fallen: int
) -> None:
    scan = scan_twice(pipeline, pair, later(ring(without=2)))
    assert "fallen" not in list_values(scan, "state")
    if is_hidden:
        scan.add_hidden()
        assert scan.next_step.is_move
    scan.confirm()
    assert (list_values(scan, "state").count("fallen"), len(scan.to_records())) == (fallen, 6)


@pytest.mark.integration
@pytest.mark.parametrize("same_cluster", [False, True])
def test_list_unlike_the_last_has_no_rates_until_a_person_links_them(
    pipeline: FakePipeline, pair: Pair, same_cluster: bool
) -> None:
    scan = scan_twice(pipeline, pair, zigzag())
    scan.confirm()
    assert (scan.next_step, list_values(scan, "state").count("fallen")) == (NextStep.CONFIRM, 0)
    assert not any(list_values(scan, "rate_mm_per_day"))
    scan.confirm(same_cluster)
    assert scan.next_step is NextStep.DONE
    assert (len(scan.to_records()) > len(zigzag())) == same_cluster


@pytest.mark.parametrize(
    ("method", "arguments"),
    [
        ("include", (1, (100, 100))),
        ("include", (0, (100,))),
        ("include", (0, None)),
        ("include", (0, (float("nan"), 100))),
        ("exclude", (7,)),
        ("exclude", ("1",)),
        ("add_hidden", (1,)),
        ("confirm", ("yes",)),
    ],
)
def test_bad_statement_leaves_the_scan_unchanged(
    scan: fieldcam.Scan, method: str, arguments: tuple[object, ...]
) -> None:
    before = scan.to_records()
    with pytest.raises(InputError):
        getattr(scan, method)(*arguments)
    assert scan.to_records() == before
