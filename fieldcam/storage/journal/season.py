"""The state that `fold.py` computes from the journal: the blocks, and one block's season.

These are immutable values. They hold only active events, without undone or replaced ones.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date
from functools import cached_property
from itertools import combinations
from random import Random
from typing import Self

from fieldcam._util.text import normalize_name
from fieldcam.errors import InputError
from fieldcam.growth.visits import MIN_DAYS
from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import Entry, Moment, Statement
from fieldcam.storage.journal.events import Analyzed, Captured, Event
from fieldcam.types import (
    TAG_SIZE_MM,
    Answer,
    ClusterTime,
    EntryId,
    Group,
    Presence,
    Setting,
    Sighting,
    SizeSource,
    SprayRecord,
    Status,
    Tree,
    VisitTimes,
    cluster_name,
    is_pause,
)
from fieldcam.types.blocks import GROUP_SEPARATOR
from fieldcam.types.fruitlets import CLUSTERS_TO_COUNT
from fieldcam.types.results import HARMLESS_FLAWS
from fieldcam.types.stored_lists import UNTOUCHED, Confirmation, StoredList
from fieldcam.types.warps import PixelWarp


@dataclass(frozen=True, slots=True)
class Conflict:
    """Concurrent statements by different crews that disagree on one fact. The last one wins."""

    subject: str
    """Such as `the count, tag 17, 2026-05-21`."""
    claims: tuple[Statement[Event], ...]


@dataclass(frozen=True, slots=True, eq=False)
class Facts:
    """The active statements about one subject, such as a scan or a capture, oldest first."""

    statements: tuple[Statement[Event], ...] = ()
    conflicts: tuple[Conflict, ...] = ()

    def select[EventT: Event](self, kind: type[EventT]) -> list[Statement[EventT]]:
        """Return the statements of one kind."""
        return [statement for statement in self.statements if isinstance(statement.event, kind)]  # type: ignore[misc]

    def all[EventT: Event](self, kind: type[EventT]) -> list[EventT]:
        """Return the events of one kind."""
        return [
            statement.event for statement in self.statements if isinstance(statement.event, kind)
        ]

    def last[EventT: Event](self, kind: type[EventT]) -> EventT | None:
        """Return the latest event of one kind, or None if there is none."""
        return next(reversed(self.all(kind)), None)


@dataclass(frozen=True, slots=True)
class Block:
    """One variety of one orchard in one season."""

    id: EntryId
    name: str
    orchard: str = ""
    variety: str = ""
    season: int = 0
    """The calendar year, or 0 if unknown."""
    members: tuple[EntryId, ...] = ()
    """The blocks that it stands for, itself included, because each crew may have created one."""
    label: str = ""
    """The name, with the details that tell it from other blocks of that name."""

    @property
    def details(self) -> tuple[str, str, str]:
        """The orchard, variety and season as text, with placeholders if they are unknown."""
        season = str(self.season or "unknown season")
        return self.orchard or "unknown orchard", self.variety or "unknown variety", season


@dataclass(frozen=True, slots=True, eq=False)
class Catalog:
    """The index of a data folder: its blocks, devices, operators and accuracy checks."""

    blocks: tuple[Block, ...]
    """In order of their names."""
    facts: Facts
    """The statements about devices, operators and calibrations."""
    entries: tuple[Entry, ...]
    """The entries that were not undone, oldest first."""
    conflicts: Mapping[EntryId, tuple[Conflict, ...]]
    """The conflicts about each block's name, details and merging."""
    split: frozenset[EntryId]
    """The blocks that somebody has declared to be separate."""

    def get_block(self, key: EntryId) -> Block | None:
        """Return the block with the ID `key`, or the one that it was merged into, or else None.

        A pull can merge blocks at any time, so an ID is looked up among each block's `members`.
        """
        return next((block for block in self.blocks if key in block.members), None)

    def find_block(self, name: str) -> Block | None:
        """Find a block by its name, which details may follow, as in "Hollow, Gala, 2026".

        Raises:
            InputError: If several blocks match.
        """
        name = normalize_name(name)
        matches = [block for block in self.blocks if block.name == name]
        if not matches:
            matches = [block for block in self.blocks if name in _list_qualified_names(block)]
        if len(matches) > 1:
            which = " or ".join(f'"{block.label}"' for block in matches)
            raise InputError(f'{len(matches)} blocks are named "{name}". Specify {which}.')
        return matches[0] if matches else None

    @property
    def operators(self) -> tuple[str, ...]:
        """The names of everybody who has signed in, in alphabetical order."""
        return tuple(
            sorted({statement.entry.operator for statement in self.facts.select(events.SignedIn)})
        )

    def find_accuracy_check(self, calibration: str) -> events.AccuracyChecked | None:
        """Return the latest accuracy check of the calibration with this file name, if any."""
        for check in reversed(self.facts.all(events.AccuracyChecked)):
            if check.calibration == calibration:
                return check
        return None


