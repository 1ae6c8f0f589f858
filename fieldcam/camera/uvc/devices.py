"""Discovery of UVC cameras, and the choice of a stereo camera and its mode.

UVC has no notion of stereo. A side-by-side camera is recognized by its shape: its largest frame is
at least as wide as two 5:4 images, which no laptop webcam's is.
"""

import errno
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from fieldcam._util import system
from fieldcam.camera.uvc.v4l2 import Mode, open_node
from fieldcam.errors import (
    CameraBusyError,
    CameraPermissionError,
    CameraRefusedError,
    CameraUnpluggedError,
    CameraUnresponsiveError,
    DeviceError,
    UnsupportedCameraError,
)

SYSFS = Path("/sys/class/video4linux")
USB_SYSFS = Path("/sys/bus/usb/devices")
STABLE_FOLDERS = (Path("/dev/v4l/by-id"), Path("/dev/v4l/by-path"))
"""udev's links to the video devices, whose own numbers change when they are plugged in again."""
FORMATS = ("YUYV", "MJPG")
"""The supported pixel formats. The first is preferred, because it is not compressed."""
MIN_STEREO_ASPECT = 2.5
MIN_FPS = 5.0
"""A slower mode would delay the verdict by most of a second."""
AMPLE_WIDTH_PX, AMPLE_FPS = 1920, 29.0
"""A mode with both is preferred to a larger one.

A ZED's 1080p has the focal length of its 2K, but half the readout time and motion blur.
"""
ZED_SENSOR_IDS = {"2b03:f682": "2b03:f681", "2b03:f780": "2b03:f781", "2b03:f880": "2b03:f881"}
"""By the USB ID of a ZED Mini, 2 or 2i, that of its motion sensor, which needs only USB 2.

Only that device reports the camera's serial number (Stereolabs, zed-open-capture).
"""
SHARED_SERIALS = ("01.00.00", "OV0001")
"""What every ELP module, and the video device of every ZED 2i, reports."""
USB3_MBPS = 5000
MIN_VIEW_WIDTH_PX = 1280
"""A narrower image shows less than half a meter at the coarsest usable resolution."""
PREVIEW_DOWNSAMPLE = 3
USB3_HINT = "Use a USB 3 port and cable, without a hub."
PERMISSION_HINT = (
    "Join the group video with `sudo usermod -aG video $USER`, and log in again. If that does not"
    " help, install the rule from `fieldcam camera rule`."
)


@dataclass(frozen=True, slots=True)
class UvcDevice:
    """The video capture node of one attached USB camera."""

    node: str
    """The device file, such as /dev/video2."""
    path: str
    """A link to `node` that stays the same after unplugging, or `node` if there is none."""
    name: str
    usb_id: str
    serial: str
    """The USB serial number, or `usb_id` if the camera has none. It is "" if it is unknown."""
    speed_mbps: float | None
    modes: tuple[Mode, ...] = ()
    is_busy: bool = False
    error: DeviceError | None = None
    """The reason why the modes are unknown."""

    @property
    def is_stereo(self) -> bool:
        """Whether the camera's frames have the shape of two images side by side."""
        largest = max(self.modes, key=_count_pixels, default=None)
        return largest is not None and _is_wide(largest)

    @property
    def is_usb2(self) -> bool:
        """Whether the camera is known to be connected at less than USB 3 speed."""
        return self.speed_mbps is not None and self.speed_mbps < USB3_MBPS

    @property
    def has_own_serial(self) -> bool:
        """Whether `serial` may tell it from another camera of its model."""
        return self.serial not in ("", self.usb_id, *SHARED_SERIALS)

    def is_named(self, name: str) -> bool:
        """Return whether `name` is the camera's serial number or a path of its device file."""
        return name in (self.serial, self.path) or str(Path(name).resolve()) == self.node

    def choose_mode(self, half_px: tuple[int, int] | None = None) -> Mode:
        """Return the mode whose halves have the size `half_px`, or else the best for a walk.

        Raises:
            UnsupportedCameraError: If the camera has no mode in a supported format.
        """
        # A camera that camera.toml names may have any shape.
        shaped = [mode for mode in self.modes if _is_wide(mode) or not self.is_stereo]
        usable = [mode for mode in shaped if mode.fourcc in FORMATS and mode.width_px % 4 == 0]
        if not usable:
            offered = ", ".join(sorted({mode.fourcc for mode in shaped})) or "no format"
            raise UnsupportedCameraError(
                f"{self.name} offers {offered}, but fieldcam needs {' or '.join(FORMATS)}.",
                "Run `fieldcam camera probe` to see its modes.",
            )

        def rank(mode: Mode) -> tuple[float, ...]:
            is_fast = mode.fps is None or mode.fps >= MIN_FPS
            is_ample = mode.half_px[0] >= AMPLE_WIDTH_PX and (mode.fps or 0) >= AMPLE_FPS
            quality = _count_pixels(mode), mode.fps or 0, -FORMATS.index(mode.fourcc)
            return mode.half_px == half_px, is_ample, is_fast, *quality

        return max(usable, key=rank)

    def format_warning(self, mode: Mode) -> str:
        """Return a warning if a mode is too coarse for fieldwork, or else an empty string."""
        width, height = mode.half_px
        if width >= MIN_VIEW_WIDTH_PX:
            return ""
        coarse = f"sends images of only {width} x {height} pixels, which is too coarse."
        return (
            f"{self.name} is on USB 2 and {coarse} {USB3_HINT}"
            if self.is_usb2
            else f"{self.name} {coarse}"
        )


