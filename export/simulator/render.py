"""Ray-traced rendering of one camera's view, with per-pixel geometry.

Scenes are lit by flash lamps next to the lenses and by weak daylight, against a distant backdrop.
Rows of large arrays are selected with `take`, which is faster than indexing.
"""

from copy import deepcopy
from dataclasses import dataclass, replace

import cv2
import numpy as np
import numpy.typing as npt
from scipy.spatial.transform import Rotation

from export.simulator.materials import add_hair, compute_reflectance, paint_card
from export.simulator.meshes import (
    CARD_MM,
    F32,
    I32,
    MISS,
    Mesh,
    MeshPart,
    TriangleSoup,
    join_meshes,
    normalize,
)
from export.simulator.scene import Scene
from fieldcam.types import TAG_SIZE_MM, BoolMask, Calibration, Floats, ImageU8, Region

COARSE_PX = 4
REFERENCE_MM = 440.0
"""The range at which a lamp's strength is specified."""
_SUBPIXELS = np.array(
    [[-0.375, -0.125], [-0.125, 0.375], [0.125, -0.375], [0.375, 0.125]],
    np.float32,
)  # fmt: skip
"""The subpixel offsets at which outlines are supersampled."""
SHADOW_BIAS_MM = 0.15
"""A hit this close to a point is on the point's own surface."""
_NEIGHBORS = ((0, 0), (0, -1), (0, 1), (-1, 0), (1, 0), (-1, -1), (-1, 1), (1, -1), (1, 1))
I64 = npt.NDArray[np.int64]
_SAMPLES = 12
"""The number of sample points along each side of the tag."""
_ON_CARD = 0.9995
"""A hit beyond this fraction of the distance to the tag is the tag itself."""
OCCLUDING_PARTS = (MeshPart.LEAF, MeshPart.STEM, MeshPart.BARK, MeshPart.STRING)
"""The parts that are removed: a hand moves leaves and stems, and nobody hangs a tag behind wood."""


@dataclass(frozen=True, slots=True, eq=False)
class Hits:
    """The first hits of N rays. A miss has the triangle MISS and an infinite distance."""

    triangle: I32
    """(N,)"""
    weights: F32
    """(N, 3) barycentric weights of the triangle's vertices."""
    distance: F32
    """(N,) distances in units of each ray's direction vector."""

    def select(self, chosen: npt.NDArray[np.int64]) -> Hits:
        """Return the hits at the given (n,) indices."""
        return Hits(self.triangle[chosen], self.weights.take(chosen, axis=0), self.distance[chosen])

    @property
    def found(self) -> BoolMask:
        """An (n,) mask of the rays that hit something."""
        return np.asarray(self.triangle != MISS)


def find_hits(soup: TriangleSoup, origin_mm: F32, directions: F32) -> Hits:
    """Cast rays in (N, 3) directions from one (3,) origin."""
    from export.simulator.kernels import cast_rays

    vertices_mm = np.asarray(soup.vertices_mm - origin_mm, np.float32)
    return Hits(*cast_rays(vertices_mm, soup.triangles, np.asarray(directions, np.float32)))


def find_occluded(soup: TriangleSoup, points_mm: F32, origin_mm: F32) -> BoolMask:
    """Return which of (N, 3) surface points are occluded from a camera or light at (3,)."""
    paths_mm = points_mm - origin_mm
    lengths_mm = np.sqrt(np.einsum("ij,ij->i", paths_mm, paths_mm))
    hits = find_hits(soup, origin_mm, paths_mm)
    return np.asarray((1 - hits.distance) * lengths_mm > SHADOW_BIAS_MM)


@dataclass(frozen=True, slots=True, eq=False)
class Sun:
    """A distant light without falloff."""

    position_mm: F32
    """The (3,) position in the left camera's frame, several meters away."""
    strength: float


