"""A complete scene: the tagged cluster on its spur, its tag, neighbors and clutter.

The frame has its origin at the spur, x right, y down (gravity) and z away from the operator, in
millimeters.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial

import numpy as np
from scipy.spatial.transform import Rotation

from export.simulator import meshes as shapes
from export.simulator.anatomy import Anatomy, make_fruitlet, make_stalk
from export.simulator.materials import HAIR, Style, jitter_color, mix_colors
from export.simulator.meshes import CARD_LENGTH_MM, CARD_MM, F32, Mesh, MeshPart
from export.simulator.plan import ClusterPlan
from fieldcam.types import Floats

NEIGHBOR_ID = -1
SPUR_ROTATION_RAD = 0.31
"""The spur's rotation between visits. This and the following constants are standard deviations."""
SHIFT_MM = 6.0
STEM_RAD = 0.08
"""The rotation of each individual stem."""
SAG_SD = 0.1
TAG_SWING_RAD = 0.3
TAG_SHIFT_MM = 8.0
MAX_TAG_TILT_RAD = (0.6, 1.05, 0.7)
"""The limits of a card's pitch, yaw and roll."""
SWAY_MM = 5.0
"""The spur's movement between two views. This and the next three are root mean squares."""
SWAY_RAD = 0.08
LEAF_SWAY_RAD = 0.15
CARD_SWAY_RAD = np.radians(15)
CROWDED_MM = (60.0, 90.0)
"""The distance to the neighboring spurs of a crowded cluster."""
DrawAnatomy = Callable[[np.random.Generator, float, float, float], Anatomy]
"""A function with the arguments of `Anatomy.draw`."""


@dataclass(frozen=True, slots=True, eq=False)
class PlacedFruitlet:
    """A fruitlet's (3,) center in mm and (3,) unit axis from stem to calyx."""

    anatomy: Anatomy
    center_mm: F32
    axis: F32

    def to_truth(self, fruitlet_id: int, rotation: F32, shift_mm: F32) -> SceneFruitlet:
        """Return the ground truth after the spur is turned by (3, 3) and shifted by (3,)."""
        center_mm = rotation @ self.center_mm + shift_mm
        axis = rotation @ self.axis
        return SceneFruitlet(fruitlet_id, self.anatomy, center_mm, axis, shift_mm)


def draw_spur_direction(rng: np.random.Generator) -> F32:
    """Draw a spur's (3,) direction. Most point upward, and the operator sees them from the side."""
    upward = rng.normal([0, -1, -0.2], [0.45, 0.1, 0.35])
    anywhere = rng.normal([0, 0.1, -0.5], 0.7)
    return _unit(upward if rng.random() < 0.85 else anywhere)


def draw_stem_directions(rng: np.random.Generator, count: int, along: F32) -> F32:
    """Return (count, 3) random stem directions around the spur direction `along`.

    The first, for the central king fruit, points roughly along the spur.
    """
    first, second = _orthonormal_frame(along)
    start = rng.uniform(0, 2 * np.pi)
    directions = [_unit(along + 0.2 * rng.normal(size=3))]
    for i in range(1, count):
        angle = start + 2 * np.pi * i / max(count - 1, 1) + rng.normal(0, 0.25)
        lean = rng.uniform(0.35, 1.05)
        ring = first * np.cos(angle) + second * np.sin(angle)
        directions.append(_unit(along * np.cos(lean) + ring * np.sin(lean)))
    return np.stack(directions).astype(np.float32)


