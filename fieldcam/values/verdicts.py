"""What to do with a picture, and why."""

from dataclasses import dataclass
from enum import StrEnum


class Status(StrEnum):
    """What the operator should do with a capture."""

    ACCEPT = "accept"
    CONFIRM = "confirm"
    RETAKE = "retake"


class ReasonCode(StrEnum):
    """Why a verdict is not a plain ACCEPT."""

    NO_TAG = "no_tag"
    WRONG_TAG = "wrong_tag"
    SEVERAL_TAGS = "several_tags"
    NO_FRUITLETS = "no_fruitlets"
    FEWER_THAN_BEFORE = "fewer_than_before"
    MORE_THAN_BEFORE = "more_than_before"
    TOO_DARK = "too_dark"
    OVEREXPOSED = "overexposed"
    BLURRED = "blurred"
    CUT_BY_BORDER = "cut_by_border"
    TOO_NEAR = "too_near"
    TOO_FAR = "too_far"
    TOO_COARSE = "too_coarse"
    NO_DEPTH = "no_depth"
    SWAPPED_CAMERAS = "swapped_eyes"
    MISPAIRED = "mispaired"
    TORN = "torn"
    CALIBRATION_DRIFT = "calibration_drift"
    OTHER_CAMERA = "other_camera"
    UNCERTAIN_FRUIT = "unsure_fruit"
    OTHER_CLUSTER = "other_cluster"


@dataclass(frozen=True, slots=True)
class Reason:
    """One reason for a verdict, with its message for the operator."""

    code: ReasonCode
    text: str


@dataclass(frozen=True, slots=True)
class Verdict:
    """What to do with a capture, and why."""

    status: Status
    reasons: tuple[Reason, ...] = ()
