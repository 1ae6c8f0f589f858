"""The photo of a list that a check shows, and the fruit that a tap on it means."""

import math
from collections.abc import Hashable
from dataclasses import replace

from fieldcam.season.commands import checks
from fieldcam.season.commands.checks import Pick
from fieldcam.season.commands.state import DisplayedCapture
from fieldcam.season.queries.checks import ListPhotos
from fieldcam.types import DetectionRef, Ellipse, EntryId
from fieldcam.types.fruitlet_lists import FruitletList, ListedFruitlet
from fieldcam.types.results import PointPx, find_tapped
from fieldcam.ui.views.band import Tone
from fieldcam.ui.views.check.view import CheckView
from fieldcam.ui.views.sketch import (
    Marks,
    PhotoSketch,
    Window,
    frame_cluster,
    list_unlisted,
    mark_list,
    sketch_photo,
)

FINGER_REACH = 0.03
"""A tap this near a ring means it, as a fraction of the picture's side. It is 1.5 mm on a phone."""
Target = int | DetectionRef
"""The number of a listed fruitlet, or the detection of a gray ring."""


class PhotoBrowser:
    """A list's photos. The one on the screen, and its crop, change only on request."""

    def __init__(self) -> None:
        self.photos: ListPhotos | None = None
        self._capture: EntryId | None = None
        self._windows: dict[EntryId, Window] = {}
        """The part of each photo that is shown. A tap must not move the one on the screen."""

    @property
    def subject(self) -> Hashable:
        """A value that changes with anything that a statement about the list depends on."""
        if self.photos is None:
            return None
        return self.shown.tag_id, self.shown.day, self.listed.fingerprint

    @property
    def shown(self) -> checks.ShownList:
        """The list with its tag and day."""
        assert self.photos is not None
        return self.photos.shown

    @property
    def listed(self) -> FruitletList:
        """The list."""
        return self.shown.listed

    @property
    def photo(self) -> DisplayedCapture:
        """The photo on the screen."""
        assert self.photos is not None
        return next(photo for photo in self.photos.photos if photo.id == self._capture)

    @property
    def window(self) -> Window:
        """The part of that photo that is shown."""
        photo = self.photo
        if photo.id not in self._windows:
            self._windows[photo.id] = frame_cluster(photo, tuple(mark_list(photo, self.listed)))
        return self._windows[photo.id]

    def show(self, photos: ListPhotos | None) -> None:
        """Take a list as it is now, and go to its fullest photo if its photos have changed."""
        before = self.subject
        old_ids = [photo.id for photo in self.photos.photos] if self.photos else []
        self.photos = photos
        if self.subject != before:
            self._windows = {
                key: kept for key, kept in self._windows.items() if key == self._capture
            }
        ids = [photo.id for photo in photos.photos] if photos else []
        if photos is not None and ids != old_ids:
            best = self.listed.fullest_view
            self._capture = best if best in ids else ids[0]
            self._windows = {}

    def turn(self, by: int) -> None:
        """Show the previous or the next photo, around the loop."""
        assert self.photos is not None
        photos = self.photos.photos
        self._capture = photos[(photos.index(self.photo) + by) % len(photos)].id

    def turn_to(self, row: ListedFruitlet) -> None:
        """Show a photo that has a fruitlet, unless the one on the screen has it."""
        assert self.photos is not None
        showing = [photo.id for photo in self.photos.photos if row.number in photo.numbers.values()]
        if showing and self._capture not in showing:
            self._capture = showing[0]

    def list_elsewhere(self) -> list[ListedFruitlet]:
        """Return the fruitlets that only other photos than the one on the screen show."""
        here = self.photo.numbers.values()
        return [row for row in self.listed.fruitlets if row.refs and row.number not in here]

    def pick(self, row: ListedFruitlet) -> Pick:
        """Return what a command needs to find one of the list's rows again."""
        return Pick.of(self.shown.tag_id, self.shown.day, row)

    def find_target(self, point_px: PointPx) -> Target | None:
        """Return the number of the listed ring at or beside a tap, or a gray ring."""
        photo = self.photo
        gray = list_unlisted(photo, self.listed)
        numbered = [fruitlet for fruitlet in photo.target if fruitlet.id in photo.numbers]
        rings: dict[Target, Ellipse] = {}
        for row in self.listed.fruitlets:
            if row.refs and (outline := dict(row.expected).get(photo.id)):
                if outline.center_px == point_px:  # The tap was on this thin ring's label.
                    return row.number
                rings[row.number] = outline
        tapped = find_tapped([*numbered, *gray], point_px)
        for fruitlet in *numbered, *gray:
            target = photo.numbers.get(fruitlet.id) or DetectionRef(photo.id, fruitlet.id)
            if fruitlet is tapped:
                return target
            rings[target] = fruitlet.get_outline()

        _, side_px = self.window
        gaps_px = {}
        for target, ring in rings.items():
            gap_px = math.dist(ring.center_px, point_px) - ring.major_px / 2
            if gap_px <= FINGER_REACH * side_px:
                gaps_px[target] = gap_px
        return min(gaps_px, key=gaps_px.__getitem__, default=None)

    def sketch(self, chosen: Target | None) -> PhotoSketch:
        """Return the photo on the screen with the list's rings."""
        photo = self.photo
        assert photo.result is not None
        marks = Marks(tuple(mark_list(photo, self.listed, chosen)), photo.result.tag)
        return PhotoSketch(photo, marks, self.window, self.listed.needs_check)

    def compare(self, view: CheckView, chosen_before: int | None = None) -> CheckView:
        """Return a view with the last earlier photo beside its own, both cropped to their rings."""
        assert self.photos is not None
        earlier = sketch_photo(self.photos.earlier, Tone.BUSY, chosen_before)
        if earlier is not None and earlier.shown.result is not None:
            earlier = replace(earlier, window=frame_cluster(earlier.shown, earlier.marks.rings))
        window = frame_cluster(self.photo, view.sketch.marks.rings)
        return replace(view, sketch=replace(view.sketch, window=window), tally="", earlier=earlier)
