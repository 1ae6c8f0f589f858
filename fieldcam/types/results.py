"""The analysis result of one stereo pair, and its verdict."""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum

import numpy as np
import numpy.typing as npt

from fieldcam.types.fruitlets import SizeSource
from fieldcam.types.images import (
    Calibration,
    DisparityWindow,
    Ellipse,
    FloatMap,
    Mask,
    Points,
    Region,
)

PointPx = tuple[float, float]
"""An x, y position in the rectified left image."""
SpanPx = tuple[float, float, float, float]
"""The x1, y1, x2, y2 of two opposite edges of a fruitlet in that image."""
Vector = tuple[float, float, float]
RESULT_SCHEMA_VERSION = 2
"""Increment this whenever the serialized format of `AnalysisResult` changes."""
TAG_SIZE_MM = 27.95
"""The side of the black square of the authors' tag36h11 tags. It is the default for a block."""
HIGHEST_TAG_ID = 586
"""The highest ID in the tag36h11 family."""
UNTAGGED_ID = 10_000
"""The ID that stands for a cluster without a tag, which `size --untagged` measures."""
SURFACE_FRACTION = 0.7
"""Half of a sphere's visible surface lies more than this fraction of its radius before its center.
"""
TYPICAL_DIAMETER_MM = 8.0
"""The diameter that is assumed in placing a fruitlet that has no size."""
MAX_OUTLINE_BOXES = 1.5
"""The longest plausible outline of a fruit without a size, relative to its box."""
MIN_STALK_SDS = 4.0
"""A vote for a spur is shown only if it is this many standard deviations from the fruit."""
TAP_RADIUS = 1.1
"""A tap means a ring if it is within this many of its radii."""


class Status(StrEnum):
    """What the operator should do with a capture."""

    ACCEPT = "accept"
    CONFIRM = "confirm"
    RETAKE = "retake"


class ReasonCode(StrEnum):
    """Why a verdict is not a plain ACCEPT."""

    NO_TAG = "no_tag"
    WRONG_TAG = "wrong_tag"
    SEVERAL_TAGS = "several_tags"
    NO_FRUITLETS = "no_fruitlets"
    FEWER_THAN_BEFORE = "fewer_than_before"
    MORE_THAN_BEFORE = "more_than_before"
    """Only `size --expect` gives this and the previous code. A scan compares fruitlets instead."""
    TOO_DARK = "too_dark"
    OVEREXPOSED = "overexposed"
    BLURRED = "blurred"
    CUT_BY_BORDER = "cut_by_border"
    TOO_NEAR = "too_near"
    TOO_FAR = "too_far"
    NO_DEPTH = "no_depth"
    SWAPPED_CAMERAS = "swapped_eyes"
    MISPAIRED = "mispaired"
    TORN = "torn"
    CALIBRATION_DRIFT = "calibration_drift"
    OTHER_CAMERA = "other_camera"
    ALREADY_RECTIFIED = "already_rectified"
    TAG_HIDDEN = "tag_hidden"
    CARD_SWUNG = "card_swung"
    TOO_LITTLE_MOVEMENT = "too_little_movement"
    ZOOMED = "zoomed"
    STRETCHED = "stretched"
    BAD_FIT = "bad_fit"
    TWO_LOOPS = "two_loops"
    UNSIZED = "unsized"
    """This and the seven previous codes are about a phone's whole pass."""


HARMLESS_FLAWS = frozenset(
    {ReasonCode.NO_TAG, ReasonCode.NO_FRUITLETS, ReasonCode.NO_DEPTH, ReasonCode.CUT_BY_BORDER}
    | {ReasonCode.TOO_NEAR, ReasonCode.TOO_FAR, ReasonCode.SEVERAL_TAGS}
    | {ReasonCode.OTHER_CAMERA, ReasonCode.ALREADY_RECTIFIED}
    | {ReasonCode.FEWER_THAN_BEFORE, ReasonCode.MORE_THAN_BEFORE}
)
"""The reasons in a RETAKE verdict that cost a photo some of its sizes, but do not bias the rest."""


@dataclass(frozen=True, slots=True)
class Reason:
    """One reason for a verdict, with its message for the operator."""

    code: ReasonCode
    text: str


@dataclass(frozen=True, slots=True)
class Verdict:
    """What to do with a capture, and why."""

    status: Status
    reasons: tuple[Reason, ...] = ()


def cluster_name(tag_id: int | None) -> str:
    """Return a name such as "tag 17" or, for None, "a new tag"."""
    return "a new tag" if tag_id is None else f"tag {tag_id}"


