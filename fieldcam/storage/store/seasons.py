"""A season with its files: the views, and the fruitlet lists.

A list that the journal lacks takes the tracker about 0.1 s and imports SciPy, so the UI thread must
not ask for one. The rules that find and make them are in `storage/journal/lists.py`.
"""

import weakref
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, fields, replace
from datetime import date
from functools import lru_cache, partial
from pathlib import Path
from typing import NamedTuple, Self

from fieldcam.errors import CorruptResultError
from fieldcam.storage.journal import events
from fieldcam.storage.journal.lists import (
    ClusterLists,
    build_inputs,
    list_needed_captures,
    read_lists,
)
from fieldcam.storage.journal.old_formats import replay
from fieldcam.storage.journal.season import Capture, Cluster, Season, StatedTagSize
from fieldcam.storage.store.captures import CACHED_RESULTS, read_pass_part, read_result
from fieldcam.storage.store.folder import DataFolder
from fieldcam.tracking.listing import list_fruitlets, select_known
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
from fieldcam.types.fruitlet_lists import FruitletList, ScanOutcome
from fieldcam.types.images import PassFrame, SavedPass
from fieldcam.types.pass_results import FittedView
from fieldcam.types.stored_lists import UNTOUCHED, Pixels, compute_digest

CACHED_CLUSTERS = 1000


class _Version(NamedTuple):
    """What a cluster's lists were made from."""

    cluster: weakref.ref[Cluster]
    """Weak, because a cluster holds its entries, and each reader decodes its own copy."""
    tag_sizes: tuple[StatedTagSize, ...]
    folder: DataFolder

    @property
    def is_in_use(self) -> bool:
        return self.cluster() is not None


