"""Ray-traced rendering of one camera's view with Embree, with per-pixel geometry.

Scenes are lit by flash lamps next to the lenses and by weak daylight, against a distant backdrop.
"""

from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from fieldcam.simulator.light import SceneLight
from fieldcam.simulator.mesh import F32, I32, TriangleSoup, join_meshes, normalize
from fieldcam.simulator.raycast import MISS, Hits, RayCaster
from fieldcam.simulator.scene import Scene
from fieldcam.simulator.texture import compute_reflectance, tag_image
from fieldcam.values import BoolMask, Calibration, Region

_SUBPIXELS = np.array(
    [[-0.375, -0.125], [-0.125, 0.375], [0.125, -0.375], [0.375, 0.125]],
    np.float32,
)  # fmt: skip
"""The subpixel offsets at which outlines are supersampled."""
_CHUNK = 65_536
"""The number of rays shaded at once, chosen to fit the CPU cache."""
_NEIGHBORS = ((0, 0), (0, -1), (0, 1), (-1, 0), (1, 0), (-1, -1), (-1, 1), (1, -1), (1, 1))
I64 = npt.NDArray[np.int64]


@dataclass(frozen=True, slots=True, eq=False)
class CameraPose:
    """The scene-to-camera transform x -> rotation @ x + translation_mm."""

    rotation: F32
    translation_mm: F32

    def apply(self, points_mm: F32) -> F32:
        """Transform (n, 3) points to the camera frame."""
        return np.asarray(points_mm @ self.rotation.T + self.translation_mm, np.float32)


@dataclass(frozen=True, slots=True, eq=False)
class CameraView:
    """One camera's view of an (h, w) image window."""

    region: Region
    radiance: F32
    """(h, w, 3) linear RGB."""
    depth_mm: F32
    """(h, w) z at pixel centers, or infinity where nothing is hit."""
    fruitlet: npt.NDArray[np.int16]
    """(h, w) fruitlet index at pixel centers, or -1."""


