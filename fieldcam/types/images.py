"""Images, stereo pairs and calibrations, with NumPy-only pixel helpers for the UI process.

Images are RGB uint8 arrays of shape (H, W, 3), with pixel centers at integer coordinates. The
camera frame is that of the rectified left camera: x right, y down, z forward, in millimeters.
`range_mm` is z. Disparity is positive: the right-image column is the left-image column minus the
disparity.
"""

import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from enum import StrEnum
from pathlib import Path
from time import monotonic
from typing import Any, Self

import numpy as np
import numpy.typing as npt

from fieldcam.errors import PairMismatchError

ImageU8 = npt.NDArray[np.uint8]
"""(H, W, 3) uint8 RGB, or (H, W) uint8 for one channel."""
BoolMask = npt.NDArray[np.bool_]
"""(h, w) bool."""
FloatMap = npt.NDArray[np.float32]
"""(H, W) float32; NaN where unknown."""
Points = npt.NDArray[np.float32]
"""(N, 3) float32 in the camera frame, mm."""
Floats = npt.NDArray[np.floating[Any]]


class PixelFormat(StrEnum):
    """The pixel format of a raw image."""

    RGB8 = "rgb8"
    MONO8 = "mono8"
    BAYER_RG8 = "bayer_rg8"
    BAYER_GB8 = "bayer_gb8"
    BAYER_GR8 = "bayer_gr8"
    BAYER_BG8 = "bayer_bg8"
    RGB8_SIDE_BY_SIDE = "rgb8_side_by_side"
    """One image file holds both sides, so a capture's left and right files are the same."""
    YUYV_SIDE_BY_SIDE = "yuyv_side_by_side"
    """Likewise, but the file is a PGM of the camera's YUYV bytes, which are two per pixel."""
    RGB8_PHONE = "rgb8_phone"
    """One frame of a phone's video, which has no calibration. It is both of its capture's files."""

    @property
    def is_side_by_side(self) -> bool:
        """Whether both images are stored in one file."""
        return self in (self.RGB8_SIDE_BY_SIDE, self.YUYV_SIDE_BY_SIDE)


Cell = tuple[int, int]
"""A row and column in a 2 x 2 Bayer cell."""
BAYER_CELLS: Mapping[PixelFormat, tuple[Cell, Cell, Cell, Cell]] = {
    PixelFormat.BAYER_RG8: ((0, 0), (0, 1), (1, 0), (1, 1)),
    PixelFormat.BAYER_GR8: ((0, 1), (0, 0), (1, 1), (1, 0)),
    PixelFormat.BAYER_GB8: ((1, 0), (0, 0), (1, 1), (0, 1)),
    PixelFormat.BAYER_BG8: ((1, 1), (0, 1), (1, 0), (0, 0)),
}
"""The positions of red, the two greens and blue in each cell."""


@dataclass(frozen=True, slots=True, eq=False)
class RawPair:
    """One synchronized exposure of both cameras, unprocessed."""

    left: ImageU8
    """(H, W, 3) for RGB, (H, W, 2) for YUYV, otherwise (H, W)."""
    right: ImageU8
    pixel_format: PixelFormat
    taken_at: datetime
    """Host time of the exposure, timezone-aware."""
    left_timestamp_ns: int
    """The left camera's own timestamp, or 0 if it has no clock."""
    right_timestamp_ns: int
    left_serial: str
    right_serial: str
    trigger_ordinal: int
    """The trigger count since the rig was opened, shared by both cameras."""
    simulated: bool = False
    time_s: float | None = None
    """The time of the exposure on the clock of the camera's previews, if it has any."""

    @property
    def serials(self) -> tuple[str, str] | None:
        """The serial numbers of the left and right camera, or None if they are unknown."""
        serials = self.left_serial, self.right_serial
        return serials if all(serials) else None

    @property
    def has_flash(self) -> bool:
        """Whether the pair is known to come from a flash rig, which has two serial numbers."""
        return self.serials is not None and self.left_serial != self.right_serial


