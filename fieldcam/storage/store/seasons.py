"""A season with its files: the views, the fruitlet lists, and the cache that makes them quick.

Tracking a cluster takes about 0.1 s per visit and imports SciPy, so the UI thread must not ask for
a list. Lists are cached in memory, and `tables.py` keeps them in the database.
The rules that make them are in `storage/journal/lists.py`.
"""

import sqlite3
from collections.abc import Iterable, Sequence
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
from fieldcam.storage.journal import events
from fieldcam.storage.journal.lists import (
    ClusterLists,
    build_inputs,
    compute_lists,
    list_needed_captures,
    select_scans,
)
from fieldcam.storage.journal.old_formats import replay
from fieldcam.storage.journal.season import Capture, Cluster, Season
from fieldcam.storage.store.captures import CACHED_RESULTS, read_pass_part, read_result
from fieldcam.storage.store.connection import connect_read_only, fetch_rows
from fieldcam.storage.store.folder import DataFolder, find_database
from fieldcam.tracking.tracks import Association, ScanInput, SizeRule, View, locate_refs
from fieldcam.types import (
    TAG_SIZE_MM,
    AnalysisResult,
    DataKind,
    DetectionRef,
    EntryId,
    SavedCapture,
    ScanState,
    Stop,
    WalkRoute,
)
from fieldcam.types.checked_lists import Pixels
from fieldcam.types.fruitlet_lists import FruitletList, ScanOutcome
from fieldcam.types.images import PassFrame, SavedPass
from fieldcam.types.pass_results import FittedView

CACHED_CLUSTERS = 1000
CACHED_KEYS = 256
"""The route needs the key of each of its clusters after every event."""

_cached_lists: dict[tuple[EntryId, int], dict[str, ClusterLists]] = {}
"""By block and tag, a cluster's last two versions by their keys.

Each view of a walk makes a new version, and a screen may still ask for the one before.
"""
_LISTS_DECODER = msgspec.json.Decoder(ClusterLists)


