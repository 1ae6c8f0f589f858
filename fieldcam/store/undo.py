"""Undoing the operator's latest command, including all rows written with it.

On the Walk screen any command can be undone. On a cluster's screens, only commands about its
fruitlets can.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from sqlite_utils import Database

from fieldcam.store.connection import fetch_rows
from fieldcam.store.queries.captures import get_row
from fieldcam.store.rows.annotations import Decision, FruitletMark, Undo
from fieldcam.store.rows.base import EntryReason, Row, select_block_members
from fieldcam.store.rows.fruit import (
    CaliperAbsence,
    CaliperIdentity,
    CaliperSize,
    ManualFruitlet,
    ManualMatch,
    MissingFruitlet,
)
from fieldcam.store.rows.registry import ANNOTATION_KINDS, KIND_BY_TABLE, SETUP_KINDS
from fieldcam.store.store import Store
from fieldcam.types import Action, EntryId, MarkKind

FRUIT_KINDS = (
    *(ManualMatch, MissingFruitlet, ManualFruitlet, FruitletMark),
    *(CaliperSize, CaliperAbsence, CaliperIdentity),
)
"""The annotations made on the Cluster and Photo screens."""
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
    logical_time: int
    reason: str | None


@dataclass(frozen=True, slots=True)
class Undone:
    """A description of an undone command."""

    label: str
    """The name shown to the operator."""
    tag_id: int | None = None
    """The cluster that the command applied to."""


def undo_last(store: Store, visit: EntryId, tag_id: int | None = None) -> Undone | None:
    """Undo the latest step since the visit began, or return None if there is none.

    A step is an annotation, or a photo of the open scan of `tag_id`. Such a photo is rejected, and
    never deleted. A scan that finished by itself is undone together with the step that did it.
    """
    database, device = store.database, store.identity.device
    last = find_last_undoable(database, device, visit)
    photo = _find_open_photo(store, visit, tag_id, last)
    if photo is None and last is not None and last.reason == EntryReason.SCAN_DONE:
        _undo(store, last)
        tag_id, last = _get_tag(database, last), find_last_undoable(database, device, visit)
        photo = _find_open_photo(store, visit, tag_id, last)
    if photo is None:
        return _undo(store, last)
    learned = map(Undo, _list_learned_clusters(database, photo))
    store.append(Decision(photo, Action.RETAKE), *learned, why=EntryReason.PHOTO_UNDONE)
    return Undone("the photo", tag_id)


def _list_learned_clusters(database: Database, capture: EntryId) -> list[EntryId]:
    """Return the row with which a capture's result added its tag to the route, if there is one."""
    sql = f"SELECT id {_SAME_MOMENT} WHERE kind = 'cluster'"
    results = fetch_rows(database, "SELECT id FROM result WHERE capture = ?", capture)
    return [row["id"] for result in results for row in fetch_rows(database, sql, result["id"])]


def _find_open_photo(
    store: Store, visit: EntryId, tag_id: int | None, after: Undoable | None
) -> EntryId | None:
    """Return this device's last undecided photo of a cluster, if it is newer than `after`."""
    sql = (
        "SELECT id FROM current_capture JOIN entry USING (id) WHERE visit = ? AND tag_id IS ?"
        " AND action IS NULL AND device = ? AND entry.logical_time > ?"
        " ORDER BY entry.logical_time DESC LIMIT 1"
    )
    since = after.logical_time if after else 0
    found = fetch_rows(store.database, sql, visit, tag_id, store.identity.device, since)
    return found[0]["id"] if found else None


def undo_for_cluster(store: Store, visit: EntryId, tag_id: int) -> Undone | None:
    """Undo a cluster's latest annotation of `FRUIT_KINDS`, or return None if there is none.

    Decisions made on the walk are ignored.
    """
    candidates = _list_undoable(store.database, store.identity.device, visit, FRUIT_KINDS)
    fruit = (
        annotation
        for annotation in candidates
        if annotation.kind is not FruitletMark or _is_fruit_mark(store, annotation)
    )
    last = next(
        (annotation for annotation in fruit if _get_tag(store.database, annotation) == tag_id), None
    )
    return _undo(store, last)