@dataclass(frozen=True, slots=True, eq=False)
class SideBySideFrame:
    """One frame that holds both sides, as the camera encoded it."""

    content: bytes
    """A complete image file."""
    suffix: str
    pixel_format: PixelFormat
    taken_at: datetime
    """Host time of the exposure, timezone-aware."""
    timestamp_ns: int
    serial: str
    trigger_ordinal: int
    """The number of captures since the camera was opened."""
    simulated: bool = False

    @property
    def time_s(self) -> float:
        """The time of the exposure on the clock of the camera's previews."""
        return self.timestamp_ns / 1e9

    def to_pair(self, image: ImageU8) -> RawPair:
        """Return the two halves of `image`, the decoded `content`, with the frame's metadata."""
        left, right = split_frame(image, self.pixel_format)
        stamps = (self.timestamp_ns,) * 2
        serials = (self.serial,) * 2
        rest = self.trigger_ordinal, self.simulated
        return RawPair(left, right, self.pixel_format, self.taken_at, *stamps, *serials, *rest)


@dataclass(frozen=True, slots=True, eq=False)
class Preview:
    """The live preview while the operator aims. It is never stored."""

    left: ImageU8
    """A small (h, w) grayscale or (h, w, 3) RGB copy of the first image, for display."""
    downsample: int
    """The downsampling factor of `left`, whose pixel 0 is pixel 0 of the full image."""
    flash_ready: bool | None
    """None if the camera has no flash."""
    full_px: tuple[int, int]
    """The width and height of the full image, which select the calibration."""
    time_s: float = field(default_factory=monotonic)
    """The time of its exposure on the monotonic clock. A recording has a clock of its own."""


def split_frame(
    image: ImageU8, pixel_format: PixelFormat = PixelFormat.RGB8_SIDE_BY_SIDE
) -> tuple[ImageU8, ImageU8]:
    """Return the left and right halves of a side-by-side image, without copying them.

    Raises:
        PairMismatchError: If the image cannot be halved.
    """
    is_yuyv = pixel_format is PixelFormat.YUYV_SIDE_BY_SIDE
    if image.shape[1] % (8 if is_yuyv else 2):  # Four YUYV bytes hold two pixels.
        raise PairMismatchError(
            f"An image that is {image.shape[1]} pixels wide has no two equal halves.",
            "Use the whole frame of a side-by-side camera.",
        )
    left, right = np.hsplit(image.reshape(len(image), -1, 2) if is_yuyv else image, 2)
    return left, right


@dataclass(frozen=True, slots=True, eq=False)
class StereoPair:
    """A rectified pair, in which corresponding points lie on the same row."""

    left: ImageU8
    right: ImageU8
    torn: tuple[str, ...] = ()
    """The sides, `left` or `right`, whose stored image is torn or incomplete."""
    other_camera: bool = False
    """Whether the cameras' serial numbers differ from those in the calibration file."""
    has_flash: bool = False
    """Whether the camera is known to have a flash, which advice may then mention."""
    is_one_frame: bool = False
    """Whether both images come from one side-by-side frame, so that they cannot be out of sync."""
    was_rectified: bool = False
    """Whether the images were rectified already, although the calibration is for raw ones."""

    @property
    def size_px(self) -> tuple[int, int]:
        """The image width and height."""
        return self.left.shape[1], self.left.shape[0]


MIN_PX_PER_MM = 2.7
"""The coarsest usable resolution. At 1.8, rendered sizes are 1 mm off and 20% are missing."""
BRIGHT_GRAY = 80
MIN_GAMMA = 0.5
"""A stronger curve would turn the noise in a black background into texture."""
CLUSTER_FIELD_MM = 180.0
"""The side of a square around a tag that holds its cluster."""
MIN_RANGE_BASELINES = 2.5
"""Closer than this many baselines, the two cameras see different sides of a fruitlet."""
MAX_NEAR_FRACTION = 0.75
"""The near limit's largest fraction of the far limit, which leaves the operator room to aim."""


@dataclass(frozen=True, slots=True)
class WorkingRange:
    """The distances from a camera at which it can measure a cluster."""

    near_mm: float
    far_mm: float

    def __contains__(self, range_mm: float) -> bool:
        return self.near_mm <= range_mm <= self.far_mm

    def interpolate_mm(self, fraction: float) -> float:
        """Return the distance at a fraction of the way from the near to the far limit."""
        return self.near_mm + fraction * (self.far_mm - self.near_mm)

    @property
    def best(self) -> WorkingRange:
        """The part to aim for. For the paper's camera, it is the authors' 438 ± 78 mm."""
        return WorkingRange(self.interpolate_mm(0.22), self.interpolate_mm(0.66))

    @property
    def label(self) -> str:
        """The range in whole centimeters, rounded inward, such as `29–63 cm`."""
        return f"{math.ceil(self.near_mm / 10)}–{math.floor(self.far_mm / 10)} cm"


