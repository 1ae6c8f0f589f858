"""The shape of an apple fruitlet, from a 4 mm spindle to a 20 mm ball.

A fruitlet is centered at the origin, with +z from the stalk to the calyx. Lengths are in
millimeters. Its body is a prolate spheroid, the core, that tapers into the stalk at one end and
narrows to a neck at the other. The neck carries five sepals and a tuft of stamens. The calyx hardly
grows, so it is as large as the body of a young fruitlet and small on an older one.

The core's equator is the widest part of the body, so its diameter is what calipers read. It is also
the minor axis of the core's silhouette from any direction. The segmentation network therefore
learns to outline the core, and the neck, calyx and stalk cannot bias a diameter.

A model matched the proportions to flash photos by Freeman and Kantor (arXiv 2503.03200).
"""

from dataclasses import dataclass, replace

import numpy as np

from export.simulator.materials import Style, jitter_color, mix_colors
from export.simulator.meshes import (
    F32,
    Mesh,
    MeshPart,
    make_solid_of_revolution,
    make_surface,
    make_tube,
    make_tubes,
)
from fieldcam.types import Floats

SPINDLE_MM, BALL_MM = 4.0, 16.0
"""The diameters at which the change from a spindle to a ball begins and ends."""
MAX_NECK_FRACTION = 0.86
"""The largest width of the neck relative to the body's."""
SEPALS = 5


@dataclass(frozen=True, slots=True)
class Anatomy:
    """The proportions of one fruitlet at one size."""

    diameter_mm: float
    length_mm: float
    """The length of the core."""
    taper: float
    """The fraction of the diameter at which the body leaves the core toward the stalk."""
    stalk_radius_mm: float
    neck_radius_mm: float
    neck_mm: float
    """The length of the neck beyond the core."""
    flare: float
    """The radius at the top of the neck relative to the neck's."""
    sepal_mm: float
    sepal_lean_rad: float
    """The angle between the axis and a sepal at its base."""
    sepal_curl_rad: float
    """The further angle by which a sepal bends back toward its tip."""
    stamens: int
    stamen_reach: float = 1.0
    """A factor on the stamens' length."""

    @classmethod
    def draw(
        cls, rng: np.random.Generator, diameter_mm: float, elongation: float, openness: float
    ) -> Anatomy:
        """Draw a fruitlet's proportions. Equal generators give the same fruitlet at any size.

        Args:
            rng: The source of the traits that the fruitlet keeps as it grows.
            diameter_mm: The greatest width across the axis.
            elongation: The length over the diameter that it will have as a ball, at least 1.
            openness: The tree's typical calyx, from 0 for closed to 1 for bent back.
        """
        youth = float(np.clip((BALL_MM - diameter_mm) / (BALL_MM - SPINDLE_MM), 0, 1))
        slender = rng.uniform(0, 1)
        opened = float(np.clip(rng.normal(openness, 0.25) * (0.3 + 0.8 * youth), 0, 1))
        neck_radius_mm = min(rng.uniform(2.0, 3.1), MAX_NECK_FRACTION * diameter_mm / 2)
        return cls(
            diameter_mm=diameter_mm,
            length_mm=diameter_mm * (elongation + youth * 0.45 * slender),
            taper=0.35 + youth * (0.2 + 0.42 * slender),
            stalk_radius_mm=rng.uniform(0.65, 1.0) + 0.03 * diameter_mm,
            neck_radius_mm=neck_radius_mm,
            neck_mm=0.4 + youth * rng.uniform(1.2, 4.8),
            flare=1 + opened * rng.uniform(0.1, 0.55),
            sepal_mm=rng.uniform(5.0, 9.5) * (0.65 + 0.35 * youth),
            sepal_lean_rad=-0.2 + 1.2 * opened,
            sepal_curl_rad=0.15 + opened * rng.uniform(0.6, 2.4),
            stamens=int(rng.integers(8, 21)),
        )

    @property
    def base_mm(self) -> float:
        """The distance from the center to the point where the body has become the stalk."""
        return self.length_mm / 2 + self.diameter_mm * 0.7 * self.taper**3

    @property
    def top_mm(self) -> float:
        """The distance from the center to the base of the sepals."""
        return self.length_mm / 2 + self.neck_mm

    def compute_radii_mm(self, z_mm: Floats) -> Floats:
        """Return the body's radius at each of (N,) positions along the axis."""
        radius = self.diameter_mm / 2
        half = self.length_mm / 2
        radii = radius * np.sqrt(np.clip(1 - (z_mm / half) ** 2, 0, 1))
        shoulder = min(self.neck_radius_mm / radius + 0.17, 0.95)
        ends = (-1, self.taper, self.stalk_radius_mm), (1, shoulder, self.neck_radius_mm)
        for side, fraction, end_mm in ends:
            # The outline leaves the core along its tangent and decays toward the end's radius.
            start_mm = half * np.sqrt(1 - fraction**2)
            slope = radius * start_mm / (half**2 * fraction)
            excess_mm = max(fraction * radius - end_mm, 0.05)
            beyond_mm = np.maximum(side * z_mm - start_mm, 0)
            tail = fraction * radius + excess_mm * np.expm1(-beyond_mm * slope / excess_mm)
            radii = np.where(beyond_mm > 0, tail, radii)
        cup = np.clip((z_mm - half) / self.neck_mm, 0, 1)
        return np.asarray(radii * (1 + (self.flare - 1) * cup**2))

    def sample_core_mm(self) -> F32:
        """Return (N, 3) points on the core, whose convex hull gives its silhouette."""
        polar = np.linspace(0, np.pi, 33)
        radii_mm = self.diameter_mm / 2 * np.sin(polar)
        z_mm = -self.length_mm / 2 * np.cos(polar)
        return make_solid_of_revolution(z_mm, radii_mm, (0, 0, 0), MeshPart.FRUIT, 64).vertices_mm


