"""Which tree, cluster and fruitlet the labels of an imported table stand for.

A cluster is its tree and its number. Events refer to it by a tag, which an import makes up if the
number is not unique. Two laptops can therefore give one tag to two clusters, or two tags to one.
`unify_names` gives each cluster one tag, and translates every entry from the names that its author
knew. The same holds for the label of a tree, and for the number of a fruitlet such as "king".

A tag that a route or a photo puts on a tree hangs in the orchard, so it is never renamed. A table
that was imported without knowing of that tag gives way to it.
"""

from collections.abc import Collection, Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import count

from msgspec.structs import replace

from fieldcam._util.text import fold_name
from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import Entry, Statement
from fieldcam.storage.journal.events import TableCluster, TableImported, TableTree
from fieldcam.storage.journal.old_formats import format5
from fieldcam.types import EntryId, Tree, parse_fruit_number
from fieldcam.types.blocks import fold_replicate

FIRST_MADE_UP_TAG = 1001
"""No printed tag has such a number, so a camera never takes its cluster for another."""

Table = Statement[TableImported]


class Register:
    """The names that some tables have given out. A withdrawn table's are never given out again."""

    def __init__(self, tables: Iterable[TableImported] = ()) -> None:
        self.trees: dict[str, TableTree] = {}
        """What was last said about each tree, by its label."""
        self.clusters: dict[int, tuple[str, int]] = {}
        """The tree's label and the number of each tag."""
        self._tags: dict[tuple[str, int], int] = {}
        self.fruit: dict[int, dict[int, str]] = {}
        """The name of each fruitlet, by its tag and its number."""
        self._copies: dict[str, TableImported] = {}
        self._highest_tag = FIRST_MADE_UP_TAG - 1
        for table in tables:
            self.add_table(table)

    def add_table(self, table: TableImported) -> None:
        """Record the names in a table."""
        if table.checksum:
            self._copies[table.checksum] = table
        for tree in table.trees:
            if tree.label:
                self.trees[tree.label] = tree
            for cluster in tree.clusters:
                self.add_cluster(cluster.tag_id, tree.label, cluster.number)
                rows = (row for sheet in cluster.sheets for row in sheet.rows)
                self.fruit[cluster.tag_id] |= {row.number: row.fruit for row in rows}

    def add_cluster(self, tag_id: int, label: str, number: int) -> None:
        """Record the tag of a cluster. A table without trees leaves a known tree as it is."""
        if not label and tag_id in self.clusters:
            return
        self.clusters[tag_id] = label, number
        self._tags[label, number] = tag_id
        self.fruit.setdefault(tag_id, {})
        self._highest_tag = max(self._highest_tag, tag_id)

    def name_trees(
        self, table: TableImported, others: Collection[str] = (), renamable: Container[str] = ()
    ) -> list[TableTree]:
        """Return a table's trees, each under the label of the same tree or else under a free one.

        Args:
            table: Its trees have the labels that they should get if they are new.
            others: The labels of some trees that none of them can be.
            renamable: The labels of the trees that may have got another treatment or replicate.
        """
        if (copy := self._copies.get(table.checksum)) and len(copy.trees) == len(table.trees):
            # Another computer may have decoded the same bytes to other names.
            pairs = zip(table.trees, copy.trees, strict=True)
            return [replace(tree, label=same.label) for tree, same in pairs]
        namesakes: dict[str, list[TableTree]] = {}
        for known in self.trees.values():
            for name in _list_names(known):
                namesakes.setdefault(name, []).append(known)
        taken = {*others}
        labels: dict[int, str] = {}
        for is_same in (
            lambda tree, known: _get_place(tree) == _get_place(known),
            _may_be_same,
            lambda tree, known: known.label in renamable and not _is_in_other_row(tree, known),
        ):
            matches = {
                index: {
                    known.label
                    for name in _list_names(tree)
                    for known in namesakes.get(name, ())
                    if known.label not in taken and is_same(tree, known)
                }
                for index, tree in enumerate(table.trees)
                if index not in labels
            }
            claimed = [label for found in matches.values() for label in found]
            for index, found in matches.items():
                if len(found) == 1 and claimed.count(label := min(found)) == 1:
                    labels[index] = label
                    taken.add(label)
        taken.update(self.trees)
        trees = []
        for index, tree in enumerate(table.trees):
            rivals = namesakes.get(fold_name(tree.name), ())
            if any(_is_in_other_row(tree, known) for known in rivals):
                tree = replace(tree, name=_name_with_row(tree))
            label = labels.get(index) or (tree.label and _choose_free_label(tree, taken))
            taken.add(label)
            trees.append(replace(tree, label=label))
        return trees

    def find_tag(self, label: str, number: int) -> int | None:
        """Return the tag of a tree's cluster, or None if it has none."""
        tag_id = self._tags.get((label, number))
        return tag_id if tag_id is not None and self.clusters[tag_id] == (label, number) else None

    def is_free(self, tag_id: int, label: str, number: int) -> bool:
        """Return whether a tag is unused, or is this cluster's without the name of its tree."""
        other_label, other_number = self.clusters.get(tag_id, ("", number))
        return other_number == number and not (label and other_label)

    def make_up_tag(self, avoided: Container[int] = ()) -> int:
        """Return a tag that no cluster has had."""
        return next(tag_id for tag_id in count(self._highest_tag + 1) if tag_id not in avoided)

    def number_fruit(self, tag_id: int, names: Collection[str]) -> dict[str, int]:
        """Return the number of each of a cluster's fruit names, which a number keeps if it can."""
        numbers = {name: number for number, name in self.fruit.get(tag_id, {}).items()}
        respelled = {fold_name(name): k for name, k in numbers.items() if name not in names}
        for name in sorted(names, key=lambda name: parse_fruit_number(name) is None):
            if name not in numbers and fold_name(name) in respelled:
                numbers[name] = respelled.pop(fold_name(name))
            elif name not in numbers:
                free = (number for number in count(1) if number not in numbers.values())
                wanted = parse_fruit_number(name)
                numbers[name] = wanted if wanted and wanted not in numbers.values() else next(free)
        return numbers