@dataclass(frozen=True, slots=True)
class Calibration:
    """A rectified stereo camera with one focal length and one principal point.

    Both rectified cameras share `cx_px`, so disparity is zero at infinity. A phone has the baseline
    0, and so no disparity.
    """

    width_px: int
    height_px: int
    focal_px: float
    cx_px: float
    cy_px: float
    baseline_mm: float

    @property
    def size_px(self) -> tuple[int, int]:
        """The image width and height."""
        return self.width_px, self.height_px

    @property
    def working_range(self) -> WorkingRange:
        """The range in which both images hold a whole cluster at a sufficient resolution.

        A calibration does not tell how close the lenses can focus. The blur check covers that.
        """
        far_mm = self.focal_px / MIN_PX_PER_MM
        near_mm = max(
            (CLUSTER_FIELD_MM + self.baseline_mm) * self.focal_px / self.width_px,
            CLUSTER_FIELD_MM * self.focal_px / self.height_px,
            MIN_RANGE_BASELINES * self.baseline_mm,
        )
        return WorkingRange(min(near_mm, MAX_NEAR_FRACTION * far_mm), far_mm)

    @property
    def has_working_range(self) -> bool:
        """Whether the cameras are close enough together to measure at even the far limit."""
        far_mm = self.working_range.far_mm
        has_overlap = self.disparity_px(far_mm) <= self.width_px / 2
        return has_overlap and far_mm >= MIN_RANGE_BASELINES * self.baseline_mm

    def subsample(self, step: int) -> Calibration:
        """Return the calibration of an image of every `step`th pixel, starting at pixel 0."""
        size_px = self.width_px // step, self.height_px // step
        lengths_px = self.focal_px / step, self.cx_px / step, self.cy_px / step
        return Calibration(*size_px, *lengths_px, self.baseline_mm)

    def range_mm[Lengths: (float, Floats)](self, disparity_px: Lengths) -> Lengths:
        """Convert a disparity, or an array of them, to depth z."""
        return self.focal_px * self.baseline_mm / disparity_px

    def disparity_px[Lengths: (float, Floats)](self, range_mm: Lengths) -> Lengths:
        """Convert a depth z, or an array of them, to disparity."""
        return self.focal_px * self.baseline_mm / range_mm

    def px_per_mm(self, range_mm: float) -> float:
        """Return the image scale at depth z."""
        return self.focal_px / range_mm

    def project(self, points_mm: Floats) -> Floats:
        """Project (..., 3) points to (..., 2) x, y in the rectified left image."""
        x, y, z = (points_mm[..., axis] for axis in range(3))
        columns, rows = x / z * self.focal_px + self.cx_px, y / z * self.focal_px + self.cy_px
        return np.stack([columns, rows], axis=-1)

    def back_project(self, positions_px: Floats, range_mm: Floats) -> Floats:
        """Back-project (..., 2) image x, y at (...) depths z to (..., 3) points."""
        x = (positions_px[..., 0] - self.cx_px) * range_mm / self.focal_px
        y = (positions_px[..., 1] - self.cy_px) * range_mm / self.focal_px
        return np.stack([x, y, range_mm], axis=-1)


@dataclass(frozen=True, slots=True)
class Exposure:
    """What the camera reported about a stereo pair. `RawPair` describes the fields."""

    pixel_format: PixelFormat
    taken_at: datetime
    left_timestamp_ns: int = 0
    right_timestamp_ns: int = 0
    left_serial: str = ""
    right_serial: str = ""
    trigger_ordinal: int = 0
    simulated: bool = False


@dataclass(frozen=True, slots=True)
class PassFrame:
    """One stored frame of a phone's pass."""

    image: Path
    time_s: float
    attitude_deg: tuple[float, float, float]
    """The rotation vector from the card to the camera, as the frames of the video showed it."""
    loop_frame: int = 0
    """Its index among the frames of the pass's loop."""


@dataclass(frozen=True, slots=True)
class SavedPass:
    """The frames of a phone's pass, which together give each of them its depth."""

    tag_id: int | None
    """The tag that they show, even if the operator has since moved them to another."""
    frames: tuple[PassFrame, ...]
    loop: Path | None = None
    """A small copy of all frames from its first view to its last."""

    @property
    def files(self) -> list[Path]:
        """Its images and its loop."""
        return [*(frame.image for frame in self.frames), *filter(None, [self.loop])]


