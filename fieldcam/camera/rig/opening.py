"""Selection, opening and configuration of a rig's left and right cameras."""

import logging
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from fieldcam.camera.rig.cameras import RigCamera
from fieldcam.camera.rig.features import CameraRole, choose_lines, plan_setup
from fieldcam.camera.rig.pairing import (
    LAYOUT_DESCRIPTIONS,
    PAIRINGS,
    Pairing,
    Side,
    check_layout,
    guess_layout,
)
from fieldcam.camera.rig.settings import RigSettings, StereoLayout
from fieldcam.camera.usb3vision.devices import (
    AttachedCamera,
    OpenCamera,
    list_cameras,
    open_attached,
)
from fieldcam.camera.usb3vision.transport import LinkSpeed
from fieldcam.errors import CameraSettingsError, CameraUnpluggedError, UnsupportedCameraError

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Usb:
    """Access to this machine's USB cameras."""

    cameras: Callable[[], Sequence[AttachedCamera]] = list_cameras
    open: Callable[[AttachedCamera], OpenCamera] = open_attached


@dataclass(frozen=True, slots=True)
class OpenRig:
    """A rig's cameras, configured and stopped."""

    settings: RigSettings
    cameras: tuple[RigCamera, ...]
    """The left and right cameras, or a single one that delivers both images."""
    leader: RigCamera
    """The camera that is triggered and fires the flash."""
    pairing: Pairing
    notes: tuple[str, ...]
    """Warnings from opening and configuring the cameras."""

    @property
    def serials(self) -> tuple[str, str]:
        """The serial numbers of the left and right cameras."""
        return self.cameras[0].serial, self.cameras[-1].serial

    def start(self) -> None:
        """Start the follower first, so that it does not miss the leader's first pulse."""
        self.pairing.restart()
        for unit in sorted(self.cameras, key=lambda unit: unit is self.leader):
            unit.start()

    def close(self) -> None:
        """Release all cameras."""
        for unit in self.cameras:
            unit.close()


def open_rig(settings: RigSettings, cache: Path, usb: Usb) -> OpenRig:
    """Open and configure a rig, raising CameraUnpluggedError if a camera is missing."""
    chosen, notes = choose_cameras(settings, usb.cameras())
    with ExitStack() as stack:
        units = []
        for camera in chosen:
            opened = stack.enter_context(usb.open(camera))
            units.append(RigCamera(opened, cache, settings.feature_file))
            stack.callback(units[-1].close)
        leader = _choose_leader(settings, units)
        settings = choose_lines(settings, leader.features)
        for unit in units:
            adjusted = unit.set_up(plan_setup(settings, _get_role(unit, leader, len(units))))
            log.info("camera %s was set up: %s", unit.serial, adjusted.values)
            found = [unit.note, *adjusted.warnings] if unit.note else adjusted.warnings
            notes += [f"{message} ({unit.serial})" for message in found]
            notes += _speed_warnings(unit)
        layout = _detect_layout(settings, units)
        mismatches = (check_layout(layout, *_image_geometry(unit)) for unit in units)
        notes += dict.fromkeys(filter(None, mismatches))
        stack.pop_all()
    return OpenRig(settings, tuple(units), leader, PAIRINGS[layout](), tuple(notes))


def choose_cameras(
    settings: RigSettings, attached: Sequence[AttachedCamera]
) -> tuple[list[AttachedCamera], list[str]]:
    """Return the rig's cameras, left first, and any warnings about the choice."""
    if not attached:
        raise CameraUnpluggedError("No camera is plugged in.", "Check its cable at both ends.")
    for camera in attached:
        if camera.error is not None:
            raise camera.error
    if settings.left is not None:
        return _choose_by_serial(settings, settings.left, attached)
    by_serial = sorted(attached, key=lambda camera: camera.names.serial)
    if len(by_serial) == 1 or settings.has_one_camera:
        return by_serial[:1], []
    left, right = (camera.names.serial for camera in by_serial[:2])
    message = (
        f"Using {left} as the left camera and {right} as the right, because camera.toml"
        " names neither."
    )
    return by_serial[:2], [message]