def place_fruitlets(
    rng: np.random.Generator, bodies: list[Anatomy], directions: F32, stems_mm: Floats, sag: float
) -> list[PlacedFruitlet]:
    """Place fruitlets at the ends of their stems, let them sag and push them apart.

    The stems have (N, 3) `directions` and (N,) lengths.
    """
    down = np.array([0, 1.0, 0])
    sags = [sag * (each.diameter_mm / 12) ** 2 for each in bodies]
    bent = np.stack([_unit(d + s * down) for d, s in zip(directions, sags, strict=True)])
    radii = np.array([max(each.length_mm / 2, 4.0) for each in bodies])
    centers = bent * (stems_mm + radii)[:, None]
    for _ in range(40):
        gap = centers[:, None] - centers[None]
        distance = np.linalg.norm(gap, axis=-1) + np.eye(len(bodies)) * 1e6
        overlap = np.clip(radii[:, None] + radii[None] + 0.4 - distance, 0, None)
        if overlap.max() <= 0:
            break
        centers += (gap / distance[..., None] * overlap[..., None]).sum(axis=1) * 0.55
    # The stalks of light fruitlets curve upward.
    lifts = [max(0.45 - s, 0.0) * down for s in sags]
    axes = [
        _unit(_unit(c) - up + rng.normal(0, 0.15, 3)) for c, up in zip(centers, lifts, strict=True)
    ]
    return [
        PlacedFruitlet(body, center.astype(np.float32), axis)
        for body, center, axis in zip(bodies, centers, axes, strict=True)
    ]


def fruitlet_meshes(
    rng: np.random.Generator, placed: PlacedFruitlet, style: Style, index: int, segments: int
) -> list[Mesh]:
    """Build a fruitlet with its calyx and stalk in the spur's frame."""
    rotation = _rotation_to_axis(placed.axis, rng.uniform(0, 2 * np.pi))
    parts = make_fruitlet(rng, placed.anatomy, style, segments)
    moved = [replace(m.transform(rotation, placed.center_mm), fruitlet=index) for m in parts]
    return [*moved, make_stalk(rng, placed.anatomy, placed.center_mm, placed.axis, style)]


def leaf_meshes(rng: np.random.Generator, style: Style, along: F32, count: int) -> list[Mesh]:
    """Build the spur's swollen tip, and leaves that lean away from its (3,) direction."""
    first, second = _orthonormal_frame(along)
    path = shapes.make_arc(-14 * along, 3 * along, 0.0, 8)
    radii_mm = rng.uniform(2.2, 3.4) * np.array([0.8, 0.9, 1, 1.1, 1, 1, 0.8, 0.2])
    color = mix_colors(style.stem, style.blush, rng.uniform(0, 0.6))
    meshes = [shapes.make_tube(path, radii_mm * rng.lognormal(0, 0.1, 8), color, MeshPart.STEM)]
    for _ in range(count):
        angle = rng.uniform(0, 2 * np.pi)
        lean = rng.uniform(1.0, 2.2)
        ring = first * np.cos(angle) + second * np.sin(angle)
        direction = _unit(along * np.cos(lean) + ring * np.sin(lean))
        # The operator looks past the leaves, or holds them aside.
        direction = _unit(direction + np.array([0, 0.4, 0.5]) * (direction[2] < -0.3))
        scale = rng.choice(np.array([1.0, rng.uniform(0.2, 0.6)]), p=[0.65, 0.35])
        foot = (direction * rng.uniform(14, 42) * np.sqrt(scale)).astype(np.float32)
        petiole = shapes.make_arc(np.zeros(3, np.float32), foot, rng.uniform(-4, 4))
        meshes.append(
            shapes.make_tube(petiole, np.full(len(petiole), 0.8), style.stem, MeshPart.STEM, 6)
        )
        meshes.append(make_blade(rng, style, foot, direction, scale))
    return meshes


