"""Domain randomization: training scenes with appearances that the orchard simulator lacks.

Variations include crowded, leaf-colored fruit up to 20 mm; waxy bloom and hairs; sunlight in
addition to the flash; fingers that hold leaves aside; leaves pressed against fruit; blushed and
russeted skin; fruitlet-sized stubs of bark; and dirty or bent tags. Some fruit is not ellipsoidal,
so that masks follow edges instead of a memorized shape.
"""

from dataclasses import replace

import numpy as np

from fieldcam.simulator import meshes as shapes
from fieldcam.simulator.capture import sample_daylight
from fieldcam.simulator.materials import jitter_color
from fieldcam.simulator.meshes import F32, Mesh, MeshPart, normalize
from fieldcam.simulator.plan import FIRST_TAG_ID, ClusterPlan, FruitletPlan
from fieldcam.simulator.render import SceneLight
from fieldcam.simulator.scene import Scene, build_scene

BULGE_SD = 0.05
"""The amplitude of each wave that deforms a fruitlet, as a fraction of its radius."""
STAIN = np.array([0.22, 0.09, 0.05], np.float32)
FINGER_RADIUS_MM = (6.0, 9.5)
SKIN_TONES = np.array([[0.55, 0.36, 0.27], [0.40, 0.24, 0.16], [0.20, 0.11, 0.07]], np.float32)
GLOVES = np.array([[0.05, 0.06, 0.08], [0.5, 0.5, 0.48], [0.1, 0.25, 0.5], [0.5, 0.3, 0.08]])


def sample_cluster_plan(seed: int) -> ClusterPlan:
    """Plan a random cluster of three to ten fruitlets of 5 to 20 mm."""
    rng = np.random.default_rng([seed, 81])
    mean_mm = float(rng.uniform(6, 18))
    count = int(rng.integers(3, 11 if rng.random() < 0.4 else 7))
    elongation = float(rng.uniform(1.0, 1.18))
    fruitlets = tuple(
        FruitletPlan(
            id=index,
            first_diameter_mm=float(np.clip(mean_mm * rng.lognormal(0, 0.16), 5.0, 20.0)),
            early_rate_mm_per_day=0.0,
            late_rate_mm_per_day=0.0,
            persists=True,
            falls_on_day=float("inf"),
            elongation=float(max(1.0, rng.normal(elongation, 0.03))),
        )
        for index in range(count)
    )
    return ClusterPlan(FIRST_TAG_ID + seed % 500, int(rng.integers(1, 2**31)), fruitlets)


def build_randomized_scene(plan: ClusterPlan, rng: np.random.Generator) -> Scene:
    """Build the plan's scene with randomized colors, shapes and occluders."""
    scene = build_scene(plan, 0.0)
    if rng.random() < 0.6:
        scene = _match_leaf_color(scene, rng)
    if rng.random() < 0.4:
        scene = _add_bloom(scene, rng)
    if rng.random() < 0.6:
        scene = _deform(scene, rng)
    if rng.random() < 0.4:
        scene = scene.map_meshes(lambda mesh: _add_stains(mesh, rng), MeshPart.FRUIT)
    if rng.random() < 0.5:
        scene = scene.map_meshes(lambda mesh: _add_stains(_curl(mesh, rng), rng), MeshPart.TAG)
    added = [_make_stub(scene, rng) for _ in range(int(rng.integers(0, 4)))]
    for fruitlet in scene.fruitlets:
        if rng.random() < 0.25:
            added.append(_make_occluding_leaf(scene, fruitlet.center_mm, fruitlet.diameter_mm, rng))
    if rng.random() < 0.3:
        added += _make_fingers(rng)
    return replace(scene, meshes=(*scene.meshes, *added))


def randomize_light(light: SceneLight, rng: np.random.Generator) -> SceneLight:
    """Usually switch to daylight: a bright sky, often the sun, and a weaker flash."""
    if rng.random() < 0.35:
        return light
    daylight = sample_daylight(light, rng)
    return replace(daylight, lamp_strength=light.lamp_strength * float(rng.choice([0.0, 0.3, 0.8])))


def _match_leaf_color(scene: Scene, rng: np.random.Generator) -> Scene:
    """Recolor the fruitlets to match the leaves, keeping their shading."""
    color = (scene.style.leaf * rng.uniform(0.8, 1.7)).astype(np.float32)
    spread = float(rng.uniform(0.03, 0.12))

    def recolor(mesh: Mesh) -> Mesh:
        tone = mesh.albedo / max(float(mesh.albedo.mean()), 1e-3)
        albedo = tone.mean(axis=1, keepdims=True) * jitter_color(rng, color, spread)
        return replace(mesh, albedo=np.clip(albedo, 0.01, 0.95).astype(np.float32))

    return scene.map_meshes(recolor, MeshPart.FRUIT)


def _add_bloom(scene: Scene, rng: np.random.Generator) -> Scene:
    """Add a gray waxy bloom and fine hairs to the fruit."""
    fraction, gray = np.float32(rng.uniform(0.15, 0.6)), np.float32(rng.uniform(0.3, 0.6))

    def pale(mesh: Mesh) -> Mesh:
        albedo = mesh.albedo * (1 - fraction) + gray * fraction
        return replace(mesh, albedo=albedo.astype(np.float32), gloss=0.0)

    style = replace(scene.style, wool=float(rng.uniform(0.5, 1.5)))
    return replace(scene.map_meshes(pale, MeshPart.FRUIT), style=style)