@dataclass(frozen=True, slots=True)
class TagPose:
    """One AprilTag (tag36h11) in the rectified left image."""

    id: int
    center_px: tuple[float, float]
    corners_px: tuple[tuple[float, float], ...]
    """The four corners in the detector's order (counterclockwise from lower left)."""
    translation_mm: tuple[float, float, float] | None
    """The tag's center in the camera frame, or None without a calibration."""
    rotation: tuple[tuple[float, float, float], ...] | None
    """Rows of the rotation from tag to camera frame."""
    decision_margin: float

    @property
    def range_mm(self) -> float | None:
        """The depth of the tag's center, or None without a calibration."""
        return None if self.translation_mm is None else self.translation_mm[2]

    def scale(self, factor: float) -> TagPose:
        """Return the pose of a tag that looks the same, but is larger by a factor."""
        if self.translation_mm is None:
            return self
        return replace(self, translation_mm=scale_vector(self.translation_mm, factor))

    @property
    def up(self) -> npt.NDArray[np.float64]:
        """The (3,) camera axis that points most nearly to the card's top, also in portrait."""
        lower_left, lower_right, upper_right, upper_left = np.array(self.corners_px)
        x, y = upper_left + upper_right - lower_left - lower_right
        return np.array(
            [np.sign(x), 0, 0] if abs(x) > abs(y) else [0, 1 if y > 0 else -1, 0], np.float64
        )


@dataclass(frozen=True, slots=True, eq=False)
class Instance:
    """One fruitlet detected by the segmentation network."""

    box_px: tuple[float, float, float, float]
    """x0, y0, x1, y1 of the visible part."""
    score: float
    visible: Mask
    visible_logits: FloatMap
    """(h, w) logits over `visible.region`. Positive values are fruitlet."""
    whole_logits: FloatMap | None
    """(h, w) amodal logits over `visible.region`, including the occluded part.

    None if the network predicts only the visible part.
    """
    seen_fraction: float | None = None
    """The predicted visible fraction from 0 to 1, or None if the network does not predict it."""
    width_sd: float | None = None
    """The relative standard deviation of the amodal mask's width, or None if it is not predicted.
    """
    is_detected: bool = True
    """False if the score is below the threshold, or if the fruitlet was added from a point."""
    appearance: bytes = b""
    """As in `Detection`."""


class Flag(StrEnum):
    """A note on a fruitlet. Each flag except `MANUAL` is a reason why it was not sized."""

    HIDDEN = "hidden"
    NO_DEPTH = "no_depth"
    BAD_OUTLINE = "bad_outline"
    CUT_BY_BORDER = "cut_by_border"
    OUTLIER = "outlier"
    UNCERTAIN = "uncertain"
    """The fruitlet has a low score or was added from a point, and its outline is too uncertain."""
    UNRELIABLE = "unreliable"
    """The photo's verdict distrusts the size. Only `SizeResult` sets this; it is never stored."""
    MANUAL = "manual"
    """The user pointed at this fruitlet, or marked its edges."""

    @property
    def label(self) -> str:
        """The flag as shown to the operator."""
        return self.replace("_", " ")


@dataclass(frozen=True, slots=True)
class SpurVote:
    """Where one image suggests that a fruit's stalk meets the others of its cluster."""

    at_px: PointPx
    sd_px: float
    """The error along each axis. It is large for whatever has no stalk, such as a leaf."""


@dataclass(frozen=True, slots=True, eq=False)
class Detection:
    """A fruit that one view shows, which may belong to any cluster."""

    id: int
    in_target: bool
    diameter_mm: float | None
    """The equatorial diameter, or None if the fruitlet was not sized."""
    center_px: tuple[float, float]
    """The center of the fitted outline, or of the mask if there is no outline."""
    box_px: tuple[float, float, float, float]
    score: float
    disparity_px: float | None
    range_mm: float | None
    """Depth of the visible surface's median point."""
    visible_fraction: float
    """The visible area divided by the area of the whole outline."""
    flags: tuple[Flag, ...]
    mask: Mask
    outline: Ellipse | None
    cluster: int | None
    """Index of the fruitlet's cluster in this capture; None when unassigned."""
    centroid_mm: tuple[float, float, float] | None
    cloud_mm: Points
    """(N, 3) visible surface, downsampled to a 1 mm grid. Empty if there is no depth."""
    sd_mm: float | None = None
    """The standard deviation of the diameter, or None if it is unavailable."""
    appearance: bytes = b""
    """The backbone's mean features over the mask as little-endian float16, or empty if unknown."""
    spur: SpurVote | None = None
    """None if the image's scale is unknown, and for a circle that has no depth."""

    @property
    def reach_px(self) -> float:
        """The distance within which the center of another outline is that of the same fruit."""
        x0, y0, x1, y1 = self.box_px
        return max(0.4 * math.sqrt(abs((x1 - x0) * (y1 - y0))), 2.0)

    def get_outline(self) -> Ellipse:
        """Return its fitted outline, or a circle in its box if it has no plausible one."""
        x0, y0, x1, y1 = self.box_px
        side_px = max(x1 - x0, y1 - y0)
        # An ellipse through a short arc can be many times larger than the fruit.
        is_wild = self.outline is not None and self.outline.major_px > MAX_OUTLINE_BOXES * side_px
        if self.outline is None or (is_wild and self.diameter_mm is None):
            return Ellipse(self.center_px, side_px, side_px, 0.0)
        return self.outline

    def strip_depth(self) -> Detection:
        """Return the fruit without its size, 3D data and cluster, flagged as NO_DEPTH."""
        return replace(
            self, in_target=False, diameter_mm=None, sd_mm=None, disparity_px=None, range_mm=None,
            flags=(Flag.NO_DEPTH,), cluster=None, centroid_mm=None, cloud_mm=self.cloud_mm[:0],
        )  # fmt: skip


