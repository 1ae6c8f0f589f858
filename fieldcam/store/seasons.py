"""A season with its files: the views, the fruitlet lists, and the cache that makes them quick.

Tracking a cluster takes about 0.1 s per visit and imports SciPy, so the UI thread must not ask for
a list. Lists are cached in memory, and `tables.py` keeps those of finished scans in the database.
"""

import sqlite3
from collections.abc import Iterable, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, fields, replace
from datetime import date
from functools import cache, lru_cache
from hashlib import sha256
from importlib.resources import files
from pathlib import Path
from typing import Self

import msgspec

from fieldcam.errors import CorruptResultError, StorageError
from fieldcam.journal import events
from fieldcam.journal.entries import Statement
from fieldcam.journal.season import Capture, Cluster, Scan, Season
from fieldcam.store.captures import CACHED_RESULTS, read_result
from fieldcam.store.connection import connect_read_only, fetch_rows
from fieldcam.store.folder import DataFolder, find_database
from fieldcam.tracking.tracks import (
    Answered,
    Association,
    ScanInput,
    SizeRule,
    StoredNumber,
    View,
)
from fieldcam.types import (
    Action,
    AnalysisResult,
    DataKind,
    Detection,
    DetectionRef,
    EntryId,
    SavedCapture,
    ScanState,
    Setting,
    Status,
)
from fieldcam.types.results import find_detection
from fieldcam.types.scans import FruitletList

FIRST_OUTLINE_ID = 1000
"""The ID of the first fruit that the operator outlined. A result has far fewer detections."""
CACHED_CLUSTERS = 1000

_ViewCorrection = events.Outlined | events.Struck | events.TargetChosen
_cached_lists: dict[str, "ClusterLists"] = {}


@dataclass(frozen=True, slots=True)
class ClusterLists:
    """A cluster's fruitlet lists, which the screens, the tables and the forecast all use."""

    by_day: dict[date, FruitletList]
    upcoming: FruitletList
    """The list of a later scan that has not begun."""
    unreadable: tuple[EntryId, ...] = ()
    """The captures that were left out, because their result is missing or corrupted."""


