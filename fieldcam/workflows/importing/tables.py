"""Storing a caliper table as the caliper sheets of a block, and taking it back.

Each tree's events are one entry that begins with `TableImported`. A file is known by its name,
because its content grows with each visit. `season/queries/imported.py` reads the table back.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date
from itertools import count

from fieldcam._util.text import choose_spelling, format_count, normalize_name
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.calipers import CaliperTable
from fieldcam.growth.crop import TreeSettings
from fieldcam.season.commands.blocks import check_season, describe_tree
from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import Scan, Season
from fieldcam.storage.store.store import Store
from fieldcam.types import Answer, EntryId, Group, Presence, Tree, parse_fruit_number
from fieldcam.types.blocks import GROUP_SEPARATOR

FIRST_MADE_UP_TAG = 1001
"""No printed tag has such a number, so a camera never takes its cluster for another."""
MAX_LISTED_CHANGES = 10


@dataclass(frozen=True, slots=True)
class _Cell:
    """What a table says about one fruitlet on one day."""

    diameter_mm: float | None
    answer: Answer | None = None
    is_blank: bool = False

    @classmethod
    def from_entry(cls, entry: events.CaliperEntry) -> _Cell:
        if isinstance(entry, events.Missing):
            return cls(None, entry.answer, entry.is_blank)
        assert isinstance(entry, events.Calipered)
        return cls(entry.diameter_mm)

    def __str__(self) -> str:
        if self.diameter_mm is not None:
            return f"{self.diameter_mm:g} mm"
        stated = "fallen" if self.answer is Answer.FALLEN else "not measured"
        return "blank" if self.is_blank else stated


_Sheets = dict[date, dict[str, _Cell]]
"""One cluster's cells, by day and by the fruitlet's name."""


@dataclass(slots=True)
class TableImport:
    """What a table adds to one block."""

    block: str
    added: int = 0
    known: int = 0
    """The numbers of sizes that are new, and that the block had."""
    beside_photos: int = 0
    """The number of sheets that only check the camera, which measured their cluster that day."""
    changes: list[str] = field(default_factory=list)
    """Each stored value that the table contradicts, in words."""


def import_table(
    store: Store,
    file: str,
    groups: Mapping[Group, CaliperTable],
    block: str,
    common: TreeSettings,
    replaces: bool = False,
) -> list[TableImport]:
    """Store what is new in a table, in one transaction.

    Args:
        store: The open data folder.
        file: The table's file name.
        groups: Its groups. Several varieties become several blocks, such as "Trial / Gala".
        block: The name of the block.
        common: The bloom count and target to set for the whole block.
        replaces: Whether the table takes the place of its earlier import, and of any other value.

    Raises:
        InputError: If the table contradicts the block and `replaces` is false.
    """
    tables_of: dict[str, list[CaliperTable]] = {}
    for group, table in groups.items():
        _check_storable(file, table)
        trees = table.observed.trees or {"": Tree(treatment=group.treatment)}
        observed = replace(table.observed, trees=trees)
        tables_of.setdefault(table.variety, []).append(replace(table, observed=observed))

    def write(name: str, tables: Sequence[CaliperTable]) -> TableImport:
        block_id = store.ensure_block(events.BlockCreated(name))
        planner = _Planner(store, block_id, file, tables, common)
        result = planner.result
        if result.changes and not replaces:
            raise _make_change_error(file, result)
        if result.changes:
            _undo_imports(store, store.load_season(block_id), file)
            planner = _Planner(store, block_id, file, tables, common)
        check_season(store, name, {day for table in tables for day in table.observed.visits})
        for stated in planner.entries:
            store.append(*stated)
        return result

    def write_all() -> list[TableImport]:
        family = _load_family(store, block)
        names = {k: _name_block(block, k, len(tables_of) == 1, family) for k in tables_of}
        results = []
        written = set(map(_fold, names.values()))
        for name, season in family.items():
            if name not in written and _list_imports(season, file):
                change = "all its sizes, which the table now lacks or gives to another variety"
                results.append(TableImport(season.block.label, changes=[change]))
                if not replaces:
                    raise _make_change_error(file, results[-1])
                _undo_imports(store, season, file)
        return [*results, *(write(names[variety], k) for variety, k in tables_of.items())]

    return store.transact(write_all)


def _load_family(store: Store, block: str) -> dict[str, Season]:
    """Load a block and those of its varieties, by their folded names."""
    own = _fold(block)
    named = ((_fold(other.name), other.id) for other in store.load_catalog().blocks)
    return {
        name: store.load_season(key)
        for name, key in named
        if name == own or name.startswith(own + GROUP_SEPARATOR)
    }


def _name_block(block: str, variety: str, is_only: bool, family: Mapping[str, Season]) -> str:
    """Return the block for one of a table's varieties, which never shares it with another."""
    stored = {
        name: {_fold(head.variety) for _, head in _list_heads(season)} - {""}
        for name, season in family.items()
    }
    own = stored.get(_fold(block), set())
    is_first = is_only and not (variety and any(stored.values()))
    if is_first or _fold(variety) in (*own, _fold(block)):
        return block
    return GROUP_SEPARATOR.join((block, variety or "no variety"))


