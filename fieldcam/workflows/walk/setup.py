"""The setup before a walk: the operator, the date, the block and its settings.

Every change is written immediately. Methods that change something return a status message, or raise
InputError before writing anything.
"""

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import date
from functools import partial

from fieldcam._util.text import choose_spelling, format_count, normalize_name
from fieldcam._version import EARLIEST_DAY
from fieldcam.errors import StorageFullError
from fieldcam.formats.capture_folders import recording_day
from fieldcam.growth.crop import find_unusual_values
from fieldcam.growth.visits import MAX_SEASON
from fieldcam.growth.warnings import check_tree_settings
from fieldcam.report.growth_warnings import format_warnings
from fieldcam.season.commands.blocks import import_route
from fieldcam.season.commands.errors import CommandRefusedError, SetupApprovalError
from fieldcam.season.commands.location import find_last_walk
from fieldcam.season.commands.questions import DateChange
from fieldcam.season.commands.undo import filter_undoable, revoke
from fieldcam.season.commands.visit import VisitReader
from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import Entry, Moment
from fieldcam.storage.journal.season import Block, Season, Visit
from fieldcam.storage.store.store import Store, now
from fieldcam.types import TAG_SIZE_MM, DataKind, EntryId, PlannedRoute, Setting, SprayRecord
from fieldcam.types.plausibility import format_setting_warning
from fieldcam.workflows.walk import misdating

MAX_TREES = 10_000
MAX_SAMPLED_TREES = 50
"""Protocols sample 4 to 10 trees, so a larger number is probably that of the whole block."""
USUAL_PER_CM2 = {"Gala": 6, "McIntosh": 6, "Empire": 6, "Honeycrisp": 4, "Fuji": 4}
"""The typical fruit per cm2 TCSA for trees in their second to seventh leaf.

Source: UMass Extension crop load guide (Clements 2017), based on Cornell's thinning gauge.
"""


def to_visit_date(moment: Moment) -> date:
    """Return the visit date for a moment, so that a walk past midnight stays one visit."""
    return recording_day(moment.at)


def format_date(day: date) -> str:
    """Format a date as in `19 May 2026`."""
    return f"{day:%d %b %Y}"


def format_clock_warning(day: date, walked: Iterable[date]) -> str | None:
    """Return a warning if the clock's date `day` cannot be right, or else None.

    It cannot be before any of the `walked` dates of earlier visits, or before this version's
    release.
    """
    last = max(walked, default=day)
    if last > day:
        reason = f", but the last visit was on {format_date(last)}"
    elif day < EARLIEST_DAY:
        reason = ", which is before this version of fieldcam was released"
    else:
        return None
    return f"The computer's date is {format_date(day)}{reason}. Is today {format_date(day)}?"


def format_season_warning(block: str, day: date, walked: Iterable[date]) -> str | None:
    """Return a warning if `day` is over a season after the block's last visit, or else None.

    `block` is the block's name, and `walked` holds the dates of its visits.
    """
    last = max(walked, default=day)
    if day - last <= MAX_SEASON:
        return None
    return (
        f"Block {block} was last walked on {format_date(last)}, and a block covers one season."
        f" Does today's walk ({format_date(day)}) still belong to {block}?"
    )


@dataclass(frozen=True, slots=True)
class TreeInfo:
    """A tree with its measurements."""

    label: str
    bloom_clusters: float | None
    """The tree's own bloom count, or else the block's."""
    girth_mm: float | None = None
    """The tree's own trunk girth, or else the block's."""
    treatment: str = ""
    replicate: str = ""