def _name_with_row(tree: TableTree) -> str:
    prefix = f"{tree.row}-" if tree.row else ""
    return prefix + tree.name.removeprefix(prefix)


def _list_names(tree: TableTree) -> set[str]:
    """Return a tree's name with and without its row, since only some files need the row."""
    return {_fold_bare_name(tree), fold_name(_name_with_row(tree))} - {""}


def _fold_bare_name(tree: Tree | TableTree) -> str:
    return fold_name(tree.name.removeprefix(f"{tree.row}-"))


def identify_tree(tree: Tree | TableTree) -> tuple[str, ...]:
    """Return a key of a tree's name and of all that may tell it from its namesakes."""
    return _fold_bare_name(tree), *_get_place(tree)


def qualify_label(tree: TableTree) -> str:
    """Return a label that tells a tree from its namesakes in other treatments and replicates."""
    return "-".join(dict.fromkeys(filter(None, (tree.treatment, tree.replicate, tree.name))))


def _get_place(tree: Tree | TableTree) -> tuple[str, ...]:
    return *map(fold_name, (tree.row, tree.plot, tree.treatment)), fold_replicate(tree.replicate)


def _may_be_same(tree: TableTree, other: TableTree) -> bool:
    parts = zip(_get_place(tree), _get_place(other), strict=True)
    return all(ours == theirs or not (ours and theirs) for ours, theirs in parts)


def _is_in_other_row(tree: TableTree, other: TableTree) -> bool:
    return bool(tree.row and other.row) and fold_name(tree.row) != fold_name(other.row)


def _choose_free_label(tree: TableTree, taken: Container[str]) -> str:
    if tree.label not in taken:
        return tree.label
    longer = qualify_label(tree)
    numbered = (f"{longer} ({number})" for number in count(2))
    return longer if longer not in taken else next(k for k in numbered if k not in taken)


