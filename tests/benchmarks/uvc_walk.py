"""Time a walk from key press to verdict on an emulated ZED Mini, and measure its memory.

    PYTHONPATH=tests python -m benchmarks.uvc_walk [CAPTURES]

The emulator sends 15 frames per second, as the camera does. It copies each frame with the CPU,
which a real camera's USB controller would not. Every other capture is taken while aiming.
"""

import subprocess
import sys
from contextlib import closing
from dataclasses import replace
from datetime import date, timedelta
from pathlib import Path
from queue import SimpleQueue
from statistics import median
from tempfile import TemporaryDirectory
from time import perf_counter, sleep

from support.requests import SHOOT, STOP_PREVIEW, ask, do

from fieldcam.camera.discovery import CameraFinder
from fieldcam.capturing.analysis import AnalysisFailed, VerdictReady
from fieldcam.capturing.calibration import LatestCalibration
from fieldcam.commands.captures import retake
from fieldcam.commands.navigation import go_to
from fieldcam.commands.scans import finish_scan
from fieldcam.journal.events import BlockCreated, TagAssigned
from fieldcam.session.messages import CameraFailed, Message, Previewed, Saved
from fieldcam.session.walk import LiveWalk, WalkConfig
from fieldcam.store.store import open_store
from fieldcam.types import DataKind
from fieldcam.types.state import WorkerConfig, WorkerLimits

TAG_ID = 8
PATIENCE_S = 300.0
PREVIEWS = 5


def walk(data: Path, captures: int, name: str = "Bench", days_ago: str = "0") -> None:
    """Photograph one cluster repeatedly, as the app does, and print a line for each capture."""
    events: SimpleQueue[Message] = SimpleQueue()
    with open_store(data, DataKind.FIELD) as store:
        store.operator = "benchmark"
        block = store.ensure_block(BlockCreated(name))
        store.append(TagAssigned(block, TAG_ID))
        worker, limits = WorkerConfig(None, data=data), WorkerLimits(pair_s=PATIENCE_S)
        config = WalkConfig(
            CameraFinder(data).open, worker, limits, PATIENCE_S, LatestCalibration(store)
        )
        visit = store.ensure_visit(block, date.today() - timedelta(int(days_ago)))
        with closing(config.start_walk(store, visit, events.put)) as live:
            do(go_to, TAG_ID).send(live)
            for number in range(captures):
                sleep(0.5 if number else 0)
                rate_hz = aim(live, events, wait_s=0.4 * number / captures) if number % 2 else 0.0
                pressed_s = saved_s = perf_counter()
                SHOOT.send(live)
                while not isinstance(event := events.get(timeout=PATIENCE_S), VerdictReady):
                    if isinstance(event, CameraFailed | AnalysisFailed):
                        raise event.error
                    if isinstance(event, Saved):
                        saved_s = perf_counter()
                        STOP_PREVIEW.send(live)
                # Without the retakes, the scan would end early.
                do(retake) if number + 1 < captures else do(finish_scan).send(live)
                times_s = saved_s - pressed_s, perf_counter() - pressed_s
                memory_mb = measure_memory_mb(Path("/proc/self"))
                figures = event.verdict.status, *times_s, rate_hz, memory_mb
                sys.stdout.write(" ".join(map(str, figures)) + "\n")


def aim(live: LiveWalk, events: SimpleQueue[Message], wait_s: float) -> float:
    """Start previews and return their rate, in Hz, `wait_s` after the last."""
    ask("set_preview", True, False).send(live)
    times_s: list[float] = []
    while len(times_s) <= PREVIEWS:
        if isinstance(events.get(timeout=PATIENCE_S), Previewed):
            times_s.append(perf_counter())
    sleep(wait_s)
    return PREVIEWS / (times_s[-1] - times_s[0])


def measure_memory_mb(process: Path) -> float:
    """Return the sum of the peak resident memory of a process and its descendants."""
    (line,) = (each for each in (process / "status").read_text().splitlines() if "VmHWM" in each)
    children = (pid for task in process.glob("task/*/children") for pid in task.read_text().split())
    return int(line.split()[1]) / 1024 + sum(measure_memory_mb(Path("/proc", p)) for p in children)


def main(captures: int) -> None:
    import numpy as np
    from support.emulated_camera.plugged_bus import find_unsupported_reason
    from support.emulated_uvc import ZED, Camera, VideoBus

    from export.simulator import BlockPlan, render_capture
    from export.simulator.cameras import CameraPreset
    from fieldcam._util.atomic import write_folder_durably
    from fieldcam.calibration.history import get_next_calibration_path
    from fieldcam.calibration.procedure import format_calibration_files
    from fieldcam.calibration.rig import RigLens, StereoRig, make_camera_matrix

    if reason := find_unsupported_reason():
        sys.exit(f"The camera benchmark is skipped: {reason}.")
    capture = render_capture(replace(BlockPlan.plan(5, 1), camera=CameraPreset.ZED_MINI), 0, 0)
    ideal, camera = capture.calibration, Camera(ZED, "ZED-M", speed_mbps=5000, has_controls=False)
    camera.show(np.hstack([capture.raw.left, capture.raw.right]))
    # With a rig instead of a rectified calibration, the time includes rectification.
    matrix = make_camera_matrix(ideal.focal_px, ideal.cx_px, ideal.cy_px)
    lens = RigLens(matrix, np.array([1e-4, 0, 0, 0, 0]), np.eye(3))
    with VideoBus() as bus, TemporaryDirectory() as folder:
        bus.plug(camera)
        open_store(Path(folder), DataKind.FIELD).close()
        files = format_calibration_files(StereoRig(lens, lens, ideal))
        write_folder_durably(get_next_calibration_path(Path(folder), date.today()), files)
        command = [sys.executable, "-m", "benchmarks.uvc_walk", str(captures + 1), folder]
        printed = subprocess.check_output(command, env=bus.environment, text=True)
    rows = [line.split() for line in printed.splitlines()[1:]]
    statuses = ", ".join({row[0] for row in rows})
    sys.stdout.write(f"\nZED Mini, {captures} captures ({statuses}), medians:\n")
    for name, part in (("without previews", rows[1::2]), ("while aiming", rows[::2])):
        saved_s, total_s, rate_hz = (median(float(row[k]) for row in part) for k in (1, 2, 3))
        rate = f"; {rate_hz:.1f} previews per second" if rate_hz else ""
        sys.stdout.write(
            f"- {name}: key press to saved {saved_s:.2f} s, to verdict {total_s:.2f} s{rate}\n"
        )
    sys.stdout.write(f"- peak memory of all processes: {float(rows[-1][-1]):.0f} MB\n")


if __name__ == "__main__":
    if len(sys.argv) > 2:
        walk(Path(sys.argv[2]), int(sys.argv[1]), *sys.argv[3:])
    else:
        main(int(sys.argv[1]) if len(sys.argv) > 1 else 30)
