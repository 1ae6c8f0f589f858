"""The setup before a walk: the operator, the date, the block and its settings.

Every change is written immediately. Methods that change something return a status message, or raise
InputError before writing anything.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import date, datetime, timedelta
from functools import partial

from fieldcam._util.text import format_count, normalize_name
from fieldcam._version import EARLIEST_DAY
from fieldcam.errors import StorageFullError
from fieldcam.growth.crop import find_unusual_values
from fieldcam.growth.visits import MAX_SEASON
from fieldcam.growth.warnings import check_tree_settings
from fieldcam.io.capture_folders import recording_day
from fieldcam.report.growth_warnings import format_warnings
from fieldcam.session.blocks import import_route
from fieldcam.session.errors import CommandRefusedError, SetupConfirmationError
from fieldcam.store.journal import get_logical_time
from fieldcam.store.queries.blocks import (
    find_block,
    get_block_members,
    get_day_corrections,
    get_merged_block,
    get_settings,
    get_tag_size_mm,
    get_trees,
    list_blocks,
    list_recent_blocks,
    list_sprays,
    list_visits,
)
from fieldcam.store.queries.calipers import get_entered_sizes, list_caliper_entries
from fieldcam.store.queries.captures import get_row
from fieldcam.store.queries.walks import (
    find_last_operator,
    is_planned,
    list_operators,
    load_resume_state,
)
from fieldcam.store.rows.annotations import Undo
from fieldcam.store.rows.base import Moment, now
from fieldcam.store.rows.orchard import Block, BlockDetails, BlockSetting, Spray, Tree
from fieldcam.store.rows.walk import Event, EventKind, VisitDay
from fieldcam.store.store import Store
from fieldcam.store.undo import undo_last_setup
from fieldcam.types import (
    BlockSummary,
    DataKind,
    DayCorrection,
    EntryId,
    PlannedRoute,
    Setting,
    SprayRecord,
    VisitSummary,
)
from fieldcam.types.events import DateChange
from fieldcam.types.plausibility import format_setting_warning

MAX_TREES = 10_000
MAX_SAMPLED_TREES = 50
"""Protocols sample 4 to 10 trees, so a larger number is probably that of the whole block."""
USUAL_PER_CM2 = {"Gala": 6, "McIntosh": 6, "Empire": 6, "Honeycrisp": 4, "Fuji": 4}
"""The typical fruit per cm2 TCSA for trees in their second to seventh leaf.

Source: UMass Extension crop load guide (Clements 2017), based on Cornell's thinning gauge.
"""


def to_visit_date(moment: Moment) -> date:
    """Return the visit date for a moment, so that a walk past midnight stays one visit."""
    local: datetime = moment.utc + timedelta(minutes=moment.utc_offset_min)
    return recording_day(local)


def format_day(day: date) -> str:
    """Format a date as in `19 May 2026`."""
    return f"{day:%d %b %Y}"


def format_clock_warning(day: date, walked: Iterable[date]) -> str | None:
    """Return a warning if the clock cannot be right, given the dates of earlier visits."""
    last = max(walked, default=day)
    if last > day:
        reason = f", but the last visit was on {format_day(last)}"
    elif day < EARLIEST_DAY:
        reason = ", which is before this version of fieldcam was released"
    else:
        return None
    return f"The computer's date is {format_day(day)}{reason}. Is today {format_day(day)}?"


def format_season_warning(block: str, day: date, walked: Iterable[date]) -> str | None:
    """Return a warning if a day is too long after the block's last visit."""
    last = max(walked, default=day)
    if day - last <= MAX_SEASON:
        return None
    return (
        f"Block {block} was last walked on {format_day(last)}, and a block covers one season."
        f" Does today's walk ({format_day(day)}) still belong to {block}?"
    )


@dataclass(frozen=True, slots=True)
class TreeInfo:
    """A tree with its measurements."""

    id: EntryId
    label: str
    bloom_clusters: float | None
    """The tree's own bloom count, or else the block's."""
    girth_mm: float | None = None
    """The tree's own trunk girth, or else the block's."""


