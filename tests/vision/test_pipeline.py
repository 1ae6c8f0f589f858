"""The whole pipeline on synthetic scenes, with perfect stand-ins for the networks."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import partial

import numpy as np
import pytest
from ramp_network import RampNetwork
from support.factories.evidence import make_tag
from synthetic_fruit import CAMERA, Fruit, SyntheticScene, draw

from fieldcam.errors import CalibrationError, InputError, PairMismatchError
from fieldcam.types import (
    UNTAGGED_ID,
    AnalysisResult,
    Calibration,
    DisparityWindow,
    Expectation,
    Flag,
    FloatMap,
    ImageU8,
    Matcher,
    Method,
    ReasonCode,
    Region,
    Settings,
    Status,
    StereoPair,
    TagPose,
    Verdict,
)
from fieldcam.types.results import SpanPx
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.search import compute_search_radius_px, get_center_region, get_tag_region
from fieldcam.vision.segmentation import Detections
from fieldcam.vision.stages import Parameters
from fieldcam.vision.stereo import RaftMatcher, match_region

tag_pose = partial(make_tag, camera=CAMERA)
NEAR = [
    Fruit((45.0, 0.0, 440.0), 9.0, 1.1),
    Fruit((60.0, 14.0, 446.0), 11.0, 1.05),
    Fruit((62.0, -13.0, 437.0), 8.0, 1.1, (1.0, 0.3, 0.2)),
    Fruit((44.0, 20.0, 450.0), 10.0),
]
FAR = [Fruit((-75.0, -60.0, 470.0), 9.0), Fruit((-66.0, -50.0, 480.0), 10.0)]
STAGES = {
    "tags",
    "segmentation",
    "stereo",
    "clouds",
    "clustering",
    "sizing",
    "spurs",
    "judge",
    "total",
}


@dataclass
class FakeTagDetector:
    """A detector that returns the given tags, shifted by their disparity in the right image."""

    tags: Sequence[TagPose]

    def __call__(
        self,
        image: ImageU8,
        calibration: Calibration | None = None,
        tag_size_mm: float = 27.95,
        hint: object = None,
    ) -> tuple[TagPose, ...]:
        if calibration is not None:
            return tuple(self.tags)
        # The right image is searched in crops.
        x0, y0 = origin(image)
        return tuple(_shifted(t, x0, y0) for t in self.tags)


def _shifted(tag: TagPose, x0: int, y0: int) -> TagPose:
    assert tag.range_mm is not None
    dx, dy = CAMERA.disparity_px(tag.range_mm) + x0, y0
    corners = tuple((x - dx, y - dy) for x, y in tag.corners_px)
    u, v = tag.center_px
    return replace(tag, center_px=(u - dx, v - dy), corners_px=corners, translation_mm=None)


@dataclass
class FakeSegmenter:
    """A segmenter that returns the synthetic masks and records the requested regions."""

    drawn: SyntheticScene
    regions: list[Region] = field(default_factory=list)

    def segment(self, image: ImageU8, region: Region, px_per_mm: float) -> Detections:
        self.regions.append(region)
        inside = []
        for instance in self.drawn.instances:
            box = instance.visible.region
            if region.x0 <= box.x0 < region.x1 and region.y0 <= box.y0:
                inside.append(instance)
        return Detections(tuple(inside), ((12.0, 34.5),))

    def outline_at(self, image: ImageU8, point_px: tuple[float, float], px_per_mm: float) -> None:
        return None


@dataclass
class FakeMatcher:
    """A matcher that looks up the residual disparity from the crops' encoded columns."""

    truth: FloatMap
    search_px: float = 64.0
    scale: float = 1.0
    offsets: list[int] = field(default_factory=list)

    def with_search_range(self, search_px: float) -> FakeMatcher:
        return FakeMatcher(self.truth, search_px, self.scale, self.offsets)

    def match(self, left: ImageU8, right: ImageU8) -> FloatMap:
        x0, y0 = origin(left)
        # The last column is never border padding.
        offset = origin(left[:, -1:])[0] - origin(right[:, -1:])[0]
        self.offsets.append(offset)
        height, width = left.shape[:2]
        region = Region(x0, y0, x0 + width, y0 + height)
        residual = self.truth[region.slices] - offset
        return np.where(np.abs(residual) <= self.search_px, residual, np.nan).astype(np.float32)


