"""The emulated stereo rig behind the real driver, in this process."""

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from fieldcam.camera.discovery import CameraFinder
from fieldcam.camera.rig.device import UsbStereoRig
from fieldcam.camera.rig.opening import Usb
from fieldcam.camera.usb3vision.devices import list_cameras, open_attached
from support.emulated_camera.backend import EmulatedBackend
from support.emulated_camera.bus import UsbBus
from support.emulated_camera.camera import Camera
from support.emulated_camera.faults import Fault
from support.emulated_camera.scenes import SceneSource, gradients
from support.emulated_camera.sensor import Sensor
from support.emulated_camera.shapes import EmulatedRig, Shape, make_emulated_rig

WIDTH, HEIGHT, DISPARITY = 320, 240, 32
SMALL = Sensor(width_px=WIDTH, height_px=HEIGHT)
SCENE = gradients(WIDTH, HEIGHT, DISPARITY)
DEADLINE_S = 30.0
QUICK = "flash_pause_s = 0\n"
"""A camera.toml setting: the emulated flash needs no time to recharge."""


class Bench:
    """An emulated rig on a private bus, with a data folder and a finder that opens the rig."""

    def __init__(
        self,
        folder: Path,
        shape: Shape = Shape.TWO_DEVICES,
        source: SceneSource = SCENE,
        side: Sensor = SMALL,
    ) -> None:
        self.folder = folder
        self.model = side.model
        self.bus = UsbBus()
        self.emulated: EmulatedRig = make_emulated_rig(self.bus, shape, source, side)
        self.emulated.plug()
        self.backend = EmulatedBackend(self.bus)
        backend = self.backend
        self.usb = Usb(partial(list_cameras, backend), partial(open_attached, backend=backend))
        self.finder = CameraFinder(folder, self.usb)
        self.write(QUICK)

    @property
    def cameras(self) -> tuple[Camera, ...]:
        return self.emulated.cameras

    def write(self, settings: str) -> None:
        """Write camera.toml, which takes effect the next time the rig is opened."""
        if self.model.is_active_low and "follower_edge" not in settings:
            settings = f'follower_edge = "falling"\n{settings}'
        (self.folder / "camera.toml").write_text(settings)

    def arm(self, fault: Fault, times: float = 1, skip: int = 0) -> None:
        """Arm a fault in the left (or only) camera."""
        self.cameras[0].faults.arm(fault, times, skip)

    @contextmanager
    def opened(self, settings: str = QUICK) -> Iterator[UsbStereoRig]:
        self.write(settings)
        with self.finder.open_rig() as rig:
            yield rig