def make_fruitlet(
    rng: np.random.Generator, anatomy: Anatomy, style: Style, segments: int = 64
) -> list[Mesh]:
    """Build a fruitlet's body, which comes first, and its calyx, without the stalk.

    `segments` is the number of facets around the body.
    """
    half = anatomy.length_mm / 2
    on_core = -half * np.cos(np.linspace(0, np.pi, segments // 2 + 1))
    z_mm = np.concatenate([np.linspace(-anatomy.base_mm, -half, 5)[:-1], on_core])
    green = jitter_color(rng, style.skin, 0.08)
    body = make_solid_of_revolution(
        z_mm, anatomy.compute_radii_mm(z_mm), green, MeshPart.FRUIT, segments
    )
    pale = jitter_color(rng, style.sepal, 0.1)
    body = replace(
        body, albedo=_paint_skin(rng, body, anatomy, style, pale), gloss=style.skin_gloss
    )
    z_mm = np.linspace(half, anatomy.top_mm, 5)
    radii_mm = anatomy.compute_radii_mm(z_mm)
    # The last ring closes the cup, whose floor shows from above.
    z_mm = np.append(z_mm, z_mm[-1] - 0.5)
    radii_mm = np.append(radii_mm, 0.0)
    neck = make_solid_of_revolution(z_mm, radii_mm, pale, MeshPart.SEPAL, segments // 2)
    floor = np.hypot(*neck.local[:, :2].T) < 0.01
    neck.albedo[floor] = jitter_color(rng, style.blush, 0.3)
    calyx = [*_make_sepals(rng, anatomy, pale, style), *_make_stamens(rng, anatomy, style)]
    return [body, neck, *calyx]


def make_stalk(
    rng: np.random.Generator, anatomy: Anatomy, center_mm: F32, axis: F32, style: Style
) -> Mesh:
    """Build the curved stalk from the spur at the origin to a fruitlet with a (3,) unit axis."""
    end = center_mm - axis * (anatomy.base_mm - 0.3)
    bend = end - axis * np.linalg.norm(end) * rng.uniform(0.3, 0.55)
    t = np.linspace(0, 1, 12)[:, None]
    path = 2 * t * (1 - t) * bend + t**2 * end
    joint_mm = anatomy.compute_radii_mm(np.array([-anatomy.base_mm]))[0]
    along = t[:, 0]
    radii_mm = anatomy.stalk_radius_mm * (1 + 0.35 * (1 - along) ** 4)
    radii_mm += (joint_mm - anatomy.stalk_radius_mm) * along**8
    color = mix_colors(style.stem, style.blush, style.redness * rng.uniform(0, 0.9))
    return make_tube(
        path.astype(np.float32), radii_mm, jitter_color(rng, color, 0.1), MeshPart.STEM
    )


def _paint_skin(
    rng: np.random.Generator, body: Mesh, anatomy: Anatomy, style: Style, pale: F32
) -> F32:
    """Return the (V, 3) albedo of a body with a blushed cheek and a hairy, pale shoulder."""
    outward = body.local / np.array([1, 1, anatomy.length_mm / anatomy.diameter_mm])
    outward /= anatomy.diameter_mm / 2
    cheek = rng.normal(0, [1, 1, 0.6])
    exposure = outward @ cheek / np.linalg.norm(cheek) - 0.5 * outward[:, 2] ** 2
    redness = style.redness * rng.uniform(0.3, 1.5)
    blushed = np.clip(1.6 * redness - 0.55 + 0.6 * exposure, 0, min(1.0, 2 * redness))
    albedo = mix_colors(body.albedo, jitter_color(rng, style.blush, 0.15), blushed)
    shoulder = np.clip((outward[:, 2] - rng.uniform(0.1, 0.75)) / 0.5, 0, 1)
    return mix_colors(albedo, pale, shoulder * min(1.0, 0.2 + style.wool))


def _make_sepals(
    rng: np.random.Generator, anatomy: Anatomy, color: F32, style: Style
) -> list[Mesh]:
    """Build five pointed, keeled sepals with withered tips around the top of the neck."""
    rim_mm = anatomy.neck_radius_mm * anatomy.flare
    along = np.linspace(0, 1, 8)
    side = np.array([-1.0, 0.0, 1.0])
    tip = mix_colors(style.blush, style.anther, rng.uniform(0, 0.6))
    withered = np.repeat(np.clip((along - rng.uniform(0.2, 0.8)) * 2, 0, 0.85), len(side))
    sepals = []
    for angle in np.arange(SEPALS) * 2 * np.pi / SEPALS + rng.normal(0, 0.08, SEPALS):
        lean = anatomy.sepal_lean_rad + rng.normal(0, 0.15)
        tilt = lean + anatomy.sepal_curl_rad * rng.uniform(0.5, 1.4) * along**1.3
        step_mm = anatomy.sepal_mm * rng.uniform(0.75, 1.15) / (len(along) - 1)
        out = rim_mm + step_mm * (np.cumsum(np.sin(tilt)) - np.sin(tilt[0]))
        up = anatomy.top_mm - 0.2 + step_mm * (np.cumsum(np.cos(tilt)) - np.cos(tilt[0]))
        across = (0.62 * rim_mm * (1 - along**1.6) + 0.12)[:, None] * side
        radial = out[:, None] - 0.35 * np.abs(across) * np.cos(tilt)[:, None]
        height = up[:, None] + 0.35 * np.abs(across) * np.sin(tilt)[:, None]
        cos, sin = np.cos(angle), np.sin(angle)
        points = np.stack([radial * cos - across * sin, radial * sin + across * cos, height], -1)
        sepal = make_surface(points.astype(np.float32), color, MeshPart.SEPAL)
        sepals.append(replace(sepal, albedo=mix_colors(sepal.albedo, tip, withered)))
    return sepals


def _make_stamens(rng: np.random.Generator, anatomy: Anatomy, style: Style) -> list[Mesh]:
    """Build a tuft of pale filaments, most of which still carry a dried anther."""
    count = anatomy.stamens
    angle = rng.uniform(0, 2 * np.pi, count)
    ring = np.stack([np.cos(angle), np.sin(angle), np.zeros(count)], axis=1)
    roots = ring * anatomy.neck_radius_mm * rng.uniform(0.2, 0.85, (count, 1))
    roots[:, 2] = anatomy.top_mm - 0.5
    spread = 0.1 + 0.4 * max(anatomy.sepal_lean_rad, 0)
    heading = ring * rng.normal(spread, 0.2, (count, 1)) + (0, 0, 1)
    reach = heading * anatomy.sepal_mm * rng.uniform(0.45, 0.9) * rng.uniform(0.6, 1.15, (count, 1))
    reach *= anatomy.stamen_reach
    t = np.linspace(0, 1, 4)[None, :, None]
    paths = roots[:, None] + reach[:, None] * t + rng.normal(0, 0.5, (count, 1, 3)) * t**2
    filament = mix_colors(style.sepal * 1.25, style.anther, rng.uniform(0, 0.6))
    tips = paths[: max(1, round(count * rng.uniform(0.2, 1.3))), -1:]
    anthers = tips + rng.normal(0, 0.4, (len(tips), 1, 3)) * np.linspace(-1, 1, 4)[:, None]
    anther_mm = rng.uniform(0.32, 0.55) * np.array([0.2, 1, 1, 0.2])
    return [
        make_tubes(paths, np.full(4, 0.17), filament, MeshPart.SEPAL, 4),
        make_tubes(anthers, anther_mm, jitter_color(rng, style.anther, 0.15), MeshPart.SEPAL, 5),
    ]
