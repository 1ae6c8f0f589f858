"""Stalks decide which fruit shares a spur, and which spur is the tag's."""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np
import pytest
from support.factories.clusters import Pose, Sphere, made_view, made_visit, ring

from fieldcam.tracking.fusion import fuse_views
from fieldcam.tracking.listing import list_fruitlets
from fieldcam.tracking.reconstruction import Reconstruction
from fieldcam.tracking.spurs import Stalk, combine_stalks
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import View

Vector = tuple[float, float, float]
SPUR_MM = (0.0, 28.0, 0.0)
TAG_MM = (0.0, 60.0, 0.0)


def hang(spheres: Sequence[Sphere], spur_mm: Vector, sd_mm: float = 1.5) -> list[Sphere]:
    return [replace(sphere, spur_mm=np.array(spur_mm), spur_sd_mm=sd_mm) for sphere in spheres]


def make_neighbor(middle_mm: Vector, count: int) -> list[Sphere]:
    return [Sphere(10 + s.id, 0.7 * s.center_mm + middle_mm) for s in ring()[:count]]


def photograph(spheres: Sequence[Sphere], *orbits_deg: float) -> list[View]:
    poses = [Pose(tag_from_center_mm=TAG_MM, orbit_deg=angle) for angle in orbits_deg]
    return [made_view(str(pose.orbit_deg), spheres, pose, has_depth_map=False) for pose in poses]


def list_members(views: Sequence[View]) -> list[int]:
    scan = made_visit(0, *views)
    listed = list_fruitlets(track_fruitlets([scan]), scan.day)
    return sorted(row.refs[0].detection for row in listed.fruitlets)


def get_probabilities(reconstruction: Reconstruction) -> list[float]:
    return list(reconstruction.membership.values())


@pytest.mark.parametrize("orbits_deg", [(0,), (0, 30, -30)])
def test_neighbor_that_reaches_into_the_cluster_is_left_out(orbits_deg: tuple[float, ...]) -> None:
    own, neighbor = ring()[:4], make_neighbor((22, -12, 0), 2)
    assert list_members(photograph([*own, *neighbor], *orbits_deg)) != [0, 1, 2, 3]
    spheres = [*hang(own, SPUR_MM), *hang(neighbor, (48, -25, 0))]
    assert list_members(photograph(spheres, *orbits_deg)) == [0, 1, 2, 3]


@pytest.mark.parametrize("orbits_deg", [(0,), (0, 30, -30)])
def test_spur_beside_the_tag_wins_over_nearer_fruit(orbits_deg: tuple[float, ...]) -> None:
    """The camera aims between the two clusters."""
    own = [
        replace(sphere, center_mm=np.add(sphere.center_mm, (-45, 5, 0))) for sphere in ring()[:4]
    ]
    neighbor = make_neighbor((36, 12, 0), 4)
    assert list_members(photograph([*own, *neighbor], *orbits_deg)) == [10, 11, 12, 13]
    spheres = [*hang(own, (-24, 28, 0)), *hang(neighbor, (58, -10, 0))]
    assert list_members(photograph(spheres, *orbits_deg)) == [0, 1, 2, 3]


@pytest.mark.parametrize("spur_mm", [None, np.array([25.0, -20.0, 10.0])])
def test_member_with_a_hidden_or_mistaken_stalk_stays(spur_mm: np.ndarray | None) -> None:
    first, *others = hang(ring(), SPUR_MM)
    views = photograph([replace(first, spur_mm=spur_mm), *others], 0, 30, -30)
    assert list_members(views) == list(range(6))


def test_votes_with_a_large_error_change_nothing() -> None:
    own, neighbor = ring()[:4], make_neighbor((35, -12, 0), 3)
    unsure = [*hang(own, SPUR_MM, sd_mm=15), *hang(neighbor, (60, -25, 0), sd_mm=15)]
    with_votes, without = (fuse_views(photograph(s, 0, 30)) for s in (unsure, [*own, *neighbor]))
    assert get_probabilities(with_votes) == pytest.approx(get_probabilities(without))


def test_views_from_two_sides_give_the_depth_of_a_stalk() -> None:
    spheres = hang(ring(), (5, 22, 18))
    for orbits_deg, is_known in (((0,), False), ((-35, 35), True)):
        reconstruction = fuse_views(photograph(spheres, *orbits_deg))
        assert reconstruction.tag is not None
        tag_mm = np.array(reconstruction.tag.translation_mm)
        for landmark, stalk in reconstruction.stalks.items():
            least_precision = np.linalg.eigvalsh(stalk.precision)[0]
            assert (least_precision > 1 / 5**2) == is_known
            if is_known:
                spur_mm = landmark.center_mm + stalk.offset_mm
                assert spur_mm - tag_mm == pytest.approx(np.subtract((5, 22, 18), TAG_MM), abs=1)


def test_one_view_that_follows_the_wrong_stalk_hardly_moves_the_others() -> None:
    precision = np.eye(3) / 2**2
    right, wrong = (
        Stalk(np.array([0, 25.0, 0]), precision),
        Stalk(np.array([25.0, 0, 0]), precision),
    )
    assert combine_stalks([right] * 3 + [wrong]).offset_mm == pytest.approx(right.offset_mm, abs=1)
