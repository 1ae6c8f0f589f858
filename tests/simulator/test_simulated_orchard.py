"""The simulated orchard is reproducible, geometrically exact and cheap to render."""

import cv2
import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from export.simulator.capture import CALIBRATIONS, draw_shot, expose, make_raw_pair
from export.simulator.materials import tag_image
from export.simulator.meshes import MeshPart, join_meshes
from export.simulator.plan import BlockPlan
from export.simulator.render import CameraView, Renderer
from export.simulator.scene import build_scene
from export.simulator.truth import compute_covisibility, compute_disparity, true_fruitlets
from fieldcam.types import Region
from fieldcam.vision.tags import detect_tags

pytestmark = pytest.mark.integration

CALIBRATION = CALIBRATIONS[0]
WINDOW = Region(560, 380, 880, 700)


@pytest.fixture(scope="module")
def renderer() -> Renderer:
    return posed(seed=41)


@pytest.fixture(scope="module")
def left(renderer: Renderer) -> CameraView:
    return renderer.view(0.0, WINDOW)


def posed(seed: int) -> Renderer:
    plan = BlockPlan.plan(seed, 1).clusters[0]
    scene = build_scene(plan, 0.0)
    shot = draw_shot(plan, scene, 0.0, 0, CALIBRATION)
    return Renderer(scene, shot.pose, CALIBRATION, shot.light)


@given(seed=st.integers(0, 10**6))
def test_equal_seeds_give_equal_blocks(seed: int) -> None:
    assert BlockPlan.plan(seed, 3) == BlockPlan.plan(seed, 3)


@given(seed=st.integers(0, 10**6), day=st.floats(0, 10))
def test_fruitlets_stay_within_field_ranges(seed: int, day: float) -> None:
    for cluster in BlockPlan.plan(seed, 2).clusters:
        assert 3 <= len(cluster.fruitlets) <= 7
        for one in cluster.fruitlets:
            grown_mm = one.diameter_mm(day + 1) - one.diameter_mm(day)
            assert (0.0 if one.persists else -0.21) <= grown_mm <= 1.21 and one.diameter_mm(day) > 2
            assert not (one.persists and np.isfinite(one.falls_on_day))


def test_only_late_growth_separates_persisting_fruitlets() -> None:
    fruitlets = [f for s in range(80) for c in BlockPlan.plan(s, 5).clusters for f in c.fruitlets]
    stay = np.array([f.persists for f in fruitlets])
    early = np.array([f.early_rate_mm_per_day for f in fruitlets])
    late = np.array([f.late_rate_mm_per_day for f in fruitlets])
    assert (late[stay].mean() - late[~stay].mean()) > 4 * late[stay].std()
    assert (early[stay].mean() - early[~stay].mean()) < 2 * early[stay].std()


def test_scenes_stay_within_the_triangle_budget() -> None:
    counts = [
        len(join_meshes(build_scene(BlockPlan.plan(s, 1).clusters[0], 0).meshes).triangles)
        for s in range(6)
    ]
    assert max(counts) <= 300_000


def test_disparity_finds_the_same_surface_in_the_other_image(
    renderer: Renderer, left: CameraView
) -> None:
    d = compute_disparity(renderer, left)
    whole_right = Region(0, WINDOW.y0, CALIBRATION.width_px, WINDOW.y1)
    right = renderer.view(CALIBRATION.baseline_mm, whole_right)
    seen = compute_covisibility(renderer, left, right)
    by_rays = np.zeros_like(seen)
    found = np.isfinite(left.depth_mm)
    by_rays[found] = renderer.is_visible_from(
        renderer.points_mm(left)[found], CALIBRATION.baseline_mm
    )
    assert (seen == by_rays).mean() > 0.999
    inner = cv2.erode((left.fruitlet >= 0).astype(np.uint8), np.ones((5, 5))).astype(bool) & seen
    rows, columns = np.nonzero(inner)
    there = np.round(columns + WINDOW.x0 - d[rows, columns]).astype(int)
    assert len(rows) > 200
    assert (right.fruitlet[rows, there] == left.fruitlet[rows, columns]).mean() > 0.99
    assert np.median(np.abs(right.depth_mm[rows, there] - left.depth_mm[rows, columns])) < 0.3


def test_visible_masks_lie_inside_amodal_masks_and_do_not_overlap(
    renderer: Renderer, left: CameraView
) -> None:
    taken = np.zeros((WINDOW.height, WINDOW.width), int)
    known = true_fruitlets(renderer, left)
    assert known
    for one in known:
        assert not (one.visible.window & ~one.whole.window).sum() > 0.02 * one.whole.area_px
        taken += one.visible.crop_to(WINDOW)
    assert taken.max() == 1


def test_equal_seeds_give_equal_pixels() -> None:
    plan = BlockPlan.plan(5, 1).clusters[0]
    scene = build_scene(plan, 2.0)
    region = Region(600, 400, 680, 480)
    images = []
    for _ in range(2):
        shot = draw_shot(plan, scene, 2.0, 0, CALIBRATION)
        sides = Renderer(scene, shot.pose, CALIBRATION, shot.light)
        views = [sides.view(x, region) for x in (0.0, CALIBRATION.baseline_mm)]
        images.append(expose(shot, views[0], views[1], CALIBRATION))
    assert np.array_equal(images[0][0], images[1][0])
    assert np.array_equal(images[0][1], images[1][1])


def test_captures_of_a_day_have_distinct_times() -> None:
    sides = (np.zeros((4, 6, 3), np.uint8),) * 2
    times = {make_raw_pair(sides, 2, n, view).taken_at for n in range(30) for view in range(10)}
    assert len(times) == 300


def test_printed_tag_decodes_to_its_id() -> None:
    print_u8 = np.pad((tag_image(17) * 255).astype(np.uint8), 40, constant_values=255)
    assert [tag.id for tag in detect_tags(print_u8)] == [17]


def test_scene_contains_every_mesh_part() -> None:
    parts = {
        MeshPart(m.part)
        for s in range(4)
        for m in build_scene(BlockPlan.plan(s, 1).clusters[0], 0).meshes
    }
    assert parts == set(MeshPart)
