"""Score the choice of views on disturbed loops, or the sizes from rendered videos.

    PYTHONPATH=tests python -m benchmarks.passes [--loops N] [--cache FOLDER]
    PYTHONPATH=tests python -m benchmarks.passes [--sizes] FOLDER...

Each loop is retimed, shaken, and given a neighbor's tag that crosses the center while the cluster's
own is unreadable. The first form renders coarse previews of loops of many shapes, with flash and in
daylight, in about 40 s each. The second takes the videos that `python -m export record-walk` has
written. With `--sizes`, they are imported as they are, and their sizes are scored.
"""

import argparse
import sys
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from statistics import mean
from tempfile import TemporaryDirectory

import cv2
import numpy as np
from support.gestures import LOOPS
from support.recordings import (
    choose_views,
    disturb,
    read_frames,
    read_video_info,
    shake,
    swap_tags,
    write_video,
)

from export.data.record_walk import CACHE, FRAMES_PER_S, TIMES_S, VARIETY
from export.simulator import BlockPlan
from export.simulator.cameras import CameraPreset
from export.simulator.passes import SimulatedPass, is_panning
from fieldcam._util.atomic import write_durably
from fieldcam.capturing.machine import CaptureMachine, MoveTo, PassEnded, TakePhoto
from fieldcam.cli import main as run_fieldcam
from fieldcam.commands.visit import VisitReader
from fieldcam.demo.headless import identify_detections
from fieldcam.demo.truth import load_truth
from fieldcam.io.images import encode_png
from fieldcam.store.store import open_read_only
from fieldcam.types import TAG_SIZE_MM, Calibration, ImageU8, WalkRoute
from fieldcam.types.aiming import PreviewResult
from fieldcam.types.scans import FruitletList
from fieldcam.vision.previews import PreviewSequence

SPEEDS = (0.5, 1.0, 2.0)
SEED, CLUSTERS = 7, 16
CAMERAS = (CameraPreset.FLASH_RIG, CameraPreset.ZED_MINI)


def load_loop(index: int, cache: Path) -> tuple[str, SimulatedPass, list[ImageU8]]:
    """Return a loop's name, its plan and its (h, w, 3) previews, which are rendered only once."""
    lap, shape = divmod(index, len(LOOPS))
    name, camera = list(LOOPS)[shape], CAMERAS[(shape + lap) % len(CAMERAS)]
    block = replace(BlockPlan.plan(SEED, CLUSTERS, VARIETY), camera=camera)
    filmed, images = SimulatedPass.plan(block, index, 0, LOOPS[name]), []
    for frame, time_s in enumerate(TIMES_S):
        path = cache / f"{index:02d}" / f"{frame:03d}.png"
        if not path.exists():
            write_durably(path, encode_png(filmed.render_preview(time_s)))
        images.append(np.asarray(cv2.imread(str(path)), np.uint8))
    return f"{name}, {camera}", filmed, images


def analyze_frames(images: Sequence[ImageU8], camera: Calibration) -> list[PreviewResult]:
    grays = [np.ascontiguousarray(each[..., 1]) for each in images]
    sequence = PreviewSequence()
    return [sequence.analyze(gray, 2, camera, TAG_SIZE_MM) for gray in grays]


def choose_frames(previews: Sequence[PreviewResult], frame_s: float) -> list[tuple[int, int]]:
    """Return the tag and the preview's index of each view, with no verdict ever arriving."""
    route, views = WalkRoute(()), []
    machine = CaptureMachine(route)
    machine.note_camera(is_ready=True)
    machine.set_live(True)
    for index, seen in enumerate(previews):
        machine.note_preview(seen, index * frame_s)
        for order in machine.pop_orders():
            match order:
                case TakePhoto(int(tag_id)):
                    views.append((tag_id, index))
                    machine.note_outcome(is_saved=True)
                case MoveTo(tag_id) | PassEnded(tag_id):
                    machine.note_walk(route, tag_id, FruitletList(), frozenset(dict(views)))
    return views