def _list_qualified_names(block: Block) -> set[str]:
    """Return the longer names by which a user can tell a block from others of its name.

    Each is the name followed by any of the orchard, variety, season and ID, in that order, as in
    "Hollow, 2026".
    """
    details = (*block.details, block.id)
    names = set()
    for count in range(1, len(details) + 1):
        for chosen in combinations(details, count):
            names.add(", ".join((block.name, *chosen)))
    return names


@dataclass(frozen=True, slots=True, eq=False)
class Capture:
    """One stereo pair or phone frame, with its results and the operator's corrections."""

    entry: Entry
    taken: Captured
    day: date
    """The date of its visit."""
    tag_id: int | None
    """The cluster that it belongs to, or None while that is unknown."""
    result: Analyzed | None
    """The current one of its `results`."""
    facts: Facts
    correction: events.Recalibrated | None = None
    """The latest correction of its calibration."""
    is_withdrawn: bool = False
    is_discarded: bool = False
    """Whether a person retook or undid it."""
    moved_by: Entry | None = None
    """The entry that assigned it to another tag than the expected one, if any did."""

    @property
    def is_kept(self) -> bool:
        """Whether a person accepted the warning with which it was imported."""
        return self.facts.last(events.Kept) is not None

    @property
    def is_of_complete_pass(self) -> bool:
        """Whether its pass has ended after going far enough around the cluster."""
        end = self.facts.last(events.PassRecorded)
        return end is not None and end.is_complete

    @property
    def has_unseen_warning(self) -> bool:
        """Whether it was imported with a warning, as of drift, that nobody has accepted.

        On a walk, the operator sees the warning. A later analysis does not hold a good view back.
        """
        if self.taken.source is None or self.result is None or self.is_kept:
            return False
        was_good = any(result.status is Status.ACCEPT for result in self.facts.all(Analyzed))
        return self.result.status is Status.CONFIRM and not was_good

    @property
    def is_pending(self) -> bool:
        """Whether its analysis has neither succeeded nor failed yet."""
        return self.result is None and not self.failure

    @property
    def id(self) -> EntryId:
        """The capture's ID."""
        return self.entry.id

    @property
    def pass_key(self) -> Hashable:
        """The key for grouping captures by pass. A single photo has its own."""
        if self.taken.pass_id is None:
            return self.id
        return self.entry.device, self.taken.pass_id  # Two devices may use one pass ID.

    @property
    def analysis_key(self) -> Hashable:
        """The key for grouping the captures that are analyzed together, as a phone's pass is."""
        return self.pass_key if self.taken.is_phone else self.id

    @property
    def name(self) -> str:
        """A label such as `tag 17 on 19 May 2026, view 1`."""
        what = "a photo without a tag" if self.tag_id is None else cluster_name(self.tag_id)
        return f"{what} on {self.day:%d %b %Y}, photo {self.taken.view}"

    @property
    def calibration(self) -> events.StoredFile | None:
        """The calibration to analyze with: the corrected one, or else that stored with the photo.

        None means that neither exists, and that the one current at the analysis is used.
        """
        return self.correction.calibration if self.correction else self.taken.calibration

    @property
    def correction_name(self) -> str | None:
        """The file name of its corrected calibration, or None if it was never corrected."""
        return self.correction.calibration.name if self.correction else None

    @property
    def warp(self) -> PixelWarp:
        """The map from pixels in stored events to pixels in the capture's current result.

        A corrected calibration rectifies the image differently, but events keep the original
        pixels. Without a correction, the map is the identity.
        """
        return self.correction.warp if self.correction else PixelWarp()

    @property
    def results(self) -> list[Analyzed]:
        """The results that were made with its current calibration, oldest first."""
        results = self.facts.all(Analyzed)
        return [result for result in results if result.correction == self.correction_name]

    @property
    def measured_by(self) -> str | None:
        """The file name of its result or, if that only replaced an unreadable one, of that one."""
        name = self.result.file.name if self.result else None
        for result in reversed(self.results):
            if result.file.name == name and result.replaces:
                name = result.replaces
        return name

    @property
    def failure(self) -> str:
        """The message of the last analysis that failed, or empty if none did."""
        failure = self.facts.last(events.AnalysisFailure)
        return "" if failure is None else failure.message

    def precedes(self, entry: Entry) -> bool:
        """Return whether this photo came before `entry`, as the author of that entry saw it.

        A photo is saved a moment after it is requested, and a key can be pressed in between. On the
        same device, the time of the request therefore decides, if it was recorded.
        """
        if entry.device == self.entry.device and self.taken.requested_at is not None:
            return self.taken.requested_at < entry.logical_time
        return entry.has_seen(self.entry)

    @property
    def is_flawed(self) -> bool:
        """Whether its verdict is RETAKE for a reason that biases its sizes."""
        if self.result is None or self.result.status is not Status.RETAKE:
            return False
        return not HARMLESS_FLAWS.issuperset(self.result.reasons)

    @property
    def may_be_used(self) -> bool:
        """Whether it has a result that is not flawed."""
        return self.result is not None and not self.is_flawed

    @property
    def wrong_tag(self) -> int | None:
        """The tag that was read in the photo, if it differs from the capture's `tag_id`.

        None if the two agree, if no tag was read, or if the operator has set the tag by hand.
        """
        if self.result is None or self.result.tag_read == self.tag_id:
            return None
        if self.facts.last(events.TagCorrected):
            return None
        return self.result.tag_read


