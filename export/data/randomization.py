"""Domain randomization: training scenes with appearances that the orchard simulator lacks.

Variations include crowded clusters; leaf-colored fruit; smooth, round fruit of any color; sunlight
in addition to the flash; fingers that hold leaves aside; leaves pressed against fruit; blushed and
russeted skin; buds, dried petals and stubs of bark; dirty cards, some of them behind the fruit; and
what real daylight photos show: slender, dark or downy fruit with long stamens, in deep shade.
"""

from dataclasses import replace

import numpy as np

from export.simulator import meshes as shapes
from export.simulator.anatomy import Anatomy
from export.simulator.capture import sample_daylight
from export.simulator.materials import Style, jitter_color, mix_colors
from export.simulator.meshes import F32, Mesh, MeshPart
from export.simulator.plan import FIRST_TAG_ID, ClusterPlan, FruitletPlan
from export.simulator.render import SceneLight
from export.simulator.scene import Scene, SceneFruitlet, build_scene

ROUND_FRACTION = 0.35
"""The fraction of scenes with round fruit, so that older apples and test balls are measured too."""
STAIN = np.array([0.22, 0.09, 0.05], np.float32)
OLIVE = np.array([0.13, 0.16, 0.04], np.float32)
DRIED_PETAL = np.array([0.55, 0.2, 0.05], np.float32)
FINGER_RADIUS_MM = (6.0, 9.5)
SKIN_TONES = np.array([[0.55, 0.36, 0.27], [0.40, 0.24, 0.16], [0.20, 0.11, 0.07]], np.float32)
GLOVES = np.array([[0.05, 0.06, 0.08], [0.5, 0.5, 0.48], [0.1, 0.25, 0.5], [0.5, 0.3, 0.08]])


def sample_cluster_plan(seed: int, young: bool = False) -> ClusterPlan:
    """Plan a random cluster of three to ten fruitlets of 4 to 20 mm, or under 8 mm if `young`."""
    rng = np.random.default_rng([seed, 81])
    mean_mm = float(rng.uniform(4.5, 6.8) if young else 4.8 * 2.6 ** rng.random())
    count = int(rng.integers(3, 11 if rng.random() < 0.4 else 7))
    elongation = float(rng.uniform(1.0, 1.18))
    fruitlets = tuple(
        FruitletPlan(
            id=index,
            first_diameter_mm=float(np.clip(mean_mm * rng.lognormal(0, 0.2), 4.0, 20.0)),
            early_rate_mm_per_day=0.0,
            late_rate_mm_per_day=0.0,
            persists=True,
            falls_on_day=float("inf"),
            elongation=float(max(1.0, rng.normal(elongation, 0.03))),
        )
        for index in range(count)
    )
    return ClusterPlan(FIRST_TAG_ID + seed % 500, int(rng.integers(1, 2**31)), fruitlets)


def build_randomized_scene(
    plan: ClusterPlan, rng: np.random.Generator, young: bool = False
) -> Scene:
    """Build the plan's scene with randomized colors, shapes and occluders.

    Unless the fruit is `young`, it is sometimes round.
    """
    if rng.random() < ROUND_FRACTION and not young:
        scene = _build_round_scene(plan, rng)
    else:
        scene = build_scene(plan, 0.0, lambda style: _vary_style(style, rng), _draw_irregular)
    if rng.random() < 0.25:
        scene = _match_leaf_color(scene, rng)
    if rng.random() < 0.4:
        scene = scene.map_meshes(lambda mesh: _add_stains(mesh, rng), MeshPart.FRUIT)
    if rng.random() < 0.5:
        scene = scene.map_meshes(lambda mesh: _add_stains(_curl(mesh, rng), rng), MeshPart.TAG)
    added = [_make_stub(scene, rng) for _ in range(int(rng.integers(0, 4)))]
    added += [_make_debris(scene, rng) for _ in range(int(rng.integers(0, 9)))]
    if rng.random() < 0.15:
        behind_mm = rng.normal([0, -45, 40], [20, 15, 5]).astype(np.float32)
        card = shapes.make_tag_card(scene.style.paper)
        added.append(card.transform(scene.tag_rotation, behind_mm))
    for fruitlet in scene.fruitlets:
        if rng.random() < 0.15:
            added.append(_make_dried_petal(fruitlet, rng))
        if rng.random() < 0.15:
            added.append(_make_occluding_leaf(scene, fruitlet.center_mm, fruitlet.diameter_mm, rng))
    if rng.random() < 0.15:
        added += _make_fingers(rng)
    return replace(scene, meshes=(*scene.meshes, *added))


