"""The renderer knows which meshes hide a tag."""

from dataclasses import replace

import numpy as np
import pytest

from export.simulator import BlockPlan
from export.simulator.capture import draw_shot, get_calibration
from export.simulator.meshes import make_leaf
from export.simulator.render import find_tag_occluders
from export.simulator.scene import Scene, build_scene
from fieldcam.types import TAG_SIZE_MM


def occlude_tag(scene: Scene, fraction: float) -> Scene:
    """Add a leaf that occludes the upper `fraction` of the tag."""
    length_mm = 3.0 * TAG_SIZE_MM
    width_mm = 1.5 * TAG_SIZE_MM
    leaf = make_leaf(length_mm, width_mm, 0.15, 0.1, 0.0, scene.style.leaf)
    lower_edge_mm = (fraction - 0.5) * TAG_SIZE_MM
    foot_mm = np.array([-length_mm / 2, lower_edge_mm - 0.45 * width_mm, -6.0], np.float32)
    # The operator looks along the tag's z axis, and the leaf bends along its own -z.
    facing = np.diag([1.0, -1.0, -1.0]).astype(np.float32)
    on_tag = leaf.transform(facing, foot_mm)
    covering = on_tag.transform(scene.tag_rotation, scene.tag_center_mm)
    return replace(scene, meshes=(*scene.meshes, covering))


@pytest.mark.integration
@pytest.mark.parametrize("fraction", [0.2, 1.0])
def test_simulated_leaf_occludes_the_tag_in_both_images(fraction: float) -> None:
    block = BlockPlan.plan(6_000_090, 1)
    plan, camera = block.clusters[0], get_calibration(block)
    covered = occlude_tag(build_scene(plan, 0.0), fraction)
    shot = draw_shot(plan, covered, 0.0, 0, camera)
    leaf = len(covered.meshes) - 1
    for camera_x_mm in (0.0, camera.baseline_mm):
        hiding = find_tag_occluders(covered, shot.pose, (camera_x_mm,))
        assert leaf in hiding