@dataclass(slots=True)
class _Translation:
    """The unified name for each name that an entry's author knew from a table."""

    labels: dict[str, str] = field(default_factory=dict)
    tags: dict[int, int] = field(default_factory=dict)
    numbers: dict[tuple[int, int], int] = field(default_factory=dict)
    """By the author's tag and number."""

    def add(self, known: TableImported, unified: TableImported) -> None:
        """Add the names in one table, as the author knew it and as it is now."""
        for old_tree, new_tree in zip(known.trees, unified.trees, strict=True):
            self.labels[old_tree.label] = new_tree.label
            for old, new in zip(old_tree.clusters, new_tree.clusters, strict=True):
                self.tags[old.tag_id] = new.tag_id
                for old_sheet, new_sheet in zip(old.sheets, new.sheets, strict=True):
                    for old_row, new_row in zip(old_sheet.rows, new_sheet.rows, strict=True):
                        self.numbers[old.tag_id, old_row.number] = new_row.number

    def apply(self, event: events.Event) -> events.Event:
        """Return an event with the unified names. A photo keeps the tag that is printed in it."""
        changes: dict[str, object] = {}
        if isinstance(event, events.ListStored | events.DateConfirmed):
            return event
        if isinstance(event, events.CaliperEntry):
            changes["number"] = self.numbers.get((event.tag_id, event.number), event.number)
        if isinstance(event, events.RoutePlanned):
            changes["tag_ids"] = tuple(self.tags.get(tag_id, tag_id) for tag_id in event.tag_ids)
        has_tag = isinstance(event, events.ScanEvent | events.Moved | events.TagAssigned)
        if has_tag and (tag_id := getattr(event, "tag_id", None)) in self.tags:
            changes["tag_id"] = self.tags[tag_id]
        for name in "label", "successor", "tree":
            if (label := getattr(event, name, None)) in self.labels:
                changes[name] = self.labels[label]
        changes = {name: value for name, value in changes.items() if value != getattr(event, name)}
        return replace(event, **changes) if changes else event


def unify_names(
    active: Sequence[Entry], entries: Collection[Entry], merges: Sequence[Entry]
) -> tuple[Sequence[Entry], Sequence[Table]]:
    """Give each tree, cluster and fruitlet of a block's tables one name.

    Args:
        active: The block's entries that were not undone.
        entries: Those and the undone ones.
        merges: The entries in which a person merged its parts.

    Returns:
        The `active` entries, and all of the block's tables, oldest first, with the unified names.
    """
    imports = {entry.id: entry for entry in entries if isinstance(entry.command, TableImported)}
    history = _History(tuple(sorted(imports.values(), key=_get_rank)), tuple(merges))
    placements = _select_placements(entries) if imports else ()
    # Most blocks' tables knew of every tag, and their cached names then outlast each new one.
    if any(history.are_apart(table, other) for table in history.imports for other in placements):
        history = _History(history.imports, history.merges, placements)
    tables = _unify_tables(history)
    if any(tables[entry.id].event is not _read_table(entry).event for entry in history.imports):
        active = [_translate_entry(entry, history) for entry in active]
    return active, sorted(tables.values(), key=lambda table: table.entry.order)


@dataclass(frozen=True, slots=True)
class _History:
    """Some of the entries that decide a block's names."""

    imports: tuple[Entry, ...]
    merges: tuple[Entry, ...]
    placements: tuple[Entry, ...] = ()
    """As from `_select_placements`."""

    def has_known(self, entry: Entry, other: Entry) -> bool:
        """Return whether an entry's author knew another. Before a merge, it knew only its block."""
        is_in_block = other.block == entry.block or all(map(entry.has_seen, self.merges))
        return is_in_block and entry.has_seen(other)

    def are_apart(self, entry: Entry, other: Entry) -> bool:
        """Return whether neither entry's author knew the other entry."""
        return not (self.has_known(entry, other) or self.has_known(other, entry))

    def as_seen_by(self, entry: Entry) -> _History:
        """Return what an entry's author knew."""
        return _History(
            tuple(other for other in self.imports if self.has_known(entry, other)),
            tuple(filter(entry.has_seen, self.merges)),
            tuple(other for other in self.placements if self.has_known(entry, other)),
        )


