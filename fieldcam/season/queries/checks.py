"""The photos on which a list is checked, and the lists of a block that need a check."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import date
from operator import attrgetter
from pathlib import Path

from fieldcam.growth.visits import MAX_SEASON
from fieldcam.season.commands.checks import ShownList
from fieldcam.season.commands.state import DisplayedCapture
from fieldcam.season.queries.best_views import VisitComparison, load_comparison
from fieldcam.season.queries.history import list_begun_scans, load_last_photo
from fieldcam.storage.store.overviews import load_overview
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import open_read_only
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


@dataclass(frozen=True, slots=True)
class BlockToReview:
    """A block that has lists to look at."""

    name: str
    last_visit: date
    ranks: tuple[int, ...]
    """The number of its lists in each rank of `StoredSeason.rank_for_review`."""

    @property
    def lists(self) -> int:
        """The number of all those lists."""
        return sum(self.ranks)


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


def load_check(
    season: StoredSeason, tag_id: int | None, day: date | None, is_review: bool = False
) -> OpenedCheck:
    """Load a cluster's list on a day.

    The default cluster is the first that needs a check. The default day is the cluster's first that
    needs one, or else its last. `is_review` is as in `list_unchecked`.
    """
    unchecked = list_unchecked(season, is_review)
    if tag_id is None:
        if not unchecked:
            return OpenedCheck()
        tag_id, day = unchecked[0]
    days = [scan.day for scan in list_begun_scans(season, tag_id)]
    defaults = *season.load_lists(tag_id).unchecked, *days[-1:]
    day = day or next(iter(defaults), None)
    if day is None:
        return OpenedCheck(unchecked=unchecked)
    listed = season.load_list(tag_id, day)
    photos = load_list_photos(season, tag_id, day, listed)
    return OpenedCheck(ShownList(tag_id, day, listed), photos, days, unchecked)


def list_unchecked(season: StoredSeason, is_review: bool = False) -> list[tuple[int, date]]:
    """Return the tag and the day of each list that needs a check, the most urgent first.

    A review goes on to the lists that are merely doubtful.
    """
    urgent, others, doubtful = season.rank_for_review()
    return urgent + others + (doubtful if is_review else [])


def list_blocks_to_review(data: Path) -> list[BlockToReview]:
    """Return the newest season's blocks with lists that need a look, the most urgent first."""
    with open_read_only(data) as store:
        overviews = {block: load_overview(store, block) for block in store.list_recent_blocks()}
        last_days = {block: max(seen.days) for block, seen in overviews.items() if seen.days}
        blocks = []
        for block, day in last_days.items():
            if max(last_days.values()) - day <= MAX_SEASON:
                ranks = overviews[block].to_review
                ranks = ranks or tuple(map(len, store.load_season(block.id).rank_for_review()))
                blocks.append(BlockToReview(block.label, day, ranks))
    return sorted((block for block in blocks if block.lists), key=attrgetter("ranks"), reverse=True)