@dataclass(frozen=True, slots=True, eq=False)
class SceneLight:
    """The lighting of one exposure. Strengths are linear, and 1 fully lights white paper."""

    lamps_mm: F32
    """(L, 3) positions in the left camera's frame."""
    lamp_strength: float
    lamp_color: F32
    sky: F32
    """(3,) daylight from above."""
    ground: F32
    """(3,) daylight from below."""
    backdrop: F32
    """The (h, w, 3) background over the whole field of view."""
    sun: Sun | None = None

    @classmethod
    def draw(cls, rng: np.random.Generator, baseline_mm: float, flash: float = 1.0) -> SceneLight:
        """Randomly choose the lamps, daylight and backdrop of one exposure.

        `flash` scales the lamps' strength.
        """
        spread = rng.uniform(35, 110)
        height = rng.normal(0, 25)
        soft = rng.uniform(4, 14)
        left = -spread
        right = baseline_mm + spread
        lamps = np.array(
            [
                [x + s * soft, height + s * soft, rng.uniform(-25, 5)]
                for x in (left, right)
                for s in (-1, 1)
            ],
            np.float32,
        )
        daylight = float(
            rng.choice([0.0, rng.uniform(0.01, 0.08), rng.uniform(0.08, 0.5)], p=[0.3, 0.5, 0.2])
        )
        tint = rng.normal(0, 0.12, 3)
        return cls(
            lamps_mm=lamps,
            lamp_strength=flash * rng.uniform(0.8, 1.2),
            lamp_color=np.exp(rng.normal(0, 0.05, 3)).astype(np.float32),
            sky=(daylight * np.exp(tint + np.array([-0.1, 0, 0.15]))).astype(np.float32),
            ground=(0.4 * daylight * np.exp(tint + np.array([0, 0.15, -0.2]))).astype(np.float32),
            backdrop=paint_backdrop(rng, daylight),
        )

    def shade(
        self, soup: TriangleSoup, points_mm: F32, normals: F32, toward_camera: F32, albedo: F32,
        part: ImageU8, gloss: F32,
    ) -> F32:  # fmt: skip
        """Return the (N, 3) linear RGB radiance from (N, 3) points toward the camera."""
        facing = np.einsum("ij,ij->i", normals, toward_camera)
        outward = np.where(facing[:, None] < 0, -normals, normals)
        up = (0.5 - 0.5 * outward[:, 1])[:, None]
        diffuse = self.sky * up + self.ground * (1 - up)
        shine = np.zeros(len(points_mm), np.float32)
        thin = np.where(part == MeshPart.LEAF, np.float32(0.35), np.float32(0))
        lights = [*self.lamps_mm, *([self.sun.position_mm] if self.sun else [])]
        # Hair scatters light at grazing angles, so a fruitlet's rim is not black.
        falloff = np.where(part <= MeshPart.STEM, np.float32(0.7), np.float32(1))
        for lamp in lights:
            path = normalize(lamp - points_mm)
            cosine = np.einsum("ij,ij->i", outward, path)
            lit = np.where(cosine > 0, np.abs(cosine) ** falloff, -thin * cosine)
            lit *= self._irradiance(soup, lamp, points_mm, lit > 0)
            diffuse += lit[:, None] * self.lamp_color
            glossy = np.flatnonzero((gloss > 0) & (cosine > 0) & (lit > 0))
            half = normalize((path + toward_camera).take(glossy, axis=0))
            spark = np.einsum("ij,ij->i", half, outward.take(glossy, axis=0)).clip(0, 1) ** 40
            shine[glossy] += spark * gloss[glossy] * lit[glossy]
        return np.asarray(albedo * diffuse + 0.6 * shine[:, None] * self.lamp_color, np.float32)

    def _irradiance(
        self, soup: TriangleSoup, lamp_mm: F32, points_mm: F32, facing: BoolMask
    ) -> F32:
        """Return one light's strength at (N, 3) points, or 0 if shadowed or facing away."""
        chosen = np.flatnonzero(facing)
        facing_mm = points_mm.take(chosen, axis=0)
        if self.sun is not None and lamp_mm is self.sun.position_mm:
            bright = np.full(len(chosen), self.sun.strength, np.float32)
        else:
            path = lamp_mm - facing_mm
            squared = np.einsum("ij,ij->i", path, path).clip(60.0**2)
            bright = self.lamp_strength / len(self.lamps_mm) * REFERENCE_MM**2 / squared
        arriving = np.zeros(len(points_mm), np.float32)
        arriving[chosen] = np.where(find_occluded(soup, facing_mm, lamp_mm), 0, bright)
        return arriving

    def turn(self, rotation: F32) -> SceneLight:
        """Return the light after the scene has turned by (3, 3). The lamps stay with the camera."""
        pitch, yaw, _ = Rotation.from_matrix(rotation).as_rotvec()
        height, width = self.backdrop.shape[:2]
        shift = np.array([[1, 0, yaw * width], [0, 1, -pitch * height]], np.float32)
        backdrop = cv2.warpAffine(
            self.backdrop, shift, (width, height), borderMode=cv2.BORDER_REFLECT
        )
        if (sun := self.sun) is not None:
            sun = replace(sun, position_mm=np.asarray(rotation @ sun.position_mm, np.float32))
        return replace(self, backdrop=np.asarray(backdrop, np.float32), sun=sun)

    def sample_backdrop(self, tangent: F32) -> F32:
        """Return the (N, 3) backdrop in directions given as (N, 2) tangents x/z and y/z."""
        height, width = self.backdrop.shape[:2]
        x = ((tangent[:, 0] / 0.9 + 0.5) * (width - 1)).astype(np.float32)
        y = ((tangent[:, 1] / 0.9 + 0.5) * (height - 1)).astype(np.float32)
        rows = 30_000
        parts = [
            cv2.remap(self.backdrop, x[i : i + rows, None], y[i : i + rows, None], cv2.INTER_LINEAR,
                      borderMode=cv2.BORDER_REFLECT)[:, 0]
            for i in range(0, len(x), rows)
        ]  # fmt: skip
        return (
            np.asarray(np.concatenate(parts), np.float32) if parts else np.zeros((0, 3), np.float32)
        )


