"""Undoing the operator's latest command, including all rows written with it.

On the Walk screen any command can be undone. On a cluster's screens, only commands about its
fruitlets can.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from sqlite_utils import Database

from fieldcam.store.connection import rows
from fieldcam.store.queries.lookups import row_of
from fieldcam.store.rows.fruit import AssociationWord, CaliperIdentity, CaliperSize
from fieldcam.store.rows.judgements import FruitletMark, Undo
from fieldcam.store.rows.kinds import KIND_OF, SET_UP, WORDS
from fieldcam.store.rows.row import Row
from fieldcam.store.store import Store
from fieldcam.values import EntryId, MarkKind

MATCHES = (AssociationWord,)
"""The annotations made on the Two days screen."""
FRUIT = (CaliperSize, CaliperIdentity, FruitletMark)
"""The annotations made on the Cluster screen."""
_SAME_MOMENT = (
    "FROM (SELECT here.* FROM active_entry AS here JOIN entry AS last"
    " ON last.device = here.device AND last.boot = here.boot"
    " AND last.boot_ns = here.boot_ns AND last.at_utc = here.at_utc"
    " WHERE last.id = ?) AS written"
)
"""Selects the active rows of one command, which share a timestamp."""


@dataclass(frozen=True, slots=True)
class Undoable:
    """An active annotation that can be undone."""

    id: EntryId
    kind: type[Row]


@dataclass(frozen=True, slots=True)
class Undone:
    """A description of an undone command."""

    named: str
    """The name shown to the operator."""
    tag_id: int | None = None
    """The cluster that the command applied to."""


def undo_last(store: Store, visit: EntryId) -> Undone | None:
    """Undo the latest annotation since the visit began, or return None if there is none."""
    return _undone(store, last_undoable(store.database, store.identity.device, visit))


def undo_of_cluster(
    store: Store, visit: EntryId, tag_id: int, kinds: Sequence[type[Row]]
) -> Undone | None:
    """Undo the latest annotation of these kinds on one cluster, ignoring walk decisions."""
    words = _undoable(store.database, store.identity.device, visit, kinds)
    fruit = (word for word in words if word.kind is not FruitletMark or _on_fruit(store, word))
    last = next((word for word in fruit if _tag_of(store.database, word) == tag_id), None)
    return _undone(store, last)


def undo_last_set_up(store: Store, block: EntryId, since: int) -> Undone | None:
    """Undo the latest change to a block's setup after the logical time `since`."""
    words = (
        f"SELECT id, {subject.block} AS block FROM {kind.table} AS item"
        for kind, subject in SET_UP.items()
    )
    sql = (
        f"SELECT id FROM active_entry JOIN ({' UNION ALL '.join(words)}) AS item USING (id)"
        " WHERE item.block = ? AND device = ? AND logical_time > ? ORDER BY logical_time DESC"
        " LIMIT 1"
    )
    found = rows(store.database, sql, block, store.identity.device, since)
    return Undone(_take_back(store, found[0]["id"])) if found else None


def last_undoable(database: Database, device: EntryId, visit: EntryId) -> Undoable | None:
    """Return the annotation that the undo key would revoke on the Walk screen."""
    return next(iter(_undoable(database, device, visit, tuple(WORDS))), None)


def _undone(store: Store, word: Undoable | None) -> Undone | None:
    if word is None:
        return None
    named = _take_back(store, word.id)
    return Undone(named, _tag_of(store.database, word))


def _undoable(
    database: Database, device: EntryId, visit: EntryId, kinds: Sequence[type[Row]]
) -> tuple[Undoable, ...]:
    """Return this device's active annotations of these kinds since the visit, newest first."""
    places = ", ".join("?" * len(kinds))
    sql = (
        f"SELECT id, kind FROM active_entry WHERE device = ? AND kind IN ({places})"
        " AND logical_time > (SELECT logical_time FROM entry WHERE id = ?) ORDER BY"
        " logical_time DESC"
    )
    found = rows(database, sql, device, *(kind.table for kind in kinds), visit)
    return tuple(Undoable(row["id"], KIND_OF[row["kind"]]) for row in found)


def _on_fruit(store: Store, mark: Undoable) -> bool:
    kind = row_of(store.database, "fruitlet_mark", mark.id)["mark"]
    return kind in (MarkKind.KING, MarkKind.ADDED_BY_HAND)


def _tag_of(database: Database, word: Undoable) -> int | None:
    sql = f"SELECT {WORDS[word.kind].tag} AS tag_id FROM {word.kind.table} AS item WHERE id = ?"
    tag_id: int | None = rows(database, sql, word.id)[0]["tag_id"]
    return tag_id


def _take_back(store: Store, entry: EntryId) -> str:
    """Revoke all rows of an entry's command, and reactivate the rows that it had revoked."""
    sql = (
        f"SELECT written.id, written.kind, undo.target {_SAME_MOMENT} LEFT JOIN undo USING (id)"
        " ORDER BY written.seq"
    )
    together = rows(store.database, sql, entry)
    named = {row["id"]: name for row in together if (name := KIND_OF[row["kind"]].named)}
    struck_out = (row["target"] for row in together if row["target"])
    store.append(*map(Undo, named), *(Undo(each, undone=False) for each in struck_out))
    return " and ".join(dict.fromkeys(named.values()))