def group_by_pass(captures: Iterable[Capture]) -> list[list[Capture]]:
    """Group captures by their pass. A single photo is a group of its own."""
    return _group(captures, lambda capture: capture.pass_key)


def group_by_analysis(captures: Iterable[Capture]) -> list[list[Capture]]:
    """Group captures so that analyzing the first of each group gives all of them a result."""
    return _group(captures, lambda capture: capture.analysis_key)


def _group(captures: Iterable[Capture], key: Callable[[Capture], Hashable]) -> list[list[Capture]]:
    groups: dict[Hashable, list[Capture]] = {}
    for capture in captures:
        groups.setdefault(key(capture), []).append(capture)
    return list(groups.values())


def select_conclusive(captures: Sequence[Capture]) -> list[Capture]:
    """Return some captures without those of interrupted passes.

    This includes all single photos and imported pairs, and each pass that is complete or has a good
    deliberate photo.
    """
    passes = set()
    for capture in captures:
        is_spoiled_addition = capture.is_flawed and capture.taken.pass_id is not None
        is_deliberate = not (capture.taken.is_followed or is_spoiled_addition)
        if capture.is_of_complete_pass or is_deliberate:
            passes.add(capture.pass_key)
    return [capture for capture in captures if capture.pass_key in passes]


def are_ready(captures: Sequence[Capture]) -> bool:
    """Return whether any pass of some captures awaits no result and has no unseen warning.

    Their single photos count as one pass. Without a conclusive view, nothing is awaited.
    """
    passes = _group(
        select_conclusive(captures),
        lambda capture: None if capture.taken.pass_id is None else capture.pass_key,
    )
    begun = [views for views in passes if any(view.may_be_used for view in views)]
    for views in begun:
        # An extra view does not hold back the pass before it.
        recorded = (view for view in views if view.facts.last(events.PassRecorded))
        is_awaited = any(view.is_pending for view in recorded)
        if not (is_awaited or any(view.has_unseen_warning for view in views)):
            return True
    return not begun


