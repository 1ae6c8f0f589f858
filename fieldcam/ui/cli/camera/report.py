"""The findings of `fieldcam camera probe` as text, JSON or a zip for driver developers."""

from __future__ import annotations

import io
import json
import platform
import zipfile
from collections.abc import Iterator, Mapping
from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING, Any

from fieldcam._util.text import format_table, sanitize
from fieldcam._version import __version__
from fieldcam.ui.cli.camera.devices import camera_to_dict, format_camera, format_uvc, uvc_to_dict
from fieldcam.ui.cli.camera.features import format_features
from fieldcam.ui.cli.checks import format_checks, judge_camera
from fieldcam.ui.cli.console import get_screen_width

if TYPE_CHECKING:
    from fieldcam.camera.usb3vision.bootstrap import ManifestEntry
    from fieldcam.camera.usb3vision.probe import CameraReport
    from fieldcam.camera.uvc.devices import UvcDevice
    from fieldcam.workflows.camera_check import CameraCheck

README = """\
Where to send this bundle
-------------------------
Open a "Camera problem" issue in the repository that you got fieldcam from, and attach it.
Add the output of `lsusb -v`, which describes the camera even if fieldcam cannot use it.

Contents of this bundle
-----------------------
trial.txt           what happened in a few seconds of streaming and one photo, with the
                    camera's controls; start here
camera.log          the driver's log of that trial
walks.log           its log of earlier walks, if there is one
camera.toml         your settings, if you have any
images/             only with --image: the photo, and the bytes of a refused frame
versions.txt        versions of fieldcam, Python, the kernel and libusb
probe.json          everything below and the modes of UVC cameras, as one JSON document
cameras/PORT/       for each USB3 Vision camera: its registers, its GenICam file
                    (description.xml), its features with their current values, and
                    the requests that it refused (problems.txt)

PORT is Linux's name for the socket: 2-1.3 is socket 3 of a hub in socket 1 of bus 2.

Privacy
-------
The bundle contains the names and serial numbers of attached cameras, including webcams, and
the versions of your kernel and libraries. It contains no files of yours but those above.

Recording how the camera is triggered
-------------------------------------
Only if the camera is neither a UVC nor a USB3 Vision camera, we also need a recording of
the USB traffic while the vendor's program takes one photo. On Linux:

1. Install tshark (Debian, Ubuntu: sudo apt install tshark), and run: sudo modprobe usbmon
2. A recording contains ALL traffic on the bus, including keystrokes of a USB keyboard.
   Unplug everything else from that bus and type nothing secret. Stop with Ctrl+C.
3. Find the camera's bus: BUS is its bus number in `lsusb`, without leading zeros.
4. Record the startup. Unplug the camera, then run:
       sudo tshark -i usbmonBUS -w start.pcapng
   Plug it in, wait 5 seconds, open the vendor's program, wait for an image, and stop.
5. Record one trigger. With the program open and idle, run:
       sudo tshark -i usbmonBUS -w trigger.pcapng
   Wait 5 seconds, take ONE photo, wait 5 seconds, and stop.
6. Repeat step 5 with a different exposure time (exposure.pcapng), and with the camera's
   shutter button instead of the program (button.pcapng).

If the vendor's program runs only on Windows, install Wireshark with USBPcap, select the
USBPcap interface that the camera is on, and make the same four recordings.

Send the recordings together with this bundle, the exposure times you used, and the images
that the program saved. Long transfers are truncated in a recording, which is fine: only
their lengths, order and first bytes matter.
"""


@dataclass(frozen=True, slots=True)
class Findings:
    """The findings of one probe."""

    reports: tuple[CameraReport, ...]
    uvc: tuple[UvcDevice, ...]
    trial: CameraCheck


def get_versions() -> dict[str, str]:
    """Return the versions of the software involved in USB transfers."""
    from fieldcam.camera.usb3vision.probe import libusb_version

    return {
        "fieldcam": __version__,
        "python": platform.python_version(),
        "kernel": f"{platform.system()} {platform.release()} {platform.machine()}",
        "libusb": libusb_version(),
    }


def findings_to_dict(findings: Findings) -> dict[str, Any]:
    """Convert the findings to JSON, with bytes in hexadecimal."""
    return {
        "versions": get_versions(),
        "cameras": [_report_to_dict(report) for report in findings.reports],
        "uvc": [uvc_to_dict(device) for device in findings.uvc],
        "checks": [asdict(check) for check in judge_camera(findings.trial)],
        "controls": {} if findings.trial.status is None else findings.trial.status.details,
    }


