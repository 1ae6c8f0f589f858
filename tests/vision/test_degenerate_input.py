"""Empty masks, missing depth and unknown ranges give no figure instead of an exception."""

from dataclasses import replace

import numpy as np
import pytest
from support.factories.evidence import codes, evidence, make_fruitlet, make_tag
from synthetic_fruit import CAMERA, Fruit, draw

from fieldcam.types import Flag, Region
from fieldcam.vision.clustering import (
    NO_POINTS,
    CloudParameters,
    compute_cloud,
    downsample,
    find_inliers,
)
from fieldcam.vision.outline import Observation, build_observations
from fieldcam.vision.search import get_tag_region
from fieldcam.vision.sizing import size_by_paper, size_fruitlet
from fieldcam.vision.tags import detect_other_family, find_in_right, predict_right_region
from fieldcam.vision.verdict import find_uncertain_spots

POSELESS_TAG = replace(make_tag(), translation_mm=None)


@pytest.fixture(scope="module")
def observed() -> Observation:
    scene = draw([Fruit((0.0, 0.0, 440.0), 12.0)])
    cloud = compute_cloud(scene.instances[0].visible, scene.window, CAMERA)
    return build_observations(scene.instances, [cloud], scene.window, CAMERA)[0]


def test_empty_mask_has_a_bad_outline(observed: Observation) -> None:
    instance = observed.instance
    logits = np.full_like(instance.visible_logits, -6)
    mask = replace(instance.visible, window=logits > 0)
    empty = replace(observed, instance=replace(instance, visible=mask, visible_logits=logits))
    for sized in (size_fruitlet(empty), size_by_paper(empty)):
        assert (sized.diameter_mm, sized.flags) == (None, (Flag.BAD_OUTLINE,))


def test_papers_method_gives_no_size_without_depth(observed: Observation) -> None:
    sized = size_by_paper(replace(observed, known=np.zeros_like(observed.known)))
    assert (sized.diameter_mm, sized.flags) == (None, (Flag.NO_DEPTH,))


def test_network_without_amodal_masks_can_size_visible_fruit(observed: Observation) -> None:
    plain = replace(observed, instance=replace(observed.instance, whole_logits=None))
    assert size_fruitlet(plain).diameter_mm == pytest.approx(12.0, abs=0.1)


def test_scattered_or_missing_points_are_no_surface() -> None:
    scattered = np.random.default_rng(0).uniform(300, 600, (100, 3)).astype(np.float32)
    assert find_inliers(scattered, CloudParameters()) is None
    assert downsample(NO_POINTS, 1.0).shape == (0, 3)


def test_tag_without_a_pose_is_searched_for_everywhere() -> None:
    whole, blank = Region.whole(*CAMERA.size_px), np.zeros((60, 80), np.uint8)
    assert get_tag_region(POSELESS_TAG, CAMERA, *CAMERA.size_px) == whole
    assert predict_right_region(POSELESS_TAG, CAMERA, whole) is None
    assert (
        find_in_right(lambda *_, **__: (POSELESS_TAG,), blank, POSELESS_TAG, CAMERA) == POSELESS_TAG
    )


def test_tiny_image_has_no_tag_of_another_family() -> None:
    assert detect_other_family(np.zeros((2, 2), np.uint8)) == ""


def test_without_any_range_all_fruit_may_belong_to_the_cluster() -> None:
    blind = replace(make_fruitlet(flags=(Flag.NO_DEPTH,)), range_mm=None)
    far = make_fruitlet((1400.0, 20.0), (Flag.NO_DEPTH,), in_target=False)
    found = evidence(fruitlets=(blind, far), right_tag=None)
    found = replace(found, tag=POSELESS_TAG)
    assert far.center_px in find_uncertain_spots(found)
    assert "no_depth" in codes(found) and "cut_by_border" not in codes(found)