def _choose_by_serial(
    settings: RigSettings, left: str, attached: Sequence[AttachedCamera]
) -> tuple[list[AttachedCamera], list[str]]:
    """Return the cameras with the configured serial numbers, left first, and warnings.

    If only the serial number `left` is configured, a single other attached camera is taken as the
    right one.
    """
    units = [_find_camera(attached, Side.LEFT, left)]
    notes = []
    others = [camera for camera in attached if camera.names.serial != left]
    if settings.right is not None:
        units.append(_find_camera(attached, Side.RIGHT, settings.right))
    elif len(others) == 1 and not settings.has_one_camera:
        units += others
        serial = others[0].names.serial
        notes.append(
            f"Using {serial} as the right camera, because camera.toml names only the left."
        )
    return units, notes


def _find_camera(attached: Sequence[AttachedCamera], unit: Side, serial: str) -> AttachedCamera:
    """Return the camera with this serial number, or raise CameraUnpluggedError.

    `unit` is the side, left or right, to name in the error.
    """
    for camera in attached:
        if camera.names.serial == serial:
            return camera
    others = " and ".join(camera.names.serial for camera in attached)
    raise CameraUnpluggedError(
        f"The {unit} camera {serial} is not plugged in. Found only {others}.",
        f"Check its cable, or `{unit}` in camera.toml.",
    )


def _detect_layout(settings: RigSettings, units: Sequence[RigCamera]) -> StereoLayout:
    """Determine how the cameras deliver the left and right images.

    Call this after setup, because another program may have left a crop set.
    """
    if len(units) > 1:
        return StereoLayout.TWO_DEVICES
    looks_like = guess_layout(*_image_geometry(units[0]))
    alone = looks_like is StereoLayout.TWO_DEVICES
    if settings.layout is StereoLayout.TWO_DEVICES:
        raise CameraUnpluggedError(
            f"Only one of the rig's two cameras is plugged in: {units[0].serial}.",
            "Check the other camera's cable."
            if alone
            else (
                f"The camera's images look like {LAYOUT_DESCRIPTIONS[looks_like]}. Check `layout`"
                " in camera.toml."
            ),
        )
    if settings.layout is None and alone:
        raise UnsupportedCameraError(
            "Only one camera is responding, and its image is not a stereo pair.",
            "Check the other camera's cable. A rig with a single cable needs `layout` in"
            " camera.toml.",
        )
    return settings.layout or looks_like


def _image_geometry(unit: RigCamera) -> tuple[tuple[int, int], int]:
    """Return the image's width and height and the number of image sources."""
    features = unit.features
    size_px = features.read_integer("Width"), features.read_integer("Height")
    has_sources = features.is_available("SourceCount")
    return size_px, features.read_integer("SourceCount") if has_sources else 1


def _choose_leader(settings: RigSettings, units: Sequence[RigCamera]) -> RigCamera:
    """Choose the camera that fires the flash and triggers the other one.

    It is the configured leader, or else the one with the lowest serial number, so that swapping
    sides does not move the flash.
    """
    if settings.leader is None:
        return min(units, key=lambda unit: unit.serial)
    for unit in units:
        if unit.serial == settings.leader:
            return unit
    raise CameraSettingsError(
        f"camera.toml names {settings.leader} as the leader, but it is not one of this"
        " rig's cameras.",
        f"Its cameras are {' and '.join(unit.serial for unit in units)}.",
    )


def _get_role(unit: RigCamera, leader: RigCamera, cameras: int) -> CameraRole:
    """Return whether `unit` works alone, leads or follows in a rig of `cameras` cameras."""
    if cameras == 1:
        return CameraRole.ALONE
    return CameraRole.LEADER if unit is leader else CameraRole.FOLLOWER


def _speed_warnings(unit: RigCamera) -> list[str]:
    """Return a warning if the camera is on the slower USB 2, or else an empty list."""
    if unit.speed is LinkSpeed.UNKNOWN or unit.speed.is_usb3:
        return []
    message = f"{unit.serial} is on a USB 2 port or cable, so each photo takes longer."
    return [message]
