"""Selection, opening and configuration of a rig's left and right cameras."""

import logging
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from fieldcam.camera.head.adjusting import has
from fieldcam.camera.head.eyes import EyeCamera
from fieldcam.camera.head.pairing import (
    PAIRINGS,
    WORDS,
    Eye,
    Pairing,
    layout_doubt,
    told_by_image,
)
from fieldcam.camera.head.plan import HeadPart, setting_up
from fieldcam.camera.head.settings import Carrying, HeadSettings
from fieldcam.camera.usb3vision.devices import (
    AttachedCamera,
    OpenCamera,
    attached_cameras,
    open_attached,
)
from fieldcam.camera.usb3vision.transport import LinkSpeed
from fieldcam.errors import CameraSettingsInvalid, CameraUnplugged, CameraUnsupported

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Usb:
    """Access to this machine's USB cameras."""

    cameras: Callable[[], Sequence[AttachedCamera]] = attached_cameras
    open: Callable[[AttachedCamera], OpenCamera] = open_attached


@dataclass(frozen=True, slots=True)
class OpenHead:
    """A rig's cameras, configured and stopped."""

    settings: HeadSettings
    eyes: tuple[EyeCamera, ...]
    """The left and right cameras, or a single one that delivers both images."""
    leader: EyeCamera
    """The camera that is triggered and fires the flash."""
    pairing: Pairing
    notes: tuple[str, ...]
    """Warnings from opening and configuring the cameras."""

    @property
    def serials(self) -> tuple[str, str]:
        """The serial numbers of the left and right cameras."""
        return self.eyes[0].serial, self.eyes[-1].serial

    def start(self) -> None:
        """Start the follower first, so that it does not miss the leader's first pulse."""
        self.pairing.restart()
        for eye in sorted(self.eyes, key=lambda eye: eye is self.leader):
            eye.start()

    def close(self) -> None:
        """Release all cameras."""
        for eye in self.eyes:
            eye.close()


def open_head(settings: HeadSettings, cache: Path, usb: Usb) -> OpenHead:
    """Open and configure a rig, raising CameraUnpluggedError if a camera is missing."""
    chosen, notes = choose(settings, usb.cameras())
    with ExitStack() as stack:
        eyes = []
        for camera in chosen:
            opened = stack.enter_context(usb.open(camera))
            eyes.append(EyeCamera(opened, cache, settings.feature_file))
            stack.callback(eyes[-1].close)
        leader = _leader(settings, eyes)
        for eye in eyes:
            adjusted = eye.set_up(setting_up(settings, _part(eye, leader, len(eyes))))
            log.info("camera %s was set up: %s", eye.serial, adjusted.values)
            found = [eye.note, *adjusted.lacks] if eye.note else adjusted.lacks
            notes += [f"{sentence} ({eye.serial})" for sentence in found]
            notes += _slow(eye)
        carrying = _carrying(settings, eyes)
        notes += _doubts(carrying, eyes)
        stack.pop_all()
    return OpenHead(settings, tuple(eyes), leader, PAIRINGS[carrying](), tuple(notes))


def choose(
    settings: HeadSettings, attached: Sequence[AttachedCamera]
) -> tuple[list[AttachedCamera], list[str]]:
    """Return the rig's cameras, left first, and any warnings about the choice."""
    if not attached:
        raise CameraUnplugged("No camera is plugged in.", "Check its cable at both ends.")
    for camera in attached:
        if camera.trouble is not None:
            raise camera.trouble
    if settings.left is not None:
        return _chosen_by_name(settings, settings.left, attached)
    by_serial = sorted(attached, key=lambda camera: camera.names.serial)
    if len(by_serial) == 1 or settings.has_one_camera:
        return by_serial[:1], []
    left, right = (camera.names.serial for camera in by_serial[:2])
    sentence = (
        f"Using {left} as the left camera and {right} as the right, because camera.toml"
        " names neither."
    )
    return by_serial[:2], [sentence]


