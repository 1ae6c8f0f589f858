"""What each capture's row says, in a file of its own beside the images.

With it the row can be made again where the database was lost: the visit, its day and
block, the tag and tree, the calibration and the time of the shutter. It is written before
the row, is named by its content as all files under `objects/`, and is never changed.
"""

import json
from collections.abc import Iterator, Mapping
from dataclasses import asdict, dataclass
from datetime import datetime
from typing import Any

from sqlite_utils import Database

from fieldcam.store.clock import Moment, format_utc
from fieldcam.store.connection import fetch_rows
from fieldcam.store.objects import SIDECAR_SUFFIX, Objects
from fieldcam.store.rows.orchard import Block
from fieldcam.store.rows.row import from_columns, to_columns
from fieldcam.store.rows.walk import Capture, Visit
from fieldcam.values import EntryId, Position

SIDECAR_SCHEMA = 1


@dataclass(frozen=True, slots=True)
class Sidecar:
    """The metadata of a capture that is stored outside the database."""

    id: EntryId
    capture: Capture
    shutter: Moment | None
    visit: Visit | None
    block: Block | None
    tree: str | None
    """The label of the expected tag's tree, if known."""
    position: Position | None = None


def build_sidecar(
    database: Database, key: EntryId, capture: Capture, shutter: Moment | None
) -> Sidecar:
    """Build the sidecar for a capture whose row is about to be written."""
    found = fetch_rows(
        database,
        "SELECT visit.block, visit.day, block.name, block.orchard, block.variety, block.season,"
        " (SELECT tree.label FROM current_cluster AS cluster JOIN tree ON tree.id = cluster.tree"
        " WHERE cluster.block = visit.block AND cluster.tag_id = ?) AS tree"
        " FROM current_visit AS visit JOIN current_block AS block ON block.id = visit.block"
        " WHERE visit.id = ?",
        capture.tag_expected,
        capture.visit,
    )
    if not found:
        return Sidecar(key, capture, shutter, None, None, None)
    row = found[0]
    visit, block = from_columns(Visit, row), from_columns(Block, row)
    return Sidecar(key, capture, shutter, visit, block, row["tree"])


def dump_sidecar(sidecar: Sidecar) -> bytes:
    """Serialize a sidecar as JSON."""
    document = {
        "schema": SIDECAR_SCHEMA,
        "id": sidecar.id,
        "capture": to_columns(sidecar.capture),
        "shutter": None if sidecar.shutter is None else _moment_to_dict(sidecar.shutter),
        "visit": None if sidecar.visit is None else to_columns(sidecar.visit),
        "block": None if sidecar.block is None else to_columns(sidecar.block),
        "tree": sidecar.tree,
        "position": None if sidecar.position is None else asdict(sidecar.position),
    }
    return json.dumps(document, indent=1).encode() + b"\n"


def _moment_to_dict(moment: Moment) -> dict[str, Any]:
    return asdict(moment) | {"utc": format_utc(moment.utc)}


def load_sidecar(content: bytes) -> Sidecar:
    """Parse a sidecar, raising ValueError if it is invalid or has a newer schema."""
    try:
        return _parse_sidecar(json.loads(content))
    except (KeyError, TypeError, AttributeError, RecursionError) as error:
        raise ValueError("not a capture sidecar") from error


def iter_sidecars(objects: Objects) -> Iterator[Sidecar]:
    """Yield all sidecars in capture order, keeping only the latest for each image pair."""
    latest: dict[tuple[str, str], Sidecar] = {}
    for sidecar in sorted(
        iter_intact_sidecars(objects),
        key=lambda each: datetime.fromisoformat(each.capture.taken_at),
    ):
        pair = sidecar.capture.left_file, sidecar.capture.right_file
        latest.pop(pair, None)
        latest[pair] = sidecar
    yield from latest.values()


def iter_intact_sidecars(objects: Objects) -> Iterator[Sidecar]:
    """Yield the sidecars whose files are intact, in arbitrary order."""
    for path in objects.iter_paths():
        if path.suffix == SIDECAR_SUFFIX and objects.is_intact(path.name):
            try:
                yield load_sidecar(path.read_bytes())
            except ValueError:
                continue


def _parse_sidecar(document: Mapping[str, Any]) -> Sidecar:
    if document["schema"] != SIDECAR_SCHEMA:
        raise ValueError("unsupported sidecar schema")
    shutter, visit, block = document["shutter"], document["visit"], document["block"]
    position = document.get("position")  # Missing in older sidecars.
    return Sidecar(
        id=str(document["id"]),
        capture=from_columns(Capture, document["capture"]),
        shutter=None if shutter is None else from_columns(Moment, shutter),
        visit=None if visit is None else from_columns(Visit, visit),
        block=None if block is None else from_columns(Block, block),
        tree=document["tree"],
        position=None if position is None else from_columns(Position, position),
    )