class Renderer:
    """A posed and lit scene that can be rendered from either camera."""

    def __init__(
        self, scene: Scene, pose: CameraPose, calibration: Calibration, light: SceneLight
    ) -> None:
        self.scene, self.pose, self.calibration, self.light = scene, pose, calibration, light
        moved = [m.transform(pose.rotation, pose.translation_mm) for m in scene.meshes]
        self.soup: TriangleSoup = join_meshes(moved)
        self.caster = RayCaster(self.soup)
        self._tag = tag_image(scene.tag_id)

    def view(self, camera_x_mm: float, region: Region) -> CameraView:
        """Render a window from (camera_x_mm, 0, 0), anti-aliasing only the outlines."""
        positions = _pixel_centers(region)
        rays, hits = self._cast(camera_x_mm, positions)
        color = self._color(camera_x_mm, rays, hits)
        shape = (region.height, region.width)
        object_id = self._object_ids(hits).reshape(shape)
        rough = np.flatnonzero(_outlines(object_id).ravel())
        smooth = color[rough]
        for shift in _SUBPIXELS:
            smooth += self._subpixel_colors(
                camera_x_mm, positions[rough] + shift, rough, object_id, color
            )
        color[rough] = smooth / (len(_SUBPIXELS) + 1)
        depth_mm, fruitlet = self._geometry(hits, region)
        return CameraView(region, color.reshape(*shape, 3), depth_mm, fruitlet)

    def _subpixel_colors(
        self, camera_x_mm: float, positions: F32, pixels: I64, object_id: I32, color: F32
    ) -> F32:
        """Return (N, 3) subpixel colors, reusing a neighbor's if it shows the same object."""
        rays, hits = self._cast(camera_x_mm, positions)
        wanted = self._object_ids(hits)
        height, width = object_id.shape
        row, column = np.divmod(pixels, width)
        source = np.full(len(pixels), MISS, np.int64)
        for down, right in _NEIGHBORS:
            neighbor = (row + down).clip(0, height - 1) * width + (column + right).clip(
                0, width - 1
            )
            fits = (source == MISS) & (object_id.ravel()[neighbor] == wanted)
            source[fits] = neighbor[fits]
        out = color[source]
        new = np.flatnonzero(source == MISS)
        out[new] = self._color(camera_x_mm, rays[new], hits.select(new))
        return out

    def is_visible_from(self, points_mm: F32, camera_x_mm: float) -> BoolMask:
        """Return which of (N, 3) surface points are visible from a camera."""
        return ~self.caster.blocked(points_mm, np.array([camera_x_mm, 0, 0], np.float32))

    def points_mm(self, view: CameraView) -> F32:
        """Return the (h, w, 3) surface points of a left view."""
        rays = self._rays(_pixel_centers(view.region)).reshape(*view.depth_mm.shape, 3)
        depth_mm = np.where(np.isfinite(view.depth_mm), view.depth_mm, np.nan)
        return np.asarray(rays * depth_mm[..., None], np.float32)

    def _color(self, camera_x_mm: float, rays: F32, hits: Hits) -> F32:
        """Return the (N, 3) colors of rays from a camera."""
        origin = np.array([camera_x_mm, 0, 0], np.float32)
        found, missed = np.flatnonzero(hits.found), np.flatnonzero(~hits.found)
        color = np.empty((len(rays), 3), np.float32)
        color[missed] = self.light.sample_backdrop(rays[missed, :2])
        for start in range(0, len(found), _CHUNK):
            part = found[start : start + _CHUNK]
            color[part] = self._shade(origin, rays[part], hits.select(part))
        return color

    def _object_ids(self, hits: Hits) -> I32:
        return np.where(hits.found, self.soup.object_id[hits.triangle], MISS).astype(np.int32)

    def _cast(self, camera_x_mm: float, positions: F32) -> tuple[F32, Hits]:
        rays = self._rays(positions)
        return rays, self.caster.first_hits(np.array([camera_x_mm, 0, 0], np.float32), rays)

    def _rays(self, positions: F32) -> F32:
        """Return (N, 3) directions with z = 1 through (N, 2) image positions."""
        c = self.calibration
        tangent = (positions - np.array([c.cx_px, c.cy_px], np.float32)) / np.float32(c.focal_px)
        return np.concatenate([tangent, np.ones((len(positions), 1), np.float32)], axis=1)

    def _geometry(self, hits: Hits, region: Region) -> tuple[F32, npt.NDArray[np.int16]]:
        shape = (region.height, region.width)
        depth_mm = np.where(hits.found, hits.distance, np.inf).reshape(shape)
        fruitlet = np.where(hits.found, self.soup.fruitlet[hits.triangle], -1).reshape(shape)
        return depth_mm.astype(np.float32), fruitlet.astype(np.int16)

    def _shade(self, origin: F32, rays: F32, hits: Hits) -> F32:
        soup, triangle, weights = self.soup, hits.triangle, hits.weights
        corners = soup.triangles[triangle]

        def at(values: F32) -> F32:
            return np.asarray(
                values[corners[:, 0]] * weights[:, :1]
                + values[corners[:, 1]] * weights[:, 1:2]
                + values[corners[:, 2]] * weights[:, 2:]
            )

        normals = normalize(at(soup.normals))
        part, object_id = soup.part[triangle], soup.object_id[triangle]
        albedo = compute_reflectance(
            at(soup.albedo), at(soup.local), part, object_id, self.scene.style, self._tag
        )
        toward = -normalize(rays)
        points = origin + rays * hits.distance[:, None]
        return self.light.shade(
            self.caster, points, normals, toward, albedo, part, soup.gloss[triangle]
        )


def _pixel_centers(region: Region) -> F32:
    """Return the (N, 2) x, y of a window's pixels in row-major order."""
    rows, columns = np.mgrid[region.y0 : region.y1, region.x0 : region.x1].astype(np.float32)
    return np.stack([columns.ravel(), rows.ravel()], axis=-1)


def _outlines(object_id: I32) -> BoolMask:
    """Return the pixels at boundaries between objects."""
    edge = np.zeros(object_id.shape, bool)
    across = object_id[:, 1:] != object_id[:, :-1]
    down = object_id[1:] != object_id[:-1]
    edge[:, 1:] |= across
    edge[:, :-1] |= across
    edge[1:] |= down
    edge[:-1] |= down
    return edge
