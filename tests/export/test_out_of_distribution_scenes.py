"""Out-of-distribution scenes: seeded, crowded, leaf-colored and sunlit."""

import numpy as np
import pytest

from export.data import randomization
from export.data.render_windows import RenderSet, read_window, render_scene_windows, write_scene
from export.data.segmentation.windows import Part
from export.simulator.meshes import MeshPart
from export.simulator.render import SceneLight

pytestmark = pytest.mark.export


def test_equal_seeds_give_equal_scenes() -> None:
    one, other = (
        randomization.build_randomized_scene(
            randomization.sample_cluster_plan(7), np.random.default_rng(3)
        )
        for _ in range(2)
    )
    assert len(one.meshes) == len(other.meshes)
    assert all(
        np.array_equal(a.albedo, b.albedo) for a, b in zip(one.meshes, other.meshes, strict=True)
    )


def test_fruit_is_up_to_20_mm_and_crowded() -> None:
    plans = [randomization.sample_cluster_plan(seed) for seed in range(60)]
    sizes = [f.first_diameter_mm for plan in plans for f in plan.fruitlets]
    assert 4 <= min(sizes) < 5
    assert 19 < max(sizes) <= 20
    assert max(len(plan.fruitlets) for plan in plans) == 10


def test_some_fruit_has_the_color_of_its_leaves() -> None:
    gaps = []
    for seed in range(12):
        scene = randomization.build_randomized_scene(
            randomization.sample_cluster_plan(seed), np.random.default_rng(seed)
        )
        tones = {
            part: np.mean([m.albedo.mean(axis=0) for m in scene.meshes if m.part is part], axis=0)
            for part in (MeshPart.FRUIT, MeshPart.LEAF)
        }
        fruit, leaf = (tone / tone.sum() for tone in tones.values())
        gaps.append(np.abs(fruit - leaf).max())
    assert min(gaps) < 0.03
    assert max(gaps) > 0.1


def test_sunlight_reaches_areas_that_the_flash_does_not() -> None:
    rng = np.random.default_rng(0)
    lights = [randomization.randomize_light(SceneLight.draw(rng, 60.0), rng) for _ in range(30)]
    assert any(light.sun is None for light in lights)
    assert any(light.sun is not None and light.lamp_strength == 0 for light in lights)


def test_out_of_distribution_window_has_ground_truth() -> None:
    window = next(render_scene_windows(RenderSet(0, 1, randomized=True, stereo=True), 500_003))
    assert window["left"].shape == window["right"].shape == (448, 448, 3)
    assert set(np.unique(window["labels"])) <= set(range(len(window["cores"]) + 1))


def test_close_up_fruit_lies_within_its_core(tmp_path) -> None:
    kind = RenderSet(0, 1, randomized=True)
    write_scene(kind, 500_003, tmp_path)
    window = read_window(kind.list_files(tmp_path, 500_003)[0])
    assert window.image.shape == (*window.labels.shape, 3) == (352, 352, 3)
    reaches = []
    for number, (x, y, long_px, short_px, angle) in enumerate(window.cores, 1):
        rows, columns = np.nonzero(window.labels == number)
        turned = (columns + 0.5 - x + 1j * (rows + 0.5 - y)) * np.exp(-1j * angle)
        reaches.append(np.hypot(turned.real / long_px, turned.imag / short_px).max())
    assert max(reaches) == pytest.approx(1, abs=0.01)
    assert not window.labels[window.parts == Part.BACKDROP].any()
