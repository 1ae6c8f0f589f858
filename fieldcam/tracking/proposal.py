"""A scan's rows while the tracker fills them in, and the earlier lists that they continue."""

from collections.abc import Sequence
from itertools import count

from msgspec.structs import replace

from fieldcam.tracking.listing import collect_tracks
from fieldcam.tracking.tracks import ScanInput, Track, find_refs
from fieldcam.types import Presence
from fieldcam.types.fruitlet_lists import Disagreement
from fieldcam.types.stored_lists import Link, Pixels, StoredRow

GUESS_CONFIDENCE = 0.5
"""The confidence of a match by size rank or by an equal number, which makes it uncertain."""


class Proposal:
    """Today's row of each of a cluster's fruitlets. At first, all of them are missing."""

    def __init__(self, scan: ScanInput, earlier: Sequence[ScanInput]) -> None:
        """Begin a scan's list. `earlier` has the measured and the bare scans, with their lists."""
        self.scan = scan
        self.earlier = earlier
        self.earlier_views = [view for other in earlier for view in other.views]
        tracks = collect_tracks({other.day: other.stored for other in earlier})
        self.rows = {track: _continue_track(track) for track in tracks}
        self.disagreements: set[Disagreement] = set()
        self._owners = {ref: track for track in tracks for ref in track.refs}

    def update(self, track: Track, **fields: object) -> None:
        """Change some fields of a fruitlet's row."""
        self.rows[track] = replace(self.rows[track], **fields)

    def get_track(self, number: int | None) -> Track | None:
        """Return the fruitlet with a number, if there is one."""
        return next((track for track in self.rows if track.number == number), None)

    def find_shown(self, earlier: Pixels) -> Track | None:
        """Return the fruitlet that has the latest of some earlier detections, if any remain."""
        refs = reversed(find_refs(self.earlier_views, earlier))
        return next((self._owners[ref] for ref in refs if ref in self._owners), None)

    def find_entered(self, number: int | None) -> Track | None:
        """Return the fruitlet that a person last listed under a number without a photo, if any."""
        entered = (track for track, row in self.rows.items() if row.entered_as == number)
        return None if number is None else next(entered, None)

    def find_linked(self, link: Link) -> Track | None:
        """Return the fruitlet that a link names. A number alone means one that no photo showed."""
        track = self.find_shown(link.earlier) if link.earlier else self.find_entered(link.number)
        if track is not None:
            return track
        track = self.get_track(link.number)
        return track if track is not None and self.rows[track].place is None else None

    def start_track(self, number: int | None) -> Track:
        """Add a new fruitlet with a number or, if that is None or taken, the lowest unused one.

        The numbers of an edited or revised list are not given out again, because they may be
        written on the fruit.
        """
        if number is None or self.get_track(number) is not None:
            lists = (scan.stored for scan in (*self.earlier, self.scan))
            edited = (stored for stored in lists if stored.views or stored.removed)
            last = max((stored.last_number for stored in edited), default=0)
            used = {row.number for row in (*self.rows.values(), *self.scan.stored.rows)}
            number = next(candidate for candidate in count(last + 1) if candidate not in used)
        # A removed fruit has no track, so any new one may be it.
        is_ruled_out = any(scan.is_complete or scan.stored.removed_pixels for scan in self.earlier)
        track = Track(number)
        self.rows[track] = StoredRow(
            number, link=Link(), presence=Presence.NOT_SEEN, is_ruled_out=is_ruled_out
        )
        return track


def _continue_track(track: Track) -> StoredRow:
    """Return the row of a fruitlet about which today's scan has said nothing yet."""
    last = track.last
    assert last is not None
    pixels = tuple(pixel for row in track.visits.values() for pixel in row.pixels)
    # One pixel is enough, because the tracker's links are proposed again if the results change.
    link = Link(track.number, pixels[-1:]) if pixels else Link(last.entered_as or track.number)
    return StoredRow(
        track.number,
        link=link,
        presence=Presence.FALLEN if last.presence is Presence.FALLEN else Presence.NOT_SEEN,
        place=last.place,
        fall_probability=last.fall_probability,
        membership=last.membership,
        entered_as=last.entered_as,
        is_ruled_out=last.is_ruled_out,
    )
