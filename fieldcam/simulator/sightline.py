"""What stands between the camera and the printed tag."""

import numpy as np

from fieldcam.simulator.mesh import F32, Mesh, MeshPart, join_meshes
from fieldcam.simulator.raycast import RayCaster
from fieldcam.simulator.render import CameraPose
from fieldcam.simulator.scene import CARD_MM, Scene
from fieldcam.values import TAG_SIZE_MM

_SAMPLES = 12
"""The number of sample points along each side of the tag."""
_ON_CARD = 0.9995
"""A hit beyond this fraction of the distance to the tag is the tag itself."""


OCCLUDING_PARTS = (MeshPart.LEAF, MeshPart.STEM, MeshPart.BARK)
"""The parts that are removed: a hand moves leaves and stems, and nobody hangs a tag behind wood."""


def find_tag_occluders(scene: Scene, pose: CameraPose, cameras_x_mm: tuple[float, ...]) -> set[int]:
    """Return the indices of the leaves, stems and wood that occlude the tag from a camera."""
    points = pose.apply(_sample_tag_mm(scene))
    moved = {
        index: mesh.transform(pose.rotation, pose.translation_mm)
        for index, mesh in enumerate(scene.meshes)
        if mesh.part in OCCLUDING_PARTS
    }
    occluders: set[int] = set()
    for camera_x_mm in cameras_x_mm:
        origin = np.array([camera_x_mm, 0, 0], np.float32)
        near = [k for k, mesh in moved.items() if _may_occlude(mesh, origin, points.mean(axis=0))]
        if near:
            soup = join_meshes([moved[k] for k in near])
            hits = RayCaster(soup).first_hits(origin, points - origin)
            first = hits.triangle[hits.found & (hits.distance < _ON_CARD)]
            occluders |= {near[object_id] for object_id in soup.object_id[first].tolist()}
    return occluders


def _sample_tag_mm(scene: Scene) -> F32:
    """Return (N, 3) sample points on the tag, in the scene frame."""
    side = np.linspace(-0.55, 0.55, _SAMPLES, dtype=np.float32) * np.float32(TAG_SIZE_MM)
    x, y = np.meshgrid(side, side)
    flat = np.stack([x.ravel(), y.ravel(), np.zeros(x.size, np.float32)], axis=1)
    return np.asarray(flat @ scene.tag_rotation.T + scene.tag_center_mm, np.float32)


def _may_occlude(mesh: Mesh, origin: F32, tag_mm: F32) -> bool:
    """Return whether a mesh's bounding sphere is near the line from a camera to the tag."""
    center = (mesh.vertices_mm.min(axis=0) + mesh.vertices_mm.max(axis=0)) / 2
    reach_mm = float(np.linalg.norm(mesh.vertices_mm - center, axis=1).max())
    line, offset = tag_mm - origin, center - origin
    along = float(np.clip(offset @ line / (line @ line), 0, 1))
    return float(np.linalg.norm(offset - along * line)) < reach_mm + CARD_MM