@dataclass(frozen=True, eq=False)
class Scan:
    """All captures and operator statements for one cluster on one visit, from all crews.

    A capture is `active` unless a person has set it aside, and the active ones with a result are
    the `views`. `attempts.py` chooses which of those the list is made from.
    """

    tag_id: int
    day: date
    captures: tuple[Capture, ...] = ()
    """In the order in which they were taken or assigned to the tag, with the discarded ones."""
    facts: Facts = Facts()
    zero_counts: tuple[Entry, ...] = ()
    """The entries in which a person counted no fruit, even if a later count corrects them."""
    withdrawn_list: events.ListStored | None = None
    """The last stored list whose views were all withdrawn."""
    is_contested: bool = False
    """Whether the author of its last list did not know of a step that contradicts that list."""

    @cached_property
    def conclusive(self) -> list[Capture]:
        """The active captures, without those of interrupted passes."""
        return select_conclusive(self.active)

    @cached_property
    def is_ready(self) -> bool:
        """Whether its active captures `are_ready`."""
        return are_ready(self.active)

    @cached_property
    def has_measurements(self) -> bool:
        """Whether it has a good photo or a person's whole account. Its outcome may be unknown."""
        has_photo = any(view.may_be_used for view in self.conclusive) and self.is_ready
        is_confirmed = self.checked.confirmation is not None  # Its pass may be interrupted.
        return has_photo or is_confirmed or self.has_own_sheet or self.called_bare is not None

    @cached_property
    def is_skipped(self) -> bool:
        """Whether it was skipped, and has had no good photo, whole sheet or count of 0 since.

        A photo counts as good until its result arrives.
        """
        has_photo = any(view.may_be_used or view.is_pending for view in self.conclusive)
        if has_photo or self.has_own_sheet or self.called_bare is not None:
            return False
        return self.facts.last(events.Skipped) is not None

    @cached_property
    def called_bare(self) -> Entry | None:
        """The entry in which a person counted no fruit, unless a later count or skip lifts it."""
        counts = self.facts.select(events.Counted)
        if not counts or counts[-1].event.fruitlets != 0:
            return None
        return None if self._is_skipped_since(counts[-1].entry) else counts[-1].entry

    def _is_skipped_since(self, entry: Entry) -> bool:
        return any(skip.entry.has_seen(entry) for skip in self.facts.select(events.Skipped))

    def is_retaken(self, capture: Capture) -> bool:
        """Return whether a person discarded a capture, or replaced it by a photo that stands."""
        standing = (other for other in self.captures if not other.is_discarded)
        return capture.is_discarded or any(
            other.taken.retake_of == capture.id for other in standing
        )

    @cached_property
    def active(self) -> list[Capture]:
        """The captures that were not retaken, and not set aside by a skip or a count of 0.

        A skip sets aside the captures before it. A count of 0 does so too. Correcting it brings
        them back, unless the cluster was scanned again meanwhile.
        """
        skips = [statement.entry for statement in self.facts.select(events.Skipped)]
        active = []
        for capture in self.captures:
            is_skipped = any(capture.precedes(skip) for skip in skips)
            if not (is_skipped or self.is_retaken(capture)):
                active.append(capture)
        for zero_count in self.zero_counts:
            last_count = self.facts.select(events.Counted)[-1].entry
            later = [capture for capture in active if not capture.precedes(zero_count)]
            usable = (capture for capture in select_conclusive(later) if capture.may_be_used)
            was_scanned_again = any(capture.precedes(last_count) for capture in usable)
            if zero_count is self.called_bare or was_scanned_again:
                active = later
        return active

    @cached_property
    def views(self) -> list[Capture]:
        """The active captures that have a result. A glance does not overrule a count of 0."""
        if self.called_bare is not None and not any(view.may_be_used for view in self.conclusive):
            return []
        return [capture for capture in self.active if capture.result]

    def list_pass(self, capture: Capture) -> list[Capture]:
        """Return the scan's captures that are from the same pass around the cluster as `capture`.

        This includes the pass's extra views. A photo that is not part of a pass is returned alone.
        """
        return [view for view in self.captures if view.pass_key == capture.pass_key]

    @cached_property
    def stored_list(self) -> Statement[events.ListStored] | None:
        """The latest list that a person stored, unless one of its views is no longer active.

        Of two crews' lists that agree, a confirmed one says more, and one from the tree most.
        """

        def rank(stored: Statement[events.ListStored]) -> int:
            confirmation = stored.event.checked.confirmation
            return (None, *Confirmation).index(confirmation)

        active = {capture.id for capture in self.active}
        lists = reversed(self.facts.select(events.ListStored))
        current = (stored for stored in lists if active.issuperset(stored.event.checked.views))
        return max(current, key=rank, default=None)

    @property
    def checked(self) -> StoredList:
        """The value of `stored_list`."""
        return UNTOUCHED if self.stored_list is None else self.stored_list.event.checked

    @cached_property
    def entries(self) -> dict[int, events.CaliperEntry]:
        """The lines of its caliper sheet by number."""
        return {
            entry.number: entry
            for entry in self.facts.all(events.CaliperEntry)
            if isinstance(entry, events.Calipered | events.Missing)
        }

    @property
    def is_analyzing(self) -> bool:
        """Whether a result is still to come. Interrupted and failed passes are not awaited."""
        return any(view.is_pending for view in self.conclusive)

    @property
    def is_calipered(self) -> bool:
        """Whether the scan has a finished caliper sheet that no later skip has canceled.

        The sheet may give the scan's sizes, or stand beside the camera's.
        """
        sheets = self.facts.select(events.CalipersFinished)
        return any(not self._is_skipped_since(sheet.entry) for sheet in sheets)

    @property
    def has_check_sheet(self) -> bool:
        """Whether its finished sheet is only a check of the camera, whose sizes never count."""
        last = self.facts.last(events.CalipersFinished)
        return self.is_calipered and last is not None and last.is_check

    @property
    def has_own_sheet(self) -> bool:
        """Whether its finished sheet is more than a check, and so counts unless its photos do."""
        return self.is_calipered and not self.has_check_sheet

    @cached_property
    def imported(self) -> events.TableImported | None:
        """The table that finished its caliper sheet, if any did."""
        firsts = (sheet.entry.events[0] for sheet in self.facts.select(events.CalipersFinished))
        return next((first for first in firsts if isinstance(first, events.TableImported)), None)

    @property
    def caliper_sheet(self) -> dict[int, Sighting]:
        """The caliper size of each fruitlet by number, or the reason why it has none."""
        sheet = {}
        for event in self.entries.values():
            if isinstance(event, events.Calipered):
                size_mm = event.diameter_mm
                sheet[event.number] = Sighting(Presence.SIZED, size_mm, source=SizeSource.CALIPERS)
            elif isinstance(event, events.Missing):
                has_fallen = event.answer is Answer.FALLEN
                sheet[event.number] = Sighting(Presence.FALLEN if has_fallen else Presence.NOT_SEEN)
        return dict(sorted(sheet.items()))

    @property
    def count(self) -> int | None:
        """The latest count of its fruitlets by eye, or None if nobody has counted them."""
        counted = self.facts.last(events.Counted)
        return None if counted is None else counted.fruitlets

    @property
    def open_count(self) -> int | None:
        """Its count, unless a person has confirmed its list since."""
        counts = self.facts.select(events.Counted)
        confirmed = self.stored_list if self.checked.confirmation is not None else None
        is_answered = counts and confirmed and confirmed.entry.has_seen(counts[-1].entry)
        return None if is_answered else self.count

    @property
    def is_counted(self) -> bool:
        """Whether a person typed its count, or confirmed its list at the tree."""
        return self.count is not None or self.checked.confirmation is Confirmation.COMPLETE


