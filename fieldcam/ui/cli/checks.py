"""The rows of `fieldcam doctor`, and the judgment of a camera's trial, which `probe` shares."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

from fieldcam._util.text import format_table
from fieldcam.ui.cli.camera.grab import STEREO_WARNINGS

if TYPE_CHECKING:
    from fieldcam.camera.grab import GrabbedPair
    from fieldcam.camera.interface import StreamStatus
    from fieldcam.workflows.camera_check import CameraCheck

MIN_PREVIEWS_PER_S = 5.0
"""At three, half of the loops of a real hand lose views."""
MAX_VIEW_S = 1.5
"""With slower views, a loop's list takes longer than the walk to the next cluster."""
MAX_REFUSED_FRACTION = 0.5
DARK_LEVEL, BRIGHT_LEVEL, MAX_SIDE_RATIO = 30.0, 220.0, 2.0
"""The limits on each image's mean gray level, and on the ratio of the two."""


class Health(StrEnum):
    """The outcome of a check."""

    GOOD = "good"
    WARNING = "warning"
    BAD = "bad"


@dataclass(frozen=True, slots=True)
class Check:
    """The result of one check."""

    name: str
    health: Health
    text: str


def format_checks(checks: Iterable[Check]) -> list[str]:
    """Format a table with one line for each check."""
    return format_table([(check.health, check.name, check.text) for check in checks], "<<<")


def judge_camera(trial: CameraCheck) -> Iterator[Check]:
    """Yield a check for each of a trial's errors and warnings, and each part that it reached."""
    yield from (Check("camera", Health.BAD, str(error)) for error in trial.errors)
    yield from (Check("camera", Health.WARNING, note) for note in trial.notes)
    if trial.status is not None:
        yield _judge_stream(trial.status, trial.frames_per_s)
    if trial.photo is not None:
        yield _judge_photo(trial.photo)
    if trial.previews_per_s is not None:
        yield _judge_pace(trial.previews_per_s, trial.view_s)


def _judge_stream(status: StreamStatus, frames_per_s: float | None) -> Check:
    refused = sum(status.refused.values())
    rate = "it broke off" if frames_per_s is None else f"{frames_per_s:.1f} frames/s"
    parts = [f"{rate}, {refused} of {status.checked} checked frames refused"]
    parts += (f"{count} {reason}" for reason, count in status.refused.items())
    health = Health.WARNING if refused or not frames_per_s else Health.GOOD
    if frames_per_s is None or refused > MAX_REFUSED_FRACTION * status.checked:
        health = Health.BAD
    hint = ". Check the cables, and use no hub." if refused else ""
    return Check("stream", health, "; ".join(parts) + hint)


def _judge_photo(photo: GrabbedPair) -> Check:
    text = f"brightness {photo.left.mean:.0f} left and {photo.right.mean:.0f} right, of 255"
    darker, brighter = sorted((photo.left.mean, photo.right.mean))
    if brighter > MAX_SIDE_RATIO * (darker + 1):
        problem = "One is much darker. Check its lens for a cap or a closed aperture."
    elif brighter < DARK_LEVEL:
        problem = "Both are dark. Remove any lens caps, add light, and aim at something near."
    elif darker > BRIGHT_LEVEL:
        problem = "Both are overexposed. Aim at something 35 cm away, or reduce the light."
    elif photo.pairing_problem is not None:
        problem = STEREO_WARNINGS[photo.pairing_problem]
    else:
        return Check("photo", Health.GOOD, text)
    return Check("photo", Health.WARNING, f"{text}. {problem}")


def _judge_pace(previews_per_s: float, view_s: float | None) -> Check:
    if not previews_per_s:
        return Check("loop", Health.WARNING, "no previews arrive, so no photo is automatic")
    if view_s is None:
        return Check("loop", Health.WARNING, "unknown, because the networks did not run")
    text = f"{previews_per_s:.1f} previews/s, and {view_s:.1f} s per photo"
    if previews_per_s < MIN_PREVIEWS_PER_S:
        problem = "Loops will lose photos. Circle slowly, and close other programs."
    elif view_s > MAX_VIEW_S:
        problem = "Each list will be late. Close other programs, and turn off power saving."
    else:
        return Check("loop", Health.GOOD, f"this computer keeps up: {text}")
    return Check("loop", Health.WARNING, f"only {text}. {problem}")
