"""Measure fruit in single real photos, end to end, against reference outlines or calipers.

We have no real stereo pairs of fruit, so each photo is turned into a pair. A photo with
reference outlines is laid on a plane, which tests detection and outlines but not depth. A photo
with a depth map is warped into a right image.
"""

import csv
import json
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import groupby
from pathlib import Path

import cv2
import msgspec
import numpy as np

from fieldcam.errors import InputError
from fieldcam.io.images import read_image
from fieldcam.types import (
    Calibration,
    Floats,
    Fruitlet,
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
CALIPERED_CAMERA = (1362.9, 562.758, 955.758)
"""The focal length and principal point, in pixels, of the camera of Simini et al. (2024)."""
CALIPERED_SHRINK = 4.0
"""Their scene is scaled down, so that a 60 mm apple at 1.5 m becomes a fruitlet at 375 mm."""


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
    fruitlet: Fruitlet | None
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

    def compare(self, fruitlets: Sequence[Fruitlet]) -> list[Comparison]:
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
        fruit, photo = list(group), read_image(root / name)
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


def measure_calipered_apples(pipeline: Pipeline, folder: Path) -> Iterator[Comparison]:
    """Compare sizes with the mean of two caliper diameters of each apple of Simini et al. (2024).

    `folder` is a copy of github.com/ECOPOM/Positioning_MetroAgriFor2024. Each scene was
    photographed up to six times, and only its first photo is used.

    Raises:
        InputError: If the folder does not hold that data set.
    """
    table, scenes = folder / "data/ground_truth_lab_data.csv", sorted(folder.glob("data/?D/1_*"))
    if not table.is_file() or not scenes:
        raise InputError(
            f"{folder} does not contain the calipered apples.",
            "Download github.com/ECOPOM/Positioning_MetroAgriFor2024 and give its top folder.",
        )
    rows = {row["item"]: row for row in csv.DictReader(table.read_text("utf-8-sig").splitlines())}
    for scene in scenes:
        name = scene.name.partition("_")[2]
        trial = name.rpartition("_")[0]
        pair, calibration = _warp_by_depth(scene / f"color_{name}.png", scene / f"depth_{name}.png")
        settings = replace(SETTINGS, stereo=Matcher.RAFT)
        fruitlets = pipeline.analyze(pair, calibration, None, settings).fruitlets
        for label in json.loads((scene / f"annot_{name}.json").read_bytes())["objects"]:
            row = rows.get(label["description"], {})
            diameters = [row.get(f"{trial}_{column}") for column in ("d1", "d2")]
            if label["classTitle"] != "Apple" or not all(diameters):
                continue
            true_mm = np.array(diameters, float).mean() / CALIPERED_SHRINK
            corners = np.array(label["points"]["exterior"], float)
            corners[:, 0] += calibration.cx_px - CALIPERED_CAMERA[1]  # the padding
            reach_px = MATCH_WIDTHS * float(np.ptp(corners, axis=0).min())
            fruitlet = _find_nearest(fruitlets, corners.mean(axis=0), reach_px)
            size_mm = fruitlet.diameter_mm if fruitlet else None
            yield Comparison(name, fruitlet, None if size_mm is None else size_mm / true_mm - 1)


def _warp_by_depth(color: Path, depth: Path) -> tuple[StereoPair, Calibration]:
    """Build a pair from a color image and its aligned depth in mm.

    The left quarter of the pair is padding, so that the right image shows every fruit too.
    """
    photo, depth_mm = read_image(color), cv2.imread(str(depth), cv2.IMREAD_ANYDEPTH)
    if depth_mm is None or depth_mm.shape != photo.shape[:2]:
        raise InputError(f"{depth} is not a depth image for {color.name}.", "Download it again.")
    padding = photo.shape[1] // 3
    left = np.pad(photo, ((0, 0), (padding, 0), (0, 0)))
    range_mm = np.pad(depth_mm, ((0, 0), (padding, 0))) / CALIPERED_SHRINK
    focal_px, cx_px, cy_px = CALIPERED_CAMERA
    height, width = range_mm.shape
    calibration = Calibration(width, height, focal_px, cx_px + padding, cy_px, BASELINE_MM)
    disparity_px = calibration.disparity_px(np.where(range_mm > 0, range_mm, range_mm.max()))
    # Move the disparities to the right image, nearest last, and then sample the colors there.
    rows, columns = np.unravel_index(np.argsort(disparity_px, axis=None), disparity_px.shape)
    moved = np.rint(columns - disparity_px[rows, columns]).astype(int)
    rows, columns, moved = (each[moved >= 0] for each in (rows, columns, moved))
    in_right = np.zeros(disparity_px.shape, np.float32)
    in_right[rows, moved] = disparity_px[rows, columns]
    in_right = np.asarray(cv2.medianBlur(in_right, 3), np.float32)
    y, x = np.mgrid[:height, :width].astype(np.float32)
    right = np.asarray(cv2.remap(left, x + in_right, y, cv2.INTER_LINEAR), np.uint8)
    right[in_right == 0] = 0
    return add_noise(left, right), calibration


def add_noise(left: ImageU8, right: ImageU8) -> StereoPair:
    """Give each image its own faint sensor noise, as two real cameras have."""
    rng = np.random.default_rng(0)
    noisy = (
        np.rint(each + 0.7 * rng.standard_normal(each.shape, np.float32)) for each in (left, right)
    )
    first, second = (np.clip(each, 0, 255).astype(np.uint8) for each in noisy)
    return StereoPair(first, second)


def _find_nearest(fruitlets: Sequence[Fruitlet], at_px: Floats, reach_px: float) -> Fruitlet | None:
    """Return the fruitlet whose center is nearest to a (2,) position, if it is within reach."""
    distances = [float(np.linalg.norm(each.center_px - at_px)) for each in fruitlets]
    return (
        fruitlets[int(np.argmin(distances))] if distances and min(distances) <= reach_px else None
    )