def list_devices() -> tuple[UvcDevice, ...]:
    """List the attached USB cameras, including webcams, without starting them."""
    system.require_linux("A live camera")
    found = (_inspect(entry) for entry in _list_folder(SYSFS) if entry.name.startswith("video"))
    return tuple(sorted(filter(None, found), key=lambda device: device.path))


def find_missing_link() -> DeviceError | None:
    """Return an error if a ZED is plugged in, but only its motion sensor has appeared."""
    for video_id, sensor_id in ZED_SENSOR_IDS.items():
        if len(_find_usb_devices(sensor_id)) > len(_find_usb_devices(video_id)):
            return CameraRefusedError(
                f"A ZED is plugged in ({sensor_id}), but it has no USB 3 link.",
                f"Turn over the USB-C plug at the camera. {USB3_HINT}",
            )
    return None


def choose_device(
    devices: Sequence[UvcDevice], name: str | None = None, last: UvcDevice | None = None
) -> UvcDevice | None:
    """Return the stereo camera to use, or None if there is none.

    Args:
        devices: The attached cameras.
        name: The serial number or path in camera.toml. That camera is used whatever its shape.
        last: The camera that was in use before, which is preferred.
    """
    if last is not None:
        same_model = [device for device in devices if device.usb_id == last.usb_id]
        # A ZED's serial number comes and goes with its motion sensor.
        if len(same_model) == 1 and "" in (last.serial, same_model[0].serial):
            return same_model[0]
    wanted = [
        device
        for device in devices
        if (device.is_stereo if name is None else device.is_named(name))
    ]
    if last is not None:  # Serial numbers can repeat, and a port can change.
        wanted = [device for device in wanted if device.serial == last.serial]
        wanted.sort(key=lambda device: device.path != last.path)
    return next(iter(wanted), None)


def to_device_error(name: str, error: OSError) -> DeviceError:
    """Explain why the camera called `name` could not be opened or queried."""
    if isinstance(error, PermissionError):
        return CameraPermissionError(f"You do not have permission to use {name}.", PERMISSION_HINT)
    if error.errno == errno.EBUSY:
        return CameraBusyError(f"Another program is using {name}.", "Close that program.")
    if error.errno == errno.ENOSPC:
        return CameraRefusedError(
            f"The USB bus has no bandwidth left for {name}.",
            "Use another port, or stop any other camera.",
        )
    if error.errno in (errno.ENOENT, errno.ENODEV, errno.ENXIO):
        return CameraUnpluggedError("The camera was unplugged.", "Check its cable at both ends.")
    return CameraUnresponsiveError(f"{name} failed: {error.strerror}.", "Plug it in again.")


def _inspect(entry: Path) -> UvcDevice | None:
    """Describe the node of a sysfs entry, or return None if it captures no USB video."""
    usb = (entry / "device").resolve().parent
    node = f"/dev/{entry.name}"
    if not _read_attribute(usb / "idVendor"):
        return None
    usb_id = _read_usb_id(usb)
    serial = _read_attribute(usb / "serial") or usb_id
    if usb_id in ZED_SENSOR_IDS:
        sensors = _find_usb_devices(ZED_SENSOR_IDS[usb_id])
        serial = _read_attribute(sensors[0] / "serial") if len(sensors) == 1 else ""
    speed = _read_attribute(usb / "speed")
    links = (link for folder in STABLE_FOLDERS for link in _list_folder(folder))
    device = UvcDevice(
        node,
        path=next((str(link) for link in links if link.resolve().name == entry.name), node),
        name=_read_attribute(usb / "product") or f"Camera {usb_id}",
        usb_id=usb_id,
        serial=serial,
        speed_mbps=float(speed) if speed.replace(".", "", 1).isdecimal() else None,
    )
    try:
        with open_node(node) as opened:
            if not opened.is_video_capture():
                return None
            return replace(device, modes=tuple(opened.iter_modes()), is_busy=opened.is_busy())
    except OSError as error:
        failure = to_device_error(device.name, error)
        is_metadata = _read_attribute(entry / "index") not in ("", "0")
        if is_metadata or isinstance(failure, CameraUnpluggedError):
            return None
        return replace(device, error=failure)


def _find_usb_devices(usb_id: str) -> list[Path]:
    return [usb for usb in _list_folder(USB_SYSFS) if _read_usb_id(usb) == usb_id]


def _read_usb_id(usb: Path) -> str:
    return f"{_read_attribute(usb / 'idVendor')}:{_read_attribute(usb / 'idProduct')}"


def _list_folder(folder: Path) -> Iterable[Path]:
    with suppress(OSError):
        return sorted(folder.iterdir())
    return ()


def _read_attribute(path: Path) -> str:
    """Return the printable text of a sysfs file, or an empty string if there is none."""
    with suppress(OSError):
        return "".join(filter(str.isprintable, path.read_text(errors="replace"))).strip()
    return ""


def _count_pixels(mode: Mode) -> int:
    return mode.width_px * mode.height_px


def _is_wide(mode: Mode) -> bool:
    return mode.width_px >= MIN_STEREO_ASPECT * mode.height_px