def paint_backdrop(rng: np.random.Generator, daylight: float) -> F32:
    """Paint blurred distant trees, sky and grass, as bright as the daylight."""
    side = 400
    layers = np.zeros((side, side, 1), np.float32)
    for cells, weight in ((4, 1.0), (9, 0.7), (22, 0.5), (50, 0.3)):
        coarse = rng.normal(0, weight, (cells, cells)).astype(np.float32)
        layers[..., 0] += cv2.resize(coarse, (side, side), interpolation=cv2.INTER_CUBIC)
    leaves = np.array([0.16, 0.22, 0.10], np.float32) * np.exp(rng.normal(0, 0.25, 3))
    sky = np.array([0.75, 0.85, 1.0], np.float32) * rng.uniform(0.5, 1.6)
    open_sky = 1 / (1 + np.exp(-6 * (layers - rng.uniform(0.2, 2.5))))
    scene = (leaves * np.exp(0.35 * layers) * (1 - open_sky) + sky * open_sky).astype(np.float32)
    _dab(rng, scene, leaves, int(rng.choice([0, 400, 2500])), (1.5, 6.0))
    _dab(rng, scene, leaves + 0.25 * sky, int(rng.integers(0, 80)), (0.7, 3.0))
    scene = cv2.GaussianBlur(scene, (0, 0), float(rng.uniform(0.4, 4.0)))
    brightness = daylight * rng.uniform(0.5, 2.0) + rng.uniform(0, 0.01)
    return np.asarray(scene * brightness, np.float32)


def _dab(
    rng: np.random.Generator, scene: F32, color: F32, count: int, sizes_px: tuple[float, float]
) -> None:
    """Paint `count` random ellipses on a backdrop in place, as distant leaves or lights."""
    positions = rng.uniform(0, scene.shape[0], (count, 2)).astype(np.int32)
    halves = rng.uniform(*sizes_px, (count, 2)).round().astype(np.int32)
    colors = color * np.exp(rng.normal(0, 0.6, (count, 1)) + rng.normal(0, 0.15, (count, 3)))
    angles = rng.uniform(0, 180, count)
    for position, half, angle, paint in zip(
        positions.tolist(), halves.tolist(), angles.tolist(), colors.tolist(), strict=True
    ):
        cv2.ellipse(scene, position, half, angle, 0, 360, paint, -1, cv2.LINE_AA)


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
    """(h, w) index of the fruitlet whose body or calyx is at each pixel's center, or -1."""
    is_skin: BoolMask
    """(h, w) mask of the pixels that show a fruitlet's body."""

    def overlay(self, part: CameraView) -> CameraView:
        """Return this view with a window inside it replaced by another view."""
        whole = deepcopy(self)
        for name in ("radiance", "depth_mm", "fruitlet", "is_skin"):
            getattr(whole, name)[part.region.slices_in(self.region)] = getattr(part, name)
        return whole