def _select_placements(entries: Iterable[Entry]) -> tuple[Entry, ...]:
    """Return the entries that assign tags, and each device's first photo of a tag, oldest first."""
    placements: dict[object, Entry] = {}
    for entry in sorted(entries, key=lambda entry: entry.order):
        if isinstance(photo := entry.command, events.Captured):
            placements.setdefault((entry.device, entry.block, photo.tag_expected), entry)
        elif not isinstance(entry.command, TableImported) and any(_iter_tags(entry)):
            placements[entry.id] = entry
    return tuple(placements.values())


def _iter_tags(entry: Entry) -> Iterator[tuple[int, str]]:
    """Yield each tag that an entry assigns or photographs, with its tree's label or else ""."""
    for event in entry.events:
        if isinstance(event, events.TagAssigned):
            yield event.tag_id, event.tree or ""
        elif isinstance(event, events.Captured) and event.tag_expected is not None:
            yield event.tag_expected, event.tree or ""


def _find_unseen_tags(table: Entry, history: _History) -> dict[int, str]:
    """Return the tree of each tag that another crew placed without knowing of a table.

    A tag is left out if the table's own crew has placed or photographed it too. Two trees for such
    a tag are a conflict, which only a person can settle.
    """
    tree_of: dict[int, str] = {}
    own: set[int] = set()
    for entry in history.placements:
        is_photo = isinstance(entry.command, events.Captured)
        tags = dict(_iter_tags(entry))
        if history.are_apart(table, entry):
            known = (other for other in history.imports if history.has_known(entry, other))
            imported = {tag_id for other in known for tag_id in _read_table(other).event.tag_ids}
            for tag_id in tags.keys() - imported:
                if not (is_photo and tree_of.get(tag_id)):
                    tree_of[tag_id] = tags[tag_id]
        elif history.has_known(table, entry):
            own.update(tags)
        elif is_photo:
            # Once the other crew's tag has arrived, a photo of it is of that crew's cluster.
            known = (other for other in history.placements if history.has_known(entry, other))
            own.update(tags.keys() - {k for other in known for k, _ in _iter_tags(other)})
    return {tag_id: label for tag_id, label in tree_of.items() if label and tag_id not in own}


def _find_unseen_trees(table: Entry, history: _History) -> dict[str, TableTree]:
    """Return the trees of a trial that only another crew's route has, by their labels."""
    trees = {
        event.label: TableTree(
            event.label, event.name or event.label, event.treatment, event.replicate, event.plot
        )
        for entry in history.placements
        if history.are_apart(table, entry)
        for event in entry.events
        if isinstance(event, events.TreeTreated)
    }
    own = {k for entry in history.as_seen_by(table).placements for _, k in _iter_tags(entry)}
    return {label: tree for label, tree in trees.items() if label not in own}


def _get_rank(entry: Entry) -> tuple[bool, object]:
    """Sort the imports of format 5 first, because they keep the names that they were shown with."""
    return not format5.is_import(entry), entry.order


@lru_cache(maxsize=4096)
def _read_table(entry: Entry) -> Table:
    assert isinstance(entry.command, TableImported)
    return Statement(
        format5.read_table(entry) if format5.is_import(entry) else entry.command, entry
    )


