"""Out-of-distribution scenes, with which the accuracy page tests the verdict.

The variants are designed to differ from the simulated orchard, the training windows and each other.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np

from export.data.render_orchard import PAIRS, RenderJob, write_capture
from export.evaluate.sizes import Outcome
from export.simulator import BlockPlan, SimulatedCapture
from export.simulator import meshes as shapes
from export.simulator.capture import develop_capture, frame_cluster, render_both_sides
from export.simulator.meshes import F32, Mesh, MeshPart
from export.simulator.render import Renderer, SceneLight
from export.simulator.scene import Scene
from export.simulator.scoring import WELL_VISIBLE

CACHE = PAIRS / "out-of-distribution"
SEED = 8_500_001
MIN_RECALL = 0.5
"""The recall of clearly visible target fruitlets below which ACCEPT is wrong."""

Change = Callable[[Scene, np.random.Generator], Scene]


def _repaint(scene: Scene, paint: Callable[[Mesh], F32], *parts: MeshPart) -> Scene:
    return scene.map_meshes(
        lambda m: replace(m, albedo=np.clip(paint(m), 0.01, 0.95).astype(np.float32)), *parts
    )


def _add_stripes(scene: Scene, rng: np.random.Generator) -> Scene:
    """Give the fruit dark stripes like a melon's."""
    period = rng.uniform(1.5, 4.0)

    def ringed(mesh: Mesh) -> F32:
        pale = np.sin(mesh.local[:, 2:] * 2 * np.pi / period) > 0
        return np.asarray(mesh.albedo * (0.3 + 0.7 * pale))

    return _repaint(scene, ringed, MeshPart.FRUIT)


def _recolor(scene: Scene, rng: np.random.Generator) -> Scene:
    """Give the fruit a color that no apple has."""
    color = np.array([[0.05, 0.1, 0.6], [0.5, 0.05, 0.5], [0.02, 0.02, 0.03]])[rng.integers(3)]
    return _repaint(scene, lambda m: np.tile(color, (len(m.albedo), 1)), MeshPart.FRUIT)


def _add_kaolin(scene: Scene, rng: np.random.Generator) -> Scene:
    """Cover everything with the white film of a kaolin spray."""
    fraction = rng.uniform(0.7, 0.95)
    parts = MeshPart.FRUIT, MeshPart.LEAF, MeshPart.STEM, MeshPart.SEPAL, MeshPart.BARK
    return _repaint(scene, lambda m: m.albedo * (1 - fraction) + 0.85 * fraction, *parts)


def _add_net(scene: Scene, rng: np.random.Generator) -> Scene:
    """Put a hail net between the camera and the tree."""
    step = rng.uniform(6, 9)
    z = -75.0
    color = (0.7, 0.7, 0.7) if rng.random() < 0.5 else (0.03, 0.03, 0.03)
    threads = []
    for at in np.arange(-110, 110, step):
        for ends in ([[at, -110, z], [at, 110, z]], [[-110, at, z], [110, at, z]]):
            start, end = np.array(ends, np.float32)
            path = shapes.make_arc(start, end, 0.0, 4)
            threads.append(shapes.make_tube(path, np.full(4, 0.35), color, MeshPart.STRING, 5))
    return replace(scene, meshes=(*scene.meshes, *threads))


def _add_gloss(scene: Scene, rng: np.random.Generator) -> Scene:
    """Make the fruit and leaves glossy so that they reflect the lamps."""
    return scene.map_meshes(
        lambda m: replace(m, gloss=float(rng.uniform(2, 4))), MeshPart.FRUIT, MeshPart.LEAF
    )


def _elongate(scene: Scene, rng: np.random.Generator) -> Scene:
    """Stretch the fruit to the shape of a date."""
    stretch = np.array([1, float(rng.uniform(1.7, 2.2)), 1])

    def stretched(mesh: Mesh) -> Mesh:
        center = scene.fruitlets[mesh.fruitlet].center_mm
        tall = (mesh.vertices_mm - center) * stretch + center
        return replace(mesh, vertices_mm=tall.astype(np.float32))

    return scene.map_meshes(stretched, MeshPart.FRUIT)


