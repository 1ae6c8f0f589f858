"""One thing that speaks against a capture, and what it asks for."""

from collections.abc import Iterator

from fieldcam.values import FARTHEST_MM, NEAREST_MM, Calibration, Reason, ReasonCode, Status

Finding = tuple[Status, Reason]
MIN_PX_PER_MM = 2.7
"""The paper's camera resolves 2.9 px/mm at the far end of its range.

At 1.8, rendered pairs have size errors of 1 mm and lose 20% of the fruitlets.
"""


def retake(code: ReasonCode, text: str) -> Finding:
    """Return a finding that requires a new capture."""
    return Status.RETAKE, Reason(code, text)


def confirm(code: ReasonCode, text: str) -> Finding:
    """Return a finding that the operator must confirm."""
    return Status.CONFIRM, Reason(code, text)


NO_DEPTH = retake(ReasonCode.NO_DEPTH, "No depth was measured: wipe both lenses and retake.")


def judge_range(subject: str, range_mm: float, calibration: Calibration) -> Iterator[Finding]:
    """Check that an object, named by `subject`, is at a range where sizing works."""
    if range_mm < NEAREST_MM:
        yield retake(
            ReasonCode.TOO_NEAR, f"The {subject} is {range_mm / 10:.0f} cm away: step back."
        )
    if range_mm > FARTHEST_MM:
        yield retake(
            ReasonCode.TOO_FAR, f"The {subject} is {range_mm / 10:.0f} cm away: move closer."
        )
    elif calibration.focal_px < MIN_PX_PER_MM * range_mm:
        resolution = calibration.px_per_mm(range_mm)
        text = f"Low resolution: {resolution:.1f} px/mm, need {MIN_PX_PER_MM}."
        yield retake(ReasonCode.TOO_COARSE, f"{text} Move closer or turn binning off.")
