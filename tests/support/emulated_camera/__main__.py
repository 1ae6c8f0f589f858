"""Runs a command on a machine with an emulated USB stereo head plugged in.

    python -m tests.support.emulated_camera [OPTIONS] -- COMMAND ...

    python -m tests.support.emulated_camera -- lsusb -v
    python -m tests.support.emulated_camera -- arv-tool-0.8 values
    python -m tests.support.emulated_camera --shape side-by-side -- fieldcam camera list

The command sees no other USB device. While it runs, write orders to the pipe that
$EMULATED_CAMERA names (see `commands`), from the command itself or from another terminal:

    echo unplug > $EMULATED_CAMERA
"""

import argparse
import signal
import subprocess
import sys
from contextlib import closing, nullcontext
from types import FrameType

from fieldcam.errors import SIGNAL_EXIT_BASE

from .bus import UsbBus
from .commands import Orders
from .descriptors import Speed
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
    with _scenery(options) as scenery, PluggedBus(UsbBus()) as served:
        source = scenery or gradients(1440, 1080)
        rig = make_emulated_rig(
            served.bus, options.shape, source, Sensor(model=MODELS[options.model])
        )
        rig.plug(Speed.HIGH if options.usb2 else Speed.SUPER)
        go_on = scenery.advance if scenery else lambda: None
        with closing(Orders(served.root / "orders", rig, go_on)) as orders:
            sys.stderr.write(f"emulated camera: orders go to {orders.path}\n")
            environment = {**served.environment, "EMULATED_CAMERA": str(orders.path)}
            return _run(options.command, environment)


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


def _scenery(options: argparse.Namespace) -> nullcontext[Orchard] | nullcontext[None]:
    if options.gradients:
        return nullcontext()
    sys.stderr.write("emulated camera: rendering the orchard\n")
    return nullcontext(Orchard(options.seed, options.clusters, options.day))


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.support.emulated_camera")
    parser.add_argument("--shape", type=Shape, choices=list(Shape), default=Shape.TWO_DEVICES)
    parser.add_argument("--model", choices=MODELS, default="generic", help="whose lines it has")
    parser.add_argument("--usb2", action="store_true", help="plug it into a USB 2 port")
    parser.add_argument("--gradients", action="store_true", help="no orchard, a test image")
    parser.add_argument("--seed", type=int, default=5, help="of the simulated block")
    parser.add_argument("--clusters", type=int, default=3, help="of the simulated block")
    parser.add_argument("--day", type=int, default=0, help="of the simulated block")
    parser.add_argument("command", nargs="+", metavar="COMMAND")
    return parser.parse_args()


if __name__ == "__main__":
    sys.exit(main())
