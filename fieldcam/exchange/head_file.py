"""`head.json` beside pictures of a board: which head took them.

`{"left_serial": "40512345", "right_serial": "40512346"}`
"""

from pathlib import Path

import msgspec

from fieldcam.errors import BadInput
from fieldcam.foreign.bounds import HEAD
from fieldcam.foreign.files import read_foreign

FILE_NAME = "head.json"


class _Head(msgspec.Struct):
    left_serial: str
    right_serial: str


def encode_head(serials: tuple[str, str]) -> bytes:
    """Encode the left and right serial numbers as the content of `head.json`."""
    return msgspec.json.encode(_Head(*serials)) + b"\n"


def read_head(folder: Path) -> tuple[str, str] | None:
    """Read the left and right serial numbers, or return None if there is no `head.json`."""
    path = folder / FILE_NAME
    if not path.exists():
        return None
    try:
        head = msgspec.json.decode(read_foreign(path, HEAD), type=_Head)
    except (msgspec.DecodeError, ValueError, RecursionError) as error:
        raise BadInput(
            f"{path} does not contain valid camera serial numbers.",
            "Remove it to calibrate without recording the serial numbers.",
        ) from error
    return head.left_serial, head.right_serial
