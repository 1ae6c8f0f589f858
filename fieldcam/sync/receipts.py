"""What an office says of the files of one device, for the device to read back."""

from datetime import datetime
from pathlib import Path

import msgspec

from fieldcam.errors import InputError
from fieldcam.foreign.bounds import RECEIPT
from fieldcam.foreign.files import read_untrusted

RECEIPT_FORMAT = 1


class Receipt(msgspec.Struct, frozen=True):
    """An office's report on one device's files, rewritten after each ingest."""

    office: str = ""
    """The office's host name."""
    folder: str = ""
    """The path of the office's data folder, relative to the inbox."""
    written_at: datetime | None = None
    taken: frozenset[str] = frozenset()
    """The paths of the logs that the office has ingested."""
    missing: frozenset[str] = frozenset()
    """The referenced objects that are missing or arrived corrupted."""
    refused: dict[str, str] = {}
    """The reason for each rejected log, by path."""
    form: int = RECEIPT_FORMAT


def dump_receipt(receipt: Receipt) -> bytes:
    """Serialize a receipt as JSON."""
    return msgspec.json.encode(receipt, order="deterministic")


def read_receipt(path: Path) -> Receipt:
    """Read a receipt. An unreadable one confirms nothing and holds the reason in `refused`."""
    try:
        receipt = msgspec.json.decode(read_untrusted(path, RECEIPT), type=Receipt)
    except (InputError, msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return Receipt(refused={"": "the office's receipt cannot be read"})
    if receipt.form > RECEIPT_FORMAT:
        newer = "the office has a newer fieldcam; update fieldcam on this machine"
        return Receipt(refused={"": newer})
    return receipt
