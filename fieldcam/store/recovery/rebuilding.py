"""Rows made again from the facts beside the images, under the ids that they had."""

from collections.abc import Iterable
from dataclasses import replace

from fieldcam.store.connection import fetch_rows
from fieldcam.store.elsewhere import read_offloaded_images
from fieldcam.store.facts import Sidecar
from fieldcam.store.queries.blocks import SAME_BLOCK
from fieldcam.store.queries.imports import has_cluster
from fieldcam.store.rows.orchard import Block, Cluster
from fieldcam.store.rows.row import Draft, EntryReason, Row, new_id
from fieldcam.store.rows.walk import (
    Capture,
    CapturePosition,
    Event,
    EventKind,
    ObjectFile,
    ObjectRole,
    Visit,
)
from fieldcam.store.store import Store
from fieldcam.values import EntryId


def rebuild_captures(store: Store, found: Iterable[Sidecar]) -> tuple[EntryId, ...]:
    """Create the missing capture rows from sidecars, keeping their original IDs.

    Both images must be present or offloaded.
    """
    rebuilt = []
    for sidecar in found:
        if not _is_known(store, "capture", sidecar.id) and _has_images(store, sidecar.capture):
            store.transact(_write_capture, store, sidecar)
            rebuilt.append(sidecar.id)
    return tuple(rebuilt)


def _write_capture(store: Store, sidecar: Sidecar) -> None:
    visit = None
    if sidecar.visit is not None and sidecar.block is not None:
        block = _restore_block(store, sidecar.visit.block, sidecar.block)
        visit = _restore_visit(store, sidecar.capture.visit, replace(sidecar.visit, block=block))
        _restore_cluster(store, block, sidecar)
    _register_calibration(store, sidecar.capture.calibration)
    known = sidecar.capture.retake_of
    retake_of = known if known is not None and _is_known(store, "capture", known) else None
    capture = replace(sidecar.capture, visit=visit, retake_of=retake_of)
    entries: list[Draft | Row] = [Draft(capture, sidecar.id, sidecar.shutter)]
    if sidecar.shutter is not None:
        event = Event(EventKind.SHUTTER, visit, sidecar.id, capture.tag_expected)
        entries.append(Draft(event, new_id(), sidecar.shutter))
    if sidecar.position is not None:
        entries.append(CapturePosition.from_position(sidecar.id, sidecar.position))
    store.append(*entries, why=EntryReason.REBUILT)


def _restore_block(store: Store, key: EntryId, block: Block) -> EntryId:
    sidecar = block.name, block.orchard, block.variety, block.season
    return _find_or_restore(
        store, key, block, f"id IN (SELECT id FROM current_block WHERE {SAME_BLOCK})", *sidecar
    )


def _restore_visit(store: Store, key: EntryId | None, visit: Visit) -> EntryId:
    where = "id IN (SELECT id FROM current_visit WHERE block = ? AND day = ?)"
    return _find_or_restore(
        store, key or new_id(), visit, where, visit.block, visit.day.isoformat()
    )


def _find_or_restore(
    store: Store, key: EntryId, row: Row, where: str, *parameters: str | int
) -> EntryId:
    """Return the row with this ID, else an equivalent row, else create it with this ID."""
    if _is_known(store, row.table, key):
        return key
    sql = f"SELECT id FROM {row.table} JOIN active_entry USING (id) WHERE {where} LIMIT 1"
    matches = fetch_rows(store.database, sql, *parameters)
    if matches:
        return str(matches[0]["id"])
    return store.append(Draft(row, key), why=EntryReason.REBUILT)[0]


def _restore_cluster(store: Store, block: EntryId, sidecar: Sidecar) -> None:
    tag_id = sidecar.capture.tag_expected
    if tag_id is not None and not has_cluster(store.database, block, tag_id):
        tree = None if sidecar.tree is None else store.ensure_tree(block, sidecar.tree)
        store.append(Cluster(block, tag_id, tree), why=EntryReason.REBUILT)


def _register_calibration(store: Store, name: str | None) -> None:
    if name is None or fetch_rows(store.database, "SELECT 1 FROM object_file WHERE file = ?", name):
        return
    path = store.objects.path(name)
    if path.exists():
        store.append(
            ObjectFile(name, path.stat().st_size, ObjectRole.CALIBRATION), why=EntryReason.REBUILT
        )


def _is_known(store: Store, table: str, key: EntryId) -> bool:
    return bool(fetch_rows(store.database, f"SELECT 1 FROM {table} WHERE id = ?", key))


def _has_images(store: Store, capture: Capture) -> bool:
    offloaded = read_offloaded_images(store.folder.path)
    names = (capture.left_file, capture.right_file)
    return all(name in offloaded or store.objects.path(name).exists() for name in names)
