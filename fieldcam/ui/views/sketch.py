"""Pictures of a cluster: a photo, a zoomed part of one, or the live preview, with numbered rings.

A sketch says what to show. A front end draws it in pixels, in cells or as a diagram. The
rings and labels are those of `fieldcam.report.photos`, and its image is the rectified left one.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import product
from statistics import median
from typing import Protocol

import numpy as np
from PIL import Image

from fieldcam.errors import ImageReadError
from fieldcam.report.canvas import INK, Canvas, Point, Size, measure_pill_px
from fieldcam.report.photos import (
    Crop,
    Placed,
    Ring,
    draw_labels,
    draw_rings,
    draw_stalks,
    list_extremes,
    place_labels,
)
from fieldcam.season.commands.state import DisplayedCapture
from fieldcam.season.queries.best_views import measure_scale
from fieldcam.season.queries.decoder import demosaic_region, load_raw_image, load_rectified_region
from fieldcam.types import Detection, DetectionRef, Ellipse, ImageU8, PixelFormat, Region, TagPose
from fieldcam.types.aiming import Guide
from fieldcam.types.fruitlet_lists import FruitletList
from fieldcam.types.images import BAYER_CELLS, as_rgb, brighten
from fieldcam.types.results import locate_spur_px
from fieldcam.ui.views.band import FILLS, Tone
from fieldcam.workflows.walk.messages import Previewed

RESTORE_HINT = "Restore it from a backup of the data folder. The measured sizes are kept."
LIVE_FIELD_MM = 125.0, 210.0
"""The least and the greatest width of the live picture, in the middle of the working range."""
MAX_MM_PER_PIXEL = 1.9
"""A fruitlet needs about five pixels to be recognized, so a small picture shows less."""
COARSE_PX = 200
"""A picture with a shorter width is cropped to its rings and their stalks."""
CLOSE_MARGIN, CLOSE_FIELD_MM = 1.3, 45.0
"""The size of that crop relative to the rings' extent, and its least height."""
Window = tuple[Point, float]
"""The center and the side of a square part of a photo, in image pixels."""
CHECK_FIELD_MM = 100.0
"""A check's picture shows at least this much, so that it includes a fruit that has no ring."""
CHECK_MARGIN = 1.1
STALK_MM = 20.0
"""The room around each ring, in which the stalks show whether the fruit has one spur."""
TYPICAL_MM = 8.0
UNLISTED = "+"
"""The label of a fruit that is near the cluster, and not on its list."""
BADGE_ROUNDNESS = 0.22
FRAME_SIDE, FRAME_CORNER = 0.6, 0.08
"""The frame in which to keep the cluster and its corners, as fractions of the shorter side."""