def coordinate_pair() -> StereoPair:
    """Return a pair in which every pixel encodes its coordinates."""
    rows, columns = np.mgrid[0 : CAMERA.height_px, 0 : CAMERA.width_px]
    high = (columns >> 8) + (rows >> 8 << 4)
    image = np.stack([columns & 255, rows & 255, high], axis=-1).astype(np.uint8)
    return StereoPair(image, image.copy())


def origin(crop: ImageU8) -> tuple[int, int]:
    """Return the column and row at which a crop of such an image starts."""
    column, row, high = (int(v) for v in crop[0, 0])
    return column + ((high & 15) << 8), row + (high >> 4 << 8)


def analyze_scene(
    fruits: Sequence[Fruit],
    tags: Sequence[TagPose] = (tag_pose(),),
    expectation: Expectation | None = None,
    settings: Settings | None = None,
) -> AnalysisResult:
    pipeline, _ = opened(draw(fruits), tags)
    return pipeline.analyze(coordinate_pair(), CAMERA, expectation, settings)


def opened(
    drawn: SyntheticScene, tags: Sequence[TagPose] = (tag_pose(),)
) -> tuple[Pipeline, FakeMatcher]:
    matcher = FakeMatcher(drawn.window.disparity_px)
    matchers = dict.fromkeys(Matcher, matcher)
    read = FakeTagDetector(tags)
    return Pipeline(FakeSegmenter(drawn), matchers, {"stereo": "ab"}, read_tags=read), matcher


def test_cluster_next_to_the_tag_is_found_and_sized() -> None:
    result = analyze_scene(NEAR + FAR, expectation=Expectation(17, 4))
    assert result.tag is not None
    assert [f.in_target for f in result.fruitlets] == [True] * 4 + [False] * 2
    for fruitlet, truth in zip(result.fruitlets, NEAR + FAR, strict=True):
        assert fruitlet.diameter_mm == pytest.approx(truth.diameter_mm, abs=0.15)
        assert fruitlet.flags == ()
        assert fruitlet.centroid_mm is not None
        assert np.linalg.norm(np.array(fruitlet.centroid_mm) - truth.center_mm) < 6
        assert len(fruitlet.cloud_mm) > 20
    assert {f.cluster for f in result.target} != {f.cluster for f in result.fruitlets[4:]}


def test_result_records_its_provenance() -> None:
    result = analyze_scene(NEAR)
    assert set(result.timing_ms) == STAGES
    parts = sum(v for k, v in result.timing_ms.items() if k != "total")
    assert parts <= result.timing_ms["total"]
    assert result.models == {"stereo": "ab"}
    assert result.software_version


@pytest.mark.parametrize("offset_mm", [(0, -100), (0, 80), (80, 0), (-80, 0)])
def test_cluster_is_found_above_below_and_beside_its_tag(offset_mm: tuple[int, int]) -> None:
    (fruitlet,) = analyze_scene([Fruit((*offset_mm, 440.0), 9.0)]).target
    assert fruitlet.diameter_mm == pytest.approx(9.0, abs=0.15)


@pytest.mark.parametrize("tag_y_mm", [-25.0, -45.0])
def test_cluster_below_its_whole_card_is_searched_whole(tag_y_mm: float) -> None:
    offsets_mm = (0, 70), (-20, 85), (18, 100), (0, 116)
    fruits = [Fruit((x_mm, tag_y_mm + y_mm, 440.0), 9.0) for x_mm, y_mm in offsets_mm]
    result = analyze_scene(fruits, [tag_pose(0.0, tag_y_mm)])
    assert sum(fruitlet.diameter_mm is not None for fruitlet in result.fruitlets) == len(fruits)