def make_blade(
    rng: np.random.Generator, style: Style, foot_mm: F32, direction: F32, scale: float = 1.0
) -> Mesh:
    """Build one leaf blade from a (3,) point along a (3,) direction."""
    length = rng.uniform(30, 75) * scale
    # Young leaves and the undersides of older ones are hairy and pale.
    paleness = rng.uniform(0, 0.5) * (rng.random() < (0.7 if scale < 0.7 else 0.15))
    mesh = shapes.make_leaf(
        length,
        length * style.leaf_width * rng.uniform(0.8, 1.2),
        rng.uniform(-0.3, 1.2),
        rng.uniform(0.0, 0.8),
        style.leaf_teeth,
        mix_colors(jitter_color(rng, style.leaf, 0.2), HAIR * (0.9, 1.1, 0.8), paleness),
    )
    side = _unit(np.cross(direction, _unit(rng.normal(size=3))))
    up = np.cross(direction, side)
    return mesh.transform(np.stack([direction, side, up], axis=1).astype(np.float32), foot_mm)


def _unit(vector: Floats) -> F32:
    return np.asarray(vector / max(float(np.linalg.norm(vector)), 1e-9), dtype=np.float32)


def _orthonormal_frame(along: F32) -> tuple[F32, F32]:
    first = _unit(np.cross(along, [0.3, 0.5, 0.81]))
    return first, _unit(np.cross(along, first))


def _rotation_to_axis(axis: F32, twist_rad: float) -> F32:
    """Return a rotation that twists about +z and then maps +z to an axis."""
    first, second = _orthonormal_frame(axis)
    basis = np.stack([first, second, axis], axis=1)
    if np.linalg.det(basis) < 0:
        basis[:, 1] *= -1
    return (basis @ Rotation.from_rotvec([0, 0, twist_rad]).as_matrix()).astype(np.float32)


@dataclass(frozen=True, slots=True, eq=False)
class SceneFruitlet:
    """The ground truth of one fruitlet in a scene."""

    id: int
    """Its ID across days, or `NEIGHBOR_ID` outside the tagged cluster."""
    anatomy: Anatomy
    center_mm: F32
    axis: F32
    """The (3,) unit vector from the stalk to the calyx."""
    spur_mm: F32
    """The (3,) point at which its stalk meets those of its cluster."""

    @property
    def diameter_mm(self) -> float:
        """The greatest width across the axis, which is what calipers read."""
        return self.anatomy.diameter_mm

    @property
    def core_mm(self) -> F32:
        """(N, 3) points on the core of its body, in the scene frame."""
        return self.anatomy.sample_core_mm() @ _rotation_to_axis(self.axis, 0).T + self.center_mm

    @property
    def in_target(self) -> bool:
        """Whether the fruitlet belongs to the tagged cluster rather than a neighboring one."""
        return self.id != NEIGHBOR_ID


@dataclass(frozen=True, slots=True, eq=False)
class Scene:
    """The meshes to render and their ground truth."""

    meshes: tuple[Mesh, ...]
    fruitlets: tuple[SceneFruitlet, ...]
    """A mesh's `fruitlet` is an index into this."""
    tag_id: int
    tag_center_mm: F32
    tag_rotation: F32
    style: Style
    spur_meshes: int = 0
    """How many of the first meshes are the tagged spur's."""

    def map_meshes(self, change: Callable[[Mesh], Mesh], *parts: MeshPart) -> Scene:
        """Return the scene with a change applied to all meshes of the given kinds."""
        return replace(self, meshes=tuple(change(m) if m.part in parts else m for m in self.meshes))


@dataclass(frozen=True, slots=True, eq=False)
class ClusterLayout:
    """The positions of a tagged cluster's fruitlets and tag on one day."""

    fruitlets: tuple[SceneFruitlet, ...]
    tag_center_mm: F32
    tag_rotation: F32


def lay_out_cluster(plan: ClusterPlan, day: float, view: int = 0) -> ClusterLayout:
    """Return the positions that `build_scene` would give, 100 times faster without meshes."""
    fixed, moving = _make_rngs(plan, day)
    style = Style.draw(fixed)
    target = _place_target(fixed, moving, plan, day, style, Anatomy.draw)
    rest = _tag_rest_position(plan)
    wind = _make_wind(plan, day, view)
    _, center, rotation = _make_tag(rest, fixed, moving, style, target.fruitlets, wind)
    return ClusterLayout(tuple(_sway(target, wind).fruitlets), center, rotation)


