"""The passes and views that are chosen from the tags in a phone's previews."""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from fieldcam.types import ReasonCode, TagPose
from fieldcam.types.aiming import PreviewResult
from fieldcam.vision.monocular.view_selection import (
    MAX_VIEWS,
    REMEDIES,
    ViewSelection,
    estimate_attitudes,
    find_passes,
    guess_camera,
)

CAMERA = guess_camera((1920, 1080))


def circle(reach_deg: float = 45, count: int = 56) -> Rotation:
    along = np.linspace(0, 2 * np.pi, count)
    turns = np.column_stack([0.6 * np.cos(along), np.sin(along)])
    return Rotation.from_euler("xy", reach_deg * turns, degrees=True)


def make_tag(attitude: Rotation, tag_id: int = 8, range_mm: float = 250) -> TagPose:
    rotation = tuple((a, b, c) for a, b, c in attitude.as_matrix().tolist())
    return TagPose(tag_id, (0, 0), (), (0, 0, range_mm), rotation, 0.0)


def film(attitudes: Rotation, tag_id: int = 8, range_mm: float = 250) -> list[TagPose | None]:
    return [make_tag(attitudes[k], tag_id, range_mm) for k in range(len(attitudes))]


def find(tags: Sequence[TagPose | None]) -> list[ViewSelection]:
    seen = [PreviewResult(() if tag is None else (tag,), CAMERA) for tag in tags]
    return find_passes([k / 8 for k in range(len(tags))], seen)


def test_views_are_spread_over_the_whole_loop() -> None:
    (found,) = find(film(circle()))
    views = sorted(found.attitudes_deg)
    assert (found.tag_id, found.flaw, len(views)) == (8, None, MAX_VIEWS)
    assert np.diff([*views, views[0] + 56]).max() <= 9


def test_long_video_has_a_pass_for_each_cluster_and_none_for_a_tag_that_was_passed_by() -> None:
    walk: list[TagPose | None] = [None] * 50
    tags = [*film(circle(), 8), *walk, *film(circle(count=3), 30), *walk, *film(circle(), 9)]
    assert [each.tag_id for each in find(tags)] == [8, 9]


def test_neighbor_that_shows_while_the_tag_is_hidden_gets_a_reason_and_no_view() -> None:
    tags = film(circle())
    tags[20:30] = film(circle(), 9)[20:30]
    found, neighbor = find(tags)
    assert found.tag_id == 8 and not set(found.attitudes_deg) & set(range(20, 30))
    assert neighbor == ViewSelection(9, {}, ReasonCode.SEVERAL_TAGS)


@pytest.mark.parametrize("afterward", [0, 1, 2, 7])
@pytest.mark.parametrize("has_gaps", [False, True])
def test_glimpses_of_the_previous_tag_take_nothing_from_a_loop(
    afterward: int, has_gaps: bool
) -> None:
    first, second = film(circle(count=80), 8), film(circle(count=80), 9)
    second[25], second[60] = first[20], first[60]
    if has_gaps:
        second[10:20] = second[40:50] = [None] * 10
    eight, nine = find([*first, *[None] * 8, *second, *first[:afterward]])
    assert (eight.tag_id, nine.tag_id, len(nine.attitudes_deg)) == (8, 9, MAX_VIEWS)
    assert max(eight.attitudes_deg) < 80 and min(nine.attitudes_deg) >= 88


@pytest.mark.parametrize("counts", [(80, 12), (12, 80), (12, 12)])
def test_short_loop_beside_another_keeps_its_pass(counts: tuple[int, int]) -> None:
    tags = [*film(circle(count=counts[0]), 8), *film(circle(count=counts[1]), 9)]
    assert [(each.tag_id, each.flaw) for each in find(tags)] == [(8, None), (9, None)]


@pytest.mark.parametrize(("aside_mm", "tag_ids"), [(45, [9, 8]), (120, [9])])
def test_second_tag_near_the_middle_gets_a_reason(aside_mm: float, tag_ids: list[int]) -> None:
    seen = []
    for tag in filter(None, film(circle(), 9)):
        beside = replace(tag, id=8, translation_mm=(aside_mm, 0, 250))
        seen.append(PreviewResult((tag, beside), CAMERA))
    assert [each.tag_id for each in find_passes([k / 8 for k in range(56)], seen)] == tag_ids


def test_approach_to_the_cluster_gives_no_views() -> None:
    (found,) = find([*film(circle(60, 10), range_mm=400), *film(circle())])
    assert min(found.attitudes_deg) >= 10


@pytest.mark.parametrize(
    ("tags", "flaw"),
    [
        (film(circle(8)), ReasonCode.TOO_LITTLE_MOVEMENT),
        (film(circle(), range_mm=1500), ReasonCode.TOO_FAR),
        ([*film(circle(2)), *film(circle(count=20), range_mm=120)], ReasonCode.ZOOMED),
    ],
)
def test_unusable_pass_has_a_reason_and_no_views(
    tags: list[TagPose | None], flaw: ReasonCode
) -> None:
    assert find(tags) == [ViewSelection(8, {}, flaw)]


def test_message_for_a_loop_that_lost_its_tag_names_the_tag() -> None:
    (found,) = find([*film(circle(30))[:7], *[None] * 49])
    assert found.flaw is not None and "tag" in REMEDIES[found.flaw]


def test_attitudes_survive_a_twisting_card_a_flipped_pose_and_a_gap() -> None:
    true = circle()
    twists = Rotation.from_euler("y", 20 * np.sin(1.3 * np.arange(56))[:, None], degrees=True)
    tags = film(true * twists)
    tags[14] = make_tag(true[14].inv())
    tags[30:34] = [None] * 4
    errors_deg = np.degrees((estimate_attitudes(tags) * true.inv()).magnitude())
    assert errors_deg[3:-3].max() < 10 and np.median(errors_deg) < 3


@pytest.mark.parametrize(
    ("attitudes", "count"), [(Rotation.concatenate([circle()] * 2), 2), (circle(count=112), 1)]
)
def test_stay_is_split_at_a_cut_only_if_the_loop_begins_again(
    attitudes: Rotation, count: int
) -> None:
    seen = [PreviewResult((tag,), CAMERA) for tag in film(attitudes) if tag]
    times_s = [k / 8 for k in range(112)]
    scenes = np.random.default_rng(0).normal(size=(2, 100))
    assert len(find_passes(times_s, seen, scenes.repeat(56, axis=0))) == count
    assert len(find_passes(times_s, seen, scenes[:1].repeat(112, axis=0))) == 1


def test_two_loops_of_one_tag_part_at_the_cut_and_not_where_the_tag_was_hidden() -> None:
    tags = [*film(circle()), *film(circle())]
    tags[34:44] = [None] * 10
    steps = np.random.default_rng(0).normal(size=(len(tags), 500))
    thumbnails = steps.copy()
    for k in (*range(1, 56), *range(57, len(tags))):
        thumbnails[k] = 0.9 * thumbnails[k - 1] + 0.44 * steps[k]
    seen = [PreviewResult(() if tag is None else (tag,), CAMERA) for tag in tags]
    found = find_passes([k / 8 for k in range(len(tags))], seen, thumbnails)
    assert [each.segment for each in found] == [range(56), range(56, 112)]
