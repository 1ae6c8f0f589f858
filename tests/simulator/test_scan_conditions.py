"""Scans are simulated with sway, close neighbors and shrinking fruitlets."""

import numpy as np
import pytest

from export.simulator.plan import BlockPlan
from export.simulator.scene import build_scene, lay_out_cluster

BLOCK = BlockPlan.plan(5, 30)


def test_spur_and_card_sway_between_views() -> None:
    moved_mm, turned_deg = [], []
    for plan in BLOCK.clusters[:10]:
        one, other = (lay_out_cluster(plan, 0.0, view) for view in (0, 1))
        for before, after in zip(one.fruitlets, other.fruitlets, strict=True):
            assert before.diameter_mm == after.diameter_mm
            moved_mm.append(np.linalg.norm(after.center_mm - before.center_mm))
        cosine = (np.trace(one.tag_rotation.T @ other.tag_rotation) - 1) / 2
        turned_deg.append(np.degrees(np.arccos(cosine)))
    assert 3 < np.mean(moved_mm) < 8 and 8 < np.mean(turned_deg) < 22


@pytest.mark.integration
def test_crowded_cluster_has_close_neighbors_and_its_tag_on_any_side() -> None:
    crowded = BLOCK.crowd().clusters
    tags_mm = np.array([lay_out_cluster(plan, 0.0).tag_center_mm[:2] for plan in crowded])
    assert (tags_mm.min(axis=0) < -25).all() and (tags_mm.max(axis=0) > 25).all()
    neighbors = [each for each in build_scene(crowded[0], 0.0).fruitlets if not each.in_target]
    assert len(neighbors) >= 2
    assert all(np.linalg.norm(each.center_mm) < 130 for each in neighbors)


def test_only_some_abscising_fruitlets_shrink() -> None:
    fruitlets = [each for plan in BLOCK.clusters for each in plan.fruitlets]
    shrinking = [each for each in fruitlets if each.diameter_mm(8) < each.diameter_mm(5)]
    assert 0 < len(shrinking) < len(fruitlets) / 4
    assert not any(each.persists for each in shrinking)