def build_scene(
    plan: ClusterPlan,
    day: float,
    restyle: Callable[[Style], Style] = lambda style: style,
    draw_anatomy: DrawAnatomy = Anatomy.draw,
    view: int = 0,
) -> Scene:
    """Build the scene of a tagged cluster on one day, as the wind leaves it for one view.

    Training scenes pass `restyle` and `draw_anatomy` to get fruit that no orchard has.
    """
    fixed, moving = _make_rngs(plan, day)
    style = restyle(Style.draw(fixed))
    target = _place_target(fixed, moving, plan, day, style, draw_anatomy)
    rest = _tag_rest_position(plan)
    wind = _make_wind(plan, day, view)
    tag_meshes, center, rotation = _make_tag(rest, fixed, moving, style, target.fruitlets, wind)
    target = _sway(target, wind)
    meshes = _target_meshes(target, style)
    fruitlets = list(target.fruitlets)
    on_spur = len(meshes)
    neighbors = int(fixed.choice([0, 1, 2, 3, 4], p=[0.1, 0.25, 0.3, 0.2, 0.15]))
    draw_offset = _draw_crowded_offset if plan.is_crowded else _draw_neighbor_offset
    for _ in range(max(neighbors, 2) if plan.is_crowded else neighbors):
        place = partial(draw_offset, fixed, rest)
        added, known = _make_neighbor(fixed, style, len(fruitlets), place, draw_anatomy)
        meshes += added
        fruitlets += known
    meshes = [_flutter(each, wind) for each in meshes + _make_clutter(fixed, style)]
    return Scene(
        tuple(meshes + tag_meshes), tuple(fruitlets), plan.tag_id, center, rotation, style, on_spur
    )


@dataclass(frozen=True, slots=True, eq=False)
class _PlacedTarget:
    """The target's placed fruitlets and their surface parameters."""

    fruitlets: list[SceneFruitlet]
    placed: list[PlacedFruitlet]
    """Positions in the spur's frame, before its rotation and shift."""
    detail_seeds: list[int]
    leaves: list[Mesh]
    rotation: F32
    shift: F32


def _make_rngs(plan: ClusterPlan, day: float) -> tuple[np.random.Generator, np.random.Generator]:
    """Return two random generators: one that is the same on every day, and one per day.

    The first decides a cluster's permanent shape, and the second what moves between visits.
    """
    moving = np.random.default_rng([plan.seed, 3, round(day * 24)])
    return np.random.default_rng([plan.seed, 2]), moving


def _make_wind(plan: ClusterPlan, day: float, view: int) -> np.random.Generator | None:
    """Return the generator of what has moved since a day's first view, or None for that view."""
    return np.random.default_rng([plan.seed, 7, round(day * 24), view]) if view else None


def _sway(target: _PlacedTarget, wind: np.random.Generator | None) -> _PlacedTarget:
    if wind is None:
        return target
    rotation = _small_rotation(wind, SWAY_RAD) @ target.rotation
    shift = target.shift + wind.normal(0, SWAY_MM / np.sqrt(3), 3).astype(np.float32)
    moved = [
        hung.to_truth(each.id, rotation, shift)
        for each, hung in zip(target.fruitlets, target.placed, strict=True)
    ]
    return replace(target, fruitlets=moved, rotation=rotation, shift=shift)


def _flutter(mesh: Mesh, wind: np.random.Generator | None) -> Mesh:
    """Turn a leaf about its foot. Other meshes are returned unchanged."""
    if wind is None or mesh.part is not MeshPart.LEAF:
        return mesh
    turn = _small_rotation(wind, LEAF_SWAY_RAD)
    foot_mm = mesh.vertices_mm[0]
    return mesh.transform(turn, foot_mm - turn @ foot_mm)