def format_findings(findings: Findings) -> Iterator[str]:
    """Format the findings as text."""
    for report in findings.reports:
        yield from format_camera(report.camera)
        yield from format_report(report)
        yield ""
    for camera in findings.uvc:
        yield from format_uvc(camera, all_modes=True)
        yield ""
    yield from _format_trial(findings.trial)


def _format_trial(trial: CameraCheck) -> Iterator[str]:
    """Format a trial's checks, and then the camera's controls."""
    yield from format_checks(judge_camera(trial))
    if trial.status is not None:
        yield from ("", *format_table(list(trial.status.details.items()), "<<"))


def format_report(report: CameraReport) -> Iterator[str]:
    """Format the problems, registers, manifest and features of a USB3 Vision camera."""
    known = str(report.camera.error)
    yield from (f"  problem {sanitize(problem)}" for problem in report.problems if problem != known)
    if report.registers:
        yield from ("", *format_registers(report))
    if report.manifest:
        yield from ("", *map(_format_manifest_entry, report.manifest))
    if report.features:
        yield from ("", *format_features(report.features, width=get_screen_width()))


def format_registers(report: CameraReport) -> list[str]:
    """Format a table of the bootstrap registers."""
    rows = [
        [content.block, f"{content.address:x}", content.name, sanitize(content.text)]
        for content in report.registers
    ]
    return format_table([["block", "address", "register", "content"], *rows], "<><<")


def _format_manifest_entry(entry: ManifestEntry) -> str:
    """Format the version, size and address of one GenICam file stored in the camera."""
    version = ".".join(map(str, entry.file_version))
    schema = ".".join(map(str, entry.schema_version))
    return (
        f"Description file {version}, GenApi {schema}, format {entry.file_format}, "
        f"{entry.length} bytes at {entry.address:x}"
    )


def _report_to_dict(report: CameraReport) -> dict[str, Any]:
    """Convert a camera's probed registers, manifest, features and problems to JSON."""
    return camera_to_dict(report.camera) | {
        "registers": [
            {
                "block": content.block,
                "name": content.name,
                "address": content.address,
                "content": content.content.hex(),
                "problem": content.problem or None,
            }
            for content in report.registers
        ],
        "manifest": [_manifest_to_dict(entry) for entry in report.manifest],
        "features": report.features,
        "problems": report.problems,
    }


def _manifest_to_dict(entry: ManifestEntry) -> dict[str, Any]:
    """Convert the description of one GenICam file stored in the camera to JSON."""
    return {
        "file_version": list(entry.file_version),
        "schema_version": list(entry.schema_version),
        "format": entry.file_format,
        "address": entry.address,
        "length": entry.length,
        "sha1": None if entry.sha1 is None else entry.sha1.hex(),
    }


def build_bundle(findings: Findings, own_files: Mapping[str, bytes], has_images: bool) -> bytes:
    """Build the zip archive of the findings and of some other files, given by their names."""
    trial = findings.trial
    files = {**dict(_iter_bundle_files(findings)), **own_files}
    if has_images:
        files |= {f"images/{name}": content for name, content in trial.images.items()}
        if trial.status is not None and trial.status.refused_frame:
            files["images/refused.bin"] = trial.status.refused_frame
    target = io.BytesIO()
    with zipfile.ZipFile(target, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return target.getvalue()


def _iter_bundle_files(findings: Findings) -> Iterator[tuple[str, str | bytes]]:
    """Yield the name and content of each file in the camera probe's zip archive."""
    yield "README.txt", README
    yield (
        "versions.txt",
        _join_lines(f"{name} {version}" for name, version in get_versions().items()),
    )
    yield "probe.json", json.dumps(findings_to_dict(findings), indent=2, allow_nan=False)
    yield "trial.txt", _join_lines(_format_trial(findings.trial))
    yield "camera.log", findings.trial.log
    for report in findings.reports:
        folder = f"cameras/{report.camera.port}"
        yield f"{folder}/registers.txt", _join_lines(format_registers(report))
        yield f"{folder}/features.txt", _join_lines(format_features(report.features))
        yield f"{folder}/problems.txt", _join_lines(report.problems)
        if report.description:
            yield f"{folder}/description.xml", report.description


def _join_lines(lines: Iterator[str] | list[str]) -> str:
    return "".join(f"{line}\n" for line in lines)
