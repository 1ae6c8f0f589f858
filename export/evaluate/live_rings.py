"""Score the rings of the live picture on a rendered walk, with results that come late."""

import math
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from datetime import date
from io import BytesIO
from pathlib import Path

import numpy as np
from PIL import Image

from export.evaluate.common import load_pipeline
from fieldcam.camera.recording import PREVIEW_STEP
from fieldcam.formats.video import VideoReader
from fieldcam.tracking.editing import EditableList
from fieldcam.tracking.tracks import ScanInput, View
from fieldcam.types import TAG_SIZE_MM, DetectionRef, Expectation, StereoPair
from fieldcam.types.aiming import RingSource
from fieldcam.types.fruitlet_lists import FruitletList
from fieldcam.types.images import split_frame
from fieldcam.ui.demo.block import VISITS
from fieldcam.ui.demo.truth import TrueFruitlet, TruePass, TrueWalk, load_truth
from fieldcam.vision.calibration.rectification import CalibratedCamera, load_calibrated_camera
from fieldcam.vision.live_rings import LiveFrame, RingFollower
from fieldcam.vision.previews import PreviewSequence

DELAYS_S = (1.0, 4.0)
VIEW_TIMES_S = (0.75, 2.0, 2.75, 3.625, 4.5, 5.25, 6.0, 6.75, 7.375)
"""When a walk typically takes its views, from the start of a rendered pass."""
DEMO_FOLDER = VISITS[0].video.parent


def read_walk(
    video: Path, truth: TrueWalk, camera: CalibratedCamera
) -> tuple[list[LiveFrame], dict[int, View]]:
    """Return a video's previews, and its analyzed views by the index of their frame."""
    tag_ids = {
        true_pass.first_frame + round(time_s * truth.frames_per_s): true_pass.tag_id
        for true_pass in truth.passes
        for time_s in VIEW_TIMES_S
    }
    sequence = PreviewSequence()
    frames: list[LiveFrame] = []
    views = {}
    reader = VideoReader(video)
    while (preview := reader.read_preview(PREVIEW_STEP)) is not None:
        time_s, image = preview
        gray = np.asarray(Image.fromarray(image).convert("L"))
        seen = sequence.analyze(gray, PREVIEW_STEP, camera.calibration, TAG_SIZE_MM)
        if (index := len(frames)) in tag_ids and (photo := reader.read_photo()) is not None:
            pair = StereoPair(*split_frame(np.asarray(Image.open(BytesIO(photo[1])))))
            expected = Expectation(tag_ids[index], is_followed=True)
            result = load_pipeline().analyze(pair, camera.calibration, expected)
            views[index] = View(str(index), result)
        frames.append(LiveFrame(time_s, image, PREVIEW_STEP, seen.motion, seen.central_tag))
    return frames, views


def list_views(views: Mapping[int, View]) -> Iterator[tuple[int, FruitletList]]:
    """Yield the index of each view of one pass, and the list after it."""
    scans = EditableList.track([ScanInput(date.min, ())], date.min)
    for index, view in views.items():
        scans = scans.add_views(view)
        yield index, scans.listed


def score_pass(
    true_pass: TruePass,
    frames: Sequence[LiveFrame],
    lists: Mapping[int, FruitletList],
    owners: Mapping[DetectionRef, TrueFruitlet | None],
    delay_frames: int,
    camera: CalibratedCamera,
) -> Counter[str]:
    """Count the listed fruitlets in each frame of a loop by how near their ring is."""
    follower = RingFollower()
    counts = Counter[str]()
    listed = FruitletList()
    source = None
    for index in range(min(lists), max(lists) + 1):
        if index - delay_frames in lists:
            listed = lists[index - delay_frames]
            times_s = {str(view): frames[view].time_s for view in lists}
            source = RingSource.from_list(listed, times_s)
        rings = {ring.number: ring for ring in follower.follow(frames[index], source, camera)}
        for row in listed.fruitlets:
            votes = Counter(owners[ref] for ref in row.refs).most_common(1)
            if not votes or (fruit := votes[0][0]) is None or row.place_mm is None:
                continue  # A stray has no true center.
            counts["listed"] += 1
            if (ring := rings.get(row.number)) is not None:
                miss_px = math.dist(ring.center_px, fruit.centers_px[index - true_pass.first_frame])
                width_px = fruit.diameter_mm * camera.calibration.px_per_mm(row.place_mm[2])
                counts["near" if miss_px <= width_px / 2 else "far"] += 1
    return counts


def evaluate_rings(folder: Path = DEMO_FOLDER, /) -> None:
    """Score the live picture's rings on a rendered walk, with results 1 s and 4 s late.

    Each listed fruitlet counts once in each frame, from a pass's first result to its last view.

    Args:
        folder: The output of `record-walk`. By default it is the demo's.
    """
    camera = load_calibrated_camera(folder / "camera.yml")
    totals = {delay_s: Counter[str]() for delay_s in DELAYS_S}
    for video in sorted(folder.glob("*.mp4")):
        truth = load_truth(video)
        frames, views = read_walk(video, truth, camera)
        owners = {
            DetectionRef(view.id, fruit.id): truth.find_fruitlet(frames[k].time_s, fruit.center_px)
            for k, view in views.items()
            for fruit in view.fruitlets
        }
        for true_pass in truth.passes:
            own = {k: views[k] for k in views if truth.find_pass(frames[k].time_s) is true_pass}
            lists = dict(list_views(own))
            for delay_s, counts in totals.items():
                delay_frames = round(delay_s * truth.frames_per_s)
                counts += score_pass(true_pass, frames, lists, owners, delay_frames, camera)
    print("| results late by | fruitlets in frames | ring within half a width | farther off |")
    print("| ---: | ---: | ---: | ---: |")
    for delay_s, counts in totals.items():
        near, far = (100 * counts[name] / max(counts["listed"], 1) for name in ("near", "far"))
        print(f"| {delay_s:g} s | {counts['listed']} | {near:.0f}% | {far:.0f}% |")
