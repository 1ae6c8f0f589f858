"""Sketches show the orchard's ground truth at the same positions as rendered images."""

import numpy as np
import pytest
from support.sketched_captures import ClusterSketch, SketchedVisit, sketch_visits

from export.simulator.capture import compute_camera_pose, draw_shot, get_calibration
from export.simulator.plan import BlockPlan
from export.simulator.scene import build_scene, lay_out_cluster
from fieldcam.types.serialization import load_result
from fieldcam.vision.tags import detect_tags

BLOCK = BlockPlan.plan(seed=3, clusters=5)


def drawn(cluster: int, *days: int) -> list[ClusterSketch]:
    tag_id = BLOCK.clusters[cluster].tag_id
    return list(sketch_visits(BLOCK, cluster, [SketchedVisit(day, tag_id) for day in days]))


def test_sketched_cluster_matches_the_rendered_one() -> None:
    plan = BLOCK.clusters[0]
    hung, scene = lay_out_cluster(plan, 4), build_scene(plan, 4)
    own = [each for each in scene.fruitlets if each.in_target]
    assert [each.id for each in hung.fruitlets] == [each.id for each in own]
    for one, other in zip(hung.fruitlets, own, strict=True):
        np.testing.assert_array_equal(one.center_mm, other.center_mm)
    np.testing.assert_array_equal(hung.tag_center_mm, scene.tag_center_mm)
    camera = get_calibration(BLOCK)
    shot = draw_shot(plan, scene, 4, 0, camera)
    pose = compute_camera_pose(plan, hung.tag_center_mm, 4, 0, camera)
    np.testing.assert_array_equal(pose.translation_mm, shot.pose.translation_mm)


def test_sizes_are_the_truth_plus_camera_error() -> None:
    off, stated = [], []
    for cluster in range(5):
        (sketch,) = drawn(cluster, 4)
        for seen, fruit in zip(load_result(sketch.content).fruitlets, sketch.fruit, strict=True):
            if seen.diameter_mm is not None and seen.sd_mm is not None:
                off.append(seen.diameter_mm - fruit.diameter_mm(4))
                stated.append(seen.sd_mm)
    assert len(off) > 10
    assert 0.3 < np.std(np.array(off) / stated) < 2.0


def test_fallen_fruitlets_are_not_sketched() -> None:
    before, after = drawn(4, 0, 11)
    assert len(after.fruit) < len(before.fruit)


@pytest.mark.parametrize("side", ["left", "right"])
def test_tag_is_detected_at_its_reported_position(side: str) -> None:
    (sketch,) = drawn(1, 0)
    result = load_result(sketch.content)
    assert result.tag is not None
    (tag,) = detect_tags(getattr(sketch.raw, side), result.calibration)
    assert tag.id == BLOCK.clusters[1].tag_id
    if side == "left":
        np.testing.assert_allclose(tag.center_px, result.tag.center_px, atol=1.0)
        np.testing.assert_allclose(np.array(tag.rotation), np.array(result.tag.rotation), atol=0.35)