def test_cluster_above_its_card_wins_over_a_stray_and_a_cluster_below() -> None:
    above = [Fruit((x, -75.0, 440.0), 8.0) for x in (-30.0, -15.0, 0.0)]
    below = [Fruit((x, 65.0, 440.0), 8.0) for x in (-12.0, 12.0)]
    result = analyze_scene([*above, Fruit((48.0, -20.0, 440.0), 8.0), *below])
    assert [each.in_target for each in result.fruitlets] == [True] * 3 + [False] * 3


def test_the_region_is_clipped_to_the_image() -> None:
    corner = get_tag_region(tag_pose(-150.0, -110.0), CAMERA, 1440, 1080)
    assert (corner.x0, corner.y0) == (0, 0)


def test_stereo_runs_only_around_the_detections() -> None:
    window, searched = analyze_scene(NEAR).window, get_tag_region(tag_pose(), CAMERA, 1440, 1080)
    assert window is not None
    assert window.region.width * window.region.height < 0.3 * searched.width * searched.height


@pytest.mark.parametrize("range_mm", [350.0, 441.0, 900.0])
def test_raft_input_size_is_independent_of_range(range_mm: float) -> None:
    region = get_tag_region(tag_pose(z_mm=range_mm), CAMERA, 1440, 1080)
    region = replace(region, y0=region.y1 - region.width)
    network = RampNetwork(slope=0.0, base=0.0)
    matcher = RaftMatcher(network, network_search_px=32, multiple=16)
    match_region(
        coordinate_pair(),
        region,
        0,
        matcher.with_search_range(compute_search_radius_px(range_mm, CAMERA)),
    )
    assert network.shapes == [(1, 3, 352, 352)]


def test_the_tags_range_gives_the_offset() -> None:
    pipeline, matcher = opened(draw(NEAR))
    pipeline.analyze(coordinate_pair(), CAMERA)
    assert matcher.offsets == [round(CAMERA.disparity_px(440.0))]


def test_missing_tag_reports_fruitlets_and_requests_a_retake() -> None:
    result = analyze_scene(NEAR, tags=())
    assert len(result.fruitlets) == 4
    assert result.target == ()
    assert result.verdict.status is Status.RETAKE
    assert ReasonCode.NO_TAG in {r.code for r in result.verdict.reasons}
    assert all(f.diameter_mm is not None for f in result.fruitlets)


@pytest.mark.parametrize("is_followed", [False, True])
def test_neighbor_does_not_claim_a_cluster_that_the_live_preview_followed(
    is_followed: bool,
) -> None:
    result = analyze_scene(NEAR, expectation=Expectation(18, is_followed=is_followed))
    assert (result.tag is None) == is_followed


