"""Measure what `adapt` gains on fruit that the bundled detector misses."""

import sys
from pathlib import Path

import numpy as np
import torch

from export.common import format_markdown_table
from export.convert.segmentation import BUNDLED_WEIGHTS
from export.data.render_orchard import write_capture
from export.data.rendered import RenderedPair, read_truth
from export.data.segmentation.clusters import ClusterPhoto, cut_cluster
from export.evaluate.out_of_distribution import CACHE, VariantJob
from export.models.mask_rcnn import load_weights
from export.simulator.scoring import WELL_VISIBLE
from export.train.adapt import RATE, fit_detector
from export.train.segmentation_metrics import score_windows
from export.train.segmentation_trainer import Schedule
from fieldcam.vision.backbone import Backbone
from fieldcam.vision.model_registry import BACKBONE_PATH

SEED = 8_600_000
LOOKS = ("striped", "infrared")


def render_cluster(number: int) -> ClusterPhoto | None:
    """Render a cluster and label its clearly visible fruitlets, or return None if it has none."""
    job = VariantJob(SEED + number, 1, 0, 2.0 * (number % 3), look=LOOKS[number % len(LOOKS)])
    write_capture(job, CACHE / job.name)
    pair = RenderedPair.load(CACHE / job.name)
    truth = read_truth(CACHE / job.name)
    fruitlets = truth["fruitlets"]
    clear = [f for f in fruitlets if f["in_target"] and f["visible_fraction"] >= WELL_VISIBLE]
    if not clear:
        return None
    others = np.reshape([each["box_px"] for each in fruitlets if each not in clear], (-1, 4))
    px_per_mm = pair.calibration.px_per_mm(truth["tag_range_mm"])
    boxes_px = np.array([each["box_px"] for each in clear])
    return cut_cluster(pair.images.left, boxes_px, np.zeros((0, 2)), px_per_mm, unknown_px=others)


def compare_detectors(clusters: int, steps: int, threads: int) -> None:
    """Print the counts of the bundled detector, and of one that is adapted to `clusters`."""
    torch.set_num_threads(threads)
    photos = list(filter(None, map(render_cluster, range(2 * clusters))))
    train = photos[:clusters]
    test = photos[clusters:]
    backbone = Backbone.from_file(BACKBONE_PATH, threads)
    work = Path("export/.cache/adapt") / f"{clusters}-{steps}"
    schedule = Schedule(steps, RATE)
    adapted, _ = fit_detector(BUNDLED_WEIGHTS, train, schedule, backbone, work)
    rows = []
    for label, model in (("bundled", load_weights(BUNDLED_WEIGHTS)[0]), ("adapted", adapted)):
        boxes = score_windows(model, backbone, (each.window for each in test)).boxes
        rows.append([label, boxes.true, boxes.matched, boxes.found - boxes.matched])
    sys.stdout.write(format_markdown_table(["detector", "fruitlets", "found", "false"], *rows))
