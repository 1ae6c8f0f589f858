"""Compare the speed of this checkout with that of another, on the same input.

    PYTHONPATH=tests python -m benchmarks.speed OTHER [--loops FOLDER] [--clips VIDEO...]

The two take turns for each view, because a shared computer's speed drifts. The views are the
demo's, and also the ZED Mini's in a folder that `python -m export evaluate-passes` has rendered.
The clips are a phone's, as from `python -m export render-phone`.
"""

import argparse
import json
import os
import subprocess
import sys
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from time import perf_counter

import cv2
import numpy as np
from support.recordings import choose_views, read_frames, read_video_info

from export.data.render_sweeps import plan_block
from export.simulator.cameras import CameraPreset
from export.simulator.capture import get_calibration
from fieldcam.demo.block import CALIBRATION, VISITS
from fieldcam.types.videos import PREVIEWS_PER_S

HERE = Path(__file__).parents[2]
FIRST_LATER_VIEW = 3
TIMER = """
import json, sys, time, cv2, fieldcam
for line in sys.stdin:
    figure, camera, is_first, *paths = json.loads(line)
    images = [cv2.imread(each, cv2.IMREAD_COLOR_RGB) for each in paths]
    if is_first:
        scan = fieldcam.Scan(camera, "2026-05-21")
    started_s = time.perf_counter()
    fieldcam.size(*images, camera) if figure == "one pair" else scan.add(*images)
    print(time.perf_counter() - started_s, flush=True)
"""
"""It uses only the public API, so that it runs in any version."""
Loop = list[tuple[Path, Path]]
Timer = Callable[[list[object]], float]


def write_demo_loops(folder: Path) -> list[Loop]:
    """Write the views of the demo's first visit as pairs of files, and return them by pass."""
    views = choose_views(VISITS[0].video, CALIBRATION)
    tags = {round(time_s * PREVIEWS_PER_S): tag_id for tag_id, time_s in views}
    loops: dict[int, Loop] = defaultdict(list)
    for index, frame in enumerate(read_frames(VISITS[0].video)):
        if index in tags:
            pair = folder / f"{index}_left.ppm", folder / f"{index}_right.ppm"
            for path, half in zip(pair, np.hsplit(frame, 2), strict=True):
                cv2.imwrite(str(path), half)
            loops[tags[index]].append(pair)
    return list(loops.values())


def list_rendered_loops(folder: Path) -> Iterator[Loop]:
    for first in sorted(folder.glob("*_day0_view0_left.png"))[:3]:
        lefts = sorted(folder.glob(first.name.replace("view0", "view?")))
        yield [(each, each.with_name(each.name.replace("left", "right"))) for each in lefts]


def write_zed_calibration(path: Path) -> Path:
    camera = get_calibration(plan_block(0, CameraPreset.ZED_MINI))
    matrix = np.array([(1, 0, camera.cx_px), (0, 1, camera.cy_px), (0, 0, 1)])
    matrix[:2, :2] *= camera.focal_px
    shift = -camera.focal_px * camera.baseline_mm / 1000, 0, 0
    arrays = {"D": np.zeros(5), "K": matrix, "R": np.eye(3), "P": np.column_stack([matrix, shift])}
    sizes = {"width": camera.width_px, "height": camera.height_px}
    fields = {name: each.ravel().tolist() for name, each in arrays.items()}
    path.write_text(json.dumps({**sizes, "distortion_model": "plumb_bob", **fields}))
    return path


def start_timer(stack: ExitStack, checkout: Path) -> Timer:
    """Return a function that has a checkout analyze one view, and returns the seconds."""
    command = sys.executable, "-P", "-c", TIMER
    environment = os.environ | {"PYTHONPATH": str(checkout)}
    pipe = subprocess.PIPE
    process = subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True, env=environment)
    stack.enter_context(process)

    def ask(request: list[object]) -> float:
        assert process.stdin and process.stdout
        print(json.dumps(request, default=str), file=process.stdin, flush=True)
        return float(process.stdout.readline())

    return ask


def time_views_s(
    timers: Sequence[Timer], figure: str, camera: Path, loops: Sequence[Loop]
) -> list[float]:
    """Return each timer's median for the later views of some loops."""
    times_s = []
    for loop in loops:
        for index, pair in enumerate(loop):
            took_s = [timer([figure, camera, index == 0, *pair]) for timer in timers]
            if index >= FIRST_LATER_VIEW:
                times_s.append(took_s)
    return [median(each) for each in zip(*times_s, strict=True)]


def time_import_s(checkout: Path, clips: Sequence[Path], cores: int) -> float:
    """Return how long a checkout takes to import a phone's clips on some cores."""
    allowed = ",".join(map(str, sorted(os.sched_getaffinity(0))[:cores]))
    options = "--phone", "--block", "Bench", "--tag-size-mm", "27.95", "--force"
    with TemporaryDirectory() as data:
        command = "taskset", "-c", allowed, sys.executable, "-P", "-m", "fieldcam", "--data", data
        started_s = perf_counter()
        subprocess.run(
            [*command, "import", *map(str, clips), *options],
            env=os.environ | {"PYTHONPATH": str(checkout)},
            capture_output=True,
            check=True,
        )
        return perf_counter() - started_s


def show(name: str, own: float, other: float) -> None:
    sys.stdout.write(f"- {name}: {own:.2f} against {other:.2f}, ratio {own / other:.2f}\n")
    sys.stdout.flush()


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("other", type=Path, help="another checkout")
    parser.add_argument("--loops", type=Path)
    parser.add_argument("--clips", type=Path, nargs="+")
    options = parser.parse_args()
    with ExitStack() as stack:
        folder = Path(stack.enter_context(TemporaryDirectory()))
        compare = partial(time_views_s, [start_timer(stack, e) for e in (HERE, options.other)])
        loops = write_demo_loops(folder)
        show("one pair, s", *compare("one pair", CALIBRATION, loops))
        show("a later view with flash, s", *compare("scan", CALIBRATION, loops))
        if options.loops:
            camera = write_zed_calibration(folder / "zed.yml")
            loops = list(list_rendered_loops(options.loops))
            show("a later view of a ZED Mini, s", *compare("scan", camera, loops))
    if clips := options.clips:
        length_s = sum(read_video_info(each).duration_s or 0 for each in clips)
        own_s, other_s = (time_import_s(each, clips, 2) for each in (HERE, options.other))
        show("a phone's import, by its length", own_s / length_s, other_s / length_s)
        show("on one core and on two, s", time_import_s(HERE, clips, 1), own_s)


if __name__ == "__main__":
    main()
