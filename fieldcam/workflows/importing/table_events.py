"""The event that stores a caliper table in one block, under the names that the block has."""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import date

from msgspec.structs import replace

from fieldcam._util.text import choose_spelling
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.calipers import CaliperTable
from fieldcam.storage.journal.events import (
    TableCluster,
    TableImported,
    TableRow,
    TableSheet,
    TableTree,
)
from fieldcam.storage.journal.labels import Register, Table, qualify_label
from fieldcam.storage.journal.season import Season
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.types import Answer, EntryId, Presence, Tree

_Value = tuple[float | Answer, bool]
"""A `TableRow.value`, and whether it is only the likeliest meaning of a blank cell."""
_Sheets = dict[date, dict[str, _Value]]
"""One cluster's values, by day and by the fruitlet's name."""


def build_trees(
    head: TableImported,
    tables: Sequence[CaliperTable],
    season: StoredSeason,
    replaced: Sequence[Table],
    ensure_visit: Callable[[date], EntryId],
) -> tuple[TableTree, ...]:
    """Return the trees of a file's groups, with all of their rows.

    Args:
        head: The event, still without trees.
        tables: The groups that belong to the block.
        season: The block before the import.
        replaced: Its earlier imports of the file.
        ensure_visit: Returns the ID of the block's visit on a day.

    Raises:
        InputError: If a treatment has clusters without a tree.
    """
    read = [pair for table in tables for pair in _read_trees(head.file, table)]
    labels = Counter(tree.label for tree, _ in read)
    proposed = tuple(
        replace(tree, label=qualify_label(tree)) if labels[tree.label] > 1 and tree.label else tree
        for tree, _ in read
    )
    register = _build_register(season)
    renamable = {tree.label for table in replaced for tree in table.event.trees}
    trees = register.name_trees(replace(head, trees=proposed), renamable=renamable)
    clusters = [
        (tree.label, number, sheets)
        for tree, (_, of_tree) in zip(trees, read, strict=True)
        for number, sheets in of_tree.items()
    ]
    tags = _choose_tags(clusters, register, season, replaced)
    former = {k.tag_id: k.sheets for table in replaced for k in table.event.clusters}

    def build_sheet(tag_id: int, day: date, rows: Iterator[TableRow]) -> TableSheet:
        scan = season.get_scan(tag_id, day)
        is_check = scan.has_check_sheet
        if scan.views and not scan.is_calipered:
            is_check = season.load_state(tag_id, day).is_known
        return TableSheet(ensure_visit(day), tuple(rows), is_check)

    clusters_of: dict[str, list[TableCluster]] = {tree.label: [] for tree in trees}
    for label, number, sheets in clusters:
        tag_id = tags[label, number]
        names = dict.fromkeys(name for day in sorted(sheets) for name in sheets[day])
        _rename_fruit(register.fruit[tag_id], sheets, former.get(tag_id, ()), season)
        numbers = register.number_fruit(tag_id, names)
        built = (
            build_sheet(tag_id, day, _iter_rows(sheets[day], numbers)) for day in sorted(sheets)
        )
        clusters_of[label].append(TableCluster(number, tag_id, tuple(built)))
    return tuple(replace(tree, clusters=tuple(clusters_of[tree.label])) for tree in trees)


def respell_treatments(table: TableImported, season: Season) -> TableImported:
    """Return a table with the block's spelling of each treatment."""
    known = season.treatments
    trees = (replace(k, treatment=choose_spelling(k.treatment, known)) for k in table.trees)
    return replace(table, trees=tuple(trees))


def _rename_fruit(
    names: dict[int, str], sheets: _Sheets, former: Sequence[TableSheet], season: Season
) -> None:
    """Give the number of a name that a file no longer has to the new name with the same size."""
    current = {name for values in sheets.values() for name in values}
    for sheet in former:
        values = sheets.get(season.days.get(sheet.visit, date.min), {})
        for row in sheet.rows:
            if names.get(row.number) not in current and not isinstance(row.value, Answer):
                same = (name for name, (value, _) in values.items() if value == row.value)
                names[row.number] = next((k for k in same if k not in names.values()), row.fruit)


def _iter_rows(values: Mapping[str, _Value], numbers: Mapping[str, int]) -> Iterator[TableRow]:
    for name, (value, is_blank) in values.items():
        number = numbers[name]
        yield TableRow(number, "" if name == str(number) else name, value, is_blank)


def _read_trees(file: str, table: CaliperTable) -> Iterator[tuple[TableTree, dict[int, _Sheets]]]:
    """Yield each tree of one group, and the values of its clusters by their numbers."""
    record = table.observed
    clusters_of: dict[str, dict[int, _Sheets]] = {}
    for tag_id, sheets in _collect_sheets(table).items():
        clusters = clusters_of.setdefault(record.tree_of.get(tag_id, ""), {})
        clusters[record.get_cluster(tag_id)] = sheets
    if table.treatment and "" in clusters_of:
        raise InputError(
            f"In {file}, some clusters of {table.treatment} have no tree.",
            "A treatment is stored with its trees. Add a column named tree or replicate.",
        )
    for label, clusters in clusters_of.items():
        tree = _describe_tree(label, record.trees.get(label, Tree()))
        yield replace(tree, is_numbered=record.is_numbered), clusters