@dataclass(frozen=True, slots=True, eq=False)
class StoredSeason(Season):
    """A season in a data folder. It needs no open store, so any thread may use it."""

    folder: DataFolder
    corrupt: int
    """The number of entries that were left out because they do not match their checksums."""
    missing: int
    """The number of the folder's entries that have not arrived, although later ones have."""
    is_cut: bool
    """Whether the log is known to have lost its end, or to lack the entries of another version."""

    @classmethod
    def from_season(
        cls, season: Season, folder: DataFolder, corrupt: int, missing: int, is_cut: bool
    ) -> Self:
        """Add the folder and its problems to a season."""
        parts = {field.name: getattr(season, field.name) for field in fields(season)}
        return cls(**parts, folder=folder, corrupt=corrupt, missing=missing, is_cut=is_cut)

    @property
    def is_simulated(self) -> bool:
        """Whether the captures were rendered."""
        return self.folder.kind is DataKind.SIMULATED

    def locate_files(self, capture: Capture) -> SavedCapture:
        """Return a capture's paths, with all else that its analysis needs."""
        path = self.folder.objects.path
        taken = capture.taken
        return SavedCapture(
            capture.id,
            path(taken.left.name),
            path(taken.right.name),
            taken.exposure,
            None if capture.calibration is None else path(capture.calibration.name),
            self.get_tag_size_mm(capture),
            capture.correction_name,
            self._locate_pass(capture) if taken.is_phone else None,
        )

    def _locate_pass(self, capture: Capture) -> SavedPass:
        path = self.folder.objects.path
        frames = []
        loop = None
        for taken in (view.taken for view in self.list_analyzed_with(capture)):
            if (frame := taken.frame) and frame.attitude_deg:
                time_s = taken.exposure.taken_at.timestamp()
                image = path(taken.left.name)
                frames.append(PassFrame(image, time_s, frame.attitude_deg, frame.loop_frame))
                loop = path(frame.loop.name) if frame.loop else None
        return SavedPass(capture.taken.tag_expected, tuple(frames), loop)

    def load_result(self, result: events.Analyzed) -> AnalysisResult:
        """Load a result without the operator's corrections, or raise CorruptResultError."""
        return read_result(self.folder.objects.path(result.file.name), result.pass_view)

    def load_view(self, capture: Capture, is_unaided: bool = False) -> View:
        """Load an analyzed capture, or raise CorruptResultError.

        It has the outlines and the removals of its scan's stored list, unless it `is_unaided`.
        """
        assert capture.result is not None
        path = self.folder.objects.path(capture.result.file.name)
        result: Path | FittedView = path
        tag_size_mm = self.get_tag_size_mm(capture) or TAG_SIZE_MM
        if capture.taken.is_phone:
            of_pass = (view.result for view in self.list_analyzed_with(capture))
            paths = tuple(self.folder.objects.path(one.file.name) for one in of_pass if one)
            result = read_pass_part(path, capture.result.pass_view, paths, tag_size_mm)
        remeasured = tuple(capture.facts.all(events.Remeasured))
        view = _load_view(capture.id, result, remeasured, capture.correction, tag_size_mm)
        if is_unaided or capture.tag_id is None:
            return view
        view = _restore_view(view, capture)
        return _apply_list(view, self.get_scan(capture.tag_id, capture.day).checked)

    def locate_refs(self, refs: Iterable[DetectionRef]) -> Pixels:
        """Return the pixels under which a statement names some detections."""
        refs = list(refs)
        return locate_refs((self.load_view(self.captures[ref.view]) for ref in refs), refs)

    def load_scans(self, tag_id: int) -> list[ScanInput]:
        """Load the tracker's input, which is the current attempt of each scan that has begun.

        Views with an unreadable result are left out.
        """
        cluster = self.get_cluster(tag_id)
        return build_inputs(cluster, self._load_views(cluster))

    def _load_views(self, cluster: Cluster) -> dict[EntryId, View]:
        views = {}
        for capture in list_needed_captures(cluster):
            with suppress(CorruptResultError):
                views[capture.id] = self.load_view(capture)
        return views

    def load_list(self, tag_id: int | None, day: date) -> FruitletList:
        """Return a cluster's fruitlet list and the next step of its scan on any day."""
        if tag_id is None:
            return FruitletList()
        lists = self.load_lists(tag_id)
        if day in lists.all_by_day:
            return lists.all_by_day[day]
        if all(listed_on < day for listed_on in lists.by_day):
            return lists.upcoming
        return self.track(tag_id, after=day).upcoming

    def load_lists(self, tag_id: int) -> ClusterLists:
        """Return the lists of a cluster's scans, from a cache if possible."""
        lists = self._get_cached(tag_id) or self._read_stored([tag_id]).get(tag_id)
        if lists is None:
            lists = self.track(tag_id)
            self._cache(tag_id, lists)
        return lists

    def track(
        self,
        tag_id: int,
        method: Association = Association.GEOMETRY,
        size_rule: SizeRule | None = None,
        after: date = date.max,
    ) -> ClusterLists:
        """Compute what `load_lists` returns, by any method. `after` is the upcoming scan's day."""
        cluster = self.get_cluster(tag_id)
        views = self._load_views(cluster)
        return compute_lists(cluster, views, method, size_rule, after)

    def compute_key(self, tag_id: int) -> str:
        """Return a hash of everything that a cluster's lists depend on, including the code."""
        cluster = self.get_cluster(tag_id)
        analyzed = (capture for capture in cluster.captures if capture.result)
        return _hash_cluster(cluster, tuple(map(self.get_tag_size_mm, analyzed)))

    def load_state(self, tag_id: int, day: date) -> ScanState:
        """Return a cluster's state on the route of a day."""
        cluster = self.get_cluster(tag_id)
        scan = self.get_scan(tag_id, day)
        if scan.is_skipped:
            return ScanState.SKIPPED
        if day not in cluster.scans and not _may_be_bare(cluster):
            return ScanState.TODO  # A new day must not have to load every cluster's lists.
        lists = self.load_lists(tag_id)
        listed = lists.all_by_day.get(day, FruitletList())
        if listed.outcome is ScanOutcome.MEASURED:
            return ScanState.MEASURED
        if scan.is_analyzing:
            return ScanState.WAITING
        is_bare = False
        for other in cluster.scans.values():
            if other.day <= day:
                outcome = lists.all_by_day.get(other.day, FruitletList()).outcome
                is_bare = outcome.leaves_bare(is_bare, bool(other.count))
        may_show_fruit = listed.present or listed.ambiguity
        if listed.outcome is ScanOutcome.BARE or (is_bare and not may_show_fruit):
            return ScanState.BARE
        return ScanState.TODO

    def build_route(self, day: date) -> WalkRoute:
        """Return the route with each cluster's state on a day."""
        to_count = self.choose_clusters_to_count(day)
        # Opening the database once for each cluster would take most of a second.
        begun = (tag_id for tag_id in self.route if day in self.get_cluster(tag_id).scans)
        uncached = [tag_id for tag_id in begun if self._get_cached(tag_id) is None]
        if uncached:
            self._read_stored(uncached)
        stops = []
        for tag_id in self.route:
            scan = self.get_scan(tag_id, day)
            stop = Stop(
                tag_id,
                self.tree_of.get(tag_id),
                self.load_state(tag_id, day),
                has_photos=bool(scan.captures),
                is_calipered=scan.is_calipered,
                is_confirmed=scan.checked.confirmation is not None,
                is_to_count=tag_id in to_count,
                is_counted=scan.is_counted,
            )
            stops.append(stop)
        return WalkRoute(tuple(stops), self.is_planned)

    def count_known_scans(self, day: date) -> int:
        """Count the clusters that are measured or bare on a visit."""
        return sum(day in self.load_lists(scan.tag_id).by_day for scan in self.visits[day].scans)

    def _read_stored(self, tag_ids: Sequence[int]) -> dict[int, ClusterLists]:
        """Cache and return by tag those lists in the database that are current and intact."""
        sql = "SELECT tag, checksum, CAST(lists AS BLOB) AS lists FROM lists"
        sql += f" WHERE block_id = ? AND tag IN ({', '.join('?' * len(tag_ids))})"
        stored = {}
        with (
            suppress(StorageError, sqlite3.Error, msgspec.DecodeError),
            closing(connect_read_only(find_database(self.folder.path), 0.1)) as database,
        ):
            for row in fetch_rows(database, sql, self.block.id, *tag_ids):
                key = self.compute_key(row["tag"])
                if row["checksum"] == compute_checksum(key, row["lists"] or b""):
                    lists = _LISTS_DECODER.decode(row["lists"])
                    self._cache(row["tag"], lists)
                    stored[row["tag"]] = lists
        return stored

    def _get_cached(self, tag_id: int) -> ClusterLists | None:
        return _cached_lists.get((self.block.id, tag_id), {}).get(self.compute_key(tag_id))

    def _cache(self, tag_id: int, lists: ClusterLists) -> None:
        """Keep a cluster's lists, unless a result was unreadable. Any thread may call this."""
        if lists.unreadable:
            return
        if len(_cached_lists) >= CACHED_CLUSTERS:
            _cached_lists.clear()
        cluster = self.block.id, tag_id
        latest = list(_cached_lists.get(cluster, {}).items())[-1:]
        _cached_lists[cluster] = dict([*latest, (self.compute_key(tag_id), lists)])


