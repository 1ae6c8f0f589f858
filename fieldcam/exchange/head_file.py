"""`head.json` beside pictures of a board: which head took them.

`{"left_serial": "40512345", "right_serial": "40512346"}`
"""

from pathlib import Path

import msgspec

from fieldcam.errors import InputError
from fieldcam.foreign.bounds import RIG_FILE
from fieldcam.foreign.files import read_untrusted

SERIALS_FILE_NAME = "head.json"


class _Serials(msgspec.Struct):
    left_serial: str
    right_serial: str


def encode_rig_serials(serials: tuple[str, str]) -> bytes:
    """Encode the left and right serial numbers as the content of `head.json`."""
    return msgspec.json.encode(_Serials(*serials)) + b"\n"


def read_rig_serials(folder: Path) -> tuple[str, str] | None:
    """Read the left and right serial numbers, or return None if there is no `head.json`."""
    path = folder / SERIALS_FILE_NAME
    if not path.exists():
        return None
    try:
        serials = msgspec.json.decode(read_untrusted(path, RIG_FILE), type=_Serials)
    except (msgspec.DecodeError, ValueError, RecursionError) as error:
        raise InputError(
            f"{path} does not contain valid camera serial numbers.",
            "Remove it to calibrate without recording the serial numbers.",
        ) from error
    return serials.left_serial, serials.right_serial
