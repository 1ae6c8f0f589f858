"""Time triggered captures from the emulated USB3 Vision rig, through the real libusb.

    PYTHONPATH=tests python -m benchmarks.rig_rate [SECONDS]

The emulator copies every byte with the CPU, so a real rig is likely to be faster.
"""

import sys
from pathlib import Path
from subprocess import run
from tempfile import TemporaryDirectory
from time import monotonic, sleep

import numpy as np
from support.emulated_camera.bus import UsbBus
from support.emulated_camera.plugged_bus import PluggedBus, find_unsupported_reason
from support.emulated_camera.scenes import gradients
from support.emulated_camera.sensor import Sensor
from support.emulated_camera.shapes import Shape, make_emulated_rig
from support.emulated_rig import QUICK

from fieldcam.camera.discovery import CameraFinder

RATE_HZ = 30
DEADLINE_S = 2.0


def time_captures(data: Path, duration_s: float) -> str:
    """Trigger the rig that libusb finds at up to `RATE_HZ`, and describe the timing."""
    latencies_ms = []
    with CameraFinder(data).open_rig() as rig:
        rig.capture(DEADLINE_S)
        started_s = monotonic()
        for number in range(int(duration_s * RATE_HZ)):
            sleep(max(0.0, started_s + number / RATE_HZ - monotonic()))
            triggered_s = monotonic()
            pair = rig.capture(DEADLINE_S)
            latencies_ms.append((monotonic() - triggered_s) * 1000)
            assert pair.trigger_ordinal == number + 2
        rate_hz = len(latencies_ms) / (monotonic() - started_s)
    median_ms, worst_ms = np.percentile(latencies_ms, [50, 100])
    return f"{rate_hz:.1f} pairs/s, median {median_ms:.0f} ms, slowest {worst_ms:.0f} ms"


def main(duration_s: str = "20", data: str = "") -> None:
    """Time each layout in a subprocess, which sees the emulated bus and is given `data`."""
    if data:
        sys.stdout.write(time_captures(Path(data), float(duration_s)) + "\n")
        return
    if reason := find_unsupported_reason():
        sys.exit(reason)
    for shape in (Shape.TWO_DEVICES, Shape.SIDE_BY_SIDE):
        with TemporaryDirectory() as folder, PluggedBus(UsbBus()) as served:
            make_emulated_rig(served.bus, shape, gradients(1440, 1080), Sensor()).plug()
            (Path(folder) / "camera.toml").write_text(QUICK)
            sys.stdout.write(f"{shape}: ")
            sys.stdout.flush()
            command = [sys.executable, "-m", "benchmarks.rig_rate", duration_s, folder]
            run(command, env={**served.environment, "XDG_CACHE_HOME": folder}, check=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