def _deform(scene: Scene, rng: np.random.Generator) -> Scene:
    """Make the fruitlets taper and bulge, which invalidates their true diameters."""

    def bent(mesh: Mesh) -> Mesh:
        center_mm = scene.fruitlets[mesh.fruitlet].center_mm
        outward = normalize(mesh.local)
        waves = np.sin(outward @ rng.normal(0, 1.6, (3, 4)) + rng.uniform(0, 2 * np.pi, 4))
        # Keep both ends fixed at the stem and the sepals.
        swell = (waves @ rng.normal(0, BULGE_SD, 4)) * (1 - outward[:, 2] ** 2)
        vertices_mm = center_mm + (mesh.vertices_mm - center_mm) * (1 + swell[:, None])
        return replace(mesh, vertices_mm=vertices_mm.astype(np.float32))

    return scene.map_meshes(bent, MeshPart.FRUIT)


def _add_stains(mesh: Mesh, rng: np.random.Generator) -> Mesh:
    """Add a few red to brown patches: blush and russet on fruit, or mud on a card."""
    albedo, size_mm = mesh.albedo, float(np.ptp(mesh.local, axis=0).max())
    for center in rng.choice(mesh.local, int(rng.integers(1, 5))):
        away = np.linalg.norm(mesh.local - center, axis=1) / (size_mm * rng.uniform(0.08, 0.6))
        fraction = rng.uniform(0.4, 0.9) * np.exp(-(away**4))[:, None]
        albedo = albedo * (1 - fraction) + jitter_color(rng, STAIN, 0.4) * fraction
    return replace(mesh, albedo=albedo.astype(np.float32))


def _curl(card: Mesh, rng: np.random.Generator) -> Mesh:
    """Curl a card like paper that has been wet."""
    bow_mm = card.local**2 @ rng.normal(0, 0.008, 3)
    vertices_mm = card.vertices_mm + card.normals * bow_mm[:, None]
    return replace(card, vertices_mm=vertices_mm.astype(np.float32))


def _make_stub(scene: Scene, rng: np.random.Generator) -> Mesh:
    """Make the end of a twig that comes from behind the cluster."""
    end = rng.normal(0, [25, 25, 12])
    start = end + rng.normal([0, 0, 45], [35, 35, 10])
    path = shapes.make_arc(start.astype(np.float32), end.astype(np.float32), rng.uniform(-4, 4), 24)
    radius_mm = rng.uniform(2, 5) * rng.lognormal(0, 0.08, len(path))
    radius_mm[-1] = 0.1
    return shapes.make_tube(
        path, radius_mm, jitter_color(rng, scene.style.wood, 0.25), MeshPart.BARK, 14
    )


def _make_occluding_leaf(
    scene: Scene, center_mm: F32, diameter_mm: float, rng: np.random.Generator
) -> Mesh:
    """Make a leaf that passes just in front of one side of a fruitlet."""
    side = rng.uniform(0, 2 * np.pi)
    across = np.array([np.cos(side), np.sin(side), 0.0])
    along = np.array([-np.sin(side), np.cos(side), rng.normal(0, 0.3)])
    along /= np.linalg.norm(along)
    away = diameter_mm * rng.uniform(0.35, 1.3)
    foot = center_mm + across * away - along * rng.uniform(15, 30)
    foot[2] -= diameter_mm / 2 + rng.uniform(1, 8)
    facing = np.cross(along, across)
    color = jitter_color(rng, scene.style.leaf, 0.2)
    length = float(rng.uniform(30, 70))
    leaf = shapes.make_leaf(length, length * scene.style.leaf_width, 0.3, 0.2, 0.1, color)
    rotation = np.stack([along, across, facing], axis=1).astype(np.float32)
    return leaf.transform(rotation, foot.astype(np.float32))


def _make_fingers(rng: np.random.Generator) -> list[Mesh]:
    """Make two to four bare or gloved fingers that reach in from one side."""
    tones = SKIN_TONES if rng.random() < 0.7 else GLOVES.astype(np.float32)
    tone = tones[int(rng.integers(len(tones)))] * np.float32(rng.uniform(0.8, 1.2))
    side = rng.uniform(0, 2 * np.pi)
    inward = -np.array([np.cos(side), np.sin(side), 0.0])
    sideways = np.array([-inward[1], inward[0], 0.0])
    radius = float(rng.uniform(*FINGER_RADIUS_MM))
    tip = -inward * rng.uniform(18, 45)
    tip[2] = rng.uniform(-35, 5)
    fingers = []
    for index in range(int(rng.integers(2, 5))):
        end = tip + sideways * (index * 2.1 * radius) + inward * rng.normal(0, 6)
        start = end - inward * 110 + np.array([0, 0, -rng.uniform(10, 60)])
        path = shapes.make_arc(
            start.astype(np.float32), end.astype(np.float32), rng.uniform(-8, 8), 99
        )
        left = np.linspace(110, 0, len(path))
        shape = radius * np.sqrt(np.clip(1 - np.clip(1 - left / radius, 0, 1) ** 2, 0.02, 1))
        fingers.append(shapes.make_tube(path, shape, tone, MeshPart.STEM, 20))
    return fingers
