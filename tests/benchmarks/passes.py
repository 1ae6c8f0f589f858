"""Score the passes of videos that `python -m export record-walk` has written.

    PYTHONPATH=tests python -m benchmarks.passes [--sizes] FOLDER...

By default, each video is retimed, shaken, and given a neighbor's tag that crosses the center while
the cluster's own is unreadable. With `--sizes`, it is imported as it is, and its sizes are scored.
"""

import argparse
import sys
from collections import Counter
from pathlib import Path
from statistics import mean
from tempfile import TemporaryDirectory

from support.recordings import choose_views, disturb, read_frames, write_video

from fieldcam.camera.recording import read_video_info
from fieldcam.cli import main as run_fieldcam
from fieldcam.demo.headless import identify_detections
from fieldcam.demo.truth import load_truth
from fieldcam.session.visit import VisitReader
from fieldcam.store.store import open_read_only

SPEEDS = (0.5, 1.0, 2.0)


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
    parser.add_argument("folders", type=Path, nargs="+")
    parser.add_argument("--sizes", action="store_true")
    options, errors_mm = parser.parse_args(), list[float | None]()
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
