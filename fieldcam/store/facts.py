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

from fieldcam.store.clock import Moment, utc_text
from fieldcam.store.connection import rows
from fieldcam.store.objects import FACTS_SUFFIX, Objects
from fieldcam.store.rows.orchard import Block
from fieldcam.store.rows.row import columns, from_columns
from fieldcam.store.rows.walk import Capture, Visit
from fieldcam.values import EntryId, Position

SCHEMA = 1


@dataclass(frozen=True, slots=True)
class CaptureFacts:
    """The metadata of a capture that is stored outside the database."""

    id: EntryId
    capture: Capture
    shutter: Moment | None
    visit: Visit | None
    block: Block | None
    tree: str | None
    """The label of the expected tag's tree, if known."""
    position: Position | None = None


def facts_of(
    database: Database, key: EntryId, capture: Capture, shutter: Moment | None
) -> CaptureFacts:
    """Build the sidecar for a capture whose row is about to be written."""
    found = rows(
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
        return CaptureFacts(key, capture, shutter, None, None, None)
    row = found[0]
    visit, block = from_columns(Visit, row), from_columns(Block, row)
    return CaptureFacts(key, capture, shutter, visit, block, row["tree"])


def dump_facts(facts: CaptureFacts) -> bytes:
    """Serialize a sidecar as JSON."""
    document = {
        "schema": SCHEMA,
        "id": facts.id,
        "capture": columns(facts.capture),
        "shutter": None if facts.shutter is None else _told(facts.shutter),
        "visit": None if facts.visit is None else columns(facts.visit),
        "block": None if facts.block is None else columns(facts.block),
        "tree": facts.tree,
        "position": None if facts.position is None else asdict(facts.position),
    }
    return json.dumps(document, indent=1).encode() + b"\n"


def _told(moment: Moment) -> dict[str, Any]:
    return asdict(moment) | {"utc": utc_text(moment.utc)}


def load_facts(content: bytes) -> CaptureFacts:
    """Parse a sidecar, raising ValueError if it is invalid or has a newer schema."""
    try:
        return _load(json.loads(content))
    except (KeyError, TypeError, AttributeError, RecursionError) as error:
        raise ValueError("not a capture sidecar") from error


def all_facts(objects: Objects) -> Iterator[CaptureFacts]:
    """Yield all sidecars in capture order, keeping only the latest for each image pair."""
    latest: dict[tuple[str, str], CaptureFacts] = {}
    for facts in sorted(
        readable_facts(objects), key=lambda each: datetime.fromisoformat(each.capture.taken_at)
    ):
        pair = facts.capture.left_file, facts.capture.right_file
        latest.pop(pair, None)
        latest[pair] = facts
    yield from latest.values()


def readable_facts(objects: Objects) -> Iterator[CaptureFacts]:
    """Yield the sidecars whose files are intact, in arbitrary order."""
    for path in objects.names():
        if path.suffix == FACTS_SUFFIX and objects.is_intact(path.name):
            try:
                yield load_facts(path.read_bytes())
            except ValueError:
                continue


def _load(document: Mapping[str, Any]) -> CaptureFacts:
    if document["schema"] != SCHEMA:
        raise ValueError("unsupported sidecar schema")
    shutter, visit, block = document["shutter"], document["visit"], document["block"]
    position = document.get("position")  # Missing in older sidecars.
    return CaptureFacts(
        id=str(document["id"]),
        capture=from_columns(Capture, document["capture"]),
        shutter=None if shutter is None else from_columns(Moment, shutter),
        visit=None if visit is None else from_columns(Visit, visit),
        block=None if block is None else from_columns(Block, block),
        tree=document["tree"],
        position=None if position is None else from_columns(Position, position),
    )
