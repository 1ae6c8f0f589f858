"""Predict fruit set from two days' stereo pairs by the method of Freeman et al. (arXiv 2212.01506).

Each step names its section of the paper. They are fieldcam's internal functions, which may change.
`make_sample_data.py` writes the pairs, as visits/DAY/NAME_left.png and NAME_right.png.
"""

from collections import defaultdict
from datetime import date
from pathlib import Path

from fieldcam import types
from fieldcam.formats.images import read_pair
from fieldcam.growth.forecast import compute_forecast
from fieldcam.tracking.listing import list_visits
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import Association, ScanInput, View, build_block_record
from fieldcam.vision.calibration.rectification import load_calibrated_camera
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.search import AnalysisTask

PAPER = types.Settings(method=types.Method.PAPER)
camera = load_calibrated_camera(Path("camera.yml"))
stages = Pipeline.from_models(find_models()).stages


def size_cluster(left: Path) -> types.AnalysisResult:
    """Size the tagged cluster in one pair (Fig. 2a), without fieldcam's checks of the photo."""
    right = left.with_name(left.name.replace("_left", "_right"))
    pair = camera.rectify(types.StereoPair(*read_pair(left, right)))  # III-C: image capture
    task = AnalysisTask(pair, camera.calibration, types.Expectation(), PAPER)
    tag, _ = stages.find_tags(task)  # III-B: an AprilTag marks each sampled cluster
    masks = stages.detect(task, tag).instances  # III-D: Mask R-CNN
    disparity = stages.match(task, tag, masks)  # III-D: RAFT-Stereo
    fruitlets = stages.measure(task, masks, disparity)  # III-F: ellipse fitting and sizing
    fruitlets = stages.cluster(tag, masks, fruitlets, PAPER.method)  # III-E: Louvain clustering
    accepted = types.Verdict(types.Status.ACCEPT)
    return types.AnalysisResult(
        tag, (), fruitlets, accepted, disparity, camera.calibration, PAPER, task.expectation
    )


views = defaultdict(lambda: defaultdict(list))  # By tag, and then by day.
for path in sorted(Path("visits").glob("*/*_left.png")):
    result = size_cluster(path)
    if result.tag is None:
        print(f"{path} shows no tag, and is left out.")
        continue
    views[result.tag.id][date.fromisoformat(path.parent.name)].append(View(str(path), result))
    sizes_mm = sorted(fruit.diameter_mm for fruit in result.target if fruit.diameter_mm)
    print(f"{path}: tag {result.tag.id},", *(f"{size_mm:.1f}" for size_mm in sizes_mm), "mm")

lists = {}
for tag_id, views_by_day in views.items():
    scans = [ScanInput(day, tuple(day_views)) for day, day_views in views_by_day.items()]
    stored = track_fruitlets(scans, Association.PAPER)  # III-G: association by ICP
    lists[tag_id] = list_visits(stored)  # III-G: the larger size of a day, and the growth rates

forecast = compute_forecast(build_block_record("Example", lists))  # III-G: Fruitlet Growth Model
print(f"Predicted fruit set: {forecast.set_pct:.0f}%, from {len(lists)} clusters.")
if len(lists) < 70:
    print("Too few clusters make the reference rate too low, and the set too high. Measure 70.")
