"""The photos on which a list is checked, and the lists of a block that need a check."""

from dataclasses import dataclass
from datetime import date

from fieldcam.season.commands.checks import ShownList
from fieldcam.season.commands.state import DisplayedCapture
from fieldcam.season.queries.best_views import VisitComparison, load_comparison
from fieldcam.season.queries.history import load_last_photo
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
    comparison: VisitComparison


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
    comparison = load_comparison(season, tag_id, day, listed)
    return ListPhotos(ShownList(tag_id, day, listed), photos, earlier, comparison)


def load_next_check(
    season: StoredSeason, scan: tuple[int, date] | None
) -> tuple[ListPhotos | None, list[tuple[int, date]]]:
    """Return the photos of a tag on a day, and `list_unchecked`, whose first is the default."""
    unchecked = list_unchecked(season)
    if (scan := scan or next(iter(unchecked), None)) is None:
        return None, unchecked
    return load_list_photos(season, *scan, season.load_list(*scan)), unchecked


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