def _place_target(
    fixed: np.random.Generator, moving: np.random.Generator, plan: ClusterPlan,
    day: float, style: Style, draw_anatomy: DrawAnatomy,
) -> _PlacedTarget:  # fmt: skip
    """Lay out the tagged cluster's fruitlets and leaves on a day, without fruit meshes.

    `fixed` is the random generator for what stays the same across days, and `moving` for what
    changes.
    """
    along = draw_spur_direction(fixed)
    count = len(plan.fruitlets)
    directions = draw_stem_directions(fixed, count, along)
    stems = fixed.uniform(17, 30, count) + 0.5 * min(day, 8.0)
    detail_seeds = fixed.integers(1, 2**31, count)
    leaves = leaf_meshes(fixed, style, along, int(fixed.integers(3, 9)))
    directions += moving.normal(0, STEM_RAD, directions.shape).astype(np.float32)
    sag = fixed.uniform(0.0, 0.5) + abs(moving.normal(0, SAG_SD))
    alive = [i for i, f in enumerate(plan.fruitlets) if f.is_present(day)]
    bodies = [
        draw_anatomy(
            np.random.default_rng([seed, 1]), each.diameter_mm(day), each.elongation, style.openness
        )
        for each, seed in zip(plan.fruitlets, detail_seeds, strict=True)
        if each.is_present(day)
    ]
    rotation = _small_rotation(moving, SPUR_ROTATION_RAD)
    shift = moving.normal(0, SHIFT_MM, 3).astype(np.float32)
    placed = place_fruitlets(moving, bodies, directions[alive], stems[alive], sag) if alive else []
    known = [hung.to_truth(i, rotation, shift) for i, hung in zip(alive, placed, strict=True)]
    return _PlacedTarget(
        known, placed, [int(detail_seeds[i]) for i in alive], leaves, rotation, shift
    )


def _target_meshes(target: _PlacedTarget, style: Style) -> list[Mesh]:
    """Build the meshes of the tagged cluster's fruitlets and leaves in the scene frame."""
    meshes = list(target.leaves)
    for index, (hung, seed) in enumerate(zip(target.placed, target.detail_seeds, strict=True)):
        meshes += fruitlet_meshes(np.random.default_rng(seed), hung, style, index, 64)
    return [m.transform(target.rotation, target.shift) for m in meshes]


def _make_neighbor(
    rng: np.random.Generator,
    style: Style,
    first_index: int,
    draw_offset: Callable[[], F32],
    draw_anatomy: DrawAnatomy,
) -> tuple[list[Mesh], list[SceneFruitlet]]:
    """Build an untagged neighboring cluster; return its meshes and its fruitlets."""
    along = draw_spur_direction(rng)
    diameters_mm = rng.uniform(5.5, 13) * rng.lognormal(0, 0.2, int(rng.integers(1, 7)))
    bodies = [
        draw_anatomy(rng, max(float(each), 4.0), rng.uniform(1.03, 1.15), style.openness)
        for each in diameters_mm
    ]
    directions = draw_stem_directions(rng, len(bodies), along)
    stems_mm = rng.uniform(16, 28, len(bodies))
    placed = place_fruitlets(rng, bodies, directions, stems_mm, rng.uniform(0, 0.6))
    offset = draw_offset()
    meshes = leaf_meshes(rng, style, along, int(rng.integers(2, 8)))
    for i, hung in enumerate(placed):
        meshes += fruitlet_meshes(rng, hung, style, first_index + i, 48)
    still = np.eye(3, dtype=np.float32)
    known = [hung.to_truth(NEIGHBOR_ID, still, offset) for hung in placed]
    return [m.transform(still, offset) for m in meshes], known