@pytest.mark.parametrize("is_followed", [False, True])
def test_other_tag_families_are_sought_only_if_the_tag_was_never_read(
    is_followed: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("fieldcam.vision.pipeline.detect_other_family", lambda _: "tag25h9")
    result = analyze_scene(NEAR, tags=[], expectation=Expectation(18, is_followed=is_followed))
    assert any("tag25h9" in each.text for each in result.verdict.reasons) != is_followed


def test_untagged_mode_targets_the_central_cluster() -> None:
    """The cluster's range is used in place of the tag's."""
    pipeline, matcher = opened(draw(NEAR + FAR))
    result = pipeline.analyze(coordinate_pair(), CAMERA, Expectation(UNTAGGED_ID))
    assert result.tag is None and result.tags_seen == ()
    assert result.verdict.status is Status.ACCEPT
    sizes = [f.diameter_mm for f in result.target]
    assert sizes == [pytest.approx(truth.diameter_mm, abs=0.15) for truth in NEAR]
    _, closer = matcher.offsets
    assert closer == pytest.approx(CAMERA.disparity_px(440.0), abs=8)


@pytest.mark.parametrize(
    ("fruits", "code"),
    [
        ([], ReasonCode.NO_FRUITLETS),
        ([Fruit((0.0, 0.0, 270.0), 9.0), Fruit((12.0, 4.0, 271.0), 9.0)], ReasonCode.TOO_NEAR),
    ],
)
def test_untagged_cluster_must_be_present_and_in_range(
    fruits: list[Fruit], code: ReasonCode
) -> None:
    verdict = analyze_scene(fruits, expectation=Expectation(UNTAGGED_ID)).verdict
    assert verdict.status is Status.RETAKE
    assert [reason.code for reason in verdict.reasons] == [code]


@pytest.mark.parametrize("settings", [Settings(whole_image=True), Settings(method=Method.PAPER)])
def test_whole_image_modes_search_the_whole_image(settings: Settings) -> None:
    result = analyze_scene(NEAR + FAR, settings=settings)
    assert result.window is not None
    assert result.window.region == Region(0, 0, 1440, 1080)
    assert len(result.target) == 4


def test_paper_method_reproduces_the_published_bias() -> None:
    result = analyze_scene(NEAR, settings=Settings(method=Method.PAPER))
    errors = [
        f.diameter_mm - t.diameter_mm
        for f, t in zip(result.fruitlets, NEAR, strict=True)
        if f.diameter_mm is not None
    ]
    assert len(errors) == 4
    assert -0.45 < np.mean(errors) < -0.1


def test_a_fruitlet_outside_the_searched_window_has_no_range_and_no_cluster() -> None:
    behind = Fruit((20.0, 30.0, 700.0), 20.0)
    pipeline, _ = opened(draw([*NEAR, behind], wall_mm=900.0))
    *_, last = pipeline.analyze(coordinate_pair(), CAMERA).fruitlets
    assert last.range_mm is None
    assert last.cluster is None
    assert last.centroid_mm is None
    assert last.diameter_mm is None
    assert Flag.NO_DEPTH in last.flags


@pytest.mark.parametrize(
    ("status", "sizes_mm"), [(Status.CONFIRM, [9.0] * 3), (Status.RETAKE, [9.0, None])]
)
def test_search_expands_if_the_region_cuts_the_cluster(
    monkeypatch: pytest.MonkeyPatch, status: Status, sizes_mm: list[float | None]
) -> None:
    monkeypatch.setattr("fieldcam.vision.pipeline.judge", lambda *_: Verdict(status))
    fruits = [Fruit((x, y, 440.0), 9.0) for x, y in ((75.0, 0.0), (91.0, 14.0), (105.0, -5.0))]
    assert [each.diameter_mm for each in analyze_scene(fruits).target] == pytest.approx(
        sizes_mm, abs=0.2
    )


@pytest.mark.parametrize(("cluster_x_mm", "passes"), [(52.0, 1), (-70.0, 2)])
def test_later_view_is_searched_around_its_cluster_and_else_around_the_tag(
    cluster_x_mm: float, passes: int
) -> None:
    drawn = draw(NEAR)
    (pipeline, _), segmenter = opened(drawn), FakeSegmenter(drawn)
    pipeline.stages = replace(pipeline.stages, segmenter=segmenter)
    expectation = Expectation(17, cluster_mm=(cluster_x_mm, 0.0, 0.0))
    assert len(pipeline.analyze(coordinate_pair(), CAMERA, expectation).target) == 4
    (known, *retried), usual = segmenter.regions, get_tag_region(tag_pose(), CAMERA, 1440, 1080)
    assert known.width * known.height < 0.5 * usual.width * usual.height
    assert retried == [usual] * (passes - 1)


@pytest.mark.parametrize(("last_range_mm", "passes"), [(420.0, 1), (300.0, 2)])
def test_view_without_its_tag_is_searched_at_the_last_place_and_else_widely(
    last_range_mm: float, passes: int
) -> None:
    drawn = draw(NEAR)
    (pipeline, _), segmenter = opened(drawn), FakeSegmenter(drawn)
    pipeline.stages = replace(pipeline.stages, segmenter=segmenter, read_tags=FakeTagDetector(()))
    expectation = Expectation(17, is_followed=True, place_mm=(40.0, 0.0, last_range_mm))
    result = pipeline.analyze(coordinate_pair(), CAMERA, expectation)
    sizes_mm = [fruitlet.diameter_mm for fruitlet in result.fruitlets]
    assert sizes_mm == pytest.approx([fruit.diameter_mm for fruit in NEAR], abs=0.2)
    usual = get_center_region(CAMERA, 1440, 1080)
    assert [region == usual for region in segmenter.regions] == [False, True][:passes]


def test_expected_tag_is_chosen_among_several() -> None:
    other = tag_pose(-70.0, -55.0, 470.0, tag_id=23)
    result = analyze_scene(NEAR + FAR, tags=(tag_pose(), other), expectation=Expectation(23))
    assert result.tag is not None
    assert result.tag.id == 23
    assert result.tags_seen == (17, 23)
    assert result.faint_px == ((12.0, 34.5),)
    assert [f.in_target for f in result.fruitlets][-2:] == [True, True]


def test_empty_capture_has_a_verdict() -> None:
    result = analyze_scene([])
    assert result.fruitlets == ()
    assert result.verdict.status is Status.RETAKE
    assert isinstance(result.window, DisparityWindow)


@pytest.mark.parametrize(("width_sd", "in_target"), [(None, 4), (0.05, 4), (0.15, 3)])
def test_detection_without_a_reliable_outline_joins_no_cluster(
    width_sd: float | None, in_target: int
) -> None:
    drawn = draw(NEAR)
    first, *others = drawn.instances
    pipeline, _ = opened(replace(drawn, instances=(replace(first, width_sd=width_sd), *others)))
    pipeline.stages = replace(pipeline.stages, parameters=Parameters(max_width_sd=0.1))
    result = pipeline.analyze(coordinate_pair(), CAMERA)
    assert sum(each.in_target for each in result.fruitlets) == in_target
    assert len(result.unsure_px) == len(NEAR) - in_target


def test_faint_detection_is_sized_but_joins_the_cluster_only_when_pointed_at() -> None:
    drawn = draw(NEAR)
    first, *others = drawn.instances
    pipeline, _ = opened(replace(drawn, instances=(replace(first, is_detected=False), *others)))
    result = pipeline.analyze(coordinate_pair(), CAMERA)
    faint = result.fruitlets[0]
    assert faint.diameter_mm is not None and not faint.in_target
    assert result.unsure_px == (faint.center_px,)
    added = pipeline.measure_at(coordinate_pair(), result, faint.center_px)
    assert added is not None and (added.in_target, added.diameter_mm) == (True, faint.diameter_mm)


@pytest.mark.parametrize("size_px", [(720, 540), (2880, 2160), (1080, 1440), (1440, 1079)])
def test_calibration_for_another_image_size_is_rejected(size_px: tuple[int, int]) -> None:
    pipeline, _ = opened(draw([]))
    with pytest.raises(PairMismatchError):
        pipeline.analyze(
            coordinate_pair(), replace(CAMERA, width_px=size_px[0], height_px=size_px[1])
        )


def test_right_image_of_another_size_is_rejected() -> None:
    pipeline, pair = opened(draw([]))[0], coordinate_pair()
    with pytest.raises(PairMismatchError):
        pipeline.analyze(replace(pair, right=pair.right[:-8]), CAMERA)


@pytest.mark.parametrize(
    "calibration",
    [
        replace(CAMERA, baseline_mm=-60.0),
        replace(CAMERA, focal_px=0.0),
        replace(CAMERA, cx_px=float("nan")),
    ],
)
def test_impossible_calibration_is_rejected(calibration: Calibration) -> None:
    pipeline, _ = opened(draw([]))
    with pytest.raises(CalibrationError):
        pipeline.analyze(coordinate_pair(), calibration)


def test_pair_from_another_camera_is_not_accepted() -> None:
    pipeline, _ = opened(draw(NEAR))
    result = pipeline.analyze(replace(coordinate_pair(), other_camera=True), CAMERA)
    assert [reason.code for reason in result.verdict.reasons] == [ReasonCode.OTHER_CAMERA]


def get_edges(fruit: Fruit) -> SpanPx:
    """Return the image positions at which two rays touch the top and bottom of a sphere."""
    center, radius = np.array(fruit.center_mm), fruit.diameter_mm / 2
    across = np.cross(center, (1, 0, 0))
    across *= radius / np.linalg.norm(across) / np.sqrt(1 - radius**2 / (center @ center))
    x1, y1, x2, y2 = CAMERA.project(np.array([center - across, center + across])).ravel().tolist()
    return x1, y1, x2, y2


@pytest.mark.parametrize("center_mm", [(20.0, -40.0, 430.0), (140.0, 110.0, 470.0)])
@pytest.mark.parametrize("diameter_mm", [5.0, 14.0])
def test_span_measures_a_missed_fruitlet_anywhere_in_the_image(
    center_mm: tuple[float, float, float], diameter_mm: float
) -> None:
    missed = Fruit(center_mm, diameter_mm)
    drawn, pair = draw([*NEAR, missed]), coordinate_pair()
    pipeline, _ = opened(replace(drawn, instances=drawn.instances[: len(NEAR)]))
    plain = pipeline.analyze(pair, CAMERA)
    spanned = pipeline.analyze(pair, CAMERA, manual_px=[get_edges(missed)])
    assert (len(plain.target), len(spanned.target)) == (4, 5)
    for found in (spanned.target[-1], pipeline.measure_at(pair, plain, get_edges(missed))):
        assert found is not None and found.in_target and found.flags == (Flag.MANUAL,)
        assert found.diameter_mm == pytest.approx(diameter_mm, abs=0.03)
        assert 0.2 < (found.sd_mm or 0) < 0.4


def test_span_replaces_the_outline_at_its_center() -> None:
    pipeline, _ = opened(draw(NEAR))
    narrower = get_edges(replace(NEAR[3], diameter_mm=8.0))
    result = pipeline.analyze(coordinate_pair(), CAMERA, manual_px=[narrower, narrower])
    assert [each.id for each in result.target] == [0, 1, 2, 3]
    assert result.target[3].diameter_mm == pytest.approx(8.0, abs=0.05)


@pytest.mark.parametrize(
    "span_px",
    [(700, 500, 1500, 500), (-1, 500, 30, 500), (700, 500, 703, 500), (300, 200, 330, 200)],
    ids=["right of the image", "left of the image", "too short", "no depth"],
)
def test_unusable_span_is_an_input_error(span_px: SpanPx) -> None:
    pipeline, _ = opened(draw(NEAR, wall_mm=900.0))
    with pytest.raises(InputError):
        pipeline.analyze(coordinate_pair(), CAMERA, manual_px=[span_px])


@pytest.mark.parametrize("quarters", range(4))
def test_search_reaches_beyond_the_top_of_the_card_however_the_camera_is_held(
    quarters: int,
) -> None:
    corners_px = np.roll([(700, 560), (740, 560), (740, 520), (700, 520)], -quarters, axis=0)
    tag = TagPose(1, (720.0, 540.0), tuple(map(tuple, corners_px)), (0.0, 0.0, 600.0), None, 50.0)
    region = get_tag_region(tag, Calibration(1440, 1080, 1717.0, 720.0, 540.0, 60.0), 1440, 1080)
    up_left_down_right = 540 - region.y0, 720 - region.x0, region.y1 - 540, region.x1 - 720
    assert np.argmax(up_left_down_right) == quarters
