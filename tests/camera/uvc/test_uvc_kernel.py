"""The UVC driver on Debian's kernel and its real uvcvideo module, in QEMU.

Run it with `make test-marked MARK=kernel`. The guest runs this module.
"""

import sys
from pathlib import Path
from time import sleep

import cv2
import numpy as np
import pytest
from support import usbip_camera
from support.guest_kernel import find_skip_reason, run_in_guest
from support.usbip_camera import EXPOSURE, EXPOSURE_MODE, UsbipCamera

from fieldcam.camera.uvc.camera import UvcCamera
from fieldcam.camera.uvc.devices import UvcDevice, list_devices
from fieldcam.errors import (
    CameraBusyError,
    CameraUnpluggedError,
    CaptureTimeoutError,
    IncompleteFrameError,
)
from fieldcam.formats.images import decode_capture

MODULES = ("vhci-hcd", "uvcvideo")
PASSED = "all checks passed"


@pytest.mark.kernel
def test_driver_on_the_real_kernel(tmp_path: Path) -> None:
    if reason := find_skip_reason():
        pytest.skip(reason)
    console = run_in_guest(tmp_path, Path(__file__), MODULES)
    assert PASSED in console, console


def make_jpeg(level: int) -> bytes:
    image = np.full((usbip_camera.HEIGHT, usbip_camera.WIDTH, 3), level, np.uint8)
    return cv2.imencode(".jpg", image)[1].tobytes()


def wait_for_camera() -> UvcDevice:
    while len(list(Path("/dev").glob("video*"))) < 2:  # The second node is for metadata.
        sleep(0.2)
    (device,) = list_devices()
    return device


def check_in_guest() -> None:
    scene = [make_jpeg(95)]
    usb = UsbipCamera(lambda: scene[0])
    device = wait_for_camera()
    assert device.is_stereo and device.is_usb2 and not device.is_busy, device
    with UvcCamera(device, device.choose_mode(), 8000) as camera:
        assert camera.capture(60).content == scene[0]
        assert usb.controls == {EXPOSURE_MODE: b"\x01", EXPOSURE: (40).to_bytes(4, "little")}
        sleep(2)
        scene[0] = make_jpeg(130)
        assert decode_capture(camera.capture(60)).left.mean() == pytest.approx(130, abs=2)
        with pytest.raises(CameraBusyError):
            UvcCamera(device, device.choose_mode(), 8000)
        scene[0] = scene[0][:-900]
        with pytest.raises(IncompleteFrameError):
            camera.capture(60)
        usb.unplug()
        sleep(2)
        with pytest.raises(CameraUnpluggedError):
            camera.capture(60)
    usb = UsbipCamera(lambda: make_jpeg(110))
    device = wait_for_camera()
    with UvcCamera(device, device.choose_mode(), 8000) as camera:
        assert camera.preview(60) is not None
        usb.reports_errors = True
        sleep(1)
        drops_frames = Path("/sys/module/uvcvideo/parameters/nodrop").read_text().strip() == "0"
        with pytest.raises(CaptureTimeoutError if drops_frames else IncompleteFrameError):
            camera.capture(60)
    sys.stdout.write(f"{PASSED}\n")


if __name__ == "__main__":
    check_in_guest()