@dataclass(frozen=True, slots=True)
class SavedCapture:
    """A raw pair that is durably stored on disk, with all that its analysis needs."""

    key: str
    """The capture's ID."""
    left: Path
    right: Path
    exposure: Exposure
    calibration: Path | None = None
    """The capture's calibration file. None selects that of the current camera."""
    tag_size_mm: float | None = None
    """The block's tag size, if it is set."""
    correction: str | None = None
    """The name of `calibration` if it replaces the one that the capture was taken with."""
    phone_pass: SavedPass | None = None
    """Set if and only if the capture is a phone's, which needs no calibration."""


@dataclass(frozen=True, slots=True)
class Region:
    """A rectangle of whole pixels. `x1` and `y1` are exclusive."""

    x0: int
    y0: int
    x1: int
    y1: int

    @classmethod
    def whole(cls, width_px: int, height_px: int) -> Self:
        """Return the region that covers an entire image."""
        return cls(0, 0, width_px, height_px)

    @property
    def width(self) -> int:
        """The width in pixels."""
        return self.x1 - self.x0

    @property
    def height(self) -> int:
        """The height in pixels."""
        return self.y1 - self.y0

    @classmethod
    def around(cls, points_px: Iterable[tuple[float, float]], margin_px: float) -> Region:
        """Return the bounding box of x, y points with a margin, which may exceed the image."""
        xs, ys = zip(*points_px, strict=True)
        tight = cls(round(min(xs)), round(min(ys)), round(max(xs)), round(max(ys)))
        return tight.expand(round(margin_px))

    @property
    def slices(self) -> tuple[slice, slice]:
        """Row and column slices for indexing an array."""
        return slice(self.y0, self.y1), slice(self.x0, self.x1)

    def slices_in(self, outer: Region) -> tuple[slice, slice]:
        """Return row and column slices into an array covering the enclosing region `outer`."""
        return (
            slice(self.y0 - outer.y0, self.y1 - outer.y0),
            slice(self.x0 - outer.x0, self.x1 - outer.x0),
        )

    def intersect(self, other: Region) -> Region:
        """Return the intersection, which has zero width or height if it is empty."""
        x0, y0 = max(self.x0, other.x0), max(self.y0, other.y0)
        x1, y1 = min(self.x1, other.x1), min(self.y1, other.y1)
        return Region(x0, y0, max(x0, x1), max(y0, y1))

    def expand(self, margin_px: int) -> Region:
        """Return the region with a margin on all sides, which may extend beyond the image."""
        return Region(
            self.x0 - margin_px, self.y0 - margin_px, self.x1 + margin_px, self.y1 + margin_px
        )


@dataclass(frozen=True, slots=True, eq=False)
class Mask:
    """The pixels of one instance, as a small window of the image."""

    x0: int
    y0: int
    window: BoolMask
    """(h, w) bool; window[0, 0] is image pixel (x0, y0)."""

    @property
    def region(self) -> Region:
        """The window's region in the image."""
        height, width = self.window.shape
        return Region(self.x0, self.y0, self.x0 + width, self.y0 + height)

    @property
    def area_px(self) -> int:
        """The number of foreground pixels."""
        return int(self.window.sum())

    @property
    def center_px(self) -> tuple[float, float]:
        """The mean x and y of the foreground pixels. The mask must not be empty."""
        rows, columns = np.nonzero(self.window)
        return float(columns.mean() + self.x0), float(rows.mean() + self.y0)

    @property
    def tight(self) -> Mask:
        """The mask cropped to its bounding box, or unchanged if it is empty."""
        rows = np.flatnonzero(self.window.any(axis=1))
        columns = np.flatnonzero(self.window.any(axis=0))
        if rows.size == 0:
            return self
        y0 = int(rows[0])
        y1 = int(rows[-1]) + 1
        x0 = int(columns[0])
        x1 = int(columns[-1]) + 1
        return Mask(self.x0 + x0, self.y0 + y0, self.window[y0:y1, x0:x1])

    def crop_to(self, region: Region) -> BoolMask:
        """Return the mask within a region as a (region.height, region.width) array."""
        shown = np.zeros((region.height, region.width), np.bool_)
        shared = region.intersect(self.region)
        shown[shared.slices_in(region)] = self.window[shared.slices_in(self.region)]
        return shown

    def covers(self, point_px: tuple[float, float]) -> bool:
        """Return whether the pixel nearest to an x, y position belongs to the mask."""
        x, y = round(point_px[0]), round(point_px[1])
        return bool(self.crop_to(Region(x, y, x + 1, y + 1)).any())

    def count_overlap_px(self, other: Mask) -> int:
        """Count the pixels that two masks of the same image have in common."""
        shared = self.region.intersect(other.region)
        if not (shared.width and shared.height):
            return 0
        own = self.window[shared.slices_in(self.region)]
        return int((own & other.window[shared.slices_in(other.region)]).sum())

    def iou(self, other: Mask) -> float:
        """Return the intersection over union of two masks, or 0 if both are empty."""
        shared = self.count_overlap_px(other)
        return shared / (self.area_px + other.area_px - shared) if shared else 0.0