class Renderer:
    """A posed and lit scene that can be rendered from either camera."""

    def __init__(
        self, scene: Scene, pose: CameraPose, calibration: Calibration, light: SceneLight
    ) -> None:
        self.scene = scene
        self.pose = pose
        self.calibration = calibration
        self.light = light
        moved = [m.transform(pose.rotation, pose.translation_mm) for m in scene.meshes]
        self.soup: TriangleSoup = join_meshes(moved)
        self._card = paint_card(scene.tag_id)

    def view(self, camera_x_mm: float, region: Region) -> CameraView:
        """Render a window from (camera_x_mm, 0, 0), anti-aliasing only the outlines."""
        positions = _pixel_centers(region)
        rays, hits = self._cast(camera_x_mm, positions)
        color = self._color(camera_x_mm, rays, hits)
        shape = (region.height, region.width)
        object_id = self._object_ids(hits).reshape(shape)
        rough = np.flatnonzero(_outlines(object_id).ravel())
        subpixels = (positions[rough] + _SUBPIXELS[:, None]).reshape(-1, 2)
        pixels = np.tile(rough, len(_SUBPIXELS))
        samples = self._subpixel_colors(camera_x_mm, subpixels, pixels, object_id, color)
        smooth = color[rough] + samples.reshape(len(_SUBPIXELS), len(rough), 3).sum(axis=0)
        color[rough] = smooth / (len(_SUBPIXELS) + 1)
        fruitlet = np.where(hits.found, self.soup.fruitlet[hits.triangle], np.int16(-1))
        is_skin = hits.found & (self.soup.part[hits.triangle] == MeshPart.FRUIT)
        maps = hits.distance.reshape(shape), fruitlet.reshape(shape), is_skin.reshape(shape)
        return CameraView(region, color.reshape(*shape, 3), *maps)

    def view_coarsely(self, camera_x_mm: float, step_px: int = COARSE_PX) -> CameraView:
        """Render the whole image from one ray per square of `step_px`, and enlarge it."""
        size_px = self.calibration.size_px
        small = Region.whole(*(side // step_px for side in size_px))
        rays, hits = self._cast(camera_x_mm, (_pixel_centers(small) + 0.5) * step_px - 0.5)
        shape = small.height, small.width
        color = self._color(camera_x_mm, rays, hits).reshape(*shape, 3)
        depth_mm = hits.distance.reshape(shape)
        return CameraView(
            Region.whole(*size_px),
            np.asarray(cv2.resize(color, size_px, interpolation=cv2.INTER_LINEAR), np.float32),
            np.asarray(cv2.resize(depth_mm, size_px, interpolation=cv2.INTER_NEAREST), np.float32),
            np.full(size_px[::-1], -1, np.int16),
            np.zeros(size_px[::-1], np.bool_),
        )

    def view_fruit_sharply(self, margin_px: int) -> F32:
        """Return the (H, W, 3) radiance from the left, in full only around the fruit and the card.

        The rest is rendered coarsely, as if a wide aperture had blurred it.
        """
        width, height = self.calibration.size_px
        small = Region.whole(width // COARSE_PX, height // COARSE_PX)
        rays, hits = self._cast(0.0, (_pixel_centers(small) + 0.5) * COARSE_PX - 0.5)
        coarse = self._color(0.0, rays, hits).reshape(small.height, small.width, 3)
        radiance = np.asarray(cv2.resize(coarse, (width, height)), np.float32)
        parts = MeshPart.FRUIT, MeshPart.SEPAL, MeshPart.TAG
        is_wanted = hits.found & np.isin(self.soup.part[hits.triangle], parts)
        side = 2 * (margin_px // COARSE_PX) + 1
        wanted = is_wanted.reshape(coarse.shape[:2]).astype(np.uint8)
        near = cv2.dilate(wanted, np.ones((side, side), np.uint8))
        rows, columns = np.nonzero(near.repeat(COARSE_PX, axis=0).repeat(COARSE_PX, axis=1))
        rays, hits = self._cast(0.0, np.stack([columns, rows], axis=1).astype(np.float32))
        radiance[rows, columns] = self._color(0.0, rays, hits)
        return radiance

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
        return ~find_occluded(self.soup, points_mm, np.array([camera_x_mm, 0, 0], np.float32))

    def points_mm(self, view: CameraView) -> F32:
        """Return the (h, w, 3) surface points of a left view."""
        rays = self._rays(_pixel_centers(view.region)).reshape(*view.depth_mm.shape, 3)
        depth_mm = np.where(np.isfinite(view.depth_mm), view.depth_mm, np.nan)
        return np.asarray(rays * depth_mm[..., None], np.float32)

    def _color(self, camera_x_mm: float, rays: F32, hits: Hits) -> F32:
        """Return the (N, 3) colors of rays from a camera."""
        origin = np.array([camera_x_mm, 0, 0], np.float32)
        found = np.flatnonzero(hits.found)
        missed = np.flatnonzero(~hits.found)
        color = np.empty((len(rays), 3), np.float32)
        color[missed] = self.light.sample_backdrop(rays[missed, :2])
        color[found] = self._shade(origin, rays.take(found, axis=0), hits.select(found))
        return color

    def _object_ids(self, hits: Hits) -> I32:
        """Return the index of the mesh that each ray hit, or `MISS`."""
        return np.where(hits.found, self.soup.object_id[hits.triangle], MISS).astype(np.int32)

    def _cast(self, camera_x_mm: float, positions: Floats) -> tuple[F32, Hits]:
        """Cast rays through (N, 2) image positions; return their (N, 3) directions and hits.

        The camera is at (camera_x_mm, 0, 0).
        """
        rays = self._rays(positions)
        return rays, find_hits(self.soup, np.array([camera_x_mm, 0, 0], np.float32), rays)

    def _rays(self, positions: F32) -> F32:
        """Return (N, 3) directions with z = 1 through (N, 2) image positions."""
        c = self.calibration
        tangent = (positions - np.array([c.cx_px, c.cy_px], np.float32)) / np.float32(c.focal_px)
        return np.concatenate([tangent, np.ones((len(positions), 1), np.float32)], axis=1)

    def _shade(self, origin: F32, rays: F32, hits: Hits) -> F32:
        """Return the (N, 3) lit, textured colors of the surfaces that the rays hit."""
        from export.simulator.kernels import interpolate_vertices

        soup = self.soup
        triangle = hits.triangle
        weights = hits.weights
        corners = soup.triangles.take(triangle, axis=0)
        normals = normalize(interpolate_vertices(soup.normals, corners, weights))
        base_color = interpolate_vertices(soup.albedo, corners, weights)
        local = interpolate_vertices(soup.local, corners, weights)
        part = soup.part[triangle]
        object_id = soup.object_id[triangle]
        albedo = compute_reflectance(
            base_color, local, part, object_id, self.scene.style, self._card
        )
        toward = -normalize(rays)
        facing = np.einsum("ij,ij->i", normals, toward)
        albedo = add_hair(albedo, part, facing, self.scene.style.wool)
        points = origin + rays * hits.distance[:, None]
        return self.light.shade(soup, points, normals, toward, albedo, part, soup.gloss[triangle])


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
            hits = find_hits(soup, origin, points - origin)
            first = hits.triangle[hits.distance < _ON_CARD]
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
    line = tag_mm - origin
    offset = center - origin
    along = float(np.clip(offset @ line / (line @ line), 0, 1))
    return float(np.linalg.norm(offset - along * line)) < reach_mm + CARD_MM