def get_center_px(at_px: PointPx | SpanPx) -> PointPx:
    """Return a point itself, or the point halfway between the edges of a span."""
    return (at_px[0] + at_px[-2]) / 2, (at_px[1] + at_px[-1]) / 2


def find_detection(detections: Iterable[Detection], point_px: PointPx) -> Detection | None:
    """Return the detection that is centered nearest to a point, if the point is well inside it.

    This finds a fruit again in another result of the same capture.
    """
    near = (
        detection
        for detection in detections
        if math.dist(detection.center_px, point_px) < detection.reach_px
    )
    return min(near, key=lambda detection: math.dist(detection.center_px, point_px), default=None)


def locate_spur_px(own: Iterable[Detection], cluster: Sequence[Detection] = ()) -> PointPx | None:
    """Return where one image shows the spur of some detections, or None if it does not.

    That is the most central of their `own` votes that are certain enough to have a direction.
    Without such a vote, those of their `cluster` decide.
    """
    votes = []
    for detection in own:
        vote = detection.spur
        if vote and math.dist(detection.center_px, vote.at_px) > MIN_STALK_SDS * vote.sd_px:
            votes.append(vote)
    if not votes:
        return locate_spur_px(cluster) if cluster else None

    def measure_disagreement(vote: SpurVote) -> float:
        return sum(math.dist(vote.at_px, other.at_px) / other.sd_px for other in votes)

    return min(votes, key=measure_disagreement).at_px


def find_tapped(detections: Iterable[Detection], point_px: PointPx) -> Detection | None:
    """Return the detection whose ring a tap is in, or else None. The nearest center decides."""
    hit = []
    for detection in detections:
        outline = detection.get_outline()
        if math.dist(outline.center_px, point_px) <= TAP_RADIUS * outline.major_px / 2:
            hit.append(detection)
    return min(hit, key=lambda detection: math.dist(detection.center_px, point_px), default=None)


def make_unsized(circle: Ellipse) -> Detection:
    """Return a fruit that the operator marked with a circle, and that has no depth or size."""
    x, y = circle.center_px
    radius_px = circle.major_px / 2
    region = Region.around([(x, y)], radius_px + 1)
    rows, columns = np.mgrid[region.slices]
    return Detection(
        id=0,
        in_target=True,
        diameter_mm=None,
        center_px=(x, y),
        box_px=(x - radius_px, y - radius_px, x + radius_px, y + radius_px),
        score=1.0,
        disparity_px=None,
        range_mm=None,
        visible_fraction=1.0,
        flags=(Flag.MANUAL, Flag.NO_DEPTH),
        mask=Mask(region.x0, region.y0, np.hypot(columns - x, rows - y) <= radius_px),
        outline=circle,
        cluster=None,
        centroid_mm=None,
        cloud_mm=np.zeros((0, 3), np.float32),
    )


def find_manual_fruitlet(
    fruitlets: Iterable[Detection], at_px: PointPx | SpanPx
) -> Detection | None:
    """Return the fruitlet that was measured at a point or span, or None if there was no fruit."""
    point_px = get_center_px(at_px)

    def distance_px(fruitlet: Detection) -> float:
        return math.dist(fruitlet.center_px, point_px)

    def reach_px(fruitlet: Detection) -> float:
        x0, y0, x1, y1 = fruitlet.box_px
        return 0.6 * max(x1 - x0, y1 - y0, fruitlet.outline.major_px if fruitlet.outline else 0)

    near = (f for f in fruitlets if Flag.MANUAL in f.flags and distance_px(f) <= reach_px(f))
    return min(near, key=distance_px, default=None)