def _tint_light(light: SceneLight, rng: np.random.Generator) -> SceneLight:
    """Tint the light with one color, like a red or yellow work lamp."""
    tones = np.array([[1.0, 0.08, 0.05], [1.0, 0.7, 0.05], [0.1, 0.15, 1.0]], np.float32)
    tone = tones[rng.integers(3)]
    return replace(light, lamp_color=tone, sky=light.sky * tone)


def _simulate_infrared(scene: Scene, rng: np.random.Generator) -> Scene:
    """Make the leaves pale and the fruit dark, as in a near-infrared image."""
    leaf = rng.uniform(0.6, 0.8)
    fruit = rng.uniform(0.1, 0.2)
    scene = _repaint(scene, lambda m: np.full_like(m.albedo, leaf), MeshPart.LEAF)
    return _repaint(scene, lambda m: np.full_like(m.albedo, fruit), MeshPart.FRUIT)


VARIANTS: dict[str, Change | None] = {
    "striped": _add_stripes,
    "blue": _recolor,
    "kaolin": _add_kaolin,
    "net": _add_net,
    "wet": _add_gloss,
    "long": _elongate,
    "lamp": None,
    "infrared": _simulate_infrared,
}
"""The scene transform of each variant. None changes the light instead."""


@dataclass(frozen=True, slots=True)
class VariantJob(RenderJob):
    """A render job for one cluster in one out-of-distribution variant."""

    look: str = "striped"

    @property
    def name(self) -> str:
        """The name of the capture's folder."""
        return f"{self.look}_{self.seed}"

    def render(self) -> SimulatedCapture:
        """Render the capture with the variant applied."""
        aimed = frame_cluster(BlockPlan.plan(self.seed, 1), 0, self.day, 0)
        scene = aimed.renderer.scene
        light = aimed.shot.light
        rng = np.random.default_rng([self.seed, 91])
        change = VARIANTS[self.look]
        if change is None:
            light = _tint_light(light, rng)
        else:
            scene = change(scene, rng)
        renderer = Renderer(scene, aimed.shot.pose, aimed.renderer.calibration, light)
        return develop_capture(render_both_sides(replace(aimed, renderer=renderer)))


def generate_jobs(clusters: int) -> Iterator[VariantJob]:
    """Yield render jobs, using different clusters for each variant."""
    for number in range(clusters):
        for index, name in enumerate(VARIANTS):
            seed = SEED + number * len(VARIANTS) + index
            yield VariantJob(seed, 1, 0, float(number % 3) * 2.0, look=name)


def iter_variant_folders(clusters: int) -> Iterator[Path]:
    """Yield the folders of `clusters` pairs of each variant, rendering any that are missing."""
    for job in generate_jobs(clusters):
        write_capture(job, CACHE / job.name)
        yield CACHE / job.name


def compute_recall(outcome: Outcome) -> float | None:
    """Return the recall of clearly visible target fruitlets, or None if there are none."""
    well = [
        k
        for k, f in enumerate(outcome.truth["fruitlets"])
        if f["in_target"] and f["visible_fraction"] >= WELL_VISIBLE
    ]
    return sum(k in outcome.matches for k in well) / len(well) if well else None


def format_table(outcomes: Sequence[Outcome]) -> Iterator[str]:
    """Yield the lines of the Markdown table, whose last row totals all variants."""
    yield (
        "| variant | pairs | recall, clearly visible | ACCEPT | CONFIRM | RETAKE | false ACCEPT |"
    )
    yield "| --- |" + " ---: |" * 6
    for name in VARIANTS:
        yield _format_row(name, [o for o in outcomes if o.name.startswith(f"{name}_")])
    yield _format_row("all", outcomes)


def is_false_accept(outcome: Outcome) -> bool:
    """Return whether the verdict was ACCEPT although recall was below one half."""
    fraction = compute_recall(outcome)
    return (
        outcome.report["verdict"]["status"] == "accept"
        and fraction is not None
        and fraction < MIN_RECALL
    )


def _format_row(name: str, outcomes: Sequence[Outcome]) -> str:
    recalls = [s for o in outcomes if (s := compute_recall(o)) is not None]
    statuses = [o.report["verdict"]["status"] for o in outcomes]
    counts = " | ".join(str(statuses.count(status)) for status in ("accept", "confirm", "retake"))
    wrong = sum(is_false_accept(o) for o in outcomes)
    mean = f"{np.mean(recalls):.0%}" if recalls else "-"
    return f"| {name} | {len(outcomes)} | {mean} | {counts} | {wrong} |"
