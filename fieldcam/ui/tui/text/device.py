"""The status lines of the Device screen."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from textwrap import shorten

from fieldcam._util.text import format_count
from fieldcam.storage.sync.status import SyncStatus
from fieldcam.types import Exposure
from fieldcam.types.state import AnalysisState, AnalysisStatus, CameraState
from fieldcam.vision.calibration.drift import MIN_CAPTURES, TAG_SIZE_BIAS, TagSizes
from fieldcam.vision.model_registry import ModelFile, Models
from fieldcam.workflows.syncing import iter_remote_problems
from fieldcam.workflows.walk.device_status import Battery, Disk, is_battery_low

CAMERA_LABELS = {
    CameraState.OPENING: "opening",
    CameraState.READY: "ready",
    CameraState.EXPOSING: "taking a photo",
    CameraState.LOST: "not responding; check its cable",
}
HASH_DIGITS = 12
"""The number of hash digits shown, as in the rest of the app."""


@dataclass(frozen=True, slots=True)
class StatusLine:
    """One status line. `bad` means that it needs attention."""

    name: str
    text: str
    bad: bool = False


def describe_camera(
    state: CameraState, last: Exposure | None, notes: Sequence[str] = ()
) -> Iterator[StatusLine]:
    """Yield the camera's status. `notes` are from when it was last opened."""
    yield StatusLine("camera", CAMERA_LABELS[state], state is CameraState.LOST)
    yield from (StatusLine("", note) for note in notes)
    if last is not None:
        serials = f"left {last.left_serial}, right {last.right_serial}"
        yield StatusLine("", f"{last.taken_at:%b %d %H:%M}: {serials}")


def describe_models(models: Models | None) -> Iterator[StatusLine]:
    """Yield the hash, origin and training data of each network."""
    if models is None:
        yield StatusLine("networks", "unknown")
        return
    for model in models.files:
        facts = f"{model.origin} ({model.sha256[:HASH_DIGITS]})", _format_training(model)
        yield StatusLine(model.role, ", ".join(filter(None, facts)))
    yield StatusLine("", models.notice)


def describe_disk(disk: Disk) -> StatusLine:
    """Return the status line for free space, reserved emergency space and photos that fit."""
    left = disk.captures_left
    room = "" if left is None else f", room for {format_count(left, 'photo')}"
    reserve = "no reserve"
    if disk.reserve_bytes:
        reserve = f"{disk.reserve_bytes / 1e6:.0f} MB in reserve"
    bad = disk.captures_left == 0 or not disk.reserve_bytes
    return StatusLine("disk", f"{disk.free_bytes / 1e9:.1f} GB free, {reserve}{room}", bad)


def describe_sync(status: SyncStatus) -> Iterator[StatusLine]:
    """Yield the numbers of unsynced and confirmed captures, and the last sync."""
    photos = f"{status.waiting:,} of {format_count(status.captures, 'photo')} only on this disk"
    if status.is_office:
        yield StatusLine("sync", f"{photos}; {status.received:,} received from laptops")
    else:
        yield StatusLine("sync", f"{photos}; {status.confirmed:,} confirmed by an office")
    if status.records_waiting:
        yield StatusLine("", f"{format_count(status.records_waiting, 'record')} only on this disk")
    if status.targets:
        remote = status.targets[0]
        if (at := remote.reached_at) is not None:
            yield StatusLine("", f"{remote.target}, last reached {at.astimezone():%b %d %H:%M}")
        yield from (StatusLine("", line, bad=True) for line in iter_remote_problems(remote))


def describe_battery(batteries: Sequence[Battery]) -> StatusLine:
    """Return the charge and status of the batteries."""
    if not batteries:
        return StatusLine("battery", "no battery")
    text = ", ".join(f"{battery.percent}% {battery.status}".rstrip() for battery in batteries)
    return StatusLine("battery", text, is_battery_low(batteries))


def describe_calibration(uncalibrated: str, sizes: TagSizes | None) -> Iterator[StatusLine]:
    """Yield calibration status lines that compare the printed and measured tag size.

    `uncalibrated` is the reason why there is no usable calibration, or empty. `sizes` is None while
    loading.
    """
    if uncalibrated:
        yield StatusLine("calibration", uncalibrated, bad=True)
        return
    if sizes is None:
        yield StatusLine("calibration", "checking")
        return
    if sizes.measured_mm is None or sizes.drift is None:
        yield StatusLine("calibration", f"checked after {MIN_CAPTURES} photos with a tag")
        return
    measured = f"tag printed {sizes.printed_mm:g} mm, measured {sizes.measured_mm:.2f} mm"
    photos = format_count(len(sizes.errors), "photo")
    yield StatusLine("calibration", f"{measured} in {photos}", sizes.drifted)
    if sizes.drifted:
        text = (
            f"DRIFT: sizes are off by about {sizes.drift:+.1%}; check the tag size in"
            " Setup, then run `fieldcam calibrate`"
        )
        yield StatusLine("", text, bad=True)
    else:
        off = sizes.drift + TAG_SIZE_BIAS
        bias_note = (
            f"{TAG_SIZE_BIAS:+.1%} is normal because the tag's white areas bleed into the black"
        )
        yield StatusLine("", f"OK: {off:+.1%} off; {bias_note}")


def describe_worker(status: AnalysisStatus) -> Iterator[StatusLine]:
    """Yield the worker's state and last error."""
    restarts = f"restarts {status.restarts}, pending {status.pending}"
    off = status.state is AnalysisState.STOPPED
    yield StatusLine(
        "analysis", f"{status.state}, {restarts}{'; restart it in the menu' if off else ''}", off
    )
    yield StatusLine("", f"last error: {status.last_error}" if status.last_error else "no error")


def _format_training(model: ModelFile) -> str:
    """Summarize a network's training data in one line. The manifest has the details."""
    data = model.metadata.get("data")
    if not isinstance(data, str):
        return ""
    return shorten(f"trained on {data.partition(' (')[0]}", 150, placeholder=" ...")
