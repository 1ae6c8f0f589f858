"""Diagnostics: a full dump of a camera's registers and features."""

import ctypes
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

from usb.backend import IBackend

from fieldcam.camera.genapi.feature_file import extract_xml
from fieldcam.camera.genapi.listing import list_current
from fieldcam.camera.genapi.node_map import Entry, Registers
from fieldcam.camera.usb3vision.bootstrap import (
    ManifestEntry,
    read_bootstrap,
    read_manifest,
    sort_newest_first,
)
from fieldcam.camera.usb3vision.control import ControlChannel
from fieldcam.camera.usb3vision.devices import (
    AttachedCamera,
    claim_attached,
    fetch_description,
    load_description,
)
from fieldcam.camera.usb3vision.pyusb_transport import load_libusb
from fieldcam.errors import (
    CameraRefusedError,
    DeviceError,
    FeatureFileError,
    GenicamLibraryError,
    UnsupportedCameraError,
)

Layout = tuple[tuple[int, int, str], ...]
"""The offset, length in bytes and name of each register."""
_TEXT_BYTES = 64
ABRM: Layout = (
    (0x000, 4, "GenCP version"),
    (0x004, 64, "manufacturer name"),
    (0x044, 64, "model name"),
    (0x084, 64, "family name"),
    (0x0C4, 64, "device version"),
    (0x104, 64, "manufacturer info"),
    (0x144, 64, "serial number"),
    (0x184, 64, "user-defined name"),
    (0x1C4, 8, "device capability"),
    (0x1CC, 4, "maximum response time, ms"),
    (0x1D0, 8, "manifest table address"),
    (0x1D8, 8, "SBRM address"),
    (0x1E0, 8, "device configuration"),
    (0x1E8, 4, "heartbeat timeout, ms"),
    (0x1EC, 4, "message channel id"),
    (0x1F0, 8, "timestamp"),
    (0x1FC, 8, "timestamp increment"),
    (0x204, 4, "access privilege"),
    (0x208, 4, "protocol endianness"),
    (0x20C, 4, "implementation endianness"),
)
SBRM: Layout = (
    (0x00, 4, "U3V version"),
    (0x04, 8, "U3VCP capability"),
    (0x0C, 8, "U3VCP configuration"),
    (0x14, 4, "maximum command transfer length"),
    (0x18, 4, "maximum acknowledge transfer length"),
    (0x1C, 4, "number of stream channels"),
    (0x20, 8, "SIRM address"),
    (0x28, 4, "SIRM length"),
    (0x2C, 8, "EIRM address"),
    (0x34, 4, "EIRM length"),
    (0x38, 8, "IIDC2 address"),
    (0x40, 4, "current speed"),
)
SIRM: Layout = (
    (0x00, 4, "SI info"),
    (0x04, 4, "SI control"),
    (0x08, 8, "required payload size"),
    (0x10, 4, "required leader size"),
    (0x14, 4, "required trailer size"),
    (0x18, 4, "maximum leader size"),
    (0x1C, 4, "payload transfer size"),
    (0x20, 4, "payload transfer count"),
    (0x24, 4, "payload final transfer 1 size"),
    (0x28, 4, "payload final transfer 2 size"),
    (0x2C, 4, "maximum trailer size"),
)
EIRM: Layout = (
    (0x00, 4, "EI control"),
    (0x04, 4, "maximum event transfer length"),
    (0x08, 4, "event test control"),
)
BLOCKS = {"ABRM": ABRM, "SBRM": SBRM, "SIRM": SIRM, "EIRM": EIRM}
"""The register blocks, each listed before those that it points to."""


@dataclass(frozen=True, slots=True)
class RegisterContent:
    """The content of one register."""

    block: str
    name: str
    address: int
    content: bytes
    """Empty if the camera refused the read."""
    problem: str = ""

    @property
    def number(self) -> int:
        """The little-endian value, or 0 if the camera refused the read."""
        return int.from_bytes(self.content, "little")

    @property
    def text(self) -> str:
        """The content formatted for display."""
        if not self.content:
            return self.problem
        if len(self.content) == _TEXT_BYTES:
            return self.content.partition(b"\0")[0].decode("utf-8", "replace")
        return f"0x{self.number:0{2 * len(self.content)}x} = {self.number}"


def read_blocks(registers: Registers) -> Iterator[RegisterContent]:
    """Yield the content of every standard USB3 Vision register, for diagnostics.

    The general bootstrap map (ABRM) comes first, then the USB (SBRM), streaming (SIRM) and event
    (EIRM) maps if present. Registers with side effects, such as the timestamp latch, are not
    touched.

    Raises:
        CameraUnresponsiveError: If the camera stops responding.
        CameraUnpluggedError: If it is disconnected.
    """
    pointers = {"ABRM address": 0}
    for block, layout in BLOCKS.items():
        base = pointers.get(f"{block} address")
        if base is None:
            continue
        for content in _read_block(registers, block, base, layout):
            if content.number:
                pointers.setdefault(content.name, content.number)
            yield content


def _read_block(
    registers: Registers, block: str, base: int, layout: Layout
) -> Iterator[RegisterContent]:
    """Yield each register of one register map, recording refused reads as problems."""
    for offset, length, name in layout:
        address = base + offset
        try:
            yield RegisterContent(block, name, address, registers.read(address, length))
        except CameraRefusedError as error:
            yield RegisterContent(block, name, address, b"", error.message)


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
    """Add the camera's registers, manifest and feature file to the diagnostic report."""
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
        if found.note:
            report.problems.append(found.note)
        with closing(found.features):
            for entry in list_current(found.features):
                report.features.append(entry)


@contextmanager
def _record_problems(report: CameraReport) -> Iterator[None]:
    """Record camera and feature file errors of a `with` block in the report, not raising."""
    try:
        yield
    except (
        CameraRefusedError,
        UnsupportedCameraError,
        FeatureFileError,
        GenicamLibraryError,
    ) as error:
        report.problems.append(str(error))


class _LibusbVersion(ctypes.Structure):
    """`struct libusb_version`."""

    _fields_ = [
        ("major", ctypes.c_uint16),
        ("minor", ctypes.c_uint16),
        ("micro", ctypes.c_uint16),
        ("nano", ctypes.c_uint16),
        ("rc", ctypes.c_char_p),
        ("describe", ctypes.c_char_p),
    ]


def libusb_version() -> str:
    """Return the version of the libusb in use, such as "1.0.26", or "" if there is none."""
    backend = load_libusb()
    if backend is None:
        return ""
    ask = backend.lib.libusb_get_version
    ask.restype = ctypes.POINTER(_LibusbVersion)
    version = ask().contents
    return f"{version.major}.{version.minor}.{version.micro}"