class Method(StrEnum):
    """The method that computes a diameter from a mask and its disparity."""

    DEFAULT = "default"
    PAPER = "paper"


class Matcher(StrEnum):
    """The stereo matching algorithm."""

    RAFT = "raft"
    SGBM = "sgbm"


@dataclass(frozen=True, slots=True)
class Settings:
    """The analysis options that the operator can choose."""

    method: Method = Method.DEFAULT
    stereo: Matcher = Matcher.RAFT
    whole_image: bool = False
    tag_size_mm: float = TAG_SIZE_MM


@dataclass(frozen=True, slots=True)
class Expectation:
    """What was known about a cluster before the capture."""

    tag_id: int | None = None
    fruitlets: int | None = None
    """The number of fruitlets that the caller of `size` expects."""
    cluster_mm: tuple[float, float, float] | None = None
    """The cluster's center in the tag's frame, if an earlier view of this scan located it."""
    is_followed: bool = False
    """Whether the preview was following this cluster, so that any other tag is a neighbor's."""
    place_mm: tuple[float, float, float] | None = None
    """The cluster's center in the camera's frame at the scan's last view, unless ambiguous."""

    @property
    def untagged(self) -> bool:
        """Whether the target is the cluster at the image center rather than a tagged one."""
        return self.tag_id == UNTAGGED_ID


@dataclass(frozen=True, slots=True, eq=False)
class AnalysisResult:
    """The analysis result of one view of a cluster.

    It holds everything that later steps need, so that stored pairs need not be analyzed again.
    """

    tag: TagPose | None
    tags_seen: tuple[int, ...]
    fruitlets: tuple[Detection, ...]
    verdict: Verdict
    window: DisparityWindow | None
    calibration: Calibration
    settings: Settings
    expectation: Expectation
    faint_px: tuple[tuple[float, float], ...] = ()
    """The centers (x, y) of detections that scored below the threshold."""
    unsure_px: tuple[tuple[float, float], ...] = ()
    """The centers (x, y) of possible target fruitlets that were not detected or not sized."""
    tag_size_error: float | None = None
    """The relative error of the triangulated tag side, (measured - printed) / printed.

    None if only one camera saw the tag.
    """
    timing_ms: dict[str, float] = field(default_factory=dict)
    models: dict[str, str] = field(default_factory=dict)
    """SHA-256 of each network's file, by its role."""
    software_version: str = ""
    processor: str = ""
    """The CPU class that ran the networks. Rounding differs slightly between classes."""
    providers: dict[str, str] = field(default_factory=dict)
    """The ONNX Runtime execution provider of each network."""
    schema_version: int = RESULT_SCHEMA_VERSION

    @property
    def target(self) -> tuple[Detection, ...]:
        """The fruitlets of the tagged cluster."""
        return tuple(f for f in self.fruitlets if f.in_target)

    @property
    def source(self) -> SizeSource:
        """The kind of camera that took the view."""
        return SizeSource.CAMERA if self.calibration.baseline_mm else SizeSource.PHONE

    def correct_tag_size(self, tag_size_mm: float) -> AnalysisResult:
        """Return the result with its tag as far away as the tag's true size puts it."""
        factor = tag_size_mm / self.settings.tag_size_mm
        return replace(self, tag=self.tag and self.tag.scale(factor))


def scale_vector(vector: Vector, factor: float) -> Vector:
    """Multiply a vector by a factor."""
    x, y, z = vector
    return factor * x, factor * y, factor * z


@dataclass(frozen=True, slots=True)
class Uncertainty:
    """The error model of a diameter, fitted to true errors by `export.train.calibration`.

    The components are independent. The outline's standard deviation alone is too small, because the
    errors of its points are correlated and the depth has an error too.
    """

    of_outline: float = 2.53
    """The factor on the outline's standard deviation."""
    of_width: float = 0.0
    """The factor on the network's predicted width error, if there is one."""
    least_mm: float = 0.0
    of_diameter: float = 0.0051

    def sd_mm(self, diameter_mm: float, outline_sd_mm: float, width_sd: float | None) -> float:
        """Return a diameter's standard deviation. `width_sd` is relative to the diameter."""
        parts = (
            self.of_outline * outline_sd_mm,
            self.of_width * (width_sd or 0.0) * diameter_mm,
            self.least_mm,
            self.of_diameter * diameter_mm,
        )
        return math.hypot(*parts)
