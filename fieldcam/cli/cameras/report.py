"""The findings of `fieldcam camera probe` as text, JSON or a zip for driver developers."""

from __future__ import annotations

import platform
from collections.abc import Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from fieldcam import __version__
from fieldcam.cli.cameras.features import format_features
from fieldcam.cli.cameras.listing import camera_to_dict, format_camera
from fieldcam.cli.console import format_table, get_screen_width, sanitize
from fieldcam.words import format_count

if TYPE_CHECKING:
    from fieldcam.camera.usb3vision.manifest import ManifestEntry
    from fieldcam.camera.usb3vision.probing import CameraReport
    from fieldcam.camera.usb3vision.survey import Survey, UsbDevice


@dataclass(frozen=True, slots=True)
class Findings:
    """The findings of one probe."""

    survey: Survey
    reports: tuple[CameraReport, ...]


def get_versions() -> dict[str, str]:
    """Return the versions of the software involved in USB transfers."""
    from fieldcam.camera.usb3vision.survey import libusb_version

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
        "devices": [_device_to_dict(device) for device in findings.survey.candidates],
        "left_out": findings.survey.skipped,
        "cameras": [_report_to_dict(report) for report in findings.reports],
    }


def format_findings(findings: Findings) -> Iterator[str]:
    """Format the findings as text."""
    for device in findings.survey.candidates:
        yield from format_device(device)
        yield ""
    yield _format_summary(findings.survey)
    for report in findings.reports:
        yield ""
        yield from format_camera(report.camera)
        yield from format_report(report)


def format_device(device: UsbDevice) -> Iterator[str]:
    """Format a USB device and its descriptors."""
    from fieldcam.camera.usb3vision.descriptor_text import describe_descriptors

    names = sanitize(" ".join(filter(None, device.names))) or "unnamed"
    yield f"USB {device.port} (bus {device.bus}, address {device.address}): {names}"
    for line in describe_descriptors(device.descriptors + device.object_store):
        yield f"  {line}"
    if device.error is not None:
        yield f"  error: {device.error}"


def format_report(report: CameraReport) -> Iterator[str]:
    """Format the problems, registers, manifest and features of a USB3 Vision camera."""
    known = str(report.camera.error)
    yield from (f"  problem {sanitize(each)}" for each in report.problems if each != known)
    if report.registers:
        yield from ("", *format_registers(report))
    if report.manifest:
        yield from ("", *map(_format_manifest_entry, report.manifest))
    if report.features:
        yield from ("", *format_features(report.features, width=get_screen_width()))


def format_registers(report: CameraReport) -> list[str]:
    """Format a table of the bootstrap registers."""
    rows = [
        [each.block, f"{each.address:x}", each.name, sanitize(each.text)]
        for each in report.registers
    ]
    return format_table([["block", "address", "register", "content"], *rows], "<><<")


def _format_summary(survey: Survey) -> str:
    found = format_count(len(survey.candidates), "USB device")
    return (
        f"{found} may be a camera; {survey.skipped} others (hubs, keyboards, disks) were skipped."
    )


def _format_manifest_entry(entry: ManifestEntry) -> str:
    version = ".".join(map(str, entry.file_version))
    schema = ".".join(map(str, entry.schema_version))
    return (
        f"Description file {version}, GenApi {schema}, format {entry.file_format}, "
        f"{entry.length} bytes at {entry.address:x}"
    )


def _device_to_dict(device: UsbDevice) -> dict[str, Any]:
    vendor, product, serial = device.names
    return {
        "usb_id": f"{device.usb_id[0]:04x}:{device.usb_id[1]:04x}",
        "vendor": vendor,
        "product": product,
        "serial": serial,
        "port": device.port,
        "bus": device.bus,
        "address": device.address,
        "speed": device.speed.name.lower(),
        "descriptors": device.descriptors.hex(),
        "object_store": device.object_store.hex(),
        "trouble": None if device.error is None else device.error.message,
    }


def _report_to_dict(report: CameraReport) -> dict[str, Any]:
    return camera_to_dict(report.camera) | {
        "registers": [
            {
                "block": each.block,
                "name": each.name,
                "address": each.address,
                "content": each.content.hex(),
                "problem": each.problem or None,
            }
            for each in report.registers
        ],
        "manifest": [_manifest_to_dict(entry) for entry in report.manifest],
        "features": report.features,
        "problems": report.problems,
    }


def _manifest_to_dict(entry: ManifestEntry) -> dict[str, Any]:
    return {
        "file_version": list(entry.file_version),
        "schema_version": list(entry.schema_version),
        "format": entry.file_format,
        "address": entry.address,
        "length": entry.length,
        "sha1": None if entry.sha1 is None else entry.sha1.hex(),
    }