@dataclass(frozen=True, slots=True, eq=False)
class StoredSeason(Season):
    """A season in a data folder. It needs no open store, so any thread may use it."""

    folder: DataFolder
    corrupt: int
    """The number of entries that were left out because they do not match their checksums."""
    missing: int
    """The number of the folder's entries that have not arrived, although later ones have."""

    @classmethod
    def from_season(cls, season: Season, folder: DataFolder, corrupt: int, missing: int) -> Self:
        """Add the folder and its problems to a season."""
        parts = {each.name: getattr(season, each.name) for each in fields(season)}
        return cls(**parts, folder=folder, corrupt=corrupt, missing=missing)

    @property
    def is_simulated(self) -> bool:
        """Whether the captures were rendered."""
        return self.folder.kind is DataKind.SIMULATED

    def locate_files(self, capture: Capture) -> SavedCapture:
        """Return a capture's paths, with all else that its analysis needs."""
        path, taken = self.folder.objects.path, capture.taken
        return SavedCapture(
            capture.id,
            path(taken.left.name),
            path(taken.right.name),
            taken.exposure,
            None if taken.calibration is None else path(taken.calibration.name),
            self.get_settings().get(Setting.TAG_SIZE_MM),
        )

    def load_result(self, result: events.Analyzed) -> AnalysisResult:
        """Load a result without the operator's corrections, or raise CorruptResultError."""
        return read_result(self.folder.objects.path(result.file.name))

    def load_view(self, capture: Capture) -> View:
        """Load an analyzed capture with the operator's corrections, or raise CorruptResultError."""
        assert capture.result is not None
        path = self.folder.objects.path(capture.result.file.name)
        is_kept = capture.action is Action.ACCEPT and capture.result.status is Status.RETAKE
        return _load_view(capture.id, path, _list_corrections(capture), is_kept, self.tag_size_mm)

    def load_scans(self, tag_id: int, open_day: date | None = None) -> list[ScanInput]:
        """Load the tracker's input: the finished scans, and that of `open_day` if it has begun.

        Views with an unreadable result are left out.
        """
        cluster = self.get_cluster(tag_id)
        scans = _select_scans(cluster, open_day)
        views: dict[EntryId, View] = {}
        for capture in (each for scan in scans for each in _list_views(scan)):
            with suppress(CorruptResultError):
                views[capture.id] = self.load_view(capture)
        return [_build_input(scan, views, cluster.numbers) for scan in scans]

    def load_list(self, tag_id: int | None, day: date) -> FruitletList:
        """Return a cluster's fruitlet list and the next step of its scan on any day."""
        if tag_id is None:
            return FruitletList()
        lists = self.load_lists(tag_id, day)
        if day in lists.by_day:
            return lists.by_day[day]
        if all(each < day for each in lists.by_day):
            return lists.upcoming
        return self.track(tag_id, after=day).upcoming

    def load_lists(self, tag_id: int, open_day: date | None = None) -> ClusterLists:
        """Return the lists of a cluster's finished scans, and of `open_day` if that has begun."""
        key = self.compute_key(tag_id, open_day)
        lists = _cached_lists.get(key) or self._read_stored(tag_id, key)
        lists = lists or self.track(tag_id, open_day)
        if len(_cached_lists) >= CACHED_CLUSTERS:
            _cached_lists.clear()  # This is safe in any thread.
        if not lists.unreadable:
            _cached_lists[key] = lists
        return lists

    def track(
        self,
        tag_id: int,
        open_day: date | None = None,
        method: Association = Association.GEOMETRY,
        size_rule: SizeRule | None = None,
        after: date = date.max,
    ) -> ClusterLists:
        """Compute what `load_lists` returns, by any method. `after` is the upcoming scan's day."""
        cluster = self.get_cluster(tag_id)
        if not (scans := self.load_scans(tag_id, open_day)):
            return ClusterLists({}, FruitletList())
        from fieldcam.tracking.scans import list_fruitlets
        from fieldcam.tracking.tracker import track_fruitlets

        tracking = track_fruitlets(scans, method, size_rule, list_used_numbers(cluster))
        views = {view.id: view for scan in scans for view in scan.views}
        by_day = {
            scan.day: _add_marks(list_fruitlets(tracking, scan.day), cluster.scans[scan.day], views)
            for scan in scans
        }
        wanted = (each.id for day in by_day for each in _list_views(cluster.scans[day]))
        unreadable = tuple(each for each in wanted if each not in views)
        return ClusterLists(by_day, list_fruitlets(tracking, after), unreadable)

    def compute_key(self, tag_id: int, open_day: date | None = None) -> str:
        """Return a hash of everything that a cluster's lists depend on, including the code."""
        cluster = self.get_cluster(tag_id)
        parts: list[object] = [get_code_version(), tag_id, self.tag_size_mm, cluster.numbers]
        parts.append(sorted(list_used_numbers(cluster)))
        for scan in _select_scans(cluster, open_day):
            views = _list_views(scan)
            statements = [*scan.facts.statements, *(s for v in views for s in v.facts.statements)]
            parts += scan.day, [each.entry.id for each in statements]
        return sha256(msgspec.json.encode(parts)).hexdigest()

    def _read_stored(self, tag_id: int, key: str) -> ClusterLists | None:
        """Return the lists that the database holds for this key, if it has them intact."""
        sql = "SELECT checksum, CAST(lists AS BLOB) AS lists FROM lists"
        sql += " WHERE block_id = ? AND tag = ?"
        with (
            suppress(StorageError, sqlite3.Error, msgspec.DecodeError),
            closing(connect_read_only(find_database(self.folder.path), 0.1)) as database,
        ):
            for row in fetch_rows(database, sql, self.block.id, tag_id):
                if row["checksum"] == compute_checksum(key, row["lists"] or b""):
                    return msgspec.json.decode(row["lists"], type=ClusterLists)
        return None


def compute_checksum(key: str, lists: bytes) -> str:
    """Return the checksum that shows stored lists to be both current and intact."""
    return sha256(key.encode() + lists).hexdigest()


def list_used_numbers(cluster: Cluster) -> set[int]:
    """Return the numbers that a cluster has given out, of which some may be retired."""
    added = (each for scan in cluster.scans.values() for each in scan.facts.all(events.Added))
    return {each.number for each in cluster.numbers} | {each.number for each in added}


@cache
def get_code_version() -> str:
    """Return a hash of the code that makes lists and tables, which changes between releases too."""
    package = Path(str(files("fieldcam")))
    paths = *sorted(package.glob("tracking/*.py")), package / "growth/rates.py"
    paths += *sorted(package.glob("journal/*.py")), Path(__file__), package / "store/tables.py"
    return sha256(b"".join(path.read_bytes() for path in paths)).hexdigest()


