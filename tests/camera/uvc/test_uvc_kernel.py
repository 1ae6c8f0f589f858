"""The UVC driver on Debian's kernel and its real uvcvideo module, in QEMU.

Run it with `make test-marked MARK=kernel`.
`FIELDCAM_KERNEL` names a folder into which linux-image, or linux-binary and linux-modules, were
unpacked; by default the installed kernel is used. The guest mounts this machine's files read-only
and runs this module.
"""

import lzma
import os
import platform
import shutil
import subprocess
import sys
from pathlib import Path
from time import sleep

import cv2
import numpy as np
import pytest
from support import usbip_camera
from support.usbip_camera import EXPOSURE, EXPOSURE_MODE, UsbipCamera

from fieldcam.camera.uvc.camera import UvcCamera
from fieldcam.camera.uvc.devices import UvcDevice, list_devices
from fieldcam.errors import (
    CameraBusyError,
    CameraUnpluggedError,
    CaptureTimeoutError,
    IncompleteFrameError,
)
from fieldcam.storage.formats.images import decode_capture

MODULES = ("virtio_pci", "9pnet_virtio", "9p", "vhci-hcd", "uvcvideo")
PASSED = "all checks passed"
INIT = """#!/busybox sh
for module in /modules/*; do /busybox insmod $module; done
/busybox mkdir /host
/busybox mount -t 9p -o ro,trans=virtio,cache=loose,msize=512000 host /host
/busybox mount -t proc none /host/proc
/busybox mount -t sysfs none /host/sys
/busybox mount -t devtmpfs none /host/dev
PYTHONPATH={path} /busybox chroot /host {python} {script}
/busybox poweroff -f
"""


@pytest.mark.kernel
def test_driver_on_the_real_kernel(tmp_path: Path) -> None:
    root = Path(os.environ.get("FIELDCAM_KERNEL", "/"))
    images = sorted([*root.glob("boot/vmlinuz-*"), *root.glob("usr/lib/modules/*/vmlinuz*")])
    tools = [shutil.which(name) for name in ("qemu-system-x86_64", "busybox", "cpio", "modinfo")]
    if not (images and all(tools) and platform.machine() == "x86_64"):
        pytest.skip(
            "needs x86-64, qemu-system-x86, busybox-static, cpio, kmod and linux-image-amd64"
        )
    folder = images[-1].parent
    if folder.name == "boot":
        version = images[-1].name.removeprefix("vmlinuz-")
        folder, *_ = *root.glob(f"lib/modules/{version}"), root / "usr/lib/modules" / version
    (tmp_path / "modules").mkdir()
    for n, module in enumerate(resolve_modules(folder, MODULES)):
        content = module.read_bytes()
        unpacked = lzma.decompress(content) if module.suffix == ".xz" else content
        (tmp_path / "modules" / f"{n:02d}.ko").write_bytes(unpacked)
    shutil.copy(str(tools[1]), tmp_path / "busybox")
    tests = Path(__file__).resolve().parents[2]
    init = INIT.format(path=f"{tests}:{tests.parent}", python=sys.executable, script=__file__)
    (tmp_path / "init").write_text(init)
    (tmp_path / "init").chmod(0o755)
    subprocess.run("find init busybox modules | cpio -o -H newc >initrd", shell=True, cwd=tmp_path)
    shared = "local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap"
    command = [
        "qemu-system-x86_64", "-cpu", "max", "-m", "1536", "-nographic", "-no-reboot",
        "-kernel", str(images[-1]), "-initrd", str(tmp_path / "initrd"), "-virtfs", shared,
        "-nic", "none", "-append", "console=ttyS0 quiet panic=-1",
    ]  # fmt: skip
    console = subprocess.check_output(command, stdin=subprocess.DEVNULL).decode(errors="replace")
    assert PASSED in console, console


def resolve_modules(folder: Path, names: tuple[str, ...]) -> list[Path]:
    """Return the files of kernel modules, each after those that it depends on."""
    files = {path.name.partition(".")[0].replace("-", "_"): path for path in folder.rglob("*.ko*")}
    ordered: dict[Path, None] = {}

    def add(name: str) -> None:
        if path := files.get(name.replace("-", "_")):  # Otherwise it is built in.
            for other in subprocess.check_output(["modinfo", "-F", "depends", path]).split(b","):
                add(other.decode().strip())
            ordered.setdefault(path)

    for name in names:
        add(name)
    return list(ordered)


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