def randomize_light(light: SceneLight, rng: np.random.Generator) -> SceneLight:
    """Often switch to daylight: a bright sky, often the sun, and a weaker flash."""
    if rng.random() < 0.55:
        return light
    daylight = sample_daylight(light, rng)
    return replace(daylight, lamp_strength=light.lamp_strength * float(rng.choice([0.0, 0.3, 0.8])))


def deepen_shade(light: SceneLight, rng: np.random.Generator) -> SceneLight:
    """Dim the sky beside a strong sun, as the canopy does. A light without sun stays as it is."""
    if light.sun is None:
        return light
    left = np.float32(rng.uniform(0.15, 0.8))
    sun = replace(light.sun, strength=light.sun.strength + float((1 - left) * light.sky.mean()))
    return replace(light, sky=light.sky * left, ground=light.ground * left, sun=sun)


def _match_leaf_color(scene: Scene, rng: np.random.Generator) -> Scene:
    """Recolor the fruitlets to match the leaves, keeping their shading."""
    color = (scene.style.leaf * rng.uniform(0.8, 1.7)).astype(np.float32)
    spread = float(rng.uniform(0.03, 0.12))

    def recolor(mesh: Mesh) -> Mesh:
        tone = mesh.albedo / max(float(mesh.albedo.mean()), 1e-3)
        albedo = tone.mean(axis=1, keepdims=True) * jitter_color(rng, color, spread)
        return replace(mesh, albedo=np.clip(albedo, 0.01, 0.95).astype(np.float32))

    return scene.map_meshes(recolor, MeshPart.FRUIT)


def _vary_style(style: Style, rng: np.random.Generator) -> Style:
    """Widen the range of a tree's colors, and often make its leaves as bright as its fruit."""
    return replace(
        style,
        skin=jitter_color(rng, mix_colors(style.skin, OLIVE, rng.random() ** 2), 0.25),
        wool=style.wool * rng.uniform(0.7, 1.6),
        blush=jitter_color(rng, style.blush, 0.3),
        sepal=jitter_color(rng, style.sepal, 0.25),
        stem=jitter_color(rng, style.stem, 0.25),
        leaf=(style.leaf * rng.uniform(0.9, 2.0)).astype(np.float32),
        skin_gloss=rng.uniform(0, 0.6) ** 2,
    )


def _draw_irregular(
    rng: np.random.Generator, diameter_mm: float, elongation: float, openness: float
) -> Anatomy:
    """Draw a fruitlet that may be more slender, or have a larger calyx, than its size suggests."""
    usual = Anatomy.draw(rng, diameter_mm, elongation, openness)
    return replace(
        usual,
        length_mm=usual.length_mm * rng.uniform(0.97, 1.22),
        taper=min(usual.taper * rng.uniform(0.85, 1.2), 0.95),
        stalk_radius_mm=usual.stalk_radius_mm * rng.uniform(0.8, 1.3),
        neck_radius_mm=min(usual.neck_radius_mm * rng.uniform(0.85, 1.3), 0.46 * diameter_mm),
        neck_mm=usual.neck_mm * rng.uniform(0.7, 1.4),
        sepal_mm=usual.sepal_mm * rng.uniform(0.6, 1.25),
        stamens=round(usual.stamens * rng.uniform(0.8, 1.7)),
        stamen_reach=rng.uniform(0.8, 1.9),
    )


