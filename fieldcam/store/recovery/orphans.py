"""Adoption of orphaned files, which a crash between writing images and their row leaves.

Orphans are never deleted. Captures are rebuilt from sidecars where possible. Otherwise two
consecutive files of equal size form a pair, because the right image is written directly after the
left one.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from datetime import datetime
from pathlib import Path
from typing import Any

from fieldcam._util.atomic import TEMP_FILE_GLOB
from fieldcam.store.captures import Sidecar
from fieldcam.store.connection import fetch_rows
from fieldcam.store.folder import CALIBRATION_SUFFIX, SIDECAR_SUFFIX, read_offloaded_images
from fieldcam.store.journal import STAGING_FOLDER
from fieldcam.store.queries.blocks import SAME_BLOCK
from fieldcam.store.queries.captures import has_cluster
from fieldcam.store.rows.base import Draft, EntryReason, Row, new_id
from fieldcam.store.rows.orchard import Block, Cluster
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
from fieldcam.types import DataKind, EntryId, PixelFormat

PAIR_WITHIN_S = 2.0
"""The maximum time between the two files of a pair."""


def remove_temp_files(folder: Path) -> int:
    """Delete the temporary files of crashed writers, and return how many there were."""
    left_over = list(folder.glob(f"objects/*/{TEMP_FILE_GLOB}"))
    for path in left_over:
        path.unlink(missing_ok=True)
    return len(left_over)


def has_pulled_files(folder: Path) -> bool:
    """Return whether files were ever pulled. These arrive in any order, without sidecars."""
    return (folder / STAGING_FOLDER / "objects").is_dir()


def adopt_pairs(store: Store, orphans: Iterable[Path]) -> tuple[EntryId, ...]:
    """Create captures from pairs of images that no row references, and return their IDs.

    Pairs of unknown pixel format are skipped.
    """
    adopted: list[EntryId] = []
    for left, right in _iter_pairs(orphans):
        pixel_format = _infer_pixel_format(store, left)
        if pixel_format is None:
            continue
        taken = datetime.fromtimestamp(left.stat().st_mtime).astimezone()
        metadata = {
            "pixel_format": pixel_format,
            "taken_at": taken.isoformat(),
            "left_timestamp_ns": 0,
            "right_timestamp_ns": 0,
            "left_serial": "",
            "right_serial": "",
            "trigger_ordinal": 0,
            "simulated": store.folder.kind is DataKind.SIMULATED,
        }
        adopted += store.append(
            _build_capture(store, left.name, right.name, metadata), why=EntryReason.ADOPTED
        )
    return tuple(adopted)


def register_loose_files(store: Store, orphans: Iterable[Path]) -> tuple[str, ...]:
    """Add rows for unreferenced files that form no capture; return the images' names."""
    images = []
    for path in orphans:
        calibration = path.suffix == CALIBRATION_SUFFIX
        role = ObjectRole.CALIBRATION if calibration else ObjectRole.LOOSE_IMAGE
        store.append(ObjectFile(path.name, path.stat().st_size, role), why=EntryReason.ADOPTED)
        if not calibration:
            images.append(path.name)
    return tuple(images)


def find_orphans(store: Store) -> tuple[Path, ...]:
    """Return the object files that no row references, in the order they were written."""
    sql = (
        "SELECT left_file AS name FROM capture UNION SELECT right_file FROM capture"
        " UNION SELECT file FROM object_file"
    )
    known = {row["name"] for row in fetch_rows(store.database, sql)}
    found = (
        path
        for path in store.objects.iter_paths()
        if path.suffix != SIDECAR_SUFFIX and path.name not in known
    )
    return tuple(sorted(found, key=lambda path: path.stat().st_mtime_ns))


def _iter_pairs(orphans: Iterable[Path]) -> Iterator[tuple[Path, Path]]:
    """Yield consecutive files that look like a capture's left and right images."""
    left = None
    for path in orphans:
        if left is not None and _is_pair(left, path):
            yield left, path
            left = None
        else:
            left = path


def _is_pair(left: Path, right: Path) -> bool:
    """Return whether two files have the same size and type and were written close together."""
    a, b = left.stat(), right.stat()
    near = abs(b.st_mtime_ns - a.st_mtime_ns) <= PAIR_WITHIN_S * 1e9
    return near and a.st_size == b.st_size and left.suffix == right.suffix


def _infer_pixel_format(store: Store, left: Path) -> str | None:
    """Infer the pixel format. A PGM omits its Bayer pattern, so use the last similar capture's."""
    if left.suffix == ".ppm":
        return PixelFormat.RGB8
    found = fetch_rows(
        store.database,
        "SELECT pixel_format FROM capture JOIN entry USING (id)"
        " WHERE left_bytes = ? AND left_file LIKE '%' || ? ORDER BY logical_time DESC LIMIT 1",
        left.stat().st_size,
        left.suffix,
    )
    return found[0]["pixel_format"] if found else None


def _build_capture(store: Store, left: str, right: str, metadata: dict[str, Any]) -> Capture:
    """Build a capture, assigned to the visit with the same uncorrected date if there is one."""
    day = datetime.fromisoformat(metadata["taken_at"]).date()
    visits = fetch_rows(
        store.database,
        "SELECT id FROM visit JOIN entry USING (id) WHERE day = ? ORDER BY logical_time DESC"
        " LIMIT 1",
        day.isoformat(),
    )
    return Capture(
        visit=visits[0]["id"] if visits else None,
        tag_expected=None,
        view=1,
        retake_of=None,
        left_file=left,
        right_file=right,
        left_bytes=store.objects.path(left).stat().st_size,
        right_bytes=store.objects.path(right).stat().st_size,
        **metadata,
    )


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
    """Write a capture's row from its sidecar, restoring its block, visit and cluster too."""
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
    """Return the ID of the block's visit on that day, restoring it if it is missing.

    A restored visit gets the ID `key`, or a new one if that is None.
    """
    where = "id IN (SELECT id FROM current_visit WHERE block = ? AND day = ?)"
    return _find_or_restore(
        store, key or new_id(), visit, where, visit.block, visit.day.isoformat()
    )


def _find_or_restore(
    store: Store, key: EntryId, row: Row, where: str, *parameters: str | int
) -> EntryId:
    """Return the ID of the row `key` or of an equivalent row, creating it if needed.

    `where` is the SQL condition that identifies an equivalent row. A created row gets the ID `key`.
    """
    if _is_known(store, row.table, key):
        return key
    sql = f"SELECT id FROM {row.table} JOIN active_entry USING (id) WHERE {where} LIMIT 1"
    matches = fetch_rows(store.database, sql, *parameters)
    if matches:
        return str(matches[0]["id"])
    return store.append(Draft(row, key), why=EntryReason.REBUILT)[0]


def _restore_cluster(store: Store, block: EntryId, sidecar: Sidecar) -> None:
    """Add the tag and tree named in a capture's sidecar to the block, if it lacks the tag."""
    tag_id = sidecar.capture.tag_expected
    if tag_id is not None and not has_cluster(store.database, block, tag_id):
        tree = None if sidecar.tree is None else store.ensure_tree(block, sidecar.tree)
        store.append(Cluster(block, tag_id, tree), why=EntryReason.REBUILT)


def _register_calibration(store: Store, name: str | None) -> None:
    """Add a row for the stored calibration file `name`, if it exists and has none yet."""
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
    """Return whether both of a capture's images exist locally or were moved to a remote."""
    offloaded = read_offloaded_images(store.folder.path)
    names = (capture.left_file, capture.right_file)
    return all(name in offloaded or store.objects.path(name).exists() for name in names)