@dataclass(frozen=True, slots=True)
class Marks:
    """What is drawn over a picture, or in place of it."""

    rings: tuple[Ring, ...] = ()
    tag: TagPose | None = None
    badge: tuple[str, Tone] | None = None
    """A symbol and a word, in letters that can be read at arm's length."""
    crosshair_px: Point | None = None
    has_frame: bool = False
    """Whether to mark where the cluster should be kept."""

    def draw_frame(self, canvas: Canvas, line_px: float) -> None:
        """Draw the corners of the frame around the picture's center, if there is one."""
        if not self.has_frame:
            return
        side_px = min(canvas.size)
        arm_px = FRAME_CORNER * side_px
        for right, down in product((-1, 1), repeat=2):
            x, y = np.array(canvas.size) / 2 + FRAME_SIDE * side_px / 2 * np.array([right, down])
            corner = [(x - right * arm_px, y), (x, y), (x, y - down * arm_px)]
            canvas.draw_lines([corner], INK, 2.5 * line_px)  # This shows on a white card.
            canvas.draw_lines([corner], FILLS[Tone.PLAIN], line_px)

    def draw_pointer(self, canvas: Canvas, crop: Crop, line_px: float) -> None:
        """Draw the crosshair, if there is one."""
        if self.crosshair_px is not None:
            middle = np.array(crop.to_picture(self.crosshair_px))
            ways = np.array([(1, 0), (0, 1), (-1, 0), (0, -1)])
            arms = [[middle + 2 * line_px * way, middle + 8 * line_px * way] for way in ways]
            canvas.draw_lines(arms, FILLS[Tone.BUSY], line_px)

    def draw_badge(self, canvas: Canvas) -> None:
        """Draw the badge in the top right corner, if there is one."""
        if self.badge is None:
            return
        text, tone = self.badge
        width, height = canvas.size
        badge_px = max(min(height // 8, width // 7), 12)
        inset = badge_px // 4
        x = width - inset - measure_pill_px(text, badge_px, BADGE_ROUNDNESS) / 2
        canvas.draw_pill((x, inset + badge_px / 2), text, FILLS[tone], badge_px, BADGE_ROUNDNESS)


class Sketch(Protocol):
    """A picture that can be drawn at any size."""

    @property
    def marks(self) -> Marks:
        """Its rings and other marks."""

    @property
    def key(self) -> object:
        """A value that is equal for identical pictures, used to skip slow redraws."""

    def render(self, size: Size) -> tuple[ImageU8, Crop]:
        """Return the (h, w, 3) picture without marks, or raise OSError or ImageReadError."""


@dataclass(frozen=True, slots=True, eq=False)
class PhotoSketch:
    """A photo's cluster, or a part of the photo."""

    shown: DisplayedCapture
    marks: Marks
    window: Window | None = None
    """The part that must be visible. None shows all rings, and so does a coarse picture."""
    is_in_doubt: bool = True
    """Whether a coarse picture must also have room for the fruit that is not listed."""

    @property
    def key(self) -> object:
        """A value that changes whenever the sketch must be redrawn."""
        return (
            self.shown.files,
            self.shown.result is None,
            self.marks,
            self.window,
            self.is_in_doubt,
        )

    def render(self, size: Size) -> tuple[ImageU8, Crop]:
        """Render the crop, or the whole raw image if there is nothing to crop to."""
        whole = load_raw_image(self.shown.files)
        rings = [ring for ring in self.marks.rings if ring.text]
        if not self.is_in_doubt:
            rings = [ring for ring in rings if ring.text != UNLISTED or ring.is_chosen]
        if size[0] < COARSE_PX and rings and self.marks.crosshair_px is None:
            spurs_px = [ring.spur_px for ring in rings if ring.spur_px is not None]
            crop = Crop.around([*list_extremes(rings), *spurs_px], size, CLOSE_MARGIN)
            side_px = max(crop.scale * min(size), estimate_width_px(self.shown, CLOSE_FIELD_MM))
            crop = Crop.centered((crop.to_image(size[0] / 2, size[1] / 2), side_px), size)
        elif self.window is not None:
            crop = Crop.centered(self.window, size)
        elif self.marks.rings:
            crop = Crop.around(list_extremes(self.marks.rings), size)
        else:
            image = to_preview_rgb(whole, self.shown.files.exposure.pixel_format)
            width_px = self.shown.result.calibration.width_px if self.shown.result else None
            return _render_center(brighten(image), (width_px or 1) / image.shape[1], size, np.inf)
        part = load_rectified_region(self.shown.files, crop.find_region(size))
        # The whole photo sets the brightness, so that it does not change as the crop moves.
        return crop.resample(brighten(part, whole), size), crop


@dataclass(frozen=True, slots=True, eq=False)
class LiveSketch:
    """The middle of a live frame."""

    frame: Previewed
    marks: Marks
    is_coarse: bool = False
    """Whether to draw it with larger pixels, which leaves the processor to the analysis."""

    @property
    def key(self) -> object:
        """A value that changes with each image, which a paused video repeats."""
        return id(self.frame.image), self.marks, self.is_coarse

    def render(self, size: Size) -> tuple[ImageU8, Crop]:
        """Render the frame's center, which is as wide as a cluster with its tag needs."""
        image = self.frame.image
        step = 1.0
        field_px = np.inf
        if (camera := self.frame.cue.seen.calibration) is not None:
            step = camera.width_px / image.shape[1]
            field_mm = float(np.clip(MAX_MM_PER_PIXEL * max(size), *LIVE_FIELD_MM))
            field_px = field_mm * camera.px_per_mm(camera.working_range.interpolate_mm(0.45))
        center, crop = _render_center(image, step, size, field_px)
        return as_rgb(brighten(center, image)), crop


def draw_sketch(sketch: Sketch, size: Size, line_px: float) -> tuple[ImageU8, Crop, list[Placed]]:
    """Draw a sketch with all its marks, which are sized for a line of text `line_px` high.

    Returns:
        The (height, width, 3) uint8 RGB picture, its part of the image, and the rings in it.

    Raises:
        OSError: If the photo cannot be read.
        ImageReadError: If it is corrupted.
    """
    image, crop = sketch.render(size)
    rings = sketch.marks.rings
    canvas = Canvas(image)
    sketch.marks.draw_frame(canvas, line_px / 9)
    draw_stalks(canvas, rings, crop, line_px / 9)
    draw_rings(canvas, rings, crop, line_px / 9)
    sketch.marks.draw_pointer(canvas, crop, line_px / 9)
    placed = place_labels(rings, crop, size, 1.24 * line_px)
    draw_labels(canvas, placed)
    sketch.marks.draw_badge(canvas)
    return canvas.to_array(), crop, placed


def _render_center(
    image: ImageU8, step: float, size: Size, field_px: float
) -> tuple[ImageU8, Crop]:
    """Fill a sketch with the center of an image that is `step` times smaller than the full one."""
    height, width = image.shape[:2]
    scale = min(width / size[0], height / size[1], field_px / step / max(size))
    x0, y0 = max(width - scale * size[0], 0) / 2, max(height - scale * size[1], 0) / 2
    box = x0, y0, width - x0, height - y0
    resized = Image.fromarray(image).resize(size, Image.Resampling.BILINEAR, box)
    return np.array(resized), Crop(x0 * step, y0 * step, scale * step)


def mark_photo(shown: DisplayedCapture, tone: Tone, chosen: int | None = None) -> Iterator[Ring]:
    """Yield a ring for each fruitlet of a photo's cluster. `chosen` is a fruitlet's number."""
    for fruitlet in shown.target:
        if (number := shown.numbers.get(fruitlet.id)) is not None:
            is_unsized = fruitlet.diameter_mm is None
            yield Ring(
                fruitlet.get_outline(),
                str(number),
                FILLS[tone],
                is_clickable=True,
                is_dashed=is_unsized,
                is_chosen=number == chosen,
            )


def mark_expected(shown: DisplayedCapture, listed: FruitletList) -> Iterator[Ring]:
    """Yield a ring where a photo should show each fruitlet that the scan has not found."""
    for row in listed.unsettled:
        outline = dict(row.expected).get(shown.id)
        if outline is not None and not row.refs:
            yield Ring(outline, f"{row.number}?", FILLS[Tone.ASK], is_dashed=True, is_minor=True)


def mark_list(
    shown: DisplayedCapture, listed: FruitletList, chosen: int | DetectionRef | None = None
) -> Iterator[Ring]:
    """Yield the rings of a check, each of which stands for a tap on its center.

    A listed fruitlet has a line to the spur and a numbered ring, which is thin if only other views
    show it. Other fruit has a gray ring. `chosen` is a number, or the detection of such a ring.
    """
    detections = {DetectionRef(shown.id, fruitlet.id): fruitlet for fruitlet in shown.target}
    listed_refs = (ref for row in listed.fruitlets for ref in row.refs)
    members = [detections[ref] for ref in listed_refs if ref in detections]
    for row in listed.fruitlets:
        seen = [detections[ref] for ref in row.refs if ref in detections]
        outline = seen[0].get_outline() if seen else dict(row.expected).get(shown.id)
        if row.refs and outline is not None:
            yield Ring(
                outline,
                str(row.number),
                FILLS[Tone.ASK if row.diameter_mm is None else Tone.GOOD],
                is_clickable=True,
                is_dashed=row.diameter_mm is None,
                is_chosen=row.number == chosen,
                is_minor=not seen,
                spur_px=locate_spur_px(seen, members),
            )
    if listed.is_confirmed:
        return
    for fruitlet in list_unlisted(shown, listed):
        outline = fruitlet.get_outline()
        is_chosen = DetectionRef(shown.id, fruitlet.id) == chosen
        yield Ring(
            outline,
            UNLISTED,
            FILLS[Tone.PLAIN],
            is_clickable=True,
            is_dashed=not is_chosen,
            is_chosen=is_chosen,
        )
    yield from mark_expected(shown, listed)


def list_unlisted(shown: DisplayedCapture, listed: FruitletList) -> list[Detection]:
    """Return a photo's detections of the fruit that is near the cluster, and not on its list."""
    ids = {ref.detection for refs in listed.unlisted for ref in refs if ref.view == shown.id}
    fruitlets = shown.result.fruitlets if shown.result else ()
    return sorted(
        (fruitlet for fruitlet in fruitlets if fruitlet.id in ids),
        key=lambda fruitlet: fruitlet.center_px,
    )


def frame_cluster(shown: DisplayedCapture, rings: Sequence[Ring]) -> Window:
    """Return the square of an analyzed photo that has some rings, its tag and room around them."""
    assert shown.result is not None
    camera = shown.result.calibration
    reach_px = estimate_width_px(shown, STALK_MM)
    centers_px = [ring.outline.center_px for ring in rings]
    points = [(x + offset, y + offset) for x, y in centers_px for offset in (-reach_px, reach_px)]
    if shown.result.tag is not None:  # The tag tells which spur is meant.
        points.append(shown.result.tag.center_px)
    if not rings:
        points.append((camera.width_px / 2, camera.height_px / 2))
    crop = Crop.around(points, (1, 1), CHECK_MARGIN)
    return crop.to_image(0.5, 0.5), max(crop.scale, estimate_width_px(shown, CHECK_FIELD_MM))


def estimate_width_px(shown: DisplayedCapture, width_mm: float | None = None) -> float:
    """Return how wide a length at an analyzed photo's cluster appears, by default a fruitlet."""
    assert shown.result is not None
    sizes_mm = [fruitlet.diameter_mm for fruitlet in shown.target if fruitlet.diameter_mm]
    width_mm = width_mm or median(sizes_mm or [TYPICAL_MM])
    return width_mm * measure_scale(shown.result, shown.target)


def mark_live(frame: Previewed) -> Marks:
    """Return the marks of a live frame: its rings with their sizes, its tag, and where to aim."""
    seen = frame.cue.seen
    rings = []
    for ring in seen.rings:
        outline = Ellipse(ring.center_px, ring.width_px, ring.width_px, 0.0)
        if ring.diameter_mm is None:
            rings.append(Ring(outline, "?", FILLS[Tone.ASK], is_dashed=True))
        else:
            rings.append(Ring(outline, f"{ring.diameter_mm:.1f}", FILLS[Tone.GOOD]))
    tag = seen.aimed
    if tag is not None and seen.calibration is not None:
        step = seen.calibration.width_px / frame.image.shape[1]
        tag = replace(tag, corners_px=tuple((step * x, step * y) for x, y in tag.corners_px))
    guide = frame.cue.guide
    has_frame = guide.is_during_pass or guide in (Guide.HOLD, Guide.HOLD_FOR_VIEW, Guide.MOVE)
    return Marks(tuple(rings), tag, has_frame=has_frame)


def sketch_photo(
    shown: DisplayedCapture | None, tone: Tone, chosen: int | None = None, more: Iterable[Ring] = ()
) -> PhotoSketch | None:
    """Return a photo's cluster with its numbered rings and `more`, or None without a photo."""
    if shown is None:
        return None
    rings = (*mark_photo(shown, tone, chosen), *more)
    return PhotoSketch(shown, Marks(rings, shown.result.tag if shown.result else None))


def format_image_error(error: OSError | ImageReadError) -> str:
    """Explain why an image is unavailable and what to do."""
    if isinstance(error, FileNotFoundError):
        return f"This photo's file is missing. {RESTORE_HINT}"
    if isinstance(error, OSError):
        return f"Cannot read this photo's file: {error.strerror}."
    return f"This photo's file is corrupted. {RESTORE_HINT}"


def to_preview_rgb(image: ImageU8, pixel_format: PixelFormat) -> ImageU8:
    """Convert a raw image to (H, W, 3) RGB, which halves the resolution of a Bayer image."""
    if pixel_format is PixelFormat.YUYV_SIDE_BY_SIDE:
        return demosaic_region(image, pixel_format, Region.whole(image.shape[1], len(image)))
    if image.ndim == 3 or pixel_format not in BAYER_CELLS:
        return as_rgb(image)
    rows, columns = image.shape[0] // 2 * 2, image.shape[1] // 2 * 2
    even = image[:rows, :columns]
    red, green, _, blue = BAYER_CELLS[pixel_format]
    return np.stack([even[r::2, c::2] for r, c in (red, green, blue)], axis=2)