def _fold(name: str) -> str:
    return normalize_name(name).casefold()


def withdraw_table(store: Store, file: str, block: str | None) -> list[str]:
    """Take back all imports of a file from a block, or from any, and return those blocks' names.

    Raises:
        InputError: If there was no such import.
    """

    def undo() -> list[str]:
        names = []
        for season in list(store.iter_seasons()):
            owners = season.block.label, season.block.name.partition(GROUP_SEPARATOR)[0]
            if block in (None, *owners) and _undo_imports(store, season, file):
                names.append(season.block.label)
        return names

    if not (names := store.transact(undo)):
        where = "any block" if block is None else f"block {block}"
        raise InputError(f"{file} is not imported into {where}.", "Give it the name that it had.")
    return names


def _list_heads(season: Season) -> list[tuple[EntryId, events.TableImported]]:
    firsts = ((entry.id, entry.events[0]) for entry in season.entries if entry.events)
    return [(key, first) for key, first in firsts if isinstance(first, events.TableImported)]


def _list_imports(season: Season, file: str) -> list[EntryId]:
    return [key for key, head in _list_heads(season) if head.file == file]


def _undo_imports(store: Store, season: Season, file: str) -> bool:
    if earlier := _list_imports(season, file):
        store.append(*map(events.Undone, earlier))
    return bool(earlier)


def _check_storable(file: str, table: CaliperTable) -> None:
    if any(k.source.is_camera or k.presence is Presence.SEEN for k in table.cells):
        raise InputError(
            f"{file} has sizes from a camera, and only caliper sizes can be imported.",
            "Use `fieldcam sync` to copy a block with its photos.",
        )
    if table.observed.table.readings and table.summary:
        parts = ", ".join(part.part for part in table.summary.unread)
        raise InputError(
            f"{file} has content that was not read, and that could change its figures: {parts}.",
            "Explain it with --role, or add --ignore-unread if it does not matter.",
        )


def _make_change_error(file: str, result: TableImport) -> InputError:
    listed = result.changes[:MAX_LISTED_CHANGES]
    if unlisted := len(result.changes) - len(listed):
        listed.append(f"... and {unlisted:,} more.")
    changes = format_count(len(result.changes), "stored value")
    lines = [
        f"Nothing was imported, because {file} changes {changes} of block {result.block}:",
        *(f"  {line}" for line in listed),
        "Add --replace to use this table in place of its earlier import. If it is a further"
        " table, give the file another name.",
    ]
    return InputError("\n".join(lines))


def _collect_sheets(table: CaliperTable) -> dict[int, _Sheets]:
    """Return the cells of each of a table's clusters, with the blanks filled in."""
    observed, filled = table.observed, table.record
    worded = {(k.cluster, k.fruit, k.day) for k in table.cells if k.presence}
    sheets: dict[int, _Sheets] = {cell.cluster: {} for cell in table.cells}
    for stated, fruitlet in zip(observed.fruitlets, filled.fruitlets, strict=True):
        last_sized = max(day for day, seen in fruitlet.seen_on if seen.diameter_mm)
        for day, seen in fruitlet.seen_on:
            cell = _Cell(seen.diameter_mm)
            if seen.diameter_mm is None:
                is_gap = day < last_sized and (stated.tag_id, stated.fruitlet, day) not in worded
                answer = Answer.FALLEN if seen.presence is Presence.FALLEN else Answer.HIDDEN
                cell = _Cell(None, answer, is_gap or day not in stated.sightings)
            sheets[fruitlet.tag_id].setdefault(day, {})[fruitlet.fruitlet] = cell
    for day, tags in observed.visited.items():
        for tag_id in tags:  # A cluster that never had fruit is part of the sample too.
            sheets[tag_id].setdefault(day, {"1": _Cell(None, Answer.FALLEN)})
    return sheets


