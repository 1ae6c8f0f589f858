"""Wind in a scene over time.

The spur sways with its card, the card also swings and twists on its tie, and the leaves flutter.
The neighboring spurs stay where they are.
"""

from dataclasses import dataclass, replace
from typing import Self

import numpy as np
from scipy.spatial.transform import Rotation

from export.simulator.meshes import F32, Mesh, MeshPart
from export.simulator.scene import Scene
from fieldcam.types import Floats

SWAY_MM, SWAY_DEG, SWING_MM, TWIST_DEG, FLUTTER_DEG = 10.0, 5.0, 5.0, 20.0, 8.0
"""The amplitudes of the spur, of the card relative to it, and of a leaf."""
WIND_HERTZ = 0.9


@dataclass(frozen=True, slots=True, eq=False)
class Oscillation:
    """Smooth random movements along K axes, each between -1 and 1."""

    hertz: Floats
    phases_rad: Floats
    """Both are (2, K), for a main and a weaker component."""

    @classmethod
    def draw(cls, rng: np.random.Generator, axes: int, hertz: float) -> Self:
        """Draw frequencies around `hertz`, and phases."""
        frequencies = hertz * rng.uniform(0.6, 1.4, (2, axes)) * ((1.0,), (2.3,))
        return cls(frequencies, rng.uniform(0, 2 * np.pi, (2, axes)))

    def at(self, time_s: float) -> Floats:
        """Return the (K,) positions."""
        waves = np.sin(2 * np.pi * self.hertz * time_s + self.phases_rad)
        return np.asarray(np.array((0.8, 0.2)) @ waves)


def draw_wind(rng: np.random.Generator, scene: Scene) -> Oscillation:
    """Draw a random oscillation with six axes for the spur, six for the tag and three per mesh."""
    return Oscillation.draw(rng, 12 + 3 * len(scene.meshes), WIND_HERTZ)


def apply_wind(scene: Scene, wind: Oscillation | None, time_s: float) -> Scene:
    """Return a scene as any wind leaves it at a time. Its tag's pose stays that of still air."""
    if wind is None:
        return scene
    sway, turn, swing, twist, *flutters = wind.at(time_s).reshape(-1, 3)
    meshes = list(map(_flutter, scene.meshes, flutters, strict=False))

    card = next(index for index, mesh in enumerate(meshes) if mesh.part is MeshPart.TAG)
    twisting = make_rotation(TWIST_DEG * twist * (0.3, 1, 0.3))
    swing_mm = SWING_MM * swing * (1, 0.3, 1)
    swing_mm += scene.tag_center_mm - twisting @ scene.tag_center_mm
    meshes[card] = meshes[card].transform(twisting, swing_mm.astype(np.float32))

    turning = make_rotation(SWAY_DEG * turn)
    sway_mm = (SWAY_MM * sway * (1, 0.5, 1)).astype(np.float32)
    for index in (*range(scene.spur_meshes), *range(card, len(meshes))):
        meshes[index] = meshes[index].transform(turning, sway_mm)
    fruitlets = list(scene.fruitlets)
    for index, fruitlet in enumerate(fruitlets):
        if fruitlet.in_target:
            center_mm = turning @ fruitlet.center_mm + sway_mm
            axis = turning @ fruitlet.axis
            fruitlets[index] = replace(fruitlet, center_mm=center_mm, axis=axis)
    return replace(scene, meshes=tuple(meshes), fruitlets=tuple(fruitlets))


def make_rotation(vector_deg: Floats) -> F32:
    """Return the (3, 3) matrix of a (3,) rotation vector."""
    return np.asarray(Rotation.from_rotvec(vector_deg, degrees=True).as_matrix(), np.float32)


def _flutter(mesh: Mesh, position: Floats) -> Mesh:
    if mesh.part is not MeshPart.LEAF:
        return mesh
    turn = make_rotation(FLUTTER_DEG * position)
    foot_mm = mesh.vertices_mm[0]
    return mesh.transform(turn, foot_mm - turn @ foot_mm)
