"""What the import of a caliper table changes in a block, in numbers and in words."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from datetime import date

from fieldcam.storage.journal import events
from fieldcam.storage.journal.events import TableImported, TableRow, TableTree
from fieldcam.storage.journal.labels import Table
from fieldcam.storage.journal.season import Season
from fieldcam.types import Answer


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
    """Each value of the file's earlier import, or of the app, that the table contradicts."""
    overrides: list[str] = field(default_factory=list)
    """Each value of another file that the table contradicts. The later import counts."""
    moved_tags: list[int] = field(default_factory=list)
    """The tags of the app that the table puts on other trees."""


def compare_table(
    table: TableImported, replaced: Sequence[Table], before: Season, after: Season
) -> TableImport:
    """Compare a table with its `replaced` imports, and with the block before it was stored."""
    result = TableImport(before.block.label)
    own = {key: row for k in replaced for key, _, row in _iter_rows(k.event, before)}
    rows_by_place = {}
    for key, place, row in _iter_rows(table, after):
        rows_by_place[place] = row
        tag_id, day, number = key
        own.pop(key, None)
        scan = before.get_scan(tag_id, day)
        lines = [k for k in scan.facts.select(events.CaliperEntry) if k.event.number == number]
        stored = TableRow.from_entry(lines[-1].event) if lines else None
        is_size = not isinstance(row.value, Answer)
        if stored is None or stored.is_blank:
            result.added += is_size
        elif (stored.value, False) == (row.value, row.is_blank):
            result.known += is_size
        else:
            source = lines[-1].entry.command
            change = f"{place}: {_format_value(stored)}, now {_format_value(row)}"
            if isinstance(source, TableImported) and source.is_named(table.file):
                result.changes.append(change)
            elif row.is_blank:
                continue  # It contradicts nothing else.
            elif isinstance(source, TableImported):
                result.overrides.append(f"{change} (was from {source.file})")
            else:
                result.changes.append(change)
    # A cluster's made-up tag can change, so a row is missing only if its place is.
    for earlier in replaced:
        for key, place, row in _iter_rows(earlier.event, before):
            if key in own and not row.is_blank:
                now = _format_value(rows_by_place[place]) if place in rows_by_place else "missing"
                if now != (was := _format_value(row)):
                    result.changes.append(f"{place}: {was}, now {now}")
    if any(earlier.event.answers not in ((), table.answers) for earlier in replaced):
        result.changes.append("the answers to --blank and --skipped, now different or missing")
    own_tags = {tag_id for earlier in replaced for tag_id in earlier.event.tag_ids}
    for tree in table.trees:
        result.changes += _compare_tree(tree, before, after)
        for cluster in tree.clusters:
            was_on, is_on = (season.tree_of.get(cluster.tag_id) for season in (before, after))
            if was_on and was_on != is_on and cluster.tag_id not in own_tags:
                result.moved_tags.append(cluster.tag_id)
            for sheet in cluster.sheets:
                scan = before.get_scan(cluster.tag_id, after.days[sheet.visit])
                result.beside_photos += sheet.is_check and not scan.is_calipered
    return result


def _iter_rows(
    table: TableImported, season: Season
) -> Iterator[tuple[tuple[int, date, int], str, TableRow]]:
    """Yield the tag, day and number of each row, the same in the user's words, and the row."""
    for tree in table.trees:
        for cluster in tree.clusters:
            for sheet in cluster.sheets:
                if (day := season.days.get(sheet.visit)) is not None:
                    place = f"{day}, tree {tree.label or '?'}, cluster {cluster.number}"
                    for row in sheet.rows:
                        yield (cluster.tag_id, day, row.number), f"{place}, fruit {row.fruit}", row


def _format_value(row: TableRow) -> str:
    if not isinstance(row.value, Answer):
        return f"{row.value:g} mm"
    stated = "fallen" if row.value is Answer.FALLEN else "not measured"
    return "blank" if row.is_blank else stated


def _compare_tree(tree: TableTree, before: Season, after: Season) -> Iterator[str]:
    old, new = before.get_tree(tree.label or None), after.get_tree(tree.label or None)
    for setting, value in old.settings.items():
        if (now := new.settings.get(setting)) != value:
            stated = "missing" if now is None else f"{now:g}"
            yield f"tree {tree.label}, {setting}: {value:g}, now {stated}"
    for name in "treatment", "replicate", "plot":
        if getattr(old, name) not in ("", getattr(new, name)):
            stated = getattr(new, name) or "missing"
            yield f"tree {tree.label}, {name}: {getattr(old, name)}, now {stated}"
    for cluster in tree.clusters:
        was_on, is_on = (season.tree_of.get(cluster.tag_id) for season in (before, after))
        if was_on and was_on != is_on:
            yield f"cluster {cluster.number}: on tree {was_on}, now on tree {is_on or '?'}"
