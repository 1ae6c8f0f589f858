"""The hashes that tell whether derived rows are still those of the journal and of this code."""

from functools import cache
from hashlib import sha256
from importlib.resources import files
from pathlib import Path

import msgspec

from fieldcam.storage.journal.season import Block
from fieldcam.storage.store.store import StoreReader

_SOURCES = (
    "growth/rates.py",
    "tracking/listing.py",
    "storage/store/tables.py",
    "storage/store/overviews.py",
)


def compute_stamp(store: StoreReader, block: Block) -> str:
    """Return a hash that changes with every entry of a block, except the operator's moves."""
    return hash_with_code(block, list(map(store.journal.get_block_version, block.members)))


def hash_with_code(*parts: object) -> str:
    """Return a hash of some values, which also changes with the code that makes the tables."""
    return sha256(msgspec.json.encode((*parts, get_code_version()))).hexdigest()


@cache
def get_code_version() -> str:
    """Return a hash of the code that makes the tables, which changes between releases too."""
    package = Path(str(files("fieldcam")))
    paths = [package / source for source in _SOURCES]
    for folder in "storage/journal", "storage/journal/old_formats":
        # Unlike a glob, this fails if the folder has moved.
        paths += sorted(path for path in (package / folder).iterdir() if path.suffix == ".py")
    return sha256(b"".join(path.read_bytes() for path in paths)).hexdigest()
