"""Finding the work that a wrong clock has filed under an earlier day, and moving it.

A computer without a clock battery starts at the time of its shutdown, so the next visit joins the
last one. Two things show that: fruit that has grown within one scan, and a clock that jumps ahead.
"""

from collections.abc import Container, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import date, timedelta
from itertools import groupby, pairwise, takewhile
from operator import attrgetter

from fieldcam._util.text import format_count, format_day
from fieldcam.errors import CorruptResultError
from fieldcam.formats.capture_folders import recording_day
from fieldcam.season.commands.questions import Growth
from fieldcam.season.commands.undo import STEP_UNDONE
from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import Entry, Moment
from fieldcam.storage.journal.season import Capture, Scan, Season
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import Store
from fieldcam.types import EntryId
from fieldcam.types.stored_lists import StoredList

MIN_BREAK_S = 6 * 3600.0
"""A pause of this length may be the time between two visits."""
RESUMED_SCANS = 3
"""A question stops the photos, so an unanswered one is about one of the last few scans."""
COMPARED_SERIES = 4
"""A series is compared with this many before it, because any one may show little or other fruit."""
Series = tuple[Capture, ...]
"""Photos that are certainly of one day: the views of a loop, or else a single one."""


class GrowthWatch:
    """The search for fruit that has grown within a scan. Only the walk's thread may use it."""

    def __init__(self, season: Season, device: EntryId) -> None:
        """Watch a device's last scans, whose question may have been left open at a restart."""
        self._device = device
        self._started = season.entries[-1].logical_time + 1
        self._photos: dict[tuple[int | None, date], EntryId] = {}
        """The latest photo of each watched scan. Undo may move it to another day."""
        self._found: dict[tuple[int, date], tuple[Scan, Growth | None]] = {}
        """By its tag and day, each scan as it was last searched, and what it showed."""
        self._changes_mm: dict[tuple[tuple[EntryId, ...], ...], float | None] = {}
        own = [photo for photo in season.captures.values() if self._is_own(photo)]
        scans = [next(run) for _, run in groupby(own, lambda photo: (photo.tag_id, photo.day))]
        for photo in scans[-RESUMED_SCANS:]:
            self.watch(photo)

    def _is_own(self, photo: Capture) -> bool:
        return photo.entry.device == self._device and photo.taken.source is None

    def watch(self, photo: Capture) -> None:
        """Add a photo's scan to the search."""
        self._photos[photo.tag_id, photo.day] = photo.id

    def find(self, season: StoredSeason, busy: Container[int | None]) -> Growth | None:
        """Return the first growth that awaits an answer. The `busy` tags are searched later."""
        found = []
        for key in self._photos.values():
            if (photo := season.captures.get(key)) is None or photo.tag_id is None:
                continue
            scan = season.get_scan(photo.tag_id, photo.day)
            searched, growth = self._found.get((scan.tag_id, scan.day), (None, None))
            if scan is not searched and scan.tag_id not in busy:
                with suppress(CorruptResultError):  # The walk reports that, and analyzes it again.
                    growth = self._search(season, scan)
                self._found[scan.tag_id, scan.day] = scan, growth
            if growth is not None:
                found.append(growth)
        return min(found, key=lambda growth: growth.first.order, default=None)

    def _search(self, season: StoredSeason, scan: Scan) -> Growth | None:
        all_series = _list_series(scan)
        for index, later in enumerate(all_series):
            if not self._is_own(later[0]):
                continue
            for earlier in reversed(all_series[:index][-COMPARED_SERIES:]):
                pair = tuple(tuple(photo.id for photo in series) for series in (earlier, later))
                if pair not in self._changes_mm:
                    has_break = bool(self._list_breaks(season, earlier[-1], later[0]))
                    self._changes_mm[pair] = _measure_growth_mm(season, earlier, later, has_break)
                if (growth_mm := self._changes_mm[pair]) is not None:
                    return self._describe(season, earlier[-1], later[0], growth_mm)
        return None

    def _list_breaks(self, season: Season, old: Capture, new: Capture) -> list[int]:
        breaks = *_iter_breaks(season, self._device), self._started
        return [time for time in breaks if old.entry.logical_time < time <= new.entry.logical_time]

    def _describe(self, season: Season, old: Capture, new: Capture, growth_mm: float) -> Growth:
        """Return the growth between two photos, with the places where the later day may begin."""
        assert new.tag_id is not None
        own = [photo for photo in season.visits[new.day].captures if self._is_own(photo)]
        resumed = max(self._list_breaks(season, old, new), default=None)
        since = min(resumed or old.entry.logical_time + 1, new.entry.logical_time)
        between = [
            photo for photo in own[: own.index(new) + 1] if photo.entry.logical_time >= since
        ]
        *_, first = takewhile(lambda photo: photo.tag_id == new.tag_id, reversed(between))
        # Growth does not show in every cluster. Without a break, a return to one is the only sign.
        returns = _find_returns(own)
        earliest = first
        for photo in reversed(between[: between.index(first)]):
            if not (resumed or photo in returns):
                break
            earliest = photo
        return Growth(new.tag_id, new.day, growth_mm, first.entry, earliest.entry)


