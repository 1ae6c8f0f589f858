"""Detection of the tag and the fruit outlines in one phone frame, without depth."""

import math
from dataclasses import dataclass, replace

import numpy as np

from fieldcam.tracking.appearance import Embeddings
from fieldcam.types import Calibration, Flag, Floats, ImageU8, Instance, Mask, Region, TagPose
from fieldcam.vision.backbone import USUAL_PX_PER_MM
from fieldcam.vision.calibration.rectification import as_gray
from fieldcam.vision.monocular.view_selection import guess_camera
from fieldcam.vision.outline import get_occluder_region
from fieldcam.vision.quality import measure_tag_blur_px
from fieldcam.vision.segmentation import is_cut
from fieldcam.vision.sizing import EllipseFit, SizedOutline, measure_width_px, size_without_depth
from fieldcam.vision.stages import Stages
from fieldcam.vision.tags import TagHint, choose_tag, refit_corners, solve_tag_pose
from fieldcam.vision.verdict import MAX_TAG_BLUR_PX

AIM_REACH_MM = 68.0
"""Half the side of the square in the center of the image that is always searched."""
ABOVE_TAG_MM, TAG_REACH_MM = 40.0, 50.0
"""The place and half the side of another square, for an operator who aims at the tag."""
TAG_REACH = 0.3
"""How far from the center a tag is searched for thoroughly, in long sides of the image."""
UNSIZED_SD = 0.15
"""The relative error of the width of an outline that is too poor for a size."""


@dataclass(frozen=True, slots=True, eq=False)
class FruitOutline:
    """One fruit's mask, fitted ellipse and approximate size in one phone frame."""

    instance: Instance
    fit: EllipseFit | None
    rough: SizedOutline
    """Its size if it were as far away as the tag."""

    @property
    def center_px(self) -> tuple[float, float]:
        """The center of its ellipse, or else of its mask."""
        return self.fit.center_px if self.fit else self.instance.visible.center_px

    @property
    def width_px(self) -> float:
        """The diameter of a circle that is as large as its ellipse, or else as its mask."""
        if self.fit is None:
            return 2 * math.sqrt(self.instance.visible.area_px / math.pi)
        return math.sqrt(self.fit.ellipse.major_px * self.fit.ellipse.minor_px)

    @property
    def width_sd(self) -> float:
        """The relative standard deviation of its width."""
        if self.rough.diameter_mm and self.rough.sd_mm:
            return self.rough.sd_mm / self.rough.diameter_mm
        return UNSIZED_SD

    @property
    def embeddings(self) -> Embeddings:
        """The backbone's features, unless the detector has none."""
        if not self.instance.appearance:
            return ()
        return (np.frombuffer(self.instance.appearance, "<f2").astype(np.float64),)

    def measure_width_px(self, camera: Calibration) -> float:
        """Return the fruit's width in pixels, corrected for perspective if it has an ellipse."""
        return self.width_px if self.fit is None else measure_width_px(self.fit, camera)


@dataclass(frozen=True, slots=True, eq=False)
class OutlinedView:
    """One selected frame of a phone pass, with its detected tag and fruit outlines."""

    time_s: float
    attitude_deg: tuple[float, float, float]
    """As in `ViewSelection`."""
    size_px: tuple[int, int]
    tag: TagPose | None
    """The cluster's tag with refitted corners. Its pose is for the guessed camera."""
    is_blurred: bool
    """Whether its tag shows that it is too blurred for sizes."""
    outlines: tuple[FruitOutline, ...] = ()
    loop_frame: int = 0
    """Its index among the frames of the pass's loop."""


def find_tag(
    stages: Stages, image: ImageU8, tag_id: int | None, tag_size_mm: float
) -> tuple[TagPose | None, bool]:
    """Return a cluster's tag in an (H, W, 3) image if it is whole, and whether it is blurred."""
    gray = as_gray(image)
    camera = guess_camera((image.shape[1], image.shape[0]))
    center = Region.around([(camera.cx_px, camera.cy_px)], TAG_REACH * max(camera.size_px))
    tags = stages.read_tags(gray, hint=TagHint(tag_id, center))
    matching = [tag for tag in tags if tag_id in (None, tag.id)]
    tag = choose_tag(matching, tag_id, camera.size_px)
    corners_px = None if tag is None else refit_corners(gray, tag)
    if tag is None or corners_px is None:
        return None, False
    tag = estimate_tag_pose(tag, corners_px, camera, tag_size_mm)
    if tag.range_mm is None:
        return None, False
    blur_px = measure_tag_blur_px(gray, tag) or 0.0
    return tag, blur_px > MAX_TAG_BLUR_PX * camera.px_per_mm(tag.range_mm) / USUAL_PX_PER_MM


def estimate_tag_pose(
    tag: TagPose, corners_px: Floats, camera: Calibration, size_mm: float
) -> TagPose:
    """Return a tag with new (4, 2) corners, and with the pose that is solved from them."""
    translation_mm, rotation = solve_tag_pose(corners_px, camera, size_mm) or (None, None)
    corners = tuple((x, y) for x, y in corners_px.tolist())
    return replace(tag, corners_px=corners, translation_mm=translation_mm, rotation=rotation)


def outline_fruit(
    stages: Stages, image: ImageU8, tag: TagPose | None, px_per_mm: float
) -> tuple[FruitOutline, ...]:
    """Outline the fruit around the center of an (H, W, 3) image, at the cluster's image scale."""
    whole = Region.whole(image.shape[1], image.shape[0])
    region = Region.around([(whole.width / 2, whole.height / 2)], AIM_REACH_MM * px_per_mm)
    if tag is not None:
        x, y = tag.center_px + ABOVE_TAG_MM * px_per_mm * tag.up[:2]
        above = Region.around([(x, y)], TAG_REACH_MM * px_per_mm)
        corners = [(box.x0, box.y0) for box in (region, above)]
        corners += [(box.x1, box.y1) for box in (region, above)]
        region = Region.around(corners, 0)
    region = region.intersect(whole)
    instances = stages.segmenter.segment(image, region, px_per_mm).instances
    outlines = []
    for instance in instances:
        # Without depth, any other fruit may be in front.
        around = get_occluder_region(instance)
        covered = np.zeros((around.height, around.width), np.bool_)
        for other in instances:
            if other is not instance:
                covered |= other.visible.crop_to(around)
        occluders = Mask(around.x0, around.y0, covered)
        fit, rough = size_without_depth(instance, occluders, px_per_mm, stages.parameters.sizing)
        if is_cut(instance, region):
            rough = replace(rough, diameter_mm=None, flags=(Flag.CUT_BY_BORDER, *rough.flags))
        outlines.append(FruitOutline(instance, fit, rough))
    return tuple(outlines)