def _draw_neighbor_offset(rng: np.random.Generator, tag_mm: F32) -> F32:
    """Draw a neighboring spur's position, keeping it clearly farther from the tag."""
    for _ in range(30):
        angle = rng.uniform(0, 2 * np.pi)
        away = rng.uniform(75, 230)
        depth = float(np.clip(rng.normal(25, 50), -70, 160))
        offset = np.array([away * np.cos(angle), away * np.sin(angle) * 0.8, depth], np.float32)
        if np.linalg.norm(offset - tag_mm) > np.linalg.norm(tag_mm) + 70:
            break
    return offset


def _draw_crowded_offset(rng: np.random.Generator, tag_mm: F32) -> F32:
    """Draw a close spur's position. Nobody would hang the tag nearer to that one."""
    while True:
        offset = _unit(rng.normal(0, [1.0, 1.0, 0.6])) * np.float32(rng.uniform(*CROWDED_MM))
        if np.linalg.norm(offset - tag_mm) > np.linalg.norm(tag_mm) + 15:
            return offset


def _tag_rest_position(plan: ClusterPlan) -> F32:
    """Return the tag's rest position, before wind and before it is moved clear of fruitlets."""
    rng = np.random.default_rng([plan.seed, 6])
    below = rng.normal(np.pi / 2, 0.4)
    beside = rng.uniform(-0.6, np.pi + 0.6)
    angle = below if rng.random() < 0.8 else beside
    away = rng.uniform(26, 52)
    depth = rng.uniform(-28, 6)
    if plan.is_crowded:
        angle = rng.uniform(0, 2 * np.pi)
    return np.array([away * np.cos(angle), away * np.sin(angle), depth], np.float32)


def _make_clutter(rng: np.random.Generator, style: Style) -> list[Mesh]:
    """Build the spur's twig, near and far leaves, branches and sometimes the trunk."""
    wood = style.wood
    back = np.array([rng.normal(0, 60), rng.normal(0, 40), rng.uniform(20, 70)], np.float32)
    meshes = [_make_limb(np.zeros(3, np.float32), back, 2.2, 4.0, wood)]
    slope = np.array([1.0, rng.normal(0, 0.5), rng.normal(0, 0.3)], np.float32) * 400
    meshes.append(
        _make_limb(back - slope, back + slope, rng.uniform(4, 9), rng.uniform(4, 9), wood)
    )
    for _ in range(int(rng.integers(50, 170))):
        foot = np.array([rng.normal(0, 140), rng.normal(0, 110), rng.uniform(35, 240)], np.float32)
        meshes.append(make_blade(rng, style, foot, _random_direction(rng), rng.uniform(0.8, 1.4)))
    for _ in range(int(rng.choice([0, 40, 160]))):
        foot = np.array([*rng.normal(0, 260, 2), rng.uniform(240, 800)], np.float32)
        meshes.append(make_blade(rng, style, foot, _random_direction(rng), rng.uniform(0.8, 2.0)))
    for _ in range(int(rng.integers(0, 4))):
        foot = np.array([rng.normal(0, 60), rng.normal(0, 60), rng.uniform(-70, -25)], np.float32)
        if np.hypot(foot[0], foot[1]) > 45:
            meshes.append(make_blade(rng, style, foot, _random_direction(rng), 0.8))
    for _ in range(int(rng.integers(0, 4))):
        center = np.array([rng.normal(0, 120), rng.normal(0, 90), rng.uniform(60, 300)], np.float32)
        reach = _random_direction(rng) * 250
        meshes.append(_make_limb(center - reach, center + reach, 2.0, rng.uniform(2, 6), wood))
    if rng.random() < 0.35:
        center = np.array([rng.normal(0, 150), 0, rng.uniform(180, 400)], np.float32)
        reach = np.array([rng.normal(0, 60), 600, rng.normal(0, 40)], np.float32)
        meshes.append(_make_limb(center - reach, center + reach, 30, 45, wood, 48))
    return meshes


