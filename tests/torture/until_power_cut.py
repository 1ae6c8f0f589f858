"""Captures that are saved until the power fails, on the virtual laptop.

`python -m torture.until_power_cut` uses the user's data folder. Its first line of output lists the
IDs of the stored entries. Each further line is the ID of a capture that the store has acknowledged.
"""

import os
import secrets
from datetime import UTC, date, datetime

import numpy as np

from fieldcam.storage.journal.events import BlockCreated
from fieldcam.storage.store.folder import resolve_data_path
from fieldcam.storage.store.store import open_store
from fieldcam.types import DataKind, PixelFormat, RawPair

SHAPE = (2, 240, 320)
"""Small pairs keep `fieldcam verify` quick, and still span many blocks of the disk."""


def main() -> None:
    rng = np.random.default_rng(secrets.randbits(64))  # No image may be stored already.
    with open_store(resolve_data_path(None), DataKind.FIELD) as store:
        os.write(1, f"{' '.join(store.journal.list_ids())}\n".encode())
        visit = store.ensure_visit(store.ensure_block(BlockCreated("North")), date.today())
        while True:
            left, right = rng.integers(0, 256, SHAPE, np.uint8)
            taken_at = datetime.now(UTC)
            pair = RawPair(left, right, PixelFormat.BAYER_RG8, taken_at, 5, 7, "L1", "R1", 3, False)
            os.write(1, f"{store.save(pair, visit, tag_expected=11).key}\n".encode())


if __name__ == "__main__":
    main()
