"""Runs a command on a machine with an emulated USB stereo head plugged in.

    python -m tests.support.emulated_camera [OPTIONS] -- COMMAND ...

    python -m tests.support.emulated_camera --loops -- fieldcam
    python -m tests.support.emulated_camera -- lsusb -v
    python -m tests.support.emulated_camera -- arv-tool-0.8 values
    python -m tests.support.emulated_camera --shape side-by-side -- fieldcam camera list

The command sees no other USB device. Its data folder is a temporary one with the camera's
calibration, so that renders stay out of real data. While it runs, write orders to the pipe that
$EMULATED_CAMERA names (see `commands`), from the command itself or from another terminal:

    echo unplug > $EMULATED_CAMERA
"""

import argparse
import signal
import subprocess
import sys
from contextlib import closing
from pathlib import Path
from types import FrameType

from fieldcam.errors import SIGNAL_EXIT_BASE

from .bus import UsbBus
from .commands import Orders
from .descriptors import Speed
from .loops import Loops
from .models import MODELS
from .orchard import Orchard
from .plugged_bus import PluggedBus, find_unsupported_reason
from .scenes import gradients
from .sensor import Sensor
from .shapes import Shape, make_emulated_rig

MISUSED = 2


def main() -> int:
    options = _options()
    for number in (signal.SIGHUP, signal.SIGTERM):
        signal.signal(number, _end)
    if reason := find_unsupported_reason():
        sys.stderr.write(f"{reason}\n")
        return MISUSED
    scenery = _scenery(options)
    with PluggedBus(UsbBus()) as served:
        source = scenery or gradients(1440, 1080)
        rig = make_emulated_rig(
            served.bus, options.shape, source, Sensor(model=MODELS[options.model])
        )
        if isinstance(scenery, Loops):
            scenery.count_flashes = lambda: rig.head.flashes
        rig.plug(Speed.HIGH if options.usb2 else Speed.SUPER)
        go_on = scenery.advance if scenery else lambda: None
        with closing(Orders(served.root / "orders", rig, go_on)) as orders:
            sys.stderr.write(f"emulated camera: orders go to {orders.path}\n")
            environment = {**served.environment, "EMULATED_CAMERA": str(orders.path)}
            environment["FIELDCAM_DATA"] = str(served.root / "data")
            if scenery and (status := _install(scenery.calibration, served.root, environment)):
                return status
            return _run(options.command, environment)


def _install(calibration: bytes, folder: Path, environment: dict[str, str]) -> int:
    """Install a calibration file's content in the data folder, and return the exit code."""
    path = folder / "camera.yml"
    path.write_bytes(calibration)
    command = [sys.executable, "-m", "fieldcam", "calibrate", str(path), "--accept"]
    done = subprocess.run(command, env=environment, capture_output=True, text=True)
    if done.returncode:
        sys.stderr.write(done.stderr)
    else:
        sys.stderr.write(f"emulated camera: its calibration is {path}\n")
    return done.returncode


def _run(command: list[str], environment: dict[str, str]) -> int:
    """Run the command and return its exit code."""
    # Ctrl+C is meant for the command; this process must outlive it.
    signal.signal(signal.SIGINT, lambda *_: None)
    try:
        return subprocess.run(command, env=environment).returncode
    except OSError as error:
        sys.stderr.write(f"{command[0]}: {error.strerror}\n")
        return MISUSED


def _end(number: int, frame: FrameType | None) -> None:
    """Stop the command and clean up when the terminal closes."""
    sys.exit(SIGNAL_EXIT_BASE + number)


def _scenery(options: argparse.Namespace) -> Orchard | Loops | None:
    if options.gradients:
        return None
    if options.loops:
        return Loops()
    sys.stderr.write("emulated camera: rendering the orchard\n")
    return Orchard(options.seed, options.clusters, options.day)


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.support.emulated_camera")
    parser.add_argument("--shape", type=Shape, choices=list(Shape), default=Shape.TWO_DEVICES)
    parser.add_argument("--model", choices=MODELS, default="generic", help="whose lines it has")
    parser.add_argument("--usb2", action="store_true", help="plug it into a USB 2 port")
    scene = parser.add_mutually_exclusive_group()
    scene.add_argument("--gradients", action="store_true", help="no orchard, a test image")
    scene.add_argument("--loops", action="store_true", help="circle the demo's clusters")
    parser.add_argument("--seed", type=int, default=5, help="of the simulated block")
    parser.add_argument("--clusters", type=int, default=3, help="of the simulated block")
    parser.add_argument("--day", type=int, default=0, help="of the simulated block")
    parser.add_argument("command", nargs="+", metavar="COMMAND")
    return parser.parse_args()


if __name__ == "__main__":
    sys.exit(main())