def _make_limb(
    start: F32, end: F32, start_radius: float, end_radius: float, color: F32, sides: int = 14
) -> Mesh:
    """Build a slightly sagging, tapered branch between two (3,) points in mm."""
    path = shapes.make_arc(start, end, 6.0, 16)
    radius = np.linspace(start_radius, end_radius, len(path))
    return shapes.make_tube(path, radius, color, MeshPart.BARK, sides)


def _make_tag(
    rest_mm: F32,
    fixed: np.random.Generator,
    moving: np.random.Generator,
    style: Style,
    fruitlets: list[SceneFruitlet],
    wind: np.random.Generator | None,
) -> tuple[list[Mesh], F32, F32]:
    """Build the tag card that hangs next to the cluster; return meshes, center, rotation.

    `rest_mm` is its position without wind. `fixed` is the random generator for what stays the same
    across days, `moving` for the daily swing, and `wind` for the swing between views.
    """
    center = (rest_mm + moving.normal(0, 1, 3) * TAG_SHIFT_MM * [1, 0.5, 0.6]).astype(np.float32)
    center = _move_clear(center, fruitlets)
    swing = moving.normal(0, 1, 3) * TAG_SWING_RAD
    limits = np.array(MAX_TAG_TILT_RAD)
    tilt = np.clip(fixed.normal(0, [0.25, 0.36, 0.22]) + swing * [0.6, 1.0, 0.7], -limits, limits)
    rotation = (
        Rotation.from_euler("yxz", [tilt[1], tilt[0], tilt[2]]).as_matrix().astype(np.float32)
    )
    top = center + rotation @ np.array([0, -CARD_MM / 2 + 1, 1.5], np.float32)
    if wind is not None:
        turn = _small_rotation(wind, CARD_SWAY_RAD)
        center = top + turn @ (center - top)
        rotation = turn @ rotation
    card = shapes.make_tag_card(style.paper).transform(rotation, center)
    # A shiny wire tie leads from the card to the twig behind the spur, and winds around it.
    knot = fixed.normal([0, 4, 22], [16, 8, 5]).astype(np.float32)
    turns = np.linspace(0, fixed.uniform(6, 20), 40)[:, None]
    coil = np.hstack([0.7 * turns, 6 * np.sin(turns), 6 - 6 * np.cos(turns)])
    coil = coil @ _small_rotation(fixed, 1.0).T + knot
    path = np.concatenate([shapes.make_arc(top, knot, 2.0)[:-1], coil]).astype(np.float32)
    tie = shapes.make_tube(path, np.full(len(path), 1.5), style.tie, MeshPart.STRING, 8)
    return [card, replace(tie, gloss=1.5)], center, rotation


def _move_clear(center_mm: F32, fruitlets: list[SceneFruitlet]) -> F32:
    """Move the card away from the spur until no fruitlet is in front of it."""
    outward = center_mm[:2] / np.linalg.norm(center_mm[:2])
    moved = center_mm.copy()
    half_mm = np.array([CARD_MM, CARD_LENGTH_MM]) / 2
    for _ in range(30):
        card_mm = moved[:2] + half_mm - CARD_MM / 2
        gaps = [
            (np.abs(card_mm - f.center_mm[:2]) - half_mm).max() - f.diameter_mm / 2
            for f in fruitlets
        ]
        if not gaps or min(gaps) > 2.0:
            break
        moved[:2] += 3.0 * outward
    return moved


def _random_direction(rng: np.random.Generator) -> F32:
    """Return a uniformly random (3,) unit vector."""
    vector = rng.normal(size=3)
    return (vector / np.linalg.norm(vector)).astype(np.float32)


def _small_rotation(rng: np.random.Generator, angle_rad: float) -> F32:
    """Return a random (3, 3) rotation matrix whose RMS angle is `angle_rad`."""
    vector = rng.normal(0, angle_rad / np.sqrt(3), 3)
    return Rotation.from_rotvec(vector).as_matrix().astype(np.float32)