def _may_be_bare(cluster: Cluster) -> bool:
    for scan in cluster.scans.values():
        if scan.called_bare or scan.facts.last(events.Missing) or scan.checked.is_bare:
            return True
    return False


@lru_cache(maxsize=CACHED_KEYS)
def _hash_cluster(cluster: Cluster, tag_sizes_mm: tuple[float | None, ...]) -> str:
    parts: list[object] = [get_code_version(), cluster.tag_id, tag_sizes_mm]
    for capture in list_needed_captures(cluster):
        parts.append([statement.entry.id for statement in capture.facts.statements])
    for scan in select_scans(cluster):
        entry_ids = [statement.entry.id for statement in scan.facts.statements]
        conclusive_ids = [view.id for view in scan.conclusive if view.result]
        parts += (
            scan.day,
            scan.is_ready,
            scan.is_contested,
            scan.withdrawn_list and scan.withdrawn_list.checked.views,
            [capture.id for capture in scan.active] if scan.facts.last(events.ListStored) else (),
            scan.stored_list is None,
            entry_ids,
            conclusive_ids,
            [view.id for view in scan.views],
        )
    return sha256(msgspec.json.encode(parts)).hexdigest()


def compute_checksum(key: str, lists: bytes) -> str:
    """Return the checksum that shows stored lists to be both current and intact."""
    return sha256(key.encode() + lists).hexdigest()


@cache
def get_code_version() -> str:
    """Return a hash of the code that makes lists and tables, which changes between releases too."""
    package = Path(str(files("fieldcam")))
    paths = [package / "growth/rates.py", Path(__file__), Path(__file__).with_name("tables.py")]
    for folder in "tracking", "storage/journal", "storage/journal/old_formats":
        # Unlike a glob, this fails if the folder has moved.
        paths += sorted(path for path in (package / folder).iterdir() if path.suffix == ".py")
    return sha256(b"".join(path.read_bytes() for path in paths)).hexdigest()


_restore_view = lru_cache(maxsize=CACHED_RESULTS)(replay.restore_view)
_apply_list = lru_cache(maxsize=CACHED_RESULTS)(View.with_list)


@lru_cache(maxsize=CACHED_RESULTS)
def _load_view(
    capture: EntryId,
    result: Path | FittedView,
    remeasured: Sequence[events.Remeasured],
    recalibrated: events.Recalibrated | None,
    tag_size_mm: float,
) -> View:
    """Load a view. The cache returns the same object again, whose fusion is then cached too."""
    if isinstance(result, Path):
        view = View(capture, read_result(result).correct_tag_size(tag_size_mm))
    else:
        view = View.from_part(capture, result)
    if recalibrated is not None:
        view = replace(view, warp=recalibrated.warp, correction=recalibrated.calibration.name)
    current = (event for event in remeasured if event.correction == view.correction)
    return replace(view, remeasured={event.outline: event.detection for event in current})