def _find_returns(photos: Sequence[Capture]) -> set[Capture]:
    """Return the photos of clusters that were photographed and left before."""
    left = set()
    returns: set[Capture] = set()
    for tag_id, stay in groupby(photos, attrgetter("tag_id")):
        if tag_id in left:
            returns.update(stay)
        left.add(tag_id)
    return returns


def _list_series(scan: Scan) -> list[Series]:
    """Return a scan's usable photos, even discarded ones, from the last that an answer covers."""

    def identify(photo: Capture) -> object:
        # A photo that is added to a loop joins its pass, however many days later.
        return photo.pass_key if photo.facts.last(events.PassRecorded) else photo.id

    usable = [photo for photo in scan.captures if photo.may_be_used and photo.wrong_tag is None]
    all_series = [tuple(photos) for _, photos in groupby(usable, identify)]
    for answer in scan.facts.select(events.DateConfirmed):
        firsts = (series[0] for series in all_series)
        covered = [index for index, first in enumerate(firsts) if first.precedes(answer.entry)]
        all_series = all_series[max(covered, default=0) :]
    return all_series


def _measure_growth_mm(
    season: StoredSeason, earlier: Series, later: Series, has_break: bool
) -> float | None:
    """Return the largest growth between two series if they are days apart, or else None.

    Most series are seconds apart. Without a break between them, two fruitlets must have grown and
    none shrunk, so that a wrong size or match asks nothing.
    """
    from fieldcam.tracking.fusion import MAX_SIZE_CHANGE_MM, fuse_views, match_reconstructions

    before, after = (
        fuse_views([season.load_view(photo, is_unaided=True) for photo in series])
        for series in (earlier, later)
    )
    match = match_reconstructions(before, after)
    sizes_mm = [(a.sighting.diameter_mm, b.sighting.diameter_mm) for b, a in match.matches.items()]
    changes_mm = [new_mm - old_mm for old_mm, new_mm in sizes_mm if old_mm and new_mm]
    large_mm = [change_mm for change_mm in changes_mm if abs(change_mm) > MAX_SIZE_CHANGE_MM]
    is_clear = has_break or (len(large_mm) >= 2 and min(large_mm) > 0)
    # The usual reason for a retake is a loop of another cluster, of which little fruit matches.
    is_same_cluster = 2 * len(changes_mm) > min(len(before.target), len(after.target))
    has_grown = sum(changes_mm) > 0 and match.measure_growth_mm() is not None
    return max(changes_mm) if is_clear and is_same_cluster and has_grown else None


def _iter_breaks(season: Season, device: EntryId) -> Iterator[int]:
    """Yield the logical times at which a device opened a walk, or went on after a long pause."""
    for opened in season.catalog.facts.select(events.WalkOpened):
        if opened.entry.device == device:
            yield opened.entry.logical_time
    for last, entry in pairwise(entry for entry in season.entries if entry.device == device):
        is_same_boot = entry.moment.boot == last.moment.boot
        if is_same_boot and (entry.moment.seconds_since(last.moment) or 0) > MIN_BREAK_S:
            yield entry.logical_time


def find_first_of_today(season: Season, day: date, device: EntryId, now: Moment) -> Entry | None:
    """Return a device's first work on the visit of `day` that was in fact done on `now`'s day.

    The time since the computer started shows that, whatever its clock said then.
    """
    for entry in season.entries:
        is_timed = entry.device == device and entry.moment.boot == now.boot
        if not (is_timed and entry.is_by_person and _get_day(season, entry) == day):
            continue
        done_at = now.at - timedelta(seconds=now.seconds_since(entry.moment) or 0)
        is_work = isinstance(entry.events[0], events.Captured | events.ScanEvent)
        if is_work and recording_day(done_at) == recording_day(now.at):
            return entry
    return None


def list_photos_since(season: Season, day: date, first: Entry) -> list[Capture]:
    """Return the photos of a visit that a device has taken from one of its entries on."""
    photos = season.visits[day].captures if day in season.visits else ()
    return [photo for photo in photos if _is_since(photo.entry, first)]


