"""Emulated stereo rigs in every supported layout."""

from dataclasses import dataclass, replace
from enum import StrEnum

from .bus import UsbBus
from .camera import Camera
from .descriptors import Identity, Speed
from .rig import Head
from .scenes import SceneSource
from .sensor import Sensor, Views

LEFT_SERIAL, RIGHT_SERIAL, HEAD_SERIAL = "EMU-LEFT-01", "EMU-RIGHT-02", "EMU-HEAD-03"


class Shape(StrEnum):
    """How the left and right images reach the host."""

    TWO_DEVICES = "two-devices"
    """The left camera drives the flash and triggers the right camera over the sync wire."""
    SIDE_BY_SIDE = "side-by-side"
    ALTERNATING = "alternating"


@dataclass(frozen=True, slots=True)
class EmulatedRig:
    """A rig and its cameras, left first."""

    head: Head
    cameras: tuple[Camera, ...]

    def plug(self, speed: Speed = Speed.SUPER) -> None:
        """Plug in all cameras, first unplugging any that are attached."""
        self.unplug()
        for camera in self.cameras:
            self.head.bus.plug(camera, speed)

    def unplug(self) -> None:
        for camera in self.cameras:
            self.head.bus.unplug(camera)


def make_emulated_rig(bus: UsbBus, shape: Shape, source: SceneSource, side: Sensor) -> EmulatedRig:
    """Create an unplugged rig with this layout and the given sensor for each view."""
    rig = Head(bus, source)
    parts = {
        Shape.TWO_DEVICES: ((Views.LEFT, LEFT_SERIAL), (Views.RIGHT, RIGHT_SERIAL)),
        Shape.SIDE_BY_SIDE: ((Views.SIDE_BY_SIDE, HEAD_SERIAL),),
        Shape.ALTERNATING: ((Views.ALTERNATING, HEAD_SERIAL),),
    }[shape]
    cameras = tuple(
        Camera(Identity(serial), replace(side, sides=sides), rig) for sides, serial in parts
    )
    return EmulatedRig(rig, cameras)
