"""What a network is worth on pictures that its training never sees."""

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from statistics import mean
from typing import TypeVar

from export.scenes.shards import list_shards
from export.segmentation.coco_scores import CocoScores, score_windows
from export.segmentation.data import Sources
from export.segmentation.mask_rcnn import FruitletMaskRCNN, Stage
from export.segmentation.window import Window, read_window

Item = TypeVar("Item")


def validate_model(
    model: FruitletMaskRCNN, sources: Sources, max_images: int
) -> dict[str, CocoScores]:
    """Score up to `max_images` held-out images of each kind, omitting kinds with none."""
    shards = [path for folder in sources.rendered for path in list_shards(folder)]
    shards = shards or list_shards(sources.drawn)
    kinds: dict[str, list[Callable[[], Window | None]]] = {
        "photographs": [image.read for image in _subsample(sources.photos, max_images)],
        "rendered": [partial(read_window, path) for path in _subsample(shards, max_images)],
    }
    return {
        kind: score_windows(model, (read() for read in each))
        for kind, each in kinds.items()
        if each
    }


def compute_stage_metric(scores: Mapping[str, CocoScores], stage: Stage) -> float:
    """Return the metric that ends a stage: box AP in the box stage, otherwise mask IoU."""
    metrics = [s.boxes["all"] if stage is Stage.BOXES else s.mask_iou for s in scores.values()]
    return mean([metric for metric in metrics if metric is not None] or [0.0])


def _subsample(items: Sequence[Item], count: int) -> Sequence[Item]:
    """Return at most `count` evenly spaced items."""
    return items[:: max(1, -(-len(items) // count))]