class _Planner:
    """The entries that add some tables to a block. Only new visits are written meanwhile."""

    def __init__(
        self,
        store: Store,
        block: EntryId,
        file: str,
        tables: Sequence[CaliperTable],
        common: TreeSettings,
    ) -> None:
        self._store = store
        self._season = season = store.load_season(block)
        self._block = season.block.id
        self.result = TableImport(season.block.label)
        self.entries: list[Sequence[events.Event]] = []
        self._visits = {day: visit.ids[0] for day, visit in season.visits.items()}
        self._tags = {
            (tree or "", season.cluster_of.get(tag, tag)): tag
            for tag, tree in season.tree_of.items()
        }
        self._seen: set[tuple[int, date, int]] = set()
        records = [table.observed for table in tables]
        labels = [label for record in records for label in record.trees]
        numbers = [k.get_cluster(tag) for k in records for tag in {f.tag_id for f in k.fruitlets}]
        self._labels_recur = len(set(labels)) < len(labels)
        self._numbers_recur = len(set(numbers)) < len(numbers)
        self._made_up_tags = count(max([FIRST_MADE_UP_TAG - 1, *season.tree_of, *numbers]) + 1)
        for setting, value in common.items():
            if season.get_settings().get(setting) != value:
                self.entries.append([events.SettingChanged(self._block, setting, value)])
        for table in tables:
            self._add_table(file, table)
        self._find_removed(file)

    def _add_table(self, file: str, table: CaliperTable) -> None:
        record = table.observed
        cells = record.table
        head = events.TableImported(
            self._block, file, cells.is_numbered, bool(cells.clusters), table.variety
        )
        clusters_of: dict[str, dict[int, _Sheets]] = {}
        for tag_id, sheets in _collect_sheets(table).items():
            clusters = clusters_of.setdefault(record.tree_of.get(tag_id, ""), {})
            clusters[record.get_cluster(tag_id)] = sheets
        treatment = next(iter(record.trees.values())).treatment
        if treatment and "" in clusters_of:
            raise InputError(
                f"In {file}, some clusters of {treatment} have no tree.",
                "A treatment is stored with its trees. Add a column named tree or replicate.",
            )
        for own_label, clusters in clusters_of.items():
            label, tree = self._find_tree(own_label, record.trees.get(own_label, Tree()))
            placed: list[events.Event] = []
            if label:
                is_trial = bool(tree.treatment or tree.replicate)
                placed.append(events.TreeListed(self._block, label))
                placed += describe_tree(self._block, label, tree, is_trial)
            known = self._season.get_tree(label or None)
            is_new = replace(tree, settings={**known.settings, **tree.settings}) != known
            measured: list[events.Event] = []
            for number, sheets in clusters.items():
                tag_id = self._find_tag(label, number)
                tag_tree = label or self._season.tree_of.get(tag_id)
                placed.append(events.TagAssigned(self._block, tag_id, tag_tree, cluster=number))
                is_new |= (label, number) not in self._tags and bool(label)
                measured += self._add_cluster(
                    tag_id, f"tree {label or '?'}, cluster {number}", sheets
                )
            # Each entry states its tree again, so that it outlasts the withdrawal of another file.
            if measured or is_new:
                self.entries.append([head, *placed, *measured])

    def _find_tree(self, label: str, tree: Tree) -> tuple[str, Tree]:
        """Return the block's label for one of a table's trees, and the tree as it will be."""
        if not label:
            return label, tree
        season = self._season
        tree = replace(tree, treatment=choose_spelling(tree.treatment, season.treatments))
        place = tree.name, tree.treatment, tree.replicate
        stored = {key: season.get_tree(key) for key in season.trees}
        same = (key for key, k in stored.items() if (k.name, k.treatment, k.replicate) == place)
        known = season.get_tree(label)
        parts = zip(place[1:], (known.treatment, known.replicate), strict=True)
        is_taken = self._labels_recur or any(new and old and new != old for new, old in parts)
        longer = "-".join(dict.fromkeys(filter(None, (tree.treatment, tree.replicate, tree.name))))
        label = next(same, longer if is_taken else label)
        known = season.get_tree(label)
        for setting, value in tree.settings.items():
            if (before := known.settings.get(setting, value)) != value:
                self.result.changes.append(f"tree {label}, {setting}: {before:g}, now {value:g}")
        treatment, replicate = tree.treatment or known.treatment, tree.replicate or known.replicate
        return label, replace(tree, treatment=treatment, replicate=replicate)

    def _find_tag(self, label: str, number: int) -> int:
        """Return a cluster's tag, which is its own number unless that is not unique."""
        season = self._season
        if (label, number) in self._tags:
            return self._tags[label, number]
        other = season.tree_of.get(number) if label else None
        if self._numbers_recur or (other and number in season.cluster_of):
            return next(self._made_up_tags)
        if other:
            self.result.changes.append(f"tag {number}: on tree {other}, now on tree {label}")
        return number

    def _add_cluster(self, tag_id: int, place: str, sheets: _Sheets) -> Iterator[events.Event]:
        numbers = {name: k for k, name in self._season.get_cluster(tag_id).entry_names.items()}
        names = dict.fromkeys(name for day in sorted(sheets) for name in sheets[day])
        for name in sorted(names, key=lambda name: parse_fruit_number(name) is None):
            free = (number for number in count(1) if number not in numbers.values())
            wanted = parse_fruit_number(name)
            is_free = wanted is not None and wanted not in numbers.values()
            numbers.setdefault(name, wanted if wanted and is_free else next(free))
        for day, cells in sheets.items():
            scan = self._season.get_scan(tag_id, day)
            for name, cell in cells.items():
                number = numbers[name]
                self._seen.add((tag_id, day, number))
                entry = scan.entries.get(number)
                before = None if entry is None else _Cell.from_entry(entry)
                if before == cell:
                    self.result.known += cell.diameter_mm is not None
                elif before is None or before.is_blank:
                    self.result.added += cell.diameter_mm is not None
                    yield self._make_entry(scan, number, name, cell)
                elif scan.imported or not cell.is_blank:  # A blank contradicts no entry in the app.
                    self.result.changes.append(
                        f"{day}, {place}, fruit {name}: {before}, now {cell}"
                    )
                    yield self._make_entry(scan, number, name, cell)
            if not scan.is_calipered:
                is_check = bool(scan.views) and self._season.load_state(tag_id, day).is_known
                self.result.beside_photos += is_check
                yield events.CalipersFinished(self._ensure_visit(day), tag_id, is_check)

    def _make_entry(self, scan: Scan, number: int, name: str, cell: _Cell) -> events.CaliperEntry:
        about = self._ensure_visit(scan.day), scan.tag_id
        name = "" if name == str(number) else name
        if cell.diameter_mm is not None:
            return events.Calipered(*about, number=number, name=name, diameter_mm=cell.diameter_mm)
        assert cell.answer is not None
        return events.Missing(
            *about, number=number, name=name, answer=cell.answer, is_blank=cell.is_blank
        )

    def _ensure_visit(self, day: date) -> EntryId:
        if day not in self._visits:
            started = events.VisitStarted(self._block, day, is_imported=True)
            self._visits[day] = self._store.append(started)
        return self._visits[day]

    def _find_removed(self, file: str) -> None:
        """Add a change for each cell of the file's earlier imports that it no longer has."""
        season = self._season
        earlier = set(_list_imports(season, file))
        for scan in (scan for visit in season.visits.values() for scan in visit.scans):
            for stated in scan.facts.select(events.CaliperEntry):
                cell = _Cell.from_entry(stated.event)
                number = stated.event.number
                is_gone = (scan.tag_id, scan.day, number) not in self._seen
                if is_gone and stated.entry.id in earlier and not cell.is_blank:
                    cluster = season.cluster_of.get(scan.tag_id, scan.tag_id)
                    place = f"tree {season.tree_of.get(scan.tag_id) or '?'}, cluster {cluster}"
                    fruit = f"fruit {stated.event.name or number}"
                    self.result.changes.append(f"{scan.day}, {place}, {fruit}: {cell}, now missing")
