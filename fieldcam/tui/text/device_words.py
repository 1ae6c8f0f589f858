"""The status lines of the Device screen."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from textwrap import shorten

from fieldcam.calibration.drift import TAG_SIZE_BIAS
from fieldcam.calibration.stored_drift import MIN_PICTURES, TagSizes
from fieldcam.models import ModelFile, Models
from fieldcam.session.battery import Battery, is_low
from fieldcam.session.equipment import Disk
from fieldcam.session.going_home import HomeFacts
from fieldcam.values import GpsStatus, LastCamera
from fieldcam.values.state import CameraState, Homeward
from fieldcam.values.status import AnalysisState, AnalysisStatus
from fieldcam.words import number_of

CAMERA = {
    CameraState.OPENING: "opening",
    CameraState.READY: "ready",
    CameraState.EXPOSING: "taking a photo",
    CameraState.LOST: "not responding: check its cable, then press Space on the Walk screen",
}
HASH = 12
"""The number of hash digits shown, as in the rest of the app."""


@dataclass(frozen=True, slots=True)
class Fact:
    """One status line. `bad` means that it needs attention."""

    name: str
    text: str
    bad: bool = False


def camera_facts(
    state: CameraState, last: LastCamera | None, notes: Sequence[str] = ()
) -> Iterator[Fact]:
    """Yield the camera's status. `notes` are from when it was last opened."""
    yield Fact("camera", CAMERA[state], state is CameraState.LOST)
    yield from (Fact("", note) for note in notes)
    if last is not None:
        eyes = f"left {last.left_serial}, right {last.right_serial}"
        yield Fact("", f"{last.taken_at:%d %b %H:%M}: {eyes}")


def model_facts(models: Models | None) -> Iterator[Fact]:
    """Yield the hash, origin and training data of each network."""
    if models is None:
        yield Fact("networks", "unknown")
        return
    for model in models.files:
        yield Fact(model.role, f"{model.sha256[:HASH]}, {model.origin}: {_training(model)}")
    yield Fact("", models.honesty)


def disk_fact(disk: Disk) -> Fact:
    """Return the free space, reserve and remaining capacity."""
    left = disk.captures_left
    room = "" if left is None else f", room for {number_of(left, 'photo')}"
    reserve = "no reserve"
    if disk.reserve_bytes:
        reserve = f"{disk.reserve_bytes / 1e6:.0f} MB in reserve"
    bad = disk.captures_left == 0 or not disk.reserve_bytes
    return Fact("disk", f"{disk.free_bytes / 1e9:.1f} GB free, {reserve}{room}", bad)


def home_lines(home: HomeFacts, sync: Homeward) -> Iterator[Fact]:
    """Yield the numbers of unsynced and confirmed captures, and the last sync."""
    pictures = f"{home.waiting:,} of {number_of(home.pictures, 'photo')} only on this disk"
    yield Fact("home", f"{pictures}; {home.confirmed:,} confirmed by an office")
    if sync.running:
        yield Fact("", f"syncing to {sync.target}: {sync.done:,} of {sync.of:,}")
    elif sync.trouble:
        yield Fact("", sync.trouble, bad=True)
    if home.reached_at is None:
        yield Fact("", "never synced: press S to choose a remote")
    else:
        yield Fact("", f"{home.target}, last reached {home.reached_at.astimezone():%d %b %H:%M}")
    yield from (Fact("", f"rejected by the office: {why}", bad=True) for why in home.refused)


def position_facts(found: GpsStatus | None) -> Iterator[Fact]:
    """Yield the GPS status, or nothing without a receiver."""
    if found is None:
        return
    if found.position is None:
        yield Fact("position", found.trouble or "waiting for a fix", bad=bool(found.trouble))
    else:
        yield Fact("position", found.position.told)


def battery_fact(batteries: Sequence[Battery]) -> Fact:
    """Return the charge and status of the batteries."""
    if not batteries:
        return Fact("battery", "no battery")
    text = ", ".join(f"{battery.percent} % {battery.status}".rstrip() for battery in batteries)
    return Fact("battery", text, is_low(batteries))


def calibration_facts(uncalibrated: str, sizes: TagSizes | None) -> Iterator[Fact]:
    """Yield the comparison of printed and measured tag size. `sizes` is None while loading."""
    if uncalibrated:
        yield Fact("calibration", uncalibrated, bad=True)
        return
    if sizes is None:
        yield Fact("calibration", "checking")
        return
    if sizes.measured_mm is None or sizes.drift is None:
        yield Fact("calibration", f"checked after {MIN_PICTURES} photos with a tag")
        return
    measured = f"tag printed {sizes.printed_mm:g} mm, measured {sizes.measured_mm:.2f} mm"
    pictures = number_of(len(sizes.errors), "picture")
    yield Fact("calibration", f"{measured} in {pictures}", sizes.drifted)
    if sizes.drifted:
        text = (
            f"DRIFT: sizes are off by about {sizes.drift:+.1%}; check the tag size in"
            " Set-up, then run `fieldcam calibrate`"
        )
        yield Fact("", text, bad=True)
    else:
        off = sizes.drift + TAG_SIZE_BIAS
        usual = f"{TAG_SIZE_BIAS:+.1%} is normal because white bleeds into black"
        yield Fact("", f"OK: {off:+.1%} off; {usual}")


def analysis_facts(status: AnalysisStatus) -> Iterator[Fact]:
    """Yield the worker's state and last error."""
    restarts = f"restarts {status.restarts}, pending {status.pending}"
    off = status.state is AnalysisState.STOPPED
    yield Fact("analysis", f"{status.state}, {restarts}{'; R starts it again' if off else ''}", off)
    yield Fact("", f"last error: {status.last_error}" if status.last_error else "no error")


def _training(model: ModelFile) -> str:
    """Summarize a network's training data in one line. The manifest has the details."""
    data = model.facts.get("data")
    if not isinstance(data, str):
        return "training data unknown"
    return shorten(f"trained on {data.partition(' (')[0]}", 150, placeholder=" ...")