def _build_round_scene(plan: ClusterPlan, rng: np.random.Generator) -> Scene:
    """Build a scene of larger, smooth and round fruit, whose sepals are tiny or lie on the skin."""
    sepal_fraction = rng.choice([0.03, 0.15, rng.uniform(0.4, 0.9)], p=[0.25, 0.25, 0.5])

    def draw(rng: np.random.Generator, diameter_mm: float, elongation: float, _: float) -> Anatomy:
        diameter_mm = 6 + 0.8 * diameter_mm
        return replace(
            Anatomy.draw(rng, diameter_mm, elongation, 0.5),
            length_mm=diameter_mm * elongation,
            taper=0.25,
            neck_radius_mm=0.07 * diameter_mm,
            neck_mm=0.2,
            sepal_mm=sepal_fraction * diameter_mm,
            sepal_lean_rad=rng.uniform(0.9, 1.7),
            sepal_curl_rad=rng.uniform(-0.5, 1.2),
            stamens=1,
        )

    def restyle(style: Style) -> Style:
        green = jitter_color(rng, style.leaf * np.float32(rng.uniform(1, 3)), 0.3)
        skin = green if rng.random() < 0.75 else rng.uniform(0.03, 0.8, 3).astype(np.float32)
        sepal = jitter_color(rng, style.leaf, 0.4)
        gloss = rng.uniform(0, 1.2)
        redness = style.redness * (rng.random() < 0.3)
        return replace(style, skin=skin, sepal=sepal, skin_gloss=gloss, redness=redness, wool=0.0)

    return build_scene(plan, 0.0, restyle, draw)


def _make_dried_petal(fruitlet: SceneFruitlet, rng: np.random.Generator) -> Mesh:
    """Make a brown, curled petal that still hangs on a fruitlet's calyx."""
    length_mm = rng.uniform(5, 12)
    bend_rad, fold_rad = rng.uniform(0.8, (3, 1.3))
    color = jitter_color(rng, DRIED_PETAL, 0.3)
    petal = shapes.make_leaf(length_mm, length_mm * 0.55, bend_rad, fold_rad, 0.2, color)
    at_mm = fruitlet.center_mm + fruitlet.axis * fruitlet.anatomy.top_mm + rng.normal(0, 1.5, 3)
    turn = np.linalg.qr(rng.normal(size=(3, 3)))[0]
    return petal.transform(turn.astype(np.float32), at_mm.astype(np.float32))


def _make_debris(scene: Scene, rng: np.random.Generator) -> Mesh:
    """Make a pointed bud, or a crumpled petal, near the cluster."""
    style = scene.style
    at_mm = rng.normal([0, -10, 15], [30, 30, 12]).astype(np.float32)
    if rng.random() < 0.5:
        color = jitter_color(rng, (style.anther, style.sepal, style.leaf)[rng.choice(3)], 0.3)
        length_mm = rng.uniform(5, 16)
        bend_rad, fold_rad = rng.uniform(0.5, (3, 1.2))
        petal = shapes.make_leaf(length_mm, length_mm * 0.6, bend_rad, fold_rad, 0.2, color)
        return petal.transform(np.linalg.qr(rng.normal(size=(3, 3)))[0].astype(np.float32), at_mm)
    path = shapes.make_arc(at_mm, at_mm + rng.normal(0, 9, 3).astype(np.float32), 1.0, 10)
    radii_mm = rng.uniform(1.2, 2.8) * np.linspace(1, 0.02, 10) ** 0.6 * rng.lognormal(0, 0.15, 10)
    color = jitter_color(rng, (style.stem, style.wood, style.blush)[rng.choice(3)], 0.3)
    return shapes.make_tube(path, radii_mm, color, MeshPart.BARK)


def _add_stains(mesh: Mesh, rng: np.random.Generator) -> Mesh:
    """Add a few red to brown patches: blush and russet on fruit, or mud on a card."""
    albedo = mesh.albedo
    size_mm = float(np.ptp(mesh.local, axis=0).max())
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
