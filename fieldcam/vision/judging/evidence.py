"""What the verdict on a capture is made from."""

from dataclasses import dataclass

from fieldcam.calibration.drift import compute_tag_size_error
from fieldcam.values import Calibration, DisparityWindow, Expectation, Fruitlet, TagPose
from fieldcam.vision.judging.eye_matches import PatchMatches


@dataclass(frozen=True, slots=True, eq=False)
class Quality:
    """The image quality of one pair. Gray levels are 0 to 255 in the left image."""

    fruit_brightness: float | None
    """The median gray level of the target's fruitlets, or else of all. None if there are none."""
    white_level: float
    """The 95th percentile around the tag, or in the image center if there is no tag."""
    right_white_ratio: float
    """The white level of the whole right image divided by that of the left."""
    clipped_fraction: float
    """The fraction of saturated pixels on the fruitlets, or on all lit areas if there are none."""
    tag_blur_px: float | None
    """Standard deviation of the blur across the tag's edges, in its worst direction."""
    edge_blur_px: float | None
    """The blur of the region's sharpest edges.

    None if the tag's blur is known or the image is blank, and infinite if it has no edges.
    """
    depth_fraction: float
    """The fraction of fruitlet pixels that have a disparity."""
    matches: PatchMatches


@dataclass(frozen=True, slots=True, eq=False)
class Evidence:
    """All inputs to the verdict."""

    tag: TagPose | None
    """The selected tag in the left image."""
    right_tag: TagPose | None
    """The same tag in the right image."""
    tags_seen: tuple[TagPose, ...]
    expectation: Expectation
    fruitlets: tuple[Fruitlet, ...]
    faint_px: tuple[tuple[float, float], ...]
    """The centers (x, y) of detections that scored below the threshold."""
    window: DisparityWindow
    calibration: Calibration
    quality: Quality
    tag_size_mm: float
    torn: tuple[str, ...] = ()
    """The sides whose image is incomplete."""
    other_family: str = ""
    """The family of an unsupported tag that was seen instead of a tag36h11, or empty."""
    other_camera: bool = False
    """Whether the calibration file names different cameras than those that took the pair."""

    @property
    def tag_size_error(self) -> float | None:
        """The tag side's (measured - printed) / printed, or None if it was not triangulated."""
        if self.tag is None or self.right_tag is None:
            return None
        return compute_tag_size_error(
            (self.tag, self.right_tag), self.calibration, self.tag_size_mm
        )

    @property
    def target(self) -> tuple[Fruitlet, ...]:
        """The fruitlets of the tagged cluster."""
        return tuple(f for f in self.fruitlets if f.in_target)