def _describe_tree(label: str, tree: Tree) -> TableTree:
    place = tree.treatment, tree.replicate, tree.plot, tree.row
    return TableTree(label, tree.name, *place, dict(tree.settings))


def _collect_sheets(table: CaliperTable) -> dict[int, _Sheets]:
    """Return the values of each of a table's clusters, with the blanks filled in."""
    observed, filled = table.observed, table.record
    worded = {(k.cluster, k.fruit, k.day) for k in table.cells if k.presence}
    sheets: dict[int, _Sheets] = {cell.cluster: {} for cell in table.cells}
    for stated, fruitlet in zip(observed.fruitlets, filled.fruitlets, strict=True):
        last_sized = max(day for day, seen in fruitlet.seen_on if seen.diameter_mm)
        for day, seen in fruitlet.seen_on:
            values = sheets[fruitlet.tag_id].setdefault(day, {})
            if seen.diameter_mm is not None:
                values[fruitlet.fruitlet] = seen.diameter_mm, False
                continue
            is_gap = day < last_sized and (stated.tag_id, stated.fruitlet, day) not in worded
            answer = Answer.FALLEN if seen.presence is Presence.FALLEN else Answer.HIDDEN
            values[fruitlet.fruitlet] = answer, is_gap or day not in stated.sightings
    for day, tags in observed.visited.items():
        for tag_id in tags:  # A cluster that never had fruit is part of the sample too.
            sheets[tag_id].setdefault(day, {"1": (Answer.FALLEN, False)})
    return sheets


def _build_register(season: StoredSeason) -> Register:
    """Return the names that a block's tables have had, and those of its route and its Setup."""
    register = Register(table.event for table in (*season.former_tables, *season.tables))
    for label in season.trees:
        row = register.trees[label].row if label in register.trees else ""
        register.trees[label] = replace(_describe_tree(label, season.get_tree(label)), row=row)
    for tag_id, tree in season.tree_of.items():
        register.add_cluster(tag_id, tree or "", season.cluster_of.get(tag_id, tag_id))
    return register


def _choose_tags(
    clusters: Sequence[tuple[str, int, _Sheets]],
    register: Register,
    season: StoredSeason,
    replaced: Sequence[Table],
) -> dict[tuple[str, int], int]:
    """Return the tag of each tree's label and cluster number.

    A known cluster keeps its tag, even if the file now names its tree differently. A new one gets
    its own number, unless that stands for another cluster.
    """
    numbers = {number for _, number, _ in clusters}
    found = {(label, number): register.find_tag(label, number) for label, number, _ in clusters}
    tags = {place: tag_id for place, tag_id in found.items() if tag_id is not None}
    used = set(tags.values())
    others = [table for table in season.tables if table not in replaced]
    held = Register(table.event for table in others).clusters
    own = Register(table.event for table in replaced).clusters
    former = {
        (cluster.number, season.days.get(sheet.visit), sizes_mm): cluster.tag_id
        for table in replaced
        for cluster in table.event.clusters
        # In format 5, another laptop's file may have the same tag for another cluster.
        if held.get(cluster.tag_id) in (None, own[cluster.tag_id])
        for sheet in cluster.sheets
        if (sizes_mm := _select_sizes(row.value for row in sheet.rows))
    }
    are_unique = len(numbers) == len(clusters)
    # The numbers of a single tree do not show whether they restart on the next one.
    are_tags = are_unique and len({label for label, _, _ in clusters}) > 1
    imported = Register(table.event for table in (*season.former_tables, *season.tables)).clusters

    # Once a table has made-up tags, its numbers are known not to be the route's tags.
    is_renumbered = any(tag_id != number for (_, number), tag_id in tags.items())

    def is_own_tag(label: str, number: int) -> bool:
        if not are_unique or number in used:
            return False
        if register.is_free(number, label, number):
            return True
        if number not in imported:
            return not is_renumbered
        scans = season.get_cluster(number).scans.values()
        is_typed = any(scan.entries and not scan.imported for scan in scans)
        has_photos = any(scan.captures for scan in scans)
        return are_tags and (has_photos or not (is_typed or number in held))

    for label, number, sheets in clusters:
        if (label, number) not in tags:
            sizes = ((day, _select_sizes(k for k, _ in sheets[day].values())) for day in sheets)
            same = (former.get((number, *of_day)) for of_day in sizes)
            tag_id = next((k for k in same if k is not None and k not in used), None)
            if tag_id is None:
                tag_id = number if is_own_tag(label, number) else register.make_up_tag(numbers)
            register.add_cluster(tag_id, label, number)
            tags[label, number] = tag_id
            used.add(tag_id)
    return tags


def _select_sizes(values: Iterator[float | Answer]) -> tuple[float, ...]:
    return tuple(sorted(value for value in values if not isinstance(value, Answer)))