@dataclass(frozen=True, slots=True, weakref_slot=True, eq=False)
class Cluster:
    """One tag's scans."""

    tag_id: int
    scans: Mapping[date, Scan]
    """In date order."""
    withdrawn: tuple[Capture, ...] = ()
    """Its withdrawn captures, in which a caliper sheet may still name its fruit."""
    proposals: tuple[events.ListProposed, ...] = ()
    """Oldest first."""

    @property
    def captures(self) -> list[Capture]:
        """All of its captures, by date."""
        return [capture for scan in self.scans.values() for capture in scan.captures]


@dataclass(frozen=True, slots=True)
class Visit:
    """One day of measuring a block."""

    day: date
    ids: tuple[EntryId, ...]
    """The IDs that the crews gave it, oldest first."""
    scans: tuple[Scan, ...]
    captures: tuple[Capture, ...]
    """Oldest first, including those whose tag is unknown."""
    facts: Facts
    started_on: date
    """The date before any correction."""

    @property
    def scanned(self) -> int:
        """The number of scans that have measurements, although their outcome may be unknown."""
        return sum(scan.has_measurements for scan in self.scans)

    @property
    def calipered(self) -> int:
        """The number of clusters that were measured with calipers."""
        return sum(scan.is_calipered for scan in self.scans)

    @property
    def retaken(self) -> frozenset[EntryId]:
        """The IDs of the visit's captures that were discarded, replaced or unusable.

        A capture without a tag belongs to no scan, so it is checked here.
        """
        replaced = {capture.taken.retake_of for capture in self.captures}
        retaken: set[EntryId] = set()
        for capture in self.captures:
            if capture.tag_id is None:
                is_retaken = capture.is_discarded or capture.id in replaced
            else:
                # Nobody retakes one view of a pass, because the others make up for it.
                is_retaken = capture.is_flawed and capture.taken.pass_id is None
            if is_retaken:
                retaken.add(capture.id)
        for scan in self.scans:
            retaken.update(capture.id for capture in scan.captures if scan.is_retaken(capture))
        return frozenset(retaken)

    @property
    def is_partly_recalibrated(self) -> bool:
        """Whether a calibration correction reached only some of the views that it applies to.

        Views that one camera took with one calibration should all still share a calibration,
        whether the original or a corrected one. If they do not, the forecast warns of it.
        """
        views = [view for scan in self.scans for view in scan.views]
        # The calibrations now in use, by the camera's serial number and original calibration.
        in_use: dict[tuple[str, events.StoredFile | None], set[events.StoredFile | None]] = {}
        for view in views:
            camera_serial = view.taken.exposure.left_serial
            original_calibration = view.taken.calibration
            current_calibration = view.calibration
            in_use.setdefault((camera_serial, original_calibration), set()).add(current_calibration)
        return any(len(calibrations) > 1 for calibrations in in_use.values())

    def compute_times(self) -> VisitTimes:
        """Compute how long each photographed cluster took, and the visit's time without pauses.

        A cluster has two times, which both end at its last good photo: since its first photo, and
        since the previous cluster's end. The duration runs from the visit's first photo to the last
        cluster's end. A time is None if it is unknown.
        """
        last_photos: dict[Scan, Entry] = {}
        for scan in self.scans:
            if good := [capture for capture in scan.conclusive if not capture.is_flawed]:
                last_photos[scan] = good[-1].entry
        clusters = []
        last_end: Moment | None = None
        for scan in sorted(last_photos, key=lambda scan: last_photos[scan].order):
            end = last_photos[scan].moment
            at_cluster_s = end.seconds_since(scan.captures[0].entry.moment)
            since_last_s = None if last_end is None else end.seconds_since(last_end)
            clusters.append(ClusterTime(scan.tag_id, at_cluster_s, since_last_s))
            last_end = end

        duration_s = None
        if last_end is not None:
            duration_s = last_end.seconds_since(self.captures[0].entry.moment)
        if duration_s is not None:
            gaps_s = [cluster_time.since_last_s or 0.0 for cluster_time in clusters]
            duration_s -= sum(gap_s for gap_s in gaps_s if is_pause(gap_s))
        return VisitTimes(tuple(clusters), duration_s)