@dataclass(frozen=True, slots=True)
class SetupState:
    """A snapshot of the setup. Without a block, the fields after `blocks` are empty."""

    simulated: bool
    free_bytes: int
    day: date
    operator: str | None
    operators: tuple[str, ...]
    block: BlockSummary | None
    blocks: tuple[str, ...]
    trees: tuple[TreeInfo, ...] = ()
    numbers: tuple[tuple[Setting, float], ...] = ()
    """The block-wide settings."""
    sprays: tuple[SprayRecord, ...] = ()
    visits: tuple[VisitSummary, ...] = ()
    """The visits in date order."""
    corrections: Mapping[EntryId, DayCorrection] = field(default_factory=dict)
    """The date corrections by visit."""
    planned: bool = False
    """Whether the route was imported rather than learned by walking."""

    def get_setting(self, name: Setting) -> float | None:
        """Return a block-wide setting, or None if it is not set."""
        return dict(self.numbers).get(name)


class WalkSetup:
    """The editable setup of a walk, for use by one thread at a time."""

    def __init__(self, store: Store, today: Callable[[], date] | None = None) -> None:
        self._store = store
        self._start_time = get_logical_time(store.database)
        """Rows written before this logical time cannot be undone here."""
        self.today = today or (lambda: to_visit_date(now()))
        self.operator: str | None = None
        self._block: EntryId | None = None
        self.visit: EntryId | None = None
        """The current visit, or None until one is opened in this block."""
        self._opened_on = self.today()
        """The date on which the visit was opened or last confirmed."""

    @property
    def block(self) -> EntryId | None:
        """The chosen block, or the one that it has since been merged into."""
        return self._block and get_merged_block(self._store.database, self._block)

    @block.setter
    def block(self, block: EntryId | None) -> None:
        self._block = block

    def resume_operator(self) -> None:
        """Sign in the last operator, if there is one."""
        name = find_last_operator(self._store.database, self._store.identity.device)
        if name is not None:
            self._store.sign_in(name)
            self.operator = name

    def resume(self) -> None:
        """Restore the last operator and block, and open today's visit if the date is plausible.

        Without an unfinished walk, the newest block is chosen, such as one just imported.
        """
        self.resume_operator()
        last = load_resume_state(self._store.database)
        newest = list_recent_blocks(self._store.database)
        self.block = next(iter(newest), None) if last is None else last.block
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
        database = self._store.database
        found = list_blocks(database)
        block = next((each for each in found if each.id == self.block), None)
        state = SetupState(
            simulated=self._store.folder.kind is DataKind.SIMULATED,
            free_bytes=self._store.space.free_bytes,
            day=self.today(),
            operator=self.operator,
            operators=list_operators(database),
            block=block,
            blocks=tuple(each.name for each in found),
        )
        return state if block is None else self._with_block(state, block.id)

    def sign_in(self, name: str) -> str:
        """Make this person the current operator and return a status message."""
        self._store.sign_in(name)
        self._store.append(Event(EventKind.SIGNED_IN))
        self.operator = name
        return f"{name} is signed in."

    def choose_block(self, name: str) -> str:
        """Switch to the named block without opening a visit, and return a status message.

        Raise CommandRefusedError if there is no such block.
        """
        found = find_block(self._store.database, name)
        if found is None:
            raise CommandRefusedError(f"There is no block named {name}.")
        if found.id != self.block:
            self.block, self.visit = found.id, None
        return f"Block {name}."

    def create_block(self, name: str, orchard: str = "", variety: str = "", season: int = 0) -> str:
        """Create a block, switch to it and return a status message.

        Raise CommandRefusedError if the name is taken.
        """
        check_new_block(name, [each.name for each in list_blocks(self._store.database)])
        self.block, self.visit = (
            self._store.ensure_block(Block(name, orchard, variety, season)),
            None,
        )
        return f"Created block {name}."

    def correct_block(self, orchard: str, variety: str, season: int, reason: str = "") -> str:
        """Correct the block's orchard, variety and season, and return a status message."""
        # Correcting only one part of a merged block would split it.
        parts = get_block_members(self._store.database, self._require_block())
        self._store.append(
            *(BlockDetails(each, orchard, variety, season) for each in parts), why=reason or None
        )
        return "Saved."

    def set_trees(self, count: int, confirmed: bool = False) -> str:
        """Add numbered trees until the block has `count`, and return a status message.

        Raise CommandRefusedError if it has more already or a planned route defines its trees,
        and SetupConfirmationError if there are implausibly many and they are not `confirmed`.
        """
        block = self._require_block()
        labels = set(get_trees(self._store.database, block).values())
        check_trees(count, len(labels), is_planned(self._store.database, block))
        if count > MAX_SAMPLED_TREES and not confirmed:
            raise SetupConfirmationError(
                f"{count} is a lot of sampled trees. Count only the trees that you measure.",
                partial(self.set_trees, count, confirmed=True),
            )
        free = (str(n) for n in range(1, 2 * count + 1) if str(n) not in labels)
        new = [Tree(block, next(free)) for _ in range(count - len(labels))]
        self._store.append(*new)
        return f"The block has {format_count(count, 'sampled tree')}."

    def set_setting(
        self,
        name: Setting,
        value: float | None,
        tree: EntryId | None = None,
        confirmed: bool = False,
    ) -> str:
        """Store a number for the block or one of its trees. None marks it as unknown.

        Raises:
            SetupConfirmationError: If the value is outside its plausible range and not `confirmed`.
        """
        write = partial(self._write_setting, name, value, tree)
        if not confirmed and (warning := format_setting_warning(name, value or None)):
            raise SetupConfirmationError(warning, write)
        return write()

    def _write_setting(self, name: Setting, value: float | None, tree: EntryId | None) -> str:
        """Store a setting and return a status message with warnings about unusual trees."""
        self._store.append(BlockSetting(self._require_block(), name, value or 0.0, tree))
        if not value:
            return "The value is now unknown."
        database, block = self._store.database, self._require_block()
        unusual = find_unusual_values(
            [get_settings(database, block, each) for each in get_trees(database, block)]
        )
        return " ".join(("Saved.", *format_warnings(check_tree_settings(unusual))))

    @property
    def walk_key(self) -> tuple[EntryId | None, float | None]:
        """The visit and its tag size in mm. A change of either starts a new walk."""
        if self.block is None:
            return None, None
        return self.visit, get_tag_size_mm(self._store.database, self.block)

    def add_spray(self, day: date, product: str, rate: str) -> str:
        """Record a thinning spray and return a status message."""
        self._store.append(Spray(self._require_block(), day, product, rate))
        return f"Recorded {product} on {day}."

    def remove_spray(self, spray: EntryId) -> str:
        """Revoke a spray that was recorded by mistake and return a status message."""
        self._store.undo(spray)
        return "The spray was removed."

    def plan_route(self, route: PlannedRoute) -> str:
        """Import a planned route for the block and return a summary message."""
        return import_route(self._store, self._require_block(), route)

    def undo(self) -> str:
        """Undo the block's last change since the app started and return a status message.

        Raise CommandRefusedError if there is none.
        """
        undone = undo_last_setup(self._store, self._require_block(), self._start_time)
        if undone is None:
            raise CommandRefusedError("There is nothing to undo since the app started.")
        return f"Undone: {undone.label}."

    def get_clock_warning(self) -> str | None:
        """Return a warning if today's date is too early or the clock went backward."""
        if self._store.folder.kind is DataKind.SIMULATED:
            return None  # Simulated dates do not come from the clock.
        day, walked = self.today(), self._get_visit_days()
        last = load_resume_state(self._store.database)
        if day in walked or last is None:
            return format_clock_warning(day, () if day in walked else walked)
        return format_clock_warning(day, (*walked, last.day))

    def get_season_warning(self) -> str | None:
        """Return a warning if today is outside this block's season."""
        block = get_row(self._store.database, "block", self._require_block())
        return format_season_warning(block["name"], self.today(), self._get_visit_days())

    def open_visit(self, day: date) -> None:
        """Open the block's visit on this day, regardless of the clock."""
        self.visit = self._store.ensure_visit(self._require_block(), day)
        self._store.append(Event(EventKind.VISIT_OPENED, self.visit))
        self._opened_on = self.today()

    def check_date(self) -> DateChange | None:
        """Return the visit's and today's date if the day changed during the visit, else None.

        The operator must confirm such a change before the next capture. This is thread-safe.
        """
        day, visit = self.today(), self.visit
        if visit is None or day == self._opened_on:
            return None
        row = get_row(self._store.database, "current_visit", visit)
        visit_date = date.fromisoformat(row["day"])
        return None if visit_date == day else DateChange(visit_date, day)

    def keep_day(self) -> str:
        """Continue the current visit although the date has changed; return a status message."""
        self._opened_on = self.today()
        return "Continuing the visit."

    def correct_day(self, visit: EntryId, day: date, reason: str = "") -> str:
        """Change the date of a visit, for all crews and with its caliper sizes; return a message.

        Raise CommandRefusedError if the visit already has that date.
        """
        database = self._store.database
        before = date.fromisoformat(get_row(database, "current_visit", visit)["day"])
        if day == before:
            raise CommandRefusedError(f"The visit is already dated {format_day(day)}.")
        twice = day in self._get_visit_days()
        self._store.transact(self._correct_day, before, day, reason or None)
        message = f"Moved the visit from {format_day(before)} to {format_day(day)}."
        return f"{message} That day now has two visits, which count as one." if twice else message

    def _correct_day(self, before: date, day: date, reason: str | None) -> None:
        """Write the rows that move the visits and caliper sizes from `before` to `day`."""
        typed = get_entered_sizes(self._store.database, self._require_block(), before)
        # A size that a later "fallen" superseded must not become the latest entry again.
        entries = list_caliper_entries(self._store.database, self._require_block())
        absent = {(e.tag_id, e.fruit) for e in entries if e.day == before and e.answer is not None}
        rows = [replace(s, day=day) for s in typed.values() if (s.tag_id, s.fruit) not in absent]
        visits = list_visits(self._store.database, self._require_block())
        moved = [VisitDay(each.id, day) for each in visits if each.day == before]
        self._store.append(*moved, *rows, *map(Undo, typed), why=reason)

    def _get_visit_days(self) -> tuple[date, ...]:
        """Return the dates of the chosen block's visits in ascending order."""
        return tuple(
            visit.day for visit in list_visits(self._store.database, self._require_block())
        )

    def _require_block(self) -> EntryId:
        """Return the chosen block's ID, or raise CommandRefusedError if none is chosen."""
        if self.block is None:
            raise CommandRefusedError("Choose or create a block first.")
        return self.block

    def _with_block(self, state: SetupState, block: EntryId) -> SetupState:
        """Return the setup state with the block's trees and settings filled in."""
        database = self._store.database
        found = []
        for tree, label in get_trees(database, block).items():
            known = get_settings(database, block, tree)
            bloom = known.get(Setting.BLOOM_CLUSTERS_PER_TREE)
            found.append(TreeInfo(tree, label, bloom, known.get(Setting.TRUNK_GIRTH_MM)))
        return replace(
            state,
            trees=tuple(found),
            numbers=tuple(get_settings(database, block).items()),
            sprays=list_sprays(database, block),
            visits=list_visits(database, block),
            corrections=get_day_corrections(database, block),
            planned=is_planned(database, block),
        )


def check_new_block(name: str, known: Sequence[str]) -> None:
    """Raise CommandRefusedError if a block with this name exists."""
    if normalize_name(name) in known:
        raise CommandRefusedError(f"Block {name} already exists. Choose it from the list.")


def check_trees(count: int, known: int, has_route: bool) -> None:
    """Raise CommandRefusedError if a block with `known` trees cannot have `count` trees."""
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
    known = next((each for each in USUAL_PER_CM2 if each.lower() in variety.lower()), None)
    if known is None:
        return ""
    return f" The typical value for young {known} trees is {USUAL_PER_CM2[known]}."