@lru_cache(maxsize=256)
def _unify_tables(history: _History) -> Mapping[EntryId, Table]:
    """Return the table of each import with the unified names."""
    register = Register()
    tables: dict[EntryId, Table] = {}
    shared = format5.find_shared_tags(
        _read_table(entry).event for entry in history.imports if format5.is_import(entry)
    )
    for index, entry in enumerate(history.imports):
        table = _read_table(entry)
        if not format5.is_import(entry):
            seen = history.as_seen_by(entry)
            if seen.imports != history.imports[:index] or seen.placements != history.placements:
                register.trees = _find_unseen_trees(entry, history) | register.trees
                known, unseen = _translate(seen, tables), _find_unseen_tags(entry, history)
                renamed = _rename_table(table.event, known, register, shared, unseen)
                table = table if renamed == table.event else Statement(renamed, entry)
        register.add_table(table.event)
        tables[entry.id] = table
    return tables


def _translate(seen: _History, tables: Mapping[EntryId, Table]) -> _Translation:
    translation = _Translation()
    for key, known in _unify_tables(seen).items():
        translation.add(known.event, tables[key].event)
    return translation


@lru_cache(maxsize=256)
def _get_translation(seen: _History, history: _History) -> _Translation:
    return _translate(seen, _unify_tables(history))


@lru_cache(maxsize=16384)
def _translate_entry(entry: Entry, history: _History) -> Entry:
    translation = _get_translation(history.as_seen_by(entry), history)
    translated = tuple(map(translation.apply, entry.events))
    is_same = all(new is old for new, old in zip(translated, entry.events, strict=True))
    return entry if is_same else replace(entry, events=translated)


def _rename_table(
    table: TableImported,
    known: _Translation,
    register: Register,
    shared: Container[int],
    unseen: Mapping[int, str],
) -> TableImported:
    """Translate the names that a table's author knew, and look up the others by their labels.

    A `shared` tag stands for several clusters, so it is looked up too. `unseen` is as from
    `_find_unseen_tags`.
    """
    is_new = [tree.label not in known.labels for tree in table.trees]
    new_trees = tuple(tree for tree, new in zip(table.trees, is_new, strict=True) if new)
    named = iter(register.name_trees(replace(table, trees=new_trees), known.labels.values()))
    avoided = {*table.tag_ids, *unseen}

    def choose_tag(cluster: TableCluster, label: str) -> int:
        number = cluster.number
        tag_id = number if unseen.get(number) == label else cluster.tag_id
        is_elsewhere = label and unseen.get(tag_id, label) != label
        is_free = register.is_free(tag_id, label, number) and not is_elsewhere
        return tag_id if is_free else register.make_up_tag(avoided)

    def rename_cluster(cluster: TableCluster, label: str) -> TableCluster:
        tag_id = known.tags.get(cluster.tag_id)
        if tag_id is None or tag_id in shared:
            tag_id = register.find_tag(label, cluster.number)
        if tag_id is None:
            tag_id = choose_tag(cluster, label)
        register.add_cluster(tag_id, label, cluster.number)
        rows = [row for sheet in cluster.sheets for row in sheet.rows]
        for row in rows:  # The table may have given a known fruitlet another name.
            if number := known.numbers.get((cluster.tag_id, row.number)):
                register.fruit[tag_id][number] = row.fruit
        numbers = register.number_fruit(tag_id, dict.fromkeys(row.fruit for row in rows))
        sheets = (
            replace(sheet, rows=tuple(row.with_number(numbers[row.fruit]) for row in sheet.rows))
            for sheet in cluster.sheets
        )
        return TableCluster(cluster.number, tag_id, tuple(sheets))

    trees = []
    for tree, new in zip(table.trees, is_new, strict=True):
        tree = next(named) if new else replace(tree, label=known.labels[tree.label])
        clusters = tuple(rename_cluster(cluster, tree.label) for cluster in tree.clusters)
        trees.append(replace(tree, clusters=clusters))
    return replace(table, trees=tuple(trees))


@lru_cache(maxsize=16)
def list_fruit_names(tables: tuple[Table, ...]) -> Mapping[int, Mapping[int, str]]:
    """Return the name that some tables last gave to each fruitlet, by its tag and its number."""
    return Register(table.event for table in tables).fruit
