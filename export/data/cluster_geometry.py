"""Random clusters with their neighbors and their tag, as bare geometry on two days.

The member network learns from these, so that it needs no rendering. Each scene draws its own
spreads, from ranges much wider than those of the renderer. The tagged cluster has the same shapes
and growth as its neighbors, so those cannot reveal it. The z axis points away from the operator.
"""

from dataclasses import dataclass

import numpy as np
from numpy.random import Generator
from scipy.spatial.transform import Rotation

from fieldcam.tracking.alignment import Ints
from fieldcam.tracking.tracks import F64

FRUIT_COUNTS = np.array([5, 7, 12, 19, 24, 19, 10, 3, 1]) / 100
"""The probabilities of 1, 2 and more fruitlets on a spur."""
NEIGHBOR_COUNTS = np.array([16, 22, 25, 18, 11, 5, 2, 1]) / 100
"""The probabilities of 0, 1 and more other spurs."""
BARE_RATE = 0.04
"""The fraction of the visits on which the tagged spur has no fruit."""
LARGE_FRUIT_RATE = 0.04


@dataclass(frozen=True, slots=True, eq=False)
class Scene:
    """The F fruit of some spurs on one day. The first spur is the tagged one."""

    spurs_mm: F64
    """(S, 3)"""
    spur_of: Ints
    """The (F,) index of each fruit's spur."""
    ids: Ints
    """The (F,) numbers that identify the fruit on both days."""
    centers_mm: F64
    """(F, 3)"""
    diameters_mm: F64
    """(F,)"""
    tag_mm: F64
    """(3,)"""


def vary(rng: Generator, low: float, high: float) -> float:
    """Draw a number from a range, with the same probability for equal ratios."""
    return float(low * (high / low) ** rng.random())


def normalize(vectors: F64) -> F64:
    """Return (..., 3) vectors at unit length."""
    return np.asarray(vectors / np.sqrt((vectors**2).sum(axis=-1, keepdims=True) + 1e-12))


def draw_scenes(rng: Generator) -> tuple[Scene, Scene]:
    """Draw one place on a tree, and the same place one to ten days later."""
    usual_mm = vary(rng, 14, 60) if rng.random() < LARGE_FRUIT_RATE else vary(rng, 5, 15)
    scale = max(1.0, usual_mm / 20)  # The spurs of large fruit hang farther apart.
    tag_mm = normalize(rng.normal(size=3) * (1, 1, 0.45)) * rng.lognormal(np.log(42), 0.36) * scale
    spurs_mm = _place_spurs(rng, tag_mm, scale)
    counts = 1 + rng.choice(len(FRUIT_COUNTS), len(spurs_mm), p=FRUIT_COUNTS)
    spur_of = np.repeat(np.arange(len(counts)), counts)
    count = len(spur_of)
    by_spur = rng.lognormal(0, vary(rng, 0.05, 0.25), len(counts))[spur_of]
    diameters_mm = usual_mm * by_spur * rng.lognormal(0, vary(rng, 0.08, 0.3), count)
    directions = _spread_stalks(rng, counts, tag_mm)
    stalks_mm = vary(rng, 10, 36) * rng.lognormal(0, vary(rng, 0.08, 0.4), count)

    scenes = []
    motion = vary(rng, 0.3, 2)
    is_on_tree = np.ones(count, np.bool_)
    for days in (0, vary(rng, 1, 10)):
        sizes_mm = diameters_mm + days * rng.uniform(-0.05, 0.9, count)
        is_on_tree &= rng.random(count) > days * rng.uniform(0, 0.06)
        if rng.random() < BARE_RATE:
            is_on_tree &= spur_of > 0
        bent = normalize(directions + 0.07 * motion * rng.standard_t(4, (count, 3)))
        turns = Rotation.from_rotvec(rng.normal(0, 0.15 * motion, spurs_mm.shape)[spur_of])
        moved_mm = spurs_mm + rng.normal(0, 4 * motion, spurs_mm.shape)
        offsets_mm = turns.apply(bent) * (stalks_mm + 0.6 * sizes_mm)[:, None]
        (ids,) = np.nonzero(is_on_tree)
        centers_mm = _push_apart((moved_mm[spur_of] + offsets_mm)[ids], sizes_mm[ids])
        swung_mm = tag_mm + rng.normal(0, 5 * motion, 3)
        scenes.append(Scene(moved_mm, spur_of[ids], ids, centers_mm, sizes_mm[ids], swung_mm))
    return scenes[0], scenes[1]


def _place_spurs(rng: Generator, tag_mm: F64, scale: float) -> F64:
    """Return the (S, 3) spurs. The tagged one is at the origin, and mostly nearest to the tag."""
    count = rng.choice(len(NEIGHBOR_COUNTS), p=NEIGHBOR_COUNTS)
    nearest_mm = scale * vary(rng, 38, 95)
    farthest_mm = nearest_mm * vary(rng, 1.3, 3)
    directions = normalize(rng.normal(size=(5 * count, 3)) * (1, 1, 0.6))
    places_mm = directions * rng.uniform(nearest_mm, farthest_mm, (5 * count, 1))
    is_nearer = np.linalg.norm(places_mm - tag_mm, axis=1) < np.linalg.norm(tag_mm) + 10
    if rng.random() < 0.7:
        places_mm = places_mm[np.argsort(is_nearer, kind="stable")]
    return np.vstack([np.zeros(3), places_mm[:count]])


def _spread_stalks(rng: Generator, counts: Ints, tag_mm: F64) -> F64:
    """Return the (F, 3) directions of the stalks: a king fruit's, and a fan around it."""
    # Spurs grow toward the light, and a tag mostly hangs on the other side of its own.
    light = -normalize(tag_mm) if rng.random() < 0.5 else normalize(rng.normal(size=3))
    axes = normalize(light + rng.normal(0, vary(rng, 0.25, 1.5), (len(counts), 3)))
    firsts = normalize(np.cross(axes, rng.normal(size=axes.shape)))
    axis, first, second = np.repeat([axes, firsts, np.cross(axes, firsts)], counts, axis=1)
    ranks = np.concatenate([np.arange(count) for count in counts])[:, None]
    laterals = np.repeat(counts - 1, counts).clip(min=1)[:, None]
    around = 2 * np.pi * ranks / laterals + rng.normal(0, vary(rng, 0.15, 1), ranks.shape)
    lean = np.where(ranks, rng.uniform(0.35, 1.05, ranks.shape), rng.normal(0, 0.25, ranks.shape))
    lean *= vary(rng, 0.65, 2)
    outward = first * np.cos(around) + second * np.sin(around)
    fan = axis * np.cos(lean) + outward * np.sin(lean)
    return normalize(fan + rng.normal(0, vary(rng, 0.05, 1.2), fan.shape))


def _push_apart(centers_mm: F64, diameters_mm: F64) -> F64:
    """Return (F, 3) centers at which the fruit hardly overlap."""
    touching_mm = np.add.outer(diameters_mm, diameters_mm) * 0.55
    for _ in range(3):
        gaps_mm = centers_mm[:, None] - centers_mm
        distances_mm = np.linalg.norm(gaps_mm, axis=2) + 1e-6
        overlaps = (touching_mm / distances_mm - 1).clip(min=0)
        centers_mm = centers_mm + 0.55 * np.einsum("ij,ijk->ik", overlaps, gaps_mm)
    return centers_mm