@dataclass(frozen=True, slots=True)
class Ellipse:
    """An ellipse in image pixels."""

    center_px: tuple[float, float]
    major_px: float
    """The full length of the major axis."""
    minor_px: float
    angle_rad: float
    """The angle of the major axis from the image's x axis, with y pointing down."""

    @property
    def area_px(self) -> float:
        """The area of the ellipse."""
        return math.pi / 4 * self.major_px * self.minor_px

    def points_px(self, count: int) -> Floats:
        """Return (count, 2) x, y points around the ellipse, starting on the major axis."""
        angle = np.linspace(0, 2 * math.pi, count, endpoint=False)
        along = self.major_px / 2 * np.cos(angle)
        across = self.minor_px / 2 * np.sin(angle)
        cosine = math.cos(self.angle_rad)
        sine = math.sin(self.angle_rad)
        x = self.center_px[0] + along * cosine - across * sine
        y = self.center_px[1] + along * sine + across * cosine
        return np.stack([x, y], axis=1)


@dataclass(frozen=True, slots=True, eq=False)
class DisparityWindow:
    """The disparity in the searched part of the left image."""

    region: Region
    disparity_px: FloatMap
    """(region.height, region.width); NaN where unknown."""

    def crop_to(self, wanted: Region) -> FloatMap:
        """Return the (wanted.height, wanted.width) disparity, with NaN outside the window."""
        found = np.full((wanted.height, wanted.width), np.nan, np.float32)
        shared = wanted.intersect(self.region)
        found[shared.slices_in(wanted)] = self.disparity_px[shared.slices_in(self.region)]
        return found


def brighten(image: ImageU8, whole: ImageU8 | None = None) -> ImageU8:
    """Lift the shadows of a dark (H, W, 3) or (H, W) image, and return others unchanged.

    A gamma curve moves the median gray level toward `BRIGHT_GRAY`. Unlike a gain, it does not
    saturate the card or the fruit, which a flash makes much brighter than the leaves. If
    the image is a part of a `whole` photo, that photo's median decides.
    """
    sample = (image if whole is None else whole)[::4, ::4]
    # A histogram gives the median faster than a partial sort does.
    totals = np.cumsum(np.bincount(sample.ravel()))
    middle_ranks = (sample.size + 1) // 2, sample.size // 2 + 1
    median = max(float(np.searchsorted(totals, middle_ranks).mean()), 1.0)
    if median >= BRIGHT_GRAY:
        return image
    gamma = max(math.log(BRIGHT_GRAY / 255) / math.log(median / 255), MIN_GAMMA)
    table = np.round(255 * np.linspace(0, 1, 256) ** gamma).astype(np.uint8)
    # This is ten times faster than indexing the table.
    lifted = bytearray(np.ascontiguousarray(image).data).translate(table.tobytes())
    return np.frombuffer(lifted, np.uint8).reshape(image.shape)


def as_rgb(image: ImageU8) -> ImageU8:
    """Expand an (H, W) image to (H, W, 3). An RGB image is returned unchanged."""
    return image if image.ndim == 3 else np.repeat(image[..., None], 3, axis=2)


def to_bayer(image: ImageU8, pixel_format: PixelFormat) -> ImageU8:
    """Sample an (H, W, 3) RGB image through a Bayer filter, returning (H, W)."""
    kept = np.empty(image.shape[:2], np.uint8)
    for (row, column), channel in zip(BAYER_CELLS[pixel_format], (0, 1, 1, 2), strict=True):
        kept[row::2, column::2] = image[row::2, column::2, channel]
    return kept


def check_size(size_px: tuple[int, int], calibrated_px: tuple[int, int]) -> None:
    """Raise PairMismatchError if an image's size differs from that of its calibration."""
    if size_px != calibrated_px:
        actual, expected = (f"{width} x {height}" for width, height in (size_px, calibrated_px))
        raise PairMismatchError(
            f"The image is {actual} pixels, but the calibration is for {expected}.",
            "Use the calibration of the camera that took the image.",
        )
