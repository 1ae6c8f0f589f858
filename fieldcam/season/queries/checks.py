"""The photos on which a list is checked, and the lists of a block that need a check."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import date

from fieldcam.season.commands.checks import ShownList
from fieldcam.season.commands.state import DisplayedCapture
from fieldcam.season.queries.best_views import VisitComparison, load_comparison
from fieldcam.season.queries.history import list_begun_scans, load_last_photo
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.types.fruitlet_lists import FruitletList


@dataclass(frozen=True, slots=True, eq=False)
class ListPhotos:
    """A scan's list with its usable views, and the pictures that compare it with the last visit."""

    shown: ShownList
    photos: tuple[DisplayedCapture, ...]
    """In the order in which they were taken. There is at least one, and each has a result."""
    earlier: DisplayedCapture | None
    """The best view of the last visit that has one."""
    last_day: date | None
    """The day of the last earlier list that counts, which may be a caliper sheet."""
    comparison: VisitComparison


@dataclass(frozen=True, slots=True, eq=False)
class OpenedCheck:
    """A list of any visit, and the lists to which a person can go from it."""

    shown: ShownList | None = None
    """None if the cluster has no visit, or if no cluster was named and no list needs a check."""
    photos: ListPhotos | None = None
    """None if the list has no usable photo."""
    days: Sequence[date] = ()
    """The days of all of the cluster's visits."""
    unchecked: Sequence[tuple[int, date]] = ()
    """As from `list_unchecked`."""


def load_list_photos(
    season: StoredSeason, tag_id: int, day: date, listed: FruitletList
) -> ListPhotos | None:
    """Load the photos of `listed`, which is a cluster's list on a day, or return None without any.

    This reads results but no images. It may track the cluster, so the UI thread must not call it.
    """
    loaded = (DisplayedCapture.load(season, season.captures[key]) for key in listed.used)
    photos = tuple(photo.with_list(listed) for photo in loaded if photo.result is not None)
    if not photos:
        return None
    earlier = load_last_photo(season, tag_id, day)
    last_day = max((on for on in season.load_lists(tag_id).by_day if on < day), default=None)
    comparison = load_comparison(season, tag_id, day, listed)
    return ListPhotos(ShownList(tag_id, day, listed), photos, earlier, last_day, comparison)


def load_check(season: StoredSeason, tag_id: int | None, day: date | None) -> OpenedCheck:
    """Load a cluster's list on a day.

    The default cluster is the first that needs a check. The default day is the cluster's first that
    needs one, or else its last.
    """
    unchecked = list_unchecked(season)
    if tag_id is None:
        if not unchecked:
            return OpenedCheck()
        tag_id, _ = unchecked[0]
    days = [scan.day for scan in list_begun_scans(season, tag_id)]
    defaults = *season.load_lists(tag_id).unchecked, *days[-1:]
    day = day or next(iter(defaults), None)
    if day is None:
        return OpenedCheck(unchecked=unchecked)
    listed = season.load_list(tag_id, day)
    photos = load_list_photos(season, tag_id, day, listed)
    return OpenedCheck(ShownList(tag_id, day, listed), photos, days, unchecked)


def list_unchecked(season: StoredSeason) -> list[tuple[int, date]]:
    """Return the tag and the day of each list that needs a check.

    A cluster's lists are together and oldest first, because correcting one may settle the next.
    The clusters with a list that the forecast leaves out come first, because the advice may wait
    for them. Otherwise, they follow the route.
    """
    urgent = []
    others = []
    for tag_id in dict.fromkeys((*season.route, *season.clusters)):
        lists = season.load_lists(tag_id)
        scans = [(tag_id, day) for day in lists.unchecked]
        if lists.by_day.keys() >= set(lists.unchecked):
            others += scans
        else:
            urgent += scans
    return urgent + others
