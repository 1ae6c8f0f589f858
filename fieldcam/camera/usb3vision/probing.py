"""Diagnostics: candidate USB devices, and a full dump of a camera's registers and features."""

from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

from usb.backend import IBackend

from fieldcam.camera.genapi import Entry, NodeMap, extract_xml, present_entries
from fieldcam.camera.usb3vision.bootstrap import read_bootstrap
from fieldcam.camera.usb3vision.channel import ControlChannel
from fieldcam.camera.usb3vision.description import fetch_description, load_description
from fieldcam.camera.usb3vision.devices import AttachedCamera, claim_attached
from fieldcam.camera.usb3vision.manifest import ManifestEntry, read_manifest, sort_newest_first
from fieldcam.camera.usb3vision.register_blocks import RegisterContent, read_blocks
from fieldcam.errors import (
    CameraRefusedError,
    DeviceError,
    FeatureFileError,
    UnsupportedCameraError,
)


@dataclass(slots=True)
class CameraReport:
    """A camera's diagnostics, filled in order so that a disconnection keeps the earlier parts."""

    camera: AttachedCamera
    registers: list[RegisterContent] = field(default_factory=list)
    manifest: tuple[ManifestEntry, ...] = ()
    description: bytes = b""
    """The newest GenICam XML, even if invalid. It stays zipped if it cannot be extracted."""
    features: list[Entry] = field(default_factory=list)
    problems: list[str] = field(default_factory=list)
    """A message for each part that could not be read."""


def probe_camera(
    camera: AttachedCamera, cache: Path, backend: IBackend | None = None
) -> CameraReport:
    """Claim a camera temporarily and read it without changes, recording any errors."""
    report = CameraReport(camera)
    try:
        with closing(claim_attached(camera, backend)) as link:
            _fill_report(ControlChannel(link.control_out, link.control_in), cache, report)
    except DeviceError as error:
        report.problems.append(str(error))
    return report


def _fill_report(channel: ControlChannel, cache: Path, report: CameraReport) -> None:
    for register in read_blocks(channel):
        report.registers.append(register)
    with _record_problems(report):
        bootstrap = read_bootstrap(channel)
        channel.limits = bootstrap.limits
        report.manifest = read_manifest(channel, bootstrap.manifest_address)
        entries = sort_newest_first(report.manifest)
        with suppress(UnsupportedCameraError, CameraRefusedError, FeatureFileError):
            # Keep the raw file if it cannot be unzipped, so that someone can inspect it.
            report.description = fetch_description(channel, entries[0], cache)
            report.description = extract_xml(report.description)
        found = load_description(channel, entries, cache)
        report.problems += [found.note] if found.note else []
        features = NodeMap(found.document, channel)
        for entry in present_entries(features):
            report.features.append(entry)


@contextmanager
def _record_problems(report: CameraReport) -> Iterator[None]:
    try:
        yield
    except (CameraRefusedError, UnsupportedCameraError, FeatureFileError) as error:
        report.problems.append(str(error))
