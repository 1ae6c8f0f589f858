"""Measure fruit in single real photos, end to end, against reference outlines.

We have no real stereo pairs of fruit, so each photo is laid on a plane to make a pair. This tests
detection and outlines, but not depth.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path

import msgspec
import numpy as np

from fieldcam.errors import InputError
from fieldcam.formats.images import read_image
from fieldcam.types import (
    Calibration,
    Detection,
    Floats,
    ImageU8,
    Matcher,
    Region,
    Settings,
    StereoPair,
)
from fieldcam.vision.pipeline import Pipeline

Box = tuple[float, float, float, float]
"""x0, y0, x1, y1 in pixel-edge coordinates."""
FOCAL_PX, BASELINE_MM, PLANE_DISPARITY_PX = 1716.0, 60.0, 234
"""The paper's camera, and a plane at its working distance of 440 mm."""
MARGIN_PX = 110
MATCH_WIDTHS = 0.35
"""A detection whose center is within this many widths of a reference fruit is that fruit."""
CENTER_DEPTH_WIDTHS = 0.35
"""fieldcam places a fruit's center about this many widths behind its visible surface."""
CLICK_ERROR_WIDTHS = 0.1
SETTINGS = Settings(stereo=Matcher.SGBM, whole_image=True)
"""Block matching is exact on a plane, so the errors are those of the segmentation network."""


class Reference(msgspec.Struct, frozen=True):
    """A fruit with a reference outline, as listed in a `widths.json` file."""

    image: str
    box: Box
    minor_px: float
    """The minor axis of the outline's ellipse."""

    @property
    def center_px(self) -> Floats:
        """The (2,) center of the box."""
        return np.asarray(np.reshape(self.box, (2, 2)).mean(axis=0))


@dataclass(frozen=True, slots=True)
class Comparison:
    """One reference fruit and fieldcam's measurement of it."""

    image: str
    fruitlet: Detection | None
    """The matching detection in the coordinates of the pair, or None if the fruit was missed."""
    error: float | None = None
    """Measured / true - 1, or None if the fruit was not sized."""

    @property
    def sd(self) -> float | None:
        """The stated standard deviation relative to the diameter, or None without a size."""
        fruitlet = self.fruitlet
        if fruitlet is None or fruitlet.sd_mm is None or fruitlet.diameter_mm is None:
            return None
        return fruitlet.sd_mm / fruitlet.diameter_mm


@dataclass(frozen=True, slots=True, eq=False)
class PlanarScene:
    """A photo on a plane in front of the stereo camera, with its reference fruit."""

    pair: StereoPair
    calibration: Calibration
    references: tuple[Reference, ...]
    """The fruit, with boxes in the left image of the pair."""

    def compare(self, fruitlets: Sequence[Detection]) -> list[Comparison]:
        """Match detections to the references, in the order of the references."""
        comparisons = []
        for true in self.references:
            fruitlet = _find_nearest(fruitlets, true.center_px, MATCH_WIDTHS * true.minor_px)
            error = None
            if fruitlet is not None and fruitlet.diameter_mm is not None:
                range_mm = self.calibration.range_mm(fruitlet.disparity_px or PLANE_DISPARITY_PX)
                center_mm = range_mm + CENTER_DEPTH_WIDTHS * fruitlet.diameter_mm
                error = fruitlet.diameter_mm * FOCAL_PX / center_mm / true.minor_px - 1
            comparisons.append(Comparison(true.image, fruitlet, error))
        return comparisons

    def measure(self, pipeline: Pipeline, points_px: Sequence[Floats] = ()) -> list[Comparison]:
        """Analyze the pair, also measuring from any (2,) points, and compare the sizes."""
        points = [(float(x), float(y)) for x, y in points_px]
        result = pipeline.analyze(self.pair, self.calibration, None, SETTINGS, points)
        return self.compare(result.fruitlets)


def load_references(path: Path) -> list[Reference]:
    """Read a `widths.json` file, raising InputError if it is missing or invalid."""
    try:
        return msgspec.json.decode(path.read_bytes(), type=list[Reference])
    except (OSError, msgspec.DecodeError) as error:
        raise InputError(
            f"Cannot read the reference widths in {path}: {error}.",
            'It must be a JSON list of {"image", "box", "minor_px"}.',
        ) from error


def iter_planar_scenes(references: Iterable[Reference], root: Path) -> Iterator[PlanarScene]:
    """Yield one scene per photo, cropped to its reference fruit. Paths are relative to `root`."""
    ordered = sorted(references, key=lambda each: each.image)
    for name, group in groupby(ordered, key=lambda each: each.image):
        fruit = list(group)
        photo = read_image(root / name)
        corners = np.array([each.box for each in fruit]).reshape(-1, 2).astype(int)
        around = Region(*corners.min(axis=0).tolist(), *corners.max(axis=0).tolist())
        crop = around.expand(MARGIN_PX).intersect(Region.whole(photo.shape[1], photo.shape[0]))
        # The disparity search is limited to a quarter of the image's width.
        width = max(crop.width + PLANE_DISPARITY_PX, 4 * (PLANE_DISPARITY_PX + 30))
        plane = np.full((max(crop.height, 320), width + PLANE_DISPARITY_PX, 3), 25, np.uint8)
        on_plane = plane[: crop.height, PLANE_DISPARITY_PX : PLANE_DISPARITY_PX + crop.width]
        on_plane[:] = photo[crop.slices]
        pair = add_noise(plane[:, :width], plane[:, PLANE_DISPARITY_PX:])
        center = PLANE_DISPARITY_PX + crop.width / 2, crop.height / 2
        shift = np.tile((PLANE_DISPARITY_PX - crop.x0, -crop.y0), 2)
        moved = (Reference(name, tuple(each.box + shift), each.minor_px) for each in fruit)
        calibration = Calibration(width, len(plane), FOCAL_PX, *center, BASELINE_MM)
        yield PlanarScene(pair, calibration, tuple(moved))


def measure_with_clicks(
    pipeline: Pipeline, scene: PlanarScene, automatic: Sequence[Comparison]
) -> list[Comparison]:
    """Repeat a measurement with one imprecise click on each fruit that has no size yet."""
    rng = np.random.default_rng(0)
    clicks = [
        true.center_px + rng.uniform(-1, 1, 2) * CLICK_ERROR_WIDTHS * true.minor_px
        for true, before in zip(scene.references, automatic, strict=True)
        if before.error is None
    ]
    return scene.measure(pipeline, clicks) if clicks else list(automatic)


def add_noise(left: ImageU8, right: ImageU8) -> StereoPair:
    """Give each image its own faint sensor noise, as two real cameras have."""
    rng = np.random.default_rng(0)
    noisy = (
        np.rint(each + 0.7 * rng.standard_normal(each.shape, np.float32)) for each in (left, right)
    )
    first, second = (np.clip(each, 0, 255).astype(np.uint8) for each in noisy)
    return StereoPair(first, second)


def _find_nearest(
    fruitlets: Sequence[Detection], at_px: Floats, reach_px: float
) -> Detection | None:
    """Return the fruitlet whose center is nearest to a (2,) position, if it is within reach."""
    distances = [float(np.linalg.norm(each.center_px - at_px)) for each in fruitlets]
    return (
        fruitlets[int(np.argmin(distances))] if distances and min(distances) <= reach_px else None
    )