@dataclass(frozen=True, slots=True)
class Correction:
    """A statement by the operator that was not undone, with what it is about."""

    statement: Statement[Event]
    day: date
    tag_id: int | None
    capture: EntryId | None


@dataclass(frozen=True, slots=True)
class StatedTagSize:
    """The side length of a block's tags, as given for an import or on the Setup screen."""

    entry: Entry
    size_mm: float
    is_correction: bool
    """Whether it was entered in Setup."""


@dataclass(frozen=True, slots=True, eq=False)
class Season:
    """The current state of one block: its trees, route, settings, visits, captures and scans."""

    block: Block
    catalog: Catalog
    trees: tuple[str, ...]
    """The labels, in order of creation."""
    successors: Mapping[str, str | None]
    """The tree that stands for each removed one, if any does."""
    treated: Mapping[str, events.TreeTreated]
    """The treatment and replicate of each tree that has any, by its label."""
    tree_of: Mapping[int, str | None]
    """The tree of each of the block's tags."""
    cluster_of: Mapping[int, int]
    """The number of each cluster in the table that it was imported from, by its tag."""
    fruit_names: Mapping[int, Mapping[int, str]]
    """The name of each fruitlet in that table, by its tag and its number on the caliper sheets."""
    route: tuple[int, ...]
    """The tags in walking order."""
    is_planned: bool
    """Whether the route was imported rather than learned by walking."""
    settings: Mapping[str | None, Mapping[Setting, float]]
    """The numbers that were entered for each tree, and under None those for the block."""
    tag_sizes: tuple[StatedTagSize, ...]
    """Oldest first, without those that only repeat the one before."""
    sprays: tuple[SprayRecord, ...]
    sprayed_tags: Mapping[SprayRecord, frozenset[int]]
    """The clusters that got each spray of only some treatments, whatever those are called now."""
    is_unsprayed: bool
    """Whether a person said that there was no spray, other than any that were entered since."""
    visits: Mapping[date, Visit]
    """In date order."""
    days: Mapping[EntryId, date]
    """The date of each visit ID."""
    captures: Mapping[EntryId, Capture]
    """Oldest first."""
    withdrawn: Mapping[EntryId, Capture]
    """The captures whose import was taken back. They are part of no visit, scan or cluster."""
    left_out: tuple[events.Footage, ...]
    """The passes that a person left out of an import before they were stored."""
    clusters: Mapping[int, Cluster]
    """The clusters about which anything was recorded, by ascending tag."""
    tables: tuple[Statement[events.TableImported], ...]
    """The imported tables, oldest first."""
    former_tables: tuple[Statement[events.TableImported], ...]
    """Those that were replaced or withdrawn."""
    entries: tuple[Entry, ...]
    """The block's entries that were not undone or withdrawn, oldest first."""
    undos: tuple[Entry, ...]
    """The entries that undo others, and were not undone themselves, oldest first."""
    conflicts: tuple[Conflict, ...]
    unknown: int
    """The number of events of kinds that only a later version knows."""
    waiting: int
    """The number of events whose visit or capture has not arrived."""

    @property
    def tag_size_mm(self) -> float:
        """The side length of the black square on the block's tags, as it was last stated."""
        return self.get_settings().get(Setting.TAG_SIZE_MM, TAG_SIZE_MM)

    def get_tag_size_mm(self, capture: Capture) -> float | None:
        """Return the size of the tag in a capture, or None if nobody has stated it.

        An import's size does not apply to earlier captures, but a correction in Setup does.
        """
        for stated in reversed(self.tag_sizes):
            if stated.is_correction or stated.entry.order <= capture.entry.order:
                return stated.size_mm
        return None

    def get_settings(self, tree: str | None = None) -> dict[Setting, float]:
        """Return the block's settings, overridden by a tree's own."""
        return {**self.settings.get(None, {}), **self.settings.get(tree, {})}

    def get_tree(self, label: str | None) -> Tree:
        """Return what is known about a tree, which is nothing if `label` is None."""
        if label is None:
            return Tree()
        stated = self.treated.get(label) or events.TreeTreated(self.block.id, label)
        settings = self.settings.get(label, {})
        return Tree(stated.name or label, stated.treatment, stated.replicate, settings, stated.plot)

    def get_treatment(self, tag_id: int | None) -> str:
        """Return the treatment of a cluster's tree, or "" if it has none."""
        return "" if tag_id is None else self.get_tree(self.tree_of.get(tag_id)).treatment

    @property
    def treatments(self) -> list[str]:
        """The distinct treatments, in the order of their trees."""
        names = (self.get_tree(label).treatment for label in self.trees)
        return list(dict.fromkeys(filter(None, names)))

    @property
    def groups(self) -> list[Group]:
        """The whole block, or else each treatment, and any clusters without one."""
        label = self.block.label
        if not (treatments := self.treatments):
            return [Group(label, label)]
        if not all(map(self.get_treatment, self.tree_of)):
            treatments.append("")
        return [
            Group(GROUP_SEPARATOR.join((label, name or "no treatment")), label, name)
            for name in treatments
        ]

    def list_sprays(self, treatment: str) -> list[SprayRecord]:
        """Return a treatment's sprays, and those that any of its trees got under another name.

        A spray for a treatment that no longer exists may be anyone's.
        """
        others = set(self.treatments) - {treatment}
        return [
            spray
            for spray in self.sprays
            if not (spray.treatments and others.issuperset(spray.treatments))
            or treatment in map(self.get_treatment, self.sprayed_tags[spray] & self.tree_of.keys())
        ]

    def until(self, day: date) -> Self:
        """Return the season without the visits and sprays after a day."""
        clusters = {}
        for tag_id, cluster in self.clusters.items():
            if scans := {on: scan for on, scan in cluster.scans.items() if on <= day}:
                clusters[tag_id] = replace(cluster, scans=scans)
        return replace(
            self,
            clusters=clusters,
            visits={on: visit for on, visit in self.visits.items() if on <= day},
            sprays=tuple(spray for spray in self.sprays if spray.sprayed_on <= day),
            is_unsprayed=self.is_unsprayed or bool(self.sprays),
        )

    def list_analyzed_with(self, capture: Capture) -> list[Capture]:
        """Return the captures that share a capture's result, also those that were set aside."""
        if capture.analysis_key == capture.id:
            return [capture]
        known = self.withdrawn if capture.is_withdrawn else self.captures
        return [view for view in known.values() if view.pass_key == capture.pass_key]

    def get_cluster(self, tag_id: int) -> Cluster:
        """Return a cluster, which is empty if nothing was recorded about it."""
        return self.clusters.get(tag_id) or Cluster(tag_id, {})

    def get_fruit_names(self, tag_id: int) -> Mapping[int, str]:
        """Return a cluster's `fruit_names`, unless photos have numbered it in their own way."""
        return {} if self.get_cluster(tag_id).captures else self.fruit_names.get(tag_id, {})

    def get_scan(self, tag_id: int, day: date) -> Scan:
        """Return a scan, which is empty if it has not begun."""
        return self.get_cluster(tag_id).scans.get(day) or Scan(tag_id, day)

    def choose_clusters_to_count(self, day: date) -> frozenset[int]:
        """Return the tags whose fruitlets should be counted by eye on a day, to check the camera.

        They are drawn from the clusters that an earlier visit measured. The draw depends only on
        their tags, so it favors no uncertain cluster, and is the same on every laptop and visit.
        """
        # Days that are less than `MIN_DAYS` apart belong to one visit.
        long_ago = (visit for visit in self.visits.values() if (day - visit.day).days >= MIN_DAYS)
        is_later_visit = any(visit.scanned for visit in long_ago)
        if not (self.captures and is_later_visit):
            return frozenset()
        measured = []
        for tag_id in self.route:
            scans = self.get_cluster(tag_id).scans.values()
            if any(scan.day < day and scan.has_measurements for scan in scans):
                measured.append(tag_id)
        shuffled = sorted(measured, key=lambda tag_id: Random(tag_id).random())
        return frozenset(shuffled[:CLUSTERS_TO_COUNT])

    def locate(self, statement: Statement[Event]) -> Correction | None:
        """Return a statement together with the day, tag and capture that it is about.

        Returns None if it is not about one of the season's visits or captures. Of the statements
        about a withdrawn capture, only the withdrawal itself is located.
        """
        event = statement.event
        capture = None
        if isinstance(event, events.CaptureEvent):
            capture = self.captures.get(event.capture)
        elif isinstance(event, events.PassEvent) and event.captures:
            capture = self.captures.get(event.captures[0]) or self.withdrawn.get(event.captures[0])
        if capture is not None:
            return Correction(statement, capture.day, capture.tag_id, capture.id)
        if isinstance(event, events.VisitEvent) and event.visit in self.days:
            tag_id = event.tag_id if isinstance(event, events.ScanEvent) else None
            return Correction(statement, self.days[event.visit], tag_id, None)
        return None

    def locate_command(self, entry: Entry) -> Correction | None:
        """Return what an entry's command is about, as `locate` does."""
        return None if entry.command is None else self.locate(Statement(entry.command, entry))

    def iter_corrections(self) -> Iterator[Correction]:
        """Yield what the operators stated on visits, oldest first, even if it was replaced."""
        for entry in self.entries:
            for event in entry.events:
                if not event.describe():
                    continue  # Routine events, such as a saved photo, have no description.
                correction = self.locate(Statement(event, entry))
                if correction is not None:
                    yield correction
