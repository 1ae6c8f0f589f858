"""The orchard changes enough between days for the paper's method to score as published."""

import itertools
from dataclasses import replace

import numpy as np
import pytest
from support.paper_association import Points, associate

PUBLISHED_PRECISION, PUBLISHED_RECALL = 0.922, 0.761


@pytest.mark.slow
def test_paper_method_scores_near_its_published_figures() -> None:
    precision, recall = association_score(seeds=range(300, 312), clusters=10)
    assert precision == pytest.approx(PUBLISHED_PRECISION, abs=0.05)
    assert recall == pytest.approx(PUBLISHED_RECALL, abs=0.06)


def association_score(seeds: range, clusters: int) -> tuple[float, float]:
    """Return the precision and recall of the paper's method over days 0-2 and 2-4."""
    made = right = common = 0
    for seed in seeds:
        for index in range(clusters):
            by_day = [visible_clouds(seed, clusters, index, day) for day in (0.0, 2.0, 4.0)]
            for first, second in itertools.pairwise(by_day):
                if not first or not second:
                    continue
                matches = associate(first, second)
                made += len(matches)
                right += sum(a == b for a, b in matches)
                common += len(set(first) & set(second))
    return right / made, right / common


def visible_clouds(seed: int, clusters: int, index: int, day: float) -> dict[int, Points]:
    """Return true surface points of the visible target fruitlets, from a quarter-size view."""
    from export.simulator.capture import draw_shot, get_calibration
    from export.simulator.plan import BlockPlan
    from export.simulator.render import Renderer
    from export.simulator.scene import build_scene
    from fieldcam.types import Region

    block = BlockPlan.plan(seed, clusters)
    plan, full = block.clusters[index], get_calibration(block)
    scene = build_scene(plan, day)
    shot = draw_shot(plan, scene, day, 0, full)
    small = replace(
        full, width_px=360, height_px=270, focal_px=full.focal_px / 4,
        cx_px=full.cx_px / 4, cy_px=full.cy_px / 4,
    )  # fmt: skip
    renderer = Renderer(scene, shot.pose, small, shot.light)
    seen = renderer.view(0.0, Region.whole(360, 270))
    points = renderer.points_mm(seen)
    clouds = {}
    for i, known in enumerate(scene.fruitlets):
        own = points[seen.fruitlet == i].astype(np.float64)
        if known.in_target and len(own) > 12:
            clouds[known.id] = own
    return clouds