def score_loops(count: int, cache: Path) -> None:
    """Print the views of each loop at each speed, without and with a neighbor, and the totals."""
    counts, wrong = [], 0
    for index in range(count):
        name, filmed, images = load_loop(index, cache)
        rng = np.random.default_rng(index)
        for has_neighbor in (False, True):
            for frame, image in enumerate(images if has_neighbor else []):
                swap_tags(image, frame)
            shaken = [shake([each], rng)[0] for each in images]
            # A hand at double speed covers two frames between previews.
            previews = {step: analyze_frames(shaken[::step], filmed.calibration) for step in (1, 2)}
            for speed in SPEEDS:
                step = max(int(speed), 1)
                views = choose_frames(previews[step], step / speed / FRAMES_PER_S)
                counts.append(len(views))
                wrong += sum(
                    tag_id != filmed.scene.tag_id or is_panning(TIMES_S[step * at])
                    for tag_id, at in views
                )
        sys.stdout.write(f"- {name}: {counts[-6:-3]}, and with a neighbor {counts[-3:]}\n")
    full = sum(7 <= each <= 9 for each in counts)
    sys.stdout.write(f"{full} of {len(counts)} loops have 7 to 9 views; {wrong} views are wrong.\n")


def score_choice(video: Path, scratch: Path) -> str:
    """Return the views per pass, and how many went to a wrong tag, at each speed."""
    truth, lines = load_truth(video), []
    frames = list(disturb(read_frames(video)))
    for speed in SPEEDS:
        retimed = write_video(scratch / "walk.avi", frames, speed * truth.frames_per_s)
        views = choose_views(retimed, video.with_name("camera.yml"))
        wrong = sum(truth.find_pass(speed * time_s).tag_id != tag_id for tag_id, time_s in views)
        counts = Counter(tag_id for tag_id, _ in views)
        per_pass = " ".join(str(counts[each.tag_id]) for each in truth.passes)
        lines.append(f"- {video} at {speed:g}x: views per pass {per_pass}; {wrong} wrong\n")
    return "".join(lines)


def measure_errors_mm(video: Path, data: Path) -> list[float | None]:
    """Import a video, and return each true fruitlet's size error, or None if it has no size."""
    options = "--block", "Bench", "--calibration", str(video.with_name("camera.yml"))
    run_fieldcam(
        ["--data", str(data), "import", str(video), *options, "--accept-confirm", "--force"]
    )
    store, errors_mm = open_read_only(data), list[float | None]()
    view = VisitReader(store, next(iter(store.choose_season(None).days)))
    started_at = read_video_info(video).recorded_at
    assert started_at is not None
    for filmed in load_truth(video).passes:
        at, sizes_mm = identify_detections(view.now, video, started_at, filmed.tag_id), {}
        for row in view.now.load_list(filmed.tag_id).fruitlets:
            for true, _ in Counter(at[ref] for ref in row.refs).most_common(1):
                sizes_mm[true] = row.diameter_mm
        found = ((sizes_mm.get(each), each.diameter_mm) for each in filmed.fruitlets)
        errors_mm += [None if size_mm is None else size_mm - true_mm for size_mm, true_mm in found]
    store.close()
    return errors_mm


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("folders", type=Path, nargs="*")
    parser.add_argument("--loops", type=int, default=CLUSTERS, choices=range(1, CLUSTERS + 1))
    parser.add_argument("--cache", type=Path, default=CACHE / "previews")
    parser.add_argument("--sizes", action="store_true")
    options, errors_mm = parser.parse_args(), list[float | None]()
    if not options.folders:
        score_loops(options.loops, options.cache)
    for video in (each for folder in options.folders for each in sorted(folder.glob("*.mp4"))):
        with TemporaryDirectory() as name:
            if options.sizes:
                errors_mm += measure_errors_mm(video, Path(name))
            else:
                sys.stdout.write(score_choice(video, Path(name)))
    if sized_mm := [abs(each) for each in errors_mm if each is not None]:
        sys.stdout.write(
            f"Sized {len(sized_mm)} of {len(errors_mm)}, MAE {mean(sized_mm):.3f} mm\n"
        )


if __name__ == "__main__":
    main()