_cached_lists: dict[tuple[EntryId, int], list[tuple[_Version, ClusterLists]]] = {}
"""By block and tag, the lists of a cluster's last two versions.

Each view of a walk makes a new version, and a screen may still ask for the one before.
"""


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
        analysis = compute_digest(capture.measured_by, tag_size_mm, len(remeasured))
        view = _load_view(capture.id, result, remeasured, capture.correction, tag_size_mm, analysis)
        if is_unaided or capture.tag_id is None:
            return view
        view = _restore_view(view, capture)
        return _apply_list(view, self.get_scan(capture.tag_id, capture.day).checked)

    def locate_refs(self, refs: Iterable[DetectionRef]) -> Pixels:
        """Return the pixels under which a statement names some detections."""
        refs = list(refs)
        return locate_refs((self.load_view(self.captures[ref.view]) for ref in refs), refs)

    def load_scans(self, tag_id: int) -> list[ScanInput]:
        """Load the current attempt of each scan that has begun, with its list.

        Views with an unreadable result are left out.
        """
        cluster = self.get_cluster(tag_id)
        return build_inputs(cluster, self._load_views(cluster), self.load_lists(tag_id).stored)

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
        return lists.all_by_day.get(day) or list_fruitlets(lists.stored, day)

    def load_lists(self, tag_id: int) -> ClusterLists:
        """Return the lists of a cluster's scans. Any thread may call this."""
        cluster = self.get_cluster(tag_id)
        version = _Version(weakref.ref(cluster), self.tag_sizes, self.folder)
        cached = _cached_lists.get((self.block.id, tag_id), [])
        if (lists := next((lists for key, lists in cached if key == version), None)) is not None:
            return lists
        recent = [event for _, lists in cached for event in lists.unsaved]
        lists = read_lists(self, cluster, partial(self._load_views, cluster), recent)
        if len(_cached_lists) >= CACHED_CLUSTERS:
            _cached_lists.clear()
        if not lists.unreadable:
            in_use = [(key, earlier) for key, earlier in cached if key.is_in_use]
            _cached_lists[self.block.id, tag_id] = [*in_use[-1:], (version, lists)]
        return lists

    def compare_method(
        self, tag_id: int, method: Association, size_rule: SizeRule | None
    ) -> ClusterLists:
        """Return the lists that a cluster would have by another method. They are never stored."""
        from fieldcam.tracking.tracker import track_fruitlets

        lists = self.load_lists(tag_id)
        known = select_known(lists.stored)
        scans = self.load_scans(tag_id)
        if method is not Association.GEOMETRY:  # A baseline reuses the default method's outcomes.
            scans = [replace(scan, stored=known[scan.day]) for scan in scans if scan.day in known]
        stored = lists.stored | track_fruitlets(scans, method, size_rule)
        return ClusterLists(stored, unreadable=lists.unreadable)

    def load_state(self, tag_id: int, day: date) -> ScanState:
        """Return a cluster's state on the route of a day."""
        cluster = self.get_cluster(tag_id)
        scan = self.get_scan(tag_id, day)
        if scan.is_skipped:
            return ScanState.SKIPPED
        if day not in cluster.scans and not _may_be_bare(cluster):
            return ScanState.TODO  # A new day must not have to load every cluster's lists.
        lists = self.load_lists(tag_id).stored
        lists = lists | select_known(lists)
        stored = lists.get(day, UNTOUCHED)
        if stored.review.outcome is ScanOutcome.MEASURED:
            return ScanState.MEASURED
        if scan.is_analyzing:
            return ScanState.WAITING
        is_bare = False
        for other in cluster.scans.values():
            if other.day <= day:
                outcome = lists.get(other.day, UNTOUCHED).review.outcome
                is_bare = outcome.leaves_bare(is_bare, bool(other.count))
        has_fruit = bool(stored.members or stored.review.ambiguity)
        # A glance in passing may have caught a neighbor, and replaces nothing.
        may_show_fruit = has_fruit and not stored.review.is_partial
        if stored.is_known or (is_bare and not may_show_fruit):
            return ScanState.BARE
        return ScanState.TODO

    def build_route(self, day: date) -> WalkRoute:
        """Return the route with each cluster's state on a day."""
        to_count = self.choose_clusters_to_count(day)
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
                needs_check=bool(scan.views) and day in self.load_lists(tag_id).unchecked,
            )
            stops.append(stop)
        return WalkRoute(tuple(stops), self.is_planned)

    def rank_for_review(self) -> tuple[list[tuple[int, date]], ...]:
        """Return the tag and the day of the lists that need a look, in three falling ranks.

        First come the clusters with a list that the forecast leaves out, because the advice may
        wait for them. Then come the others that need a check, and last the merely doubtful lists.
        A cluster's lists are together and oldest first, because correcting one may settle the next.
        """
        urgent, others, doubtful = ranks = tuple(list[tuple[int, date]]() for _ in range(3))
        for tag_id in dict.fromkeys((*self.route, *self.clusters)):
            lists = self.load_lists(tag_id)
            unchecked = lists.unchecked
            is_left_out = not lists.by_day.keys() >= set(unchecked)
            (urgent if is_left_out else others).extend((tag_id, day) for day in unchecked)
            for day, listed in lists.by_day.items():
                if listed.doubtful and day not in unchecked:
                    doubtful.append((tag_id, day))
        return ranks

    def count_known_scans(self, day: date) -> int:
        """Count the clusters that are measured or bare on a visit."""
        return sum(day in self.load_lists(scan.tag_id).by_day for scan in self.visits[day].scans)


def _may_be_bare(cluster: Cluster) -> bool:
    for scan in cluster.scans.values():
        if scan.called_bare or scan.facts.last(events.Missing) or scan.checked.is_bare:
            return True
    return False


_restore_view = lru_cache(maxsize=CACHED_RESULTS)(replay.restore_view)
_apply_list = lru_cache(maxsize=CACHED_RESULTS)(View.with_list)


@lru_cache(maxsize=CACHED_RESULTS)
def _load_view(
    capture: EntryId,
    result: Path | FittedView,
    remeasured: Sequence[events.Remeasured],
    recalibrated: events.Recalibrated | None,
    tag_size_mm: float,
    analysis: str,
) -> View:
    """Load a view. The cache returns the same object again, whose fusion is then cached too."""
    if isinstance(result, Path):
        view = View(capture, read_result(result).correct_tag_size(tag_size_mm))
    else:
        view = View.from_part(capture, result)
    if recalibrated is not None:
        view = replace(view, warp=recalibrated.warp, correction=recalibrated.calibration.name)
    current = (event for event in remeasured if event.correction == view.correction)
    outlines = {event.outline: event.detection for event in current}
    return replace(view, remeasured=outlines, analysis=analysis)
