"""What can be wrong with a capture, on command and at five severities."""

from dataclasses import dataclass
from enum import StrEnum


class FaultKind(StrEnum):
    """A way to degrade a capture."""

    NONE = "none"
    DARK = "dark"
    OVEREXPOSED = "overexposed"
    BLURRED = "blurred"
    DEFOCUSED = "defocused"
    TOO_NEAR = "too_near"
    TOO_FAR = "too_far"
    CUT_BY_BORDER = "cut_by_border"
    SWAPPED_CAMERAS = "swapped_eyes"
    MISPAIRED = "mispaired"
    DRIFTED = "drifted"
    TAG_HIDDEN = "tag_hidden"


SEVERITIES = (1, 2, 3, 4, 5)


@dataclass(frozen=True, slots=True)
class Faults:
    """A fault and its severity, from 1 (barely noticeable) to 5 (obvious)."""

    kind: FaultKind = FaultKind.NONE
    severity: int = 5
