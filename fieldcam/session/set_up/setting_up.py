"""The setup before a walk: the operator, the date, the block and its settings.

Every change is written immediately. Methods that change something return a status message, or raise
InputError before writing anything.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import date
from functools import partial

from fieldcam.errors import StorageFull
from fieldcam.growth.crop import odd_trees
from fieldcam.session.doubt import ConfirmationRequired, NotNow
from fieldcam.session.set_up.planning import keep_route
from fieldcam.session.set_up.today import clock_doubt, day_of, season_doubt, told
from fieldcam.store.clock import now
from fieldcam.store.journal import last_turn
from fieldcam.store.queries.blocks import (
    block_named,
    blocks,
    day_corrections,
    newest_blocks,
    settings,
    sprays,
    tag_size_mm,
    tree_of_tags,
    trees,
    visits,
)
from fieldcam.store.queries.calipers import typed_sizes
from fieldcam.store.queries.lookups import row_of
from fieldcam.store.queries.resuming import last_operator, operators, resume
from fieldcam.store.queries.walks import is_planned
from fieldcam.store.rows.judgements import Undo
from fieldcam.store.rows.orchard import Block, BlockFacts, BlockSetting, Spray, Tree
from fieldcam.store.rows.walk import Event, EventKind, VisitDay
from fieldcam.store.store import Store
from fieldcam.store.undoing import undo_last_set_up
from fieldcam.values import (
    BlockSummary,
    DataKind,
    DayCorrection,
    EntryId,
    PlannedRoute,
    Setting,
    SprayRecord,
    VisitSummary,
)
from fieldcam.values.events import AnotherDay
from fieldcam.values.plausibility import format_setting_warning
from fieldcam.words import normalize_name, number_of

MAX_TREES = 10_000


@dataclass(frozen=True, slots=True)
class TreeFacts:
    """A tree with its measurements."""

    id: EntryId
    label: str
    bloom_clusters: float | None
    """The tree's own bloom count, or else the block's."""
    girth_mm: float | None = None
    """The tree's own trunk girth, or else the block's."""


@dataclass(frozen=True, slots=True)
class SetUpState:
    """A snapshot of the setup. Without a block, the fields after `blocks` are empty."""

    simulated: bool
    free_bytes: int
    day: date
    operator: str | None
    operators: tuple[str, ...]
    block: BlockSummary | None
    blocks: tuple[str, ...]
    trees: tuple[TreeFacts, ...] = ()
    numbers: tuple[tuple[Setting, float], ...] = ()
    """The block-wide settings."""
    sprays: tuple[SprayRecord, ...] = ()
    visits: tuple[VisitSummary, ...] = ()
    """The visits in date order."""
    corrections: Mapping[EntryId, DayCorrection] = field(default_factory=dict)
    """The date corrections by visit."""
    planned: bool = False
    """Whether the route was imported rather than learned by walking."""

    def number(self, name: Setting) -> float | None:
        """Return a block-wide setting, or None if it is not set."""
        return dict(self.numbers).get(name)


class SetUp:
    """The editable setup of a walk, for use by one thread at a time."""

    def __init__(self, store: Store, today: Callable[[], date] | None = None) -> None:
        self._store = store
        self._begun = last_turn(store.database)
        """Rows written before this logical time cannot be undone here."""
        self.today = today or (lambda: day_of(now()))
        self.operator: str | None = None
        self.block: EntryId | None = None
        self.visit: EntryId | None = None
        """The current visit, or None until one is opened in this block."""
        self._opened_on = self.today()
        """The date on which the visit was opened or last confirmed."""

    def resume(self) -> None:
        """Restore the last operator and block, and open today's visit if the date is plausible.

        Without an unfinished walk, the newest block is chosen, such as one just imported.
        """
        name = last_operator(self._store.database, self._store.identity.device)
        if name is not None:
            self._store.sign_in(name)
            self.operator = name
        last = resume(self._store.database)
        newest = newest_blocks(self._store.database)
        self.block = next(iter(newest), None) if last is None else last.block
        if self.block is not None and self.doubt() is None and self.season_doubt() is None:
            # On a full disk, only a visit that already exists can be viewed.
            with suppress(StorageFull):
                self.open_visit(self.today())

    def state(self) -> SetUpState:
        """Return a snapshot of the setup."""
        database = self._store.database
        found = blocks(database)
        block = next((each for each in found if each.id == self.block), None)
        state = SetUpState(
            simulated=self._store.folder.kind is DataKind.SIMULATED,
            free_bytes=self._store.space.free_bytes,
            day=self.today(),
            operator=self.operator,
            operators=operators(database),
            block=block,
            blocks=tuple(each.name for each in found),
        )
        return state if block is None else self._with_block(state, block.id)

    def sign_in(self, name: str) -> str:
        """Make this person the current operator."""
        self._store.sign_in(name)
        self._store.append(Event(EventKind.SIGNED_IN))
        self.operator = name
        return f"{name} is signed in."

    def choose_block(self, name: str) -> str:
        """Switch to another block without opening a visit."""
        found = block_named(self._store.database, name)
        if found is None:
            raise NotNow(f"There is no block named {name}.")
        if found.id != self.block:
            self.block, self.visit = found.id, None
        return f"Block {name}."

    def new_block(self, name: str, orchard: str = "", variety: str = "", season: int = 0) -> str:
        """Create a block and switch to it."""
        check_new_block(name, [each.name for each in blocks(self._store.database)])
        self.block, self.visit = self._store.block(Block(name, orchard, variety, season)), None
        return f"Created block {name}."

    def correct_block(self, orchard: str, variety: str, season: int, why: str = "") -> str:
        """Correct the block's orchard, variety and season."""
        facts = BlockFacts(self._block(), orchard, variety, season)
        self._store.append(facts, why=why or None)
        return "Saved."

    def set_trees(self, count: int) -> str:
        """Add numbered trees until the block has `count` of them."""
        block = self._block()
        labels = set(trees(self._store.database, block).values())
        check_trees(count, len(labels), is_planned(self._store.database, block))
        free = (str(n) for n in range(1, 2 * count + 1) if str(n) not in labels)
        new = [Tree(block, next(free)) for _ in range(count - len(labels))]
        self._store.append(*new)
        return f"The block has {number_of(count, 'tree')}."

    def set_number(self, name: Setting, value: float | None, tree: EntryId | None = None) -> str:
        """Store a number for the block or one of its trees. None marks it as unknown.

        Raises:
            SetupConfirmationError: If the value is outside its plausible range.
        """
        write = partial(self._write_number, name, value, tree)
        if warning := format_setting_warning(name, value or None):
            raise ConfirmationRequired(warning, write)
        return write()

    def _write_number(self, name: Setting, value: float | None, tree: EntryId | None) -> str:
        self._store.append(BlockSetting(self._block(), name, value or 0.0, tree))
        if not value:
            return "The value is now unknown."
        database, block = self._store.database, self._block()
        odd = odd_trees([settings(database, block, each) for each in trees(database, block)])
        return " ".join(("Saved.", *(each.text for each in odd)))

    def walk_without_tags(self, wanted: bool) -> str:
        """Switch between untagged and tagged sampling. A block with tags must stay tagged."""
        block = self._block()
        if wanted and tree_of_tags(self._store.database, block):
            raise NotNow("This block has tags. Create another block to walk without tags.")
        self._store.append(BlockSetting(block, Setting.WITHOUT_TAGS, float(wanted)))
        return "Photograph any clusters, about 120 per walk." if wanted else "The block uses tags."

    @property
    def walked(self) -> tuple[EntryId | None, float | None]:
        """The visit and its tag size in mm. A change of either starts a new walk."""
        if self.block is None:
            return None, None
        return self.visit, tag_size_mm(self._store.database, self.block)

    def add_spray(self, day: date, product: str, rate: str) -> str:
        """Record a thinning spray."""
        self._store.append(Spray(self._block(), day, product, rate))
        return f"Recorded {product} on {day}."

    def strike_spray(self, spray: EntryId) -> str:
        """Revoke a spray that was recorded by mistake."""
        self._store.undo(spray)
        return "The spray was removed."

    def plan_route(self, route: PlannedRoute) -> str:
        """Import a planned route for the block."""
        return keep_route(self._store, self._block(), route)

    def undo(self) -> str:
        """Undo the block's last change since the app started."""
        undone = undo_last_set_up(self._store, self._block(), self._begun)
        if undone is None:
            raise NotNow("There is nothing to undo since the app started.")
        return f"Undone: {undone.named}."

    def doubt(self) -> str | None:
        """Return a warning if today's date is too early or the clock went backward."""
        if self._store.folder.kind is DataKind.SIMULATED:
            return None  # Simulated dates do not come from the clock.
        day, walked = self.today(), self._days()
        last = resume(self._store.database)
        if day in walked or last is None:
            return clock_doubt(day, () if day in walked else walked)
        return clock_doubt(day, (*walked, last.day))

    def season_doubt(self) -> str | None:
        """Return a warning if today is outside this block's season."""
        block = row_of(self._store.database, "block", self._block())
        return season_doubt(block["name"], self.today(), self._days())

    def open_visit(self, day: date) -> None:
        """Open the block's visit on this day, regardless of the clock."""
        self.visit = self._store.visit(self._block(), day)
        self._store.append(Event(EventKind.VISIT_OPENED, self.visit))
        self._opened_on = self.today()

    def another_day(self) -> AnotherDay | None:
        """Return a date change that needs confirmation before a capture, if any. Thread-safe."""
        day, visit = self.today(), self.visit
        if visit is None or day == self._opened_on:
            return None
        row = row_of(self._store.database, "current_visit", visit)
        of_visit = date.fromisoformat(row["day"])
        return None if of_visit == day else AnotherDay(of_visit, day)

    def keep_day(self) -> str:
        """Continue the current visit although the date has changed."""
        self._opened_on = self.today()
        return "Continuing the visit."

    def correct_day(self, visit: EntryId, day: date, why: str = "") -> str:
        """Change the date of a visit and of the caliper sizes entered on it."""
        database = self._store.database
        before = date.fromisoformat(row_of(database, "current_visit", visit)["day"])
        if day == before:
            raise NotNow(f"The visit is already dated {told(day)}.")
        twice = day in self._days()
        self._store.together(self._correct_day, visit, before, day, why or None)
        said = f"Moved the visit from {told(before)} to {told(day)}."
        return f"{said} That day now has two visits, which count as one." if twice else said

    def _correct_day(self, visit: EntryId, before: date, day: date, why: str | None) -> None:
        typed = typed_sizes(self._store.database, visit, before)
        rows = [replace(size, day=day) for size in typed.values()]
        self._store.append(VisitDay(visit, day), *rows, *map(Undo, typed), why=why)

    def _days(self) -> tuple[date, ...]:
        return tuple(visit.day for visit in visits(self._store.database, self._block()))

    def _block(self) -> EntryId:
        if self.block is None:
            raise NotNow("Choose or create a block first.")
        return self.block

    def _with_block(self, state: SetUpState, block: EntryId) -> SetUpState:
        database = self._store.database
        found = []
        for tree, label in trees(database, block).items():
            known = settings(database, block, tree)
            bloom = known.get(Setting.BLOOM_CLUSTERS_PER_TREE)
            found.append(TreeFacts(tree, label, bloom, known.get(Setting.TRUNK_GIRTH_MM)))
        return replace(
            state,
            trees=tuple(found),
            numbers=tuple(settings(database, block).items()),
            sprays=sprays(database, block),
            visits=visits(database, block),
            corrections=day_corrections(database, block),
            planned=is_planned(database, block),
        )


def check_new_block(name: str, known: Sequence[str]) -> None:
    """Raise CommandRefusedError if a block with this name exists."""
    if normalize_name(name) in known:
        raise NotNow(f"Block {name} already exists. Choose it from the list.")


def check_trees(count: int, known: int, has_route: bool) -> None:
    """Raise CommandRefusedError if a block with `known` trees cannot have `count` trees."""
    if has_route and count != known:
        raise NotNow(
            f"The route defines this block's {number_of(known, 'tree')}."
            " To change them, edit the route file and import it again."
        )
    if count < known:
        raise NotNow(f"The block already has {number_of(known, 'tree')}.")
    if count > MAX_TREES:
        raise NotNow(f"A block can have at most {MAX_TREES} trees.")
