"""Capture pairs from the rig that libusb finds, and print timing statistics.

Usage: python tests/camera/measure_capture_rate.py DATA SECONDS
"""

import json
import sys
import time
from pathlib import Path

import numpy as np

from fieldcam.camera.discovery import CameraFinder

RATE_HZ = 30
DEADLINE_S = 2.0


def main(data: Path, seconds: float) -> None:
    """Capture individually triggered pairs at RATE_HZ."""
    took_ms = []
    with CameraFinder(data).open_rig() as rig:
        exposure_ms = 0.3
        rig.capture(DEADLINE_S)
        started_s = time.monotonic()
        for due in range(int(seconds * RATE_HZ)):
            time.sleep(max(0.0, started_s + due / RATE_HZ - time.monotonic()))
            before_s = time.monotonic()
            pair = rig.capture(DEADLINE_S)
            took_ms.append((time.monotonic() - before_s) * 1000 - exposure_ms)
            assert pair.trigger_ordinal == due + 2
        total_s = time.monotonic() - started_s
    center, high, worst = np.percentile(took_ms, [50, 99, 100])
    found = {"rate_hz": len(took_ms) / total_s, "ms": [center, high, worst]}
    sys.stdout.write(json.dumps(found))


if __name__ == "__main__":
    main(Path(sys.argv[1]), float(sys.argv[2]))