@dataclass(frozen=True, slots=True)
class SetupState:
    """A snapshot of the setup. Without a block, the fields after `blocks` are empty."""

    simulated: bool
    free_bytes: int
    day: date
    operator: str | None
    operators: tuple[str, ...]
    block: Block | None
    blocks: tuple[str, ...]
    trees: tuple[TreeInfo, ...] = ()
    numbers: tuple[tuple[Setting, float], ...] = ()
    """The block-wide settings."""
    sprays: tuple[SprayRecord, ...] = ()
    is_unsprayed: bool = False
    """As in `Season`."""
    visits: tuple[Visit, ...] = ()
    """The visits in date order."""
    clusters: int = 0
    planned: bool = False
    """Whether the route was imported rather than learned by walking."""

    @property
    def treatments(self) -> list[str]:
        """The distinct treatments of the trees."""
        return list(dict.fromkeys(tree.treatment for tree in self.trees if tree.treatment))

    def get_setting(self, name: Setting) -> float | None:
        """Return a block-wide setting, or None if it is not set."""
        return dict(self.numbers).get(name)


class WalkSetup:
    """The editable setup of a walk, for use by one thread at a time."""

    def __init__(self, store: Store, today: Callable[[], date] | None = None) -> None:
        """Start without an operator or block. `today` replaces the clock's date if given."""
        self._store = store
        self._start_seq = store.journal.list_devices()[store.identity.device].last_seq
        """Entries up to this one cannot be undone here."""
        self.today = today or (lambda: to_visit_date(now()))
        self.operator: str | None = None
        self._block: EntryId | None = None
        self.visit: EntryId | None = None
        """The current visit, or None until one is opened in this block."""
        self._opened_on = self.today()
        """The date on which the visit was opened or last approved."""

    @property
    def block(self) -> EntryId | None:
        """The chosen block, or the one that it has since been merged into."""
        block = self._store.load_catalog().get_block(self._block or "")
        return None if block is None else block.id

    @block.setter
    def block(self, block: EntryId | None) -> None:
        self._block = block

    def resume_operator(self) -> None:
        """Restore the operator who last signed in on this device, if anybody has."""
        for statement in self._store.load_catalog().facts.select(events.SignedIn):
            if statement.entry.device == self._store.identity.device:
                self.operator = statement.entry.operator
                self._store.operator = statement.entry.operator

    def resume(self) -> None:
        """Restore the last operator and block, and open today's visit if the date is plausible.

        If there has been no walk, the newest block is chosen, such as one just imported.
        """
        self.resume_operator()
        newest_first = (block.id for block in self._store.list_recent_blocks())
        last_walk = find_last_walk(self._store)
        self.block = next(newest_first, None) if last_walk is None else last_walk.block
        if (
            self.block is not None
            and self.get_clock_warning() is None
            and self.get_season_warning() is None
        ):
            # On a full disk, only a visit that already exists can be viewed.
            with suppress(StorageFullError):
                self.open_visit(self.today())

    def get_state(self) -> SetupState:
        """Return a snapshot of the setup."""
        catalog = self._store.load_catalog()
        state = SetupState(
            simulated=self._store.folder.kind is DataKind.SIMULATED,
            free_bytes=self._store.space.free_bytes,
            day=self.today(),
            operator=self.operator,
            operators=catalog.operators,
            block=catalog.get_block(self._block or ""),
            blocks=tuple(block.label for block in catalog.blocks),
        )
        if state.block is None:
            return state
        season = self._load_season()
        trees = []
        for label in season.trees:
            settings = season.get_settings(label)
            bloom = settings.get(Setting.BLOOM_CLUSTERS_PER_TREE)
            girth_mm = settings.get(Setting.TRUNK_GIRTH_MM)
            tree = season.get_tree(label)
            trees.append(TreeInfo(label, bloom, girth_mm, tree.treatment, tree.replicate))
        return replace(
            state,
            trees=tuple(trees),
            numbers=tuple(season.get_settings().items()),
            sprays=season.sprays,
            is_unsprayed=season.is_unsprayed,
            visits=tuple(season.visits.values()),
            clusters=len(season.tree_of),
            planned=season.is_planned,
        )

    def sign_in(self, name: str) -> str:
        """Make this person the current operator and return a status message."""
        self._store.operator = normalize_name(name)
        self._store.append(events.SignedIn())
        self.operator = name
        return f"{name} is signed in."

    def choose_block(self, name: str) -> str:
        """Switch to the named block without opening a visit, and return a status message.

        Raise CommandRefusedError if there is no such block.
        """
        block = self._store.load_catalog().find_block(name)
        if block is None:
            raise CommandRefusedError(f"There is no block named {name}.")
        if block.id != self.block:
            self.block = block.id
            self.visit = None
        return f"Block {name}."

    def leave_block(self) -> None:
        """Choose no block, as at the start."""
        self.block = None
        self.visit = None

    def create_block(self, name: str, orchard: str = "", variety: str = "", season: int = 0) -> str:
        """Create a block, switch to it and return a status message.

        `season` is the calendar year. It is 0, and `orchard` or `variety` is empty, if unknown.
        Raise CommandRefusedError if the name is taken.
        """
        check_new_block(name, [block.label for block in self._store.load_catalog().blocks])
        created = events.BlockCreated(normalize_name(name), orchard, variety, season)
        self.block = self._store.ensure_block(created)
        self.visit = None
        return f"Created block {name}."

    def correct_block(self, orchard: str, variety: str, season: int, reason: str = "") -> str:
        """Correct the block's orchard, variety and season, and return a status message.

        `season` is the calendar year, or 0 if unknown. `reason` is stored with the correction.
        """
        # Correcting only one part of a merged block would split it.
        parts = self._load_season().block.members
        described = (events.BlockDescribed(member, orchard, variety, season) for member in parts)
        self._store.append(*described, why=reason)
        return "Saved."

    def set_trees(self, count: int, is_approved: bool = False) -> str:
        """Add numbered trees until the block has `count`, and return a status message.

        Raise CommandRefusedError if it has more already or a planned route defines its trees,
        and SetupApprovalError if there are implausibly many and `is_approved` is false.
        """
        season = self._load_season()
        labels = season.trees
        check_trees(count, len(labels), season.is_planned)
        if count > MAX_SAMPLED_TREES and not is_approved:
            raise SetupApprovalError(
                f"{count} is a lot of sampled trees. Count only the trees that you measure.",
                partial(self.set_trees, count, is_approved=True),
            )
        free_labels = [str(number) for number in range(1, count + 1) if str(number) not in labels]
        new_labels = free_labels[: count - len(labels)]
        if new_labels:
            self._store.append(*(events.TreeListed(season.block.id, label) for label in new_labels))
        return f"The block has {format_count(count, 'sampled tree')}."

    def set_setting(
        self,
        name: Setting,
        value: float | None,
        tree: str | None = None,
        is_approved: bool = False,
    ) -> str:
        """Store a setting, such as the bloom count, and return a status message.

        Args:
            name: The setting.
            value: Its value. None or 0 marks it as unknown.
            tree: The label of the tree that it applies to, or None for the whole block.
            is_approved: Whether to store the value even if it is implausible.

        Raises:
            SetupApprovalError: If the value is implausible and `is_approved` is false.
        """
        write = partial(self._write_setting, name, value, tree)
        if not is_approved and (warning := format_setting_warning(name, value or None)):
            raise SetupApprovalError(warning, write)
        return write()

    def _write_setting(self, name: Setting, value: float | None, tree: str | None) -> str:
        """Store a setting and return a status message with warnings about unusual trees.

        The arguments are as in `set_setting`, so a value of None or 0 means unknown.
        """
        before = self._store.load_season(self._require_block())
        self._store.append(events.SettingChanged(self._require_block(), name, value or None, tree))
        if not value:
            return "The value is now unknown."
        season = self._load_season()
        if name is Setting.TAG_SIZE_MM:
            return " ".join(("Saved.", *_describe_rescaling(before, value)))
        unusual = find_unusual_values([season.get_settings(label) for label in season.trees])
        warnings = format_warnings(check_tree_settings(unusual))
        return " ".join(("Saved.", *warnings))

    @property
    def walk_key(self) -> tuple[EntryId | None, float | None]:
        """The visit's ID and the block's tag size in mm, which are both None without a block.

        When either changes, the app starts a new walk.
        """
        if self.block is None:
            return None, None
        return self.visit, self._load_season().tag_size_mm

    def set_treatment(self, label: str, treatment: str, replicate: str) -> str:
        """Correct a tree's treatment and replicate, and return a status message."""
        season = self._load_season()
        treatment = choose_spelling(treatment, season.treatments)
        tree = season.get_tree(label)
        name = "" if tree.name == label else tree.name
        stated = events.TreeTreated(season.block.id, label, treatment, replicate, name, tree.plot)
        self._store.append(stated)
        return f"Tree {label}: {stated.describe()}."

    def add_spray(
        self, day: date, product: str, rate: str, treatments: tuple[str, ...] = ()
    ) -> str:
        """Record a thinning spray of some treatments, or of all, and return a status message.

        `rate` is text with its unit.
        """
        block = self._require_block()
        self._store.append(events.Sprayed(block, day, product, rate, treatments=treatments))
        return f"Recorded {product} on {day}."

    def mark_unsprayed(self) -> str:
        """Record that the block has had no thinning spray, and return a status message."""
        self._store.append(events.Unsprayed(self._require_block()))
        return "Recorded that there was no spray. Enter one here when you apply it."

    def remove_spray(self, spray: SprayRecord) -> str:
        """Revoke a spray that was recorded by mistake and return a status message."""
        block = self._require_block()
        day = spray.sprayed_on
        self._store.append(
            events.Sprayed(block, day, spray.product, is_removed=True, treatments=spray.treatments)
        )
        return "The spray was removed."

    def plan_route(self, route: PlannedRoute) -> str:
        """Import a planned route for the block and return a summary message."""
        return import_route(self._store, self._require_block(), route)

    def undo(self) -> str:
        """Undo the block's last change since the app started and return a status message.

        Raise CommandRefusedError if there is none.
        """
        season = self._load_season()
        device = self._store.identity.device
        entries = list(season.entries)
        # A change to the block's details is an entry about the folder, and not in the season.
        subjects = {(events.BlockChange, member) for member in season.block.members}
        for entry in season.catalog.entries:
            if not subjects.isdisjoint(entry.by_subject):
                entries.append(entry)
        own_since_start = [
            entry for entry in entries if entry.device == device and entry.seq > self._start_seq
        ]
        undoable = filter_undoable(own_since_start, [events.UndoScope.SETUP])
        if not undoable:
            raise CommandRefusedError("There is nothing to undo since the app started.")
        latest = max(undoable, key=lambda entry: entry.seq)
        label = revoke(self._store, latest)
        return f"Undone: {label}."

    def get_clock_warning(self) -> str | None:
        """Return a warning if today's date is too early or the clock went backward."""
        if self._store.folder.kind is DataKind.SIMULATED:
            return None  # Simulated dates do not come from the clock.
        day = self.today()
        walked = list(self._load_season().visits)
        if day in walked:  # When a visit is resumed, compare the clock with the last walk only.
            walked = []
        if (last := find_last_walk(self._store)) is not None:  # It may be of another block.
            walked.append(self._store.load_season(last.block).days[last.visit])
        return format_clock_warning(day, walked)

    def get_season_warning(self) -> str | None:
        """Return a warning if today is outside this block's season."""
        season = self._load_season()
        return format_season_warning(season.block.name, self.today(), season.visits)

    def open_visit(self, day: date) -> None:
        """Open or create the block's visit on this day, regardless of the clock."""
        self.visit = self._store.ensure_visit(self._require_block(), day)
        self._store.append(events.WalkOpened(self._require_block(), self.visit))
        self._opened_on = self.today()

    def check_date(self) -> DateChange | None:
        """Return the visit's and today's date if the day changed during the visit, else None.

        The operator must approve such a change before the next capture. This is thread-safe.
        """
        day = self.today()
        visit = self.visit
        if visit is None or day == self._opened_on:
            return None
        visit_date = VisitReader(self._store, visit).now.day
        return None if visit_date == day else DateChange(visit_date, day)

    def keep_day(self) -> str:
        """Continue the current visit although the date has changed; return a status message."""
        self._opened_on = self.today()
        return "Continuing the visit."

    def find_first_of_today(self, day: date) -> Entry | None:
        """Return the first work on the visit of `day` that was done today, under a wrong clock."""
        moment = now()
        if to_visit_date(moment) != self.today():
            return None
        device = self._store.identity.device
        return misdating.find_first_of_today(self._load_season(), day, device, moment)

    def refile(self, wrong_day: date, first: Entry, day: date) -> str:
        """Move this computer's work from `first` on to another day; return a status message."""
        block = self._require_block()
        return self._store.transact(misdating.refile, self._store, block, wrong_day, first, day)

    def correct_day(self, before: date, day: date, reason: str = "") -> str:
        """Move the visit that is dated `before` to `day`, and return a status message.

        This applies to all crews' work on that visit, including caliper sizes. `reason` is stored
        with the correction. Raise CommandRefusedError if the dates are equal or no visit is dated
        `before`.
        """
        visits = self._load_season().visits
        if day == before:
            raise CommandRefusedError(f"The visit is already dated {format_date(day)}.")
        if before not in visits:
            raise CommandRefusedError(f"There is no visit on {format_date(before)} any longer.")
        redated = [events.VisitRedated(visit_id, day) for visit_id in visits[before].ids]
        self._store.append(*redated, why=reason)
        message = f"Moved the visit from {format_date(before)} to {format_date(day)}."
        if day in visits:
            message += " That day now has two visits, which count as one."
        return message

    def _load_season(self) -> Season:
        return self._store.load_season(self._require_block())

    def _require_block(self) -> EntryId:
        """Return the chosen block's ID, or raise CommandRefusedError if none is chosen."""
        if self.block is None:
            raise CommandRefusedError("Choose or create a block first.")
        return self.block