def _chosen_by_name(
    settings: HeadSettings, left: str, attached: Sequence[AttachedCamera]
) -> tuple[list[AttachedCamera], list[str]]:
    """Select the named cameras. If only `left` is named, a single other one is the right."""
    eyes, notes = [_named(attached, Eye.LEFT, left)], []
    others = [camera for camera in attached if camera.names.serial != left]
    if settings.right is not None:
        eyes.append(_named(attached, Eye.RIGHT, settings.right))
    elif len(others) == 1 and not settings.has_one_camera:
        eyes += others
        serial = others[0].names.serial
        notes.append(
            f"Using {serial} as the right camera, because camera.toml names only the left."
        )
    return eyes, notes


def _named(attached: Sequence[AttachedCamera], eye: Eye, serial: str) -> AttachedCamera:
    for camera in attached:
        if camera.names.serial == serial:
            return camera
    others = " and ".join(camera.names.serial for camera in attached)
    raise CameraUnplugged(
        f"The {eye} camera {serial} is not plugged in. Found only {others}.",
        f"Check its cable, or `{eye}` in camera.toml.",
    )


def _carrying(settings: HeadSettings, eyes: Sequence[EyeCamera]) -> Carrying:
    """Determine the layout after setup, because another program may have left a crop set."""
    if len(eyes) > 1:
        return Carrying.TWO_DEVICES
    looks_like = told_by_image(*_image(eyes[0]))
    alone = looks_like is Carrying.TWO_DEVICES
    if settings.layout is Carrying.TWO_DEVICES:
        raise CameraUnplugged(
            f"Only one of the rig's two cameras is plugged in: {eyes[0].serial}.",
            "Check the other camera's cable."
            if alone
            else f"Its images look like {WORDS[looks_like]}. Check `layout` in camera.toml.",
        )
    if settings.layout is None and alone:
        raise CameraUnsupported(
            "Only one camera responds, and its image is not a stereo pair.",
            "Check the other camera's cable. A rig with a single cable needs `layout` in"
            " camera.toml.",
        )
    return settings.layout or looks_like


def _doubts(carrying: Carrying, eyes: Sequence[EyeCamera]) -> list[str]:
    """Return the layout warnings without duplicates."""
    found = (layout_doubt(carrying, *_image(eye)) for eye in eyes)
    return list(dict.fromkeys(doubt for doubt in found if doubt is not None))


def _image(eye: EyeCamera) -> tuple[tuple[int, int], int]:
    """Return the image's width and height and the number of image sources."""
    features = eye.features
    size_px = features.integer("Width").value, features.integer("Height").value
    return size_px, features.integer("SourceCount").value if has(features, "SourceCount") else 1


def _leader(settings: HeadSettings, eyes: Sequence[EyeCamera]) -> EyeCamera:
    """Choose the leader by serial number, so that swapping sides does not move the flash."""
    if settings.leader is None:
        return min(eyes, key=lambda eye: eye.serial)
    for eye in eyes:
        if eye.serial == settings.leader:
            return eye
    raise CameraSettingsInvalid(
        f"camera.toml names {settings.leader} as the leader, but it is not one of this"
        " rig's cameras.",
        f"Its cameras are {' and '.join(eye.serial for eye in eyes)}.",
    )


def _part(eye: EyeCamera, leader: EyeCamera, cameras: int) -> HeadPart:
    if cameras == 1:
        return HeadPart.ALONE
    return HeadPart.LEADER if eye is leader else HeadPart.FOLLOWER


def _slow(eye: EyeCamera) -> list[str]:
    """Warn about USB 2, which works but is slower."""
    if eye.speed is LinkSpeed.UNKNOWN or eye.speed.is_usb3:
        return []
    sentence = f"{eye.serial} is on a USB 2 port or cable, so each photo takes longer."
    return [sentence]
