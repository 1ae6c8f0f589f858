"""The statements that a block's imported tables stand for.

A file is stored whole, as one event. The fold reads it as if its trees and its caliper sheets had
been typed at that moment. The block is therefore the union of its files and of what was typed, and
where those disagree, the later one wins. Nothing of a replaced or withdrawn file remains, except
the labels of the clusters that have also been measured in the app.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from operator import attrgetter

from msgspec.structs import replace

from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import Entry, Statements
from fieldcam.storage.journal.labels import Table
from fieldcam.storage.journal.old_formats import format5
from fieldcam.types import EntryId, SprayRecord
from fieldcam.types.stored_lists import compute_digest


def expand_tables(active: Sequence[Entry], tables: Sequence[Table]) -> Sequence[Entry]:
    """Return a block's active entries, with those that its tables stand for in their place.

    Args:
        active: The entries that were not undone, oldest first.
        tables: All of the block's tables, oldest first.
    """
    if not tables:
        return active
    active_ids = {entry.id for entry in active}
    current = [k for k in tables if k.entry.id in active_ids and not format5.is_import(k.entry)]
    # The same bytes count once, even if two computers have decoded them to different names.
    latest = {table.event.checksum or table.entry.id: table for table in current}
    current_ids = {table.entry.id for table in current}
    entries = [entry for entry in active if entry.id not in current_ids]
    for table in current:
        entries += _expand_table(table, has_rows=table in latest.values())
    entries += _keep_labels(entries, current, [k for k in tables if k.entry.id not in active_ids])
    return list(_complete_trees(sorted(entries, key=attrgetter("order"))))


def _complete_trees(entries: Iterable[Entry]) -> Iterator[Entry]:
    """Yield some entries. Where a table lacks a column about trees, what was said before stays."""
    known: dict[str, events.TreeTreated] = {}
    for entry in entries:
        is_table = isinstance(entry.command, events.TableImported) and not format5.is_import(entry)
        stated = list(entry.events)
        for index, tree in enumerate(entry.events):
            if not isinstance(tree, events.TreeTreated):
                continue
            if is_table and tree.label in known:
                tree = _complete_tree(tree, known[tree.label])
            stated[index] = known[tree.label] = tree
        yield entry if tuple(stated) == entry.events else replace(entry, events=tuple(stated))


def _complete_tree(tree: events.TreeTreated, earlier: events.TreeTreated) -> events.TreeTreated:
    return replace(
        tree,
        treatment=tree.treatment or earlier.treatment,
        replicate=tree.replicate or earlier.replicate,
        plot=tree.plot or earlier.plot,
    )


@lru_cache(maxsize=64)
def _expand_table(table: Table, has_rows: bool) -> list[Entry]:
    """Return an entry with a table's options and trees, and one for each of its sheets."""
    head = table.event
    setup: list[events.Event] = [head]
    setup += (events.SettingChanged(head.block, *setting) for setting in head.settings.items())
    sheets = []
    trees = head.trees if has_rows else ()
    for tree in trees:
        setup += _iter_labels(head.block, tree, tree.clusters)
        setup += (events.SettingChanged(head.block, *k, tree.label) for k in tree.settings.items())
        source = replace(head, trees=(), is_numbered=tree.is_numbered)
        for cluster in tree.clusters:
            for sheet in cluster.sheets:
                lines = (row.to_entry(sheet.visit, cluster.tag_id) for row in sheet.rows)
                end = events.CalipersFinished(sheet.visit, cluster.tag_id, sheet.is_check)
                # A list rests on the IDs of its entries, so an unchanged sheet keeps its list.
                key = compute_digest(tree.label, cluster.number, sheet)
                sheets.append(replace(table.entry, id=key, events=(source, *lines, end)))
    return [replace(table.entry, events=tuple(setup)), *sheets]


def _iter_labels(
    block: EntryId, tree: events.TableTree, clusters: Iterable[events.TableCluster]
) -> Iterator[events.Event]:
    if tree.label:
        yield events.TreeListed(block, tree.label)
        name = "" if tree.name == tree.label else tree.name
        if tree.treatment or tree.replicate or tree.plot or name:
            place = tree.treatment, tree.replicate
            yield events.TreeTreated(block, tree.label, *place, name, tree.plot)
    for cluster in clusters:
        if tree.label or cluster.tag_id != cluster.number:  # Otherwise, a route may know more.
            label = tree.label or None
            yield events.TagAssigned(block, cluster.tag_id, label, cluster=cluster.number)


def _keep_labels(
    entries: Sequence[Entry], current: Sequence[Table], retired: Sequence[Table]
) -> Iterator[Entry]:
    """Yield entries with the labels of the typed clusters that only a `retired` table names."""
    stated = [event for entry in entries for event in entry.events] if retired else []
    unnamed = {event.tag_id for event in stated if isinstance(event, events.ScanEvent)}
    unnamed -= {event.tag_id for event in stated if isinstance(event, events.TagAssigned)}
    unnamed -= {tag_id for table in current for tag_id in table.event.tag_ids}
    listed = {event.label for event in stated if isinstance(event, events.TreeListed)}
    for table in reversed(retired):
        labels: list[events.Event] = []
        for tree in table.event.trees:
            if kept := [cluster for cluster in tree.clusters if cluster.tag_id in unnamed]:
                described = _iter_labels(table.event.block, tree, kept)
                is_listed = tree.label in listed
                labels += (
                    k for k in described if isinstance(k, events.TagAssigned) or not is_listed
                )
                unnamed -= {cluster.tag_id for cluster in kept}
                listed.add(tree.label)
        if labels:
            yield replace(table.entry, events=tuple(labels))


def drop_overruled_blanks(statements: Statements) -> Statements:
    """Return a scan's statements without the blank cells of the fruitlets that have an entry."""
    lines = [(k, k.event) for k in statements if isinstance(k.event, events.CaliperEntry)]
    blanks = {k for k, line in lines if isinstance(line, events.Missing) and line.is_blank}
    entered = {line.number for k, line in lines if k not in blanks}
    overruled = {k for k, line in lines if k in blanks and line.number in entered}
    return tuple(k for k in statements if k not in overruled or format5.is_import(k.entry))


def find_sprayed_tags(
    active: Sequence[Entry], tables: Sequence[Table]
) -> dict[SprayRecord, frozenset[int]]:
    """Return the tags whose trees had one of a spray's treatments when the spray was entered.

    The arguments are as for `expand_tables`.
    """
    sprays = [k.command for k in active if isinstance(k.command, events.Sprayed)]
    if not any(spray.treatments for spray in sprays):
        return {}
    history: dict[Entry, Sequence[events.Event]] = {entry: entry.events for entry in active}
    for table in tables:
        block, trees = table.event.block, table.event.trees
        labels = (k for tree in trees for k in _iter_labels(block, tree, tree.clusters))
        history[table.entry] = [
            k for k in labels if not isinstance(k, events.TreeTreated) or k.treatment
        ]
    treatment_of: dict[str | None, str] = {}
    tree_of: dict[int, str | None] = {}
    sprayed = {}
    for entry in sorted(history, key=attrgetter("order")):
        for event in history[entry]:
            if isinstance(event, events.TreeTreated):
                treatment_of[event.label] = event.treatment
            elif isinstance(event, events.TagAssigned) and event.tree:
                tree_of[event.tag_id] = event.tree
            elif isinstance(event, events.Sprayed):
                tags = (
                    k for k, tree in tree_of.items() if treatment_of.get(tree) in event.treatments
                )
                spray = SprayRecord(event.day, event.product, event.rate, event.treatments)
                sprayed[spray] = frozenset(tags)
    return sprayed