def refile(store: Store, block: EntryId, wrong_day: date, first: Entry, day: date) -> str:
    """Move a device's work from `first` on to the visit of another day, and return a message.

    What it did to the work that stays is taken back, because it mistook that for today's.
    """
    visit = store.ensure_visit(block, day)
    season = store.load_season(block)
    photos = list_photos_since(season, wrong_day, first)
    staying = [photo for photo in season.visits[wrong_day].captures if photo not in photos]
    staying_ids = {photo.id for photo in staying}
    staying_tags = {photo.tag_id for photo in staying}
    steps = _list_steps(season, wrong_day, first.device)
    today = [*_list_preparations(store, season, steps, first)]
    today += (step for step in steps if _is_since(step, first))
    moved = []
    revoked = []
    for step in today:
        match step.events[0]:
            case events.Undone(undone) if (target := store.journal.find(undone)) is not None:
                if not (_is_since(target, first) or _makes_room(store, season, target)):
                    revoked.append(step.id)
            case events.PassExcluded(captures=keys) if not staying_ids.isdisjoint(keys):
                revoked.append(step.id)
            case events.ListStored(tag_id=tag_id) if tag_id in staying_tags:
                revoked.append(step.id)  # It was not compared with the visit that stays.
            case events.VisitEvent():
                moved.append(step.id)
    store.append(events.Refiled(visit, tuple(moved), tuple(revoked)))
    what = format_count(len(photos), "photo") if photos else "today's entries"
    return f"Moved {what} from {format_day(wrong_day)} to {format_day(day)}. Undo takes that back."


def _is_since(entry: Entry, first: Entry) -> bool:
    return entry.device == first.device and entry.seq >= first.seq and entry.is_by_person


def _get_day(season: Season, entry: Entry) -> date | None:
    about = season.locate_command(entry)
    return None if about is None else about.day


def _list_steps(season: Season, day: date, device: EntryId) -> list[Entry]:
    """Return a person's photos and commands on a visit, with their undos, oldest first."""
    steps = [undo for undo in season.undos if undo.reason == STEP_UNDONE]
    for entry in season.entries:
        is_of_day = entry.is_by_person and _get_day(season, entry) == day
        if is_of_day and (entry.events[0].undo or isinstance(entry.events[0], events.Captured)):
            steps.append(entry)
    redating = events.VisitRedated | events.Refiled
    own = [step for step in steps if step.device == device]
    return sorted(
        (step for step in own if not isinstance(step.events[0], redating)), key=attrgetter("seq")
    )


def _list_preparations(
    store: Store, season: Season, steps: Sequence[Entry], first: Entry
) -> Iterator[Entry]:
    """Yield the steps just before a day's first photo that made room for it, such as a retake.

    After a break, they may concern any cluster. Without one, only that photo's cluster counts.
    """
    if (photo := season.captures.get(first.id)) is None:
        return
    earlier = (step for step in reversed(steps) if step.seq < first.seq)
    since_photo = list(takewhile(lambda step: step.id not in season.captures, earlier))
    photos = (step for step in steps if step.id in season.captures and step.seq < first.seq)
    last_time = max((step.logical_time for step in photos), default=0)
    breaks = _iter_breaks(season, first.device)
    resumed = min((time for time in breaks if last_time < time <= first.logical_time), default=0)
    for step in since_photo:
        about = season.locate_command(step)
        is_elsewhere = about is not None and about.tag_id != photo.tag_id
        if step.logical_time < resumed or (is_elsewhere and not resumed):
            return
        if _makes_room(store, season, step):
            yield step
        elif not resumed and isinstance(step.events[0], events.ScanEvent):
            return


def _makes_room(store: Store, season: Season, step: Entry) -> bool:
    """Return whether a step is an undo, a retake, a skip, or the reopening of a confirmed list."""
    event = step.events[0]
    if not isinstance(event, events.ListStored):
        return isinstance(event, events.Undone | events.PassExcluded | events.Skipped)
    undone = (store.journal.find(undo.events[0].parent or "") for undo in season.undos)
    scan = event.tag_id, season.days.get(event.visit)  # Each crew may have its own ID for the day.
    known = {
        entry: stored.checked
        for entry in filter(None, (*season.entries, *undone))
        for stored in entry.events
        if isinstance(stored, events.ListStored)
        and (stored.tag_id, season.days.get(stored.visit)) == scan
        and step.has_seen(entry)
    }
    # A retake of a later loop brings back the list that was stored for the remaining photos.
    of_same_photos = {
        entry: stored for entry, stored in known.items() if stored.views == event.checked.views
    }
    was_confirmed = _ends_confirmed(known) or _ends_confirmed(of_same_photos)
    return event.checked.confirmation is None and was_confirmed


def _ends_confirmed(lists: Mapping[Entry, StoredList]) -> bool:
    """Return whether one of the latest of some lists is confirmed."""
    latest = (entry for entry in lists if not any(other.has_seen(entry) for other in lists))
    return any(lists[entry].confirmation is not None for entry in latest)