def undo_last_setup(store: Store, block: EntryId, since: int) -> Undone | None:
    """Undo the latest change to a block's setup after the logical time `since`."""
    candidates = (
        f"SELECT id, {subject.block} AS block FROM {kind.table} AS item"
        for kind, subject in SETUP_KINDS.items()
    )
    sql = (
        f"SELECT id FROM active_entry JOIN ({' UNION ALL '.join(candidates)}) AS item USING (id)"
        f" WHERE item.block IN {select_block_members('?')} AND device = ? AND logical_time > ?"
        " ORDER BY logical_time DESC LIMIT 1"
    )
    found = fetch_rows(store.database, sql, block, store.identity.device, since)
    return Undone(revoke_command(store, found[0]["id"])) if found else None


def find_last_undoable(database: Database, device: EntryId, visit: EntryId) -> Undoable | None:
    """Return the annotation that the undo key would revoke on the Walk screen."""
    return next(iter(_list_undoable(database, device, visit, tuple(ANNOTATION_KINDS))), None)


def _undo(store: Store, annotation: Undoable | None) -> Undone | None:
    """Revoke the command that wrote an annotation and describe it; None if there is none."""
    if annotation is None:
        return None
    named = revoke_command(store, annotation.id)
    return Undone(named, _get_tag(store.database, annotation))


def _list_undoable(
    database: Database, device: EntryId, visit: EntryId, kinds: Sequence[type[Row]]
) -> tuple[Undoable, ...]:
    """Return this device's active annotations of these kinds since the visit, newest first."""
    placeholders = ", ".join("?" * len(kinds))
    sql = (
        "SELECT id, kind, logical_time, reason FROM active_entry"
        f" WHERE device = ? AND kind IN ({placeholders})"
        " AND logical_time > (SELECT logical_time FROM entry WHERE id = ?) ORDER BY"
        " logical_time DESC"
    )
    found = fetch_rows(database, sql, device, *(kind.table for kind in kinds), visit)
    return tuple(
        Undoable(row["id"], KIND_BY_TABLE[row["kind"]], row["logical_time"], row["reason"])
        for row in found
        if row["reason"] != EntryReason.PHOTO_UNDONE
    )


def _is_fruit_mark(store: Store, mark: Undoable) -> bool:
    """Return whether a mark is a king fruit mark or a fruitlet added by hand."""
    kind = get_row(store.database, "fruitlet_mark", mark.id)["mark"]
    return kind in (MarkKind.KING, MarkKind.ADDED_BY_HAND)


def _get_tag(database: Database, annotation: Undoable) -> int | None:
    sql = (
        f"SELECT {ANNOTATION_KINDS[annotation.kind].tag} AS tag_id FROM {annotation.kind.table} AS"
        " item WHERE id = ?"
    )
    tag_id: int | None = fetch_rows(database, sql, annotation.id)[0]["tag_id"]
    return tag_id


def revoke_command(store: Store, entry: EntryId) -> str:
    """Undo all rows written by the same command as `entry`, and return the command's label.

    Rows that the command had itself revoked become active again.
    """
    sql = (
        f"SELECT written.id, written.kind, undo.target {_SAME_MOMENT} LEFT JOIN undo USING (id)"
        " ORDER BY written.seq"
    )
    command_rows = fetch_rows(store.database, sql, entry)
    named = {
        row["id"]: name for row in command_rows if (name := KIND_BY_TABLE[row["kind"]].undo_label)
    }
    revoked = (row["target"] for row in command_rows if row["target"])
    store.append(*map(Undo, named), *(Undo(each, undone=False) for each in revoked))
    return " and ".join(dict.fromkeys(named.values()))
