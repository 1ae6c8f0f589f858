"""A season with its files: the views, the fruitlet lists, and the cache that makes them quick.

Tracking a cluster takes about 0.1 s per visit and imports SciPy, so the UI thread must not ask for
a list. Lists are cached in memory, and `tables.py` keeps those of finished scans in the database.
The rules that make them are in `journal/lists.py`.
"""

import sqlite3
from collections.abc import Sequence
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
from fieldcam.journal.lists import (
    ClusterLists,
    ViewCorrection,
    align_corrections,
    apply_corrections,
    build_scan_input,
    compute_lists,
    list_needed_captures,
    list_used_numbers,
    select_scans,
)
from fieldcam.journal.season import Capture, Cluster, Season
from fieldcam.store.captures import CACHED_RESULTS, read_pass_part, read_result
from fieldcam.store.connection import connect_read_only, fetch_rows
from fieldcam.store.folder import DataFolder, find_database
from fieldcam.tracking.tracks import (
    Association,
    ScanInput,
    SizeRule,
    View,
)
from fieldcam.types import (
    TAG_SIZE_MM,
    AnalysisResult,
    DataKind,
    EntryId,
    SavedCapture,
    Status,
)
from fieldcam.types.images import PassFrame, SavedPass
from fieldcam.types.passes import PassPart
from fieldcam.types.scans import FruitletList

CACHED_CLUSTERS = 1000

_cached_lists: dict[str, ClusterLists] = {}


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
        parts = {each.name: getattr(season, each.name) for each in fields(season)}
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
        for taken in (each.taken for each in self.list_analyzed_with(capture)):
            if (frame := taken.frame) and frame.attitude_deg:
                time_s = taken.exposure.taken_at.timestamp()
                image = path(taken.left.name)
                frames.append(PassFrame(image, time_s, frame.attitude_deg, frame.loop_frame))
                loop = path(frame.loop.name) if frame.loop else None
        return SavedPass(capture.taken.tag_expected, tuple(frames), loop)

    def load_result(self, result: events.Analyzed) -> AnalysisResult:
        """Load a result without the operator's corrections, or raise CorruptResultError."""
        return read_result(self.folder.objects.path(result.file.name), result.pass_view)

    def load_view(self, capture: Capture) -> View:
        """Load an analyzed capture with the operator's corrections, or raise CorruptResultError."""
        assert capture.result is not None
        path = self.folder.objects.path
        own = path(capture.result.file.name)
        result: Path | PassPart = own
        tag_size_mm = self.get_tag_size_mm(capture) or TAG_SIZE_MM
        if capture.taken.is_phone:
            of_pass = (each.result for each in self.list_analyzed_with(capture))
            files = tuple(path(each.file.name) for each in of_pass if each)
            result = read_pass_part(own, capture.result.pass_view, files, tag_size_mm)
        is_kept = capture.is_kept and capture.result.status is Status.RETAKE
        stated = _list_corrections(capture)
        return _load_view(capture.id, result, stated, capture.correction, is_kept, tag_size_mm)

    def load_scans(self, tag_id: int, open_day: date | None = None) -> list[ScanInput]:
        """Load the tracker's input: the finished scans, and that of `open_day` if it has begun.

        Views with an unreadable result are left out.
        """
        cluster = self.get_cluster(tag_id)
        views = self._load_views(cluster, open_day)
        scans = select_scans(cluster, open_day)
        return [build_scan_input(scan, views, cluster.numbers) for scan in scans]

    def _load_views(self, cluster: Cluster, open_day: date | None) -> dict[EntryId, View]:
        views = {}
        for scan in select_scans(cluster, open_day):
            for capture in list_needed_captures(scan):
                with suppress(CorruptResultError):
                    views[capture.id] = self.load_view(capture)
        return views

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
        views = self._load_views(cluster, open_day)
        return compute_lists(cluster, views, open_day, method, size_rule, after)

    def compute_key(self, tag_id: int, open_day: date | None = None) -> str:
        """Return a hash of everything that a cluster's lists depend on, including the code."""
        cluster = self.get_cluster(tag_id)
        parts: list[object] = [get_code_version(), tag_id, cluster.numbers]
        parts.append([self.get_tag_size_mm(each) for each in cluster.captures])
        parts.append(sorted(list_used_numbers(cluster)))
        for scan in select_scans(cluster, open_day):
            facts = scan.facts, *(each.facts for each in list_needed_captures(scan))
            statements = [each for part in facts for each in part.statements]
            parts += scan.day, scan.state, [each.entry.id for each in statements]
            parts.append(scan.facts.all(events.FruitletEvent))  # The fold may renumber them.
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


@cache
def get_code_version() -> str:
    """Return a hash of the code that makes lists and tables, which changes between releases too."""
    package = Path(str(files("fieldcam")))
    paths = *sorted(package.glob("tracking/*.py")), package / "growth/rates.py"
    paths += *sorted(package.glob("journal/*.py")), Path(__file__), package / "store/tables.py"
    return sha256(b"".join(path.read_bytes() for path in paths)).hexdigest()


def _list_corrections(capture: Capture) -> tuple[Statement[events.Event], ...]:
    return tuple(
        each
        for each in capture.facts.statements
        if isinstance(each.event, ViewCorrection | events.Remeasured)
    )


@lru_cache(maxsize=CACHED_RESULTS)
def _load_view(
    capture: EntryId,
    result: Path | PassPart,
    corrections: Sequence[Statement[events.Event]],
    recalibrated: events.Recalibrated | None,
    is_kept: bool,
    tag_size_mm: float,
) -> View:
    """Load a view. The cache returns the same object again, whose fusion is then cached too."""
    if isinstance(result, Path):
        view = View(capture, read_result(result).correct_tag_size(tag_size_mm), is_kept=is_kept)
    else:
        view = replace(View.from_part(capture, result), is_kept=is_kept)
    if recalibrated is not None:
        view = replace(view, warp=recalibrated.warp)
    return apply_corrections(view, align_corrections(corrections, recalibrated))
