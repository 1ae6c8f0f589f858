"""Which instrument a table says that its sizes are from. Without a word, they are calipers'."""

import re
from collections.abc import Iterable

from fieldcam.types import SizeSource

MEASURED_BY = "measured_by"
_HEADING = re.compile(r"instrument|method|tool|equipment|sensor|source|device|measured_with")
_PHONE = re.compile(r"\b(?:smart)?phone\b", re.IGNORECASE)
_CAMERA = re.compile(r"\b(?:cam|camera|stereo|fieldcam|photos?)\b", re.IGNORECASE)


def parse_instrument(text: str) -> SizeSource:
    """Return the instrument that a cell names. Any other text, such as a name, means calipers."""
    if _PHONE.search(text):
        return SizeSource.PHONE
    return SizeSource.CAMERA if _CAMERA.search(text) else SizeSource.CALIPERS


def names_camera(heading: str, texts: Iterable[str]) -> bool:
    """Return whether a column such as "Instrument" says that a camera measured any size."""
    if not _HEADING.search(heading):
        return False
    named = set(map(parse_instrument, set(texts)))
    # A form's device is the phone into which the sizes were typed.
    return SizeSource.CAMERA in named or (SizeSource.PHONE in named and "device" not in heading)
