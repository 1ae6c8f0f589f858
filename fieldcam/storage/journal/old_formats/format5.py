"""The imported tables of format 5, which were an entry for each tree with only its new sizes.

The fold uses their events as they are. This module gives them the form of today's tables, so that
a later import finds their names and can replace them.
"""

from collections.abc import Iterable

from msgspec.structs import replace

from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import Entry

FORMAT = 5


def is_import(entry: Entry) -> bool:
    """Return whether an entry is one tree of a table that was imported in format 5."""
    return entry.format == FORMAT and isinstance(entry.command, events.TableImported)


def drop_withdrawn(entries: Iterable[Entry], undos: Iterable[Entry]) -> list[Entry]:
    """Return some entries without those that were undone in format 5, which kept no labels."""
    undone = {event.parent for undo in undos if undo.format == FORMAT for event in undo.events}
    return [entry for entry in entries if entry.id not in undone]


def find_shared_tags(tables: Iterable[events.TableImported]) -> set[int]:
    """Return the tags that two laptops gave to different clusters, which format 5 allowed."""
    places: dict[int, set[tuple[str, int]]] = {}
    for tree in (tree for table in tables for tree in table.trees if tree.label):
        for cluster in tree.clusters:
            places.setdefault(cluster.tag_id, set()).add((tree.label, cluster.number))
    return {tag_id for tag_id, found in places.items() if len(found) > 1}


def read_table(entry: Entry) -> events.TableImported:
    """Return the head of such an entry, with the tree and the rows of its other events."""
    head, *stated = entry.events
    assert isinstance(head, events.TableImported)
    tree = events.TableTree("")
    numbers: dict[int, int] = {}
    rows: dict[int, dict[str, list[events.TableRow]]] = {}
    for event in stated:
        match event:
            case events.TreeListed(label=label):
                tree = events.TableTree(label, name=label)
            case events.TreeTreated(name=name, treatment=treatment, replicate=replicate):
                tree = events.TableTree(tree.label, name or tree.label, treatment, replicate)
            case events.SettingChanged(name=setting, value=float(value)):
                tree = replace(tree, settings=tree.settings | {setting: value})
            case events.TagAssigned(tag_id=tag_id, cluster=int(number)):
                numbers[tag_id] = number
            case events.CaliperEntry(tag_id=tag_id, visit=visit):
                sheet = rows.setdefault(tag_id, {}).setdefault(visit, [])
                sheet.append(events.TableRow.from_entry(event))
    clusters = []
    for tag_id, number in numbers.items():
        sheets = (events.TableSheet(visit, tuple(k)) for visit, k in rows.get(tag_id, {}).items())
        clusters.append(events.TableCluster(number, tag_id, tuple(sheets)))
    return replace(head, trees=(replace(tree, clusters=tuple(clusters)),))