def check_new_block(name: str, known: Sequence[str]) -> None:
    """Raise CommandRefusedError if `name` is among the `known` names of existing blocks."""
    if normalize_name(name) in known:
        raise CommandRefusedError(f"Block {name} already exists. Choose it from the list.")


def check_trees(count: int, known: int, has_route: bool) -> None:
    """Raise CommandRefusedError if a block with `known` trees cannot have `count` trees.

    Trees can only be added, up to `MAX_TREES`. If the block `has_route`, which means a planned one,
    the route file defines its trees and their number cannot change.
    """
    if has_route and count != known:
        raise CommandRefusedError(
            f"The route defines this block's {format_count(known, 'tree')}."
            " To change them, edit the route file and import it again."
        )
    if count < known:
        raise CommandRefusedError(f"The block already has {format_count(known, 'tree')}.")
    if count > MAX_TREES:
        raise CommandRefusedError(f"A block can have at most {MAX_TREES} trees.")


def format_typical_load(variety: str) -> str:
    """Return a hint with a variety's typical crop load, or "" if none is published."""
    listed_variety = next((name for name in USUAL_PER_CM2 if name.lower() in variety.lower()), None)
    if listed_variety is None:
        return ""
    return (
        f" The typical value for young {listed_variety} trees is {USUAL_PER_CM2[listed_variety]}."
    )


def _describe_rescaling(before: Season, tag_size_mm: float) -> list[str]:
    """Return a sentence for each factor by which a tag size changes a phone's diameters."""
    scans: dict[float, set[tuple[date, int | None]]] = {}
    for capture in before.captures.values():
        factor = tag_size_mm / (before.get_tag_size_mm(capture) or TAG_SIZE_MM)
        if capture.taken.is_phone and factor != 1:
            scans.setdefault(factor, set()).add((capture.day, capture.tag_id))
    return [
        f"The diameters of {format_count(len(rescaled), 'loop')} by phone"
        f" changed by {factor - 1:+.1%}."
        for factor, rescaled in scans.items()
    ]
