"""`fieldcam camera grab`: capturing stereo pairs into a folder."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fieldcam._util.command_line import Json, PositiveCount
from fieldcam._util.paths import find_existing_ancestor
from fieldcam._util.text import format_table
from fieldcam.errors import CameraUnpluggedError, DeviceError, InputError, StorageError
from fieldcam.types import ReasonCode
from fieldcam.ui.cli.camera.devices import CHECK_CABLE
from fieldcam.ui.cli.console import emit, emit_json, narrate, show_progress
from fieldcam.ui.cli.options import DataFolder, TagId

if TYPE_CHECKING:
    from fieldcam.camera.grab import Brightness, GrabbedPair
    from fieldcam.camera.interface import StereoCamera

Entry = dict[str, Any]
STEREO_WARNINGS = {
    ReasonCode.SWAPPED_CAMERAS: "Objects appear farther right in the right image, so the"
    " cameras are swapped. Exchange `left` and `right` in camera.toml"
    " (see docs/how-to/build-a-flash-rig.md). For a side-by-side camera, `fieldcam calibrate`"
    " records the order.",
    ReasonCode.MISPAIRED: "The left and right images show different scenes. Aim at something"
    " 35 cm away. If this stays, check `layout` in camera.toml, and"
    " whether something is blocking one lens.",
}
"""The warnings about the order of the left and right images."""


def grab(
    out: Path,
    /,
    *,
    count: PositiveCount = 1,
    tag: TagId = 0,
    serial: str | None = None,
    as_json: Json = False,
    data: DataFolder = None,
) -> None:
    """Take stereo photos, and write them to a folder.

    Args:
        out: The folder, created if necessary.
        count: The number of pairs.
        tag: The tag number to use in file names.
        serial: The serial number of the left or right camera.
    """
    _check_folder(out)
    taken: list[GrabbedPair] = []
    failure: DeviceError | StorageError | None = None
    try:
        for grabbed in show_progress(_capture_pairs(out, tag, count, serial, data), count, "pair"):
            taken.append(grabbed)
    except (DeviceError, StorageError) as error:
        if not taken:
            raise
        failure = error  # The pairs that succeeded are reported first.
    if as_json:
        emit_json(_build_document(taken, failure))
    else:
        for line in _format_pairs(taken):
            emit(line)
        narrate(f"To use `fieldcam import` on {out}, add a calibration.yml to it.")
    for sides in dict.fromkeys(
        grabbed.pairing_problem for grabbed in taken if grabbed.pairing_problem is not None
    ):
        narrate(STEREO_WARNINGS[sides])
    if failure is not None:
        raise failure


def _check_folder(folder: Path) -> None:
    """Check that the folder can be written before the flash fires, without creating it."""
    try:
        existing = find_existing_ancestor(folder)
    except OSError as error:
        raise InputError(f"Cannot write to {folder}: {error.strerror}.") from error
    if not existing.is_dir() or not os.access(existing, os.W_OK | os.X_OK):
        reason = "it is not a folder" if not existing.is_dir() else "permission denied"
        raise InputError(f"Cannot write to {existing}: {reason}.", "Choose a writable folder.")


def _capture_pairs(
    out: Path, tag: int, count: int, serial: str | None, data: Path | None
) -> Iterator[GrabbedPair]:
    """Open the camera, then capture, save and yield the requested stereo pairs.

    A warning is printed first if the system date looks wrong.
    """
    from fieldcam.camera.discovery import open_camera
    from fieldcam.camera.grab import grab_pairs
    from fieldcam.storage.store.folder import find_data_path
    from fieldcam.storage.store.store import now
    from fieldcam.workflows.walk.setup import format_clock_warning, to_visit_date

    if (warning := format_clock_warning(to_visit_date(now()), ())) is not None:
        narrate(f"{warning} This date is used in the name of the output folder.")
    with open_camera(find_data_path(data)) as camera:
        _check_serial(camera, serial)
        for note in camera.notes:
            narrate(note)
        yield from grab_pairs(camera, out, tag, count)


def _check_serial(camera: StereoCamera, serial: str | None) -> None:
    """Raise CameraUnpluggedError if `serial` is given and neither sensor has it."""
    if serial is not None and serial not in camera.serials:
        sides = " and ".join(camera.serials)
        raise CameraUnpluggedError(
            f"The attached camera has the serial numbers {sides}, not {serial}.", CHECK_CABLE
        )


def _build_document(
    taken: Sequence[GrabbedPair], failure: DeviceError | StorageError | None
) -> Entry:
    """Build the JSON output for the captured pairs and any error that ended the run."""
    first = taken[0].raw
    height_px, width_px = first.left.shape[:2]
    return {
        "serials": {"left": first.left_serial, "right": first.right_serial},
        "pixel_format": first.pixel_format,
        "size_px": [width_px, height_px],
        "pairs": [_pair_to_dict(grabbed) for grabbed in taken],
        "problem": None if failure is None else failure.message,
    }


def _pair_to_dict(grabbed: GrabbedPair) -> Entry:
    """Convert a captured pair's paths, timing and brightness to a JSON object."""
    raw = grabbed.raw
    file = grabbed.file
    return {
        "left": str(file.left),
        "right": str(file.right),
        "taken_at": raw.taken_at.isoformat(),
        "trigger": raw.trigger_ordinal,
        "timestamps_ns": {"left": raw.left_timestamp_ns, "right": raw.right_timestamp_ns},
        "took_ms": round(grabbed.took_ms, 1),
        "saved_ms": round(grabbed.saved_ms, 1),
        "light": {
            "left": _exposure_to_dict(grabbed.left),
            "right": _exposure_to_dict(grabbed.right),
        },
        "pairing_problem": grabbed.pairing_problem,
    }


def _exposure_to_dict(light: Brightness) -> Entry:
    return {"mean": round(light.mean, 2), "clipped_fraction": round(light.clipped_fraction, 5)}


def _format_pairs(taken: Sequence[GrabbedPair]) -> Iterator[str]:
    """Yield a camera description and a table of each pair's timing and brightness."""
    first = taken[0].raw
    height_px, width_px = first.left.shape[:2]
    left, right = first.left_serial, first.right_serial
    sides = left if left == right else f"left {left}, right {right}"
    yield f"{sides}: {width_px} x {height_px} pixels each, {first.pixel_format}"
    rows = [["left file", "took ms", "saved ms", "mean L", "R", "clipped L", "R"]]
    rows += [_format_row(grabbed) for grabbed in taken]
    yield from format_table(rows, "<>>>>>>")


def _format_row(grabbed: GrabbedPair) -> list[str]:
    """Return a captured pair's table cells: file name, timing, brightness and clipping."""
    left, right = grabbed.left, grabbed.right
    return [
        f"{grabbed.file.left.parent.name}/{grabbed.file.left.name}",
        f"{grabbed.took_ms:.0f}",
        f"{grabbed.saved_ms:.0f}",
        f"{left.mean:.1f}",
        f"{right.mean:.1f}",
        f"{left.clipped_fraction:.1%}",
        f"{right.clipped_fraction:.1%}",
    ]