def _select_scans(cluster: Cluster, open_day: date | None) -> list[Scan]:
    selected = []
    for scan in cluster.scans.values():
        has_content = scan.views or scan.facts.last(events.FruitletEvent)
        is_shown = scan.day == open_day and has_content and scan.state is not ScanState.SKIPPED
        if scan.state.is_finished or is_shown:
            selected.append(scan)
    return selected


def _list_views(scan: Scan) -> list[Capture]:
    return [] if scan.state is ScanState.BY_CALIPERS else scan.views


def _list_corrections(capture: Capture) -> tuple[Statement[events.Event], ...]:
    return tuple(
        each for each in capture.facts.statements if isinstance(each.event, _ViewCorrection)
    )


@lru_cache(maxsize=CACHED_RESULTS)
def _load_view(
    capture: EntryId,
    path: Path,
    corrections: Sequence[Statement[events.Event]],
    is_kept: bool,
    tag_size_mm: float,
) -> View:
    """Load a view. The cache returns the same object again, whose fusion is then cached too."""
    result = read_result(path)
    tag, factor = result.tag, tag_size_mm / result.settings.tag_size_mm
    if tag is not None and tag.translation_mm is not None:  # The size may have been corrected.
        x, y, z = (each * factor for each in tag.translation_mm)
        result = replace(result, tag=replace(tag, translation_mm=(x, y, z)))
    return apply_corrections(View(capture, result, is_kept=is_kept), (e.event for e in corrections))


def apply_corrections(view: View, stated: Iterable[events.Event]) -> View:
    """Return a view with the outlines, strikes and target choices among its capture's events."""
    detections, struck_out, cluster = list(view.result.fruitlets), set[int](), None
    for index, event in enumerate(each for each in stated if isinstance(each, _ViewCorrection)):
        if isinstance(event, events.Outlined):
            detections = [each for each in detections if not is_replaced(each, event)]
            detections.append(replace(event.detection, id=FIRST_OUTLINE_ID + index))
        elif (found := find_detection(detections, event.at_px)) is None:
            continue
        elif isinstance(event, events.Struck):
            struck_out.add(found.id)
        else:
            cluster = found.cluster
    result = replace(view.result, fruitlets=tuple(detections))
    return replace(view, result=result, struck_out=frozenset(struck_out), cluster=cluster)


def is_replaced(detection: Detection, outlined: events.Outlined) -> bool:
    """Return whether the operator's outline takes the place of a detection."""
    center_px = outlined.detection.center_px
    is_same = find_detection([outlined.detection], detection.center_px) is not None
    return is_same or (outlined.is_span and detection.mask.covers(center_px))


def _build_input(
    scan: Scan,
    views: Mapping[EntryId, View],
    stored: Iterable[events.Numbered],
) -> ScanInput:
    own = {each.id: views[each.id] for each in _list_views(scan) if each.id in views}
    numbers = {
        ref: StoredNumber(each.number, each.is_confirmed)
        for each in stored
        if (ref := _find_ref(own, (each.capture, each.at_px)))
    }
    return ScanInput(
        scan.day,
        tuple(own.values()),
        numbers,
        answers=tuple(
            Answered(each.answer, each.number, _find_ref(views, each.seen_at))
            for each in scan.facts.all(events.Missing)
        ),
        added={each.number: each.diameter_mm for each in scan.facts.all(events.Added)},
        calipers=scan.caliper_sheet if scan.state is ScanState.BY_CALIPERS else None,
        is_finished=scan.state.is_finished,
        is_confirmed=scan.facts.last(events.ClusterConfirmed) is not None,
    )


def _find_ref(
    views: Mapping[EntryId, View], place: tuple[EntryId, events.Pixel] | None
) -> DetectionRef | None:
    """Return the detection at a capture's pixel, if that capture is a view and has one there."""
    view = views.get(place[0]) if place else None
    found = find_detection(view.result.fruitlets, place[1]) if view and place else None
    return DetectionRef(view.id, found.id) if view and found else None


def _add_marks(listed: FruitletList, scan: Scan, views: Mapping[EntryId, View]) -> FruitletList:
    """Add the `mark` of each statement about a fruitlet to that fruitlet's row."""
    marks: dict[int, dict[str, None]] = {}
    for each in scan.facts.all(events.FruitletEvent):
        if each.mark:
            ref = _find_ref(views, each.seen_at)
            number = listed.numbers.get(ref, each.number) if ref else each.number
            marks.setdefault(number, {})[each.mark] = None
    rows = (replace(each, marks=tuple(marks.get(each.number, ()))) for each in listed.fruitlets)
    return replace(listed, fruitlets=tuple(rows))
