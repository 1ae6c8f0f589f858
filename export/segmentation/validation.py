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


def validated(model: FruitletMaskRCNN, kept: Sources, pictures: int) -> dict[str, CocoScores]:
    """Score up to `max_images` held-out images of each kind, omitting kinds with none."""
    shards = [path for folder in kept.rendered for path in list_shards(folder)]
    shards = shards or list_shards(kept.drawn)
    kinds: dict[str, list[Callable[[], Window | None]]] = {
        "photographs": [picture.read for picture in _evenly(kept.own, pictures)],
        "rendered": [partial(read_window, path) for path in _evenly(shards, pictures)],
    }
    return {
        kind: score_windows(model, (read() for read in each))
        for kind, each in kinds.items()
        if each
    }


def deciding(found: Mapping[str, CocoScores], stage: Stage) -> float:
    """Return the metric that ends a stage: box AP in the box stage, otherwise mask IoU."""
    figures = [s.boxes["all"] if stage is Stage.BOXES else s.mask_iou for s in found.values()]
    return mean([figure for figure in figures if figure is not None] or [0.0])


def _evenly(items: Sequence[Item], count: int) -> Sequence[Item]:
    """Return at most `count` evenly spaced items."""
    return items[:: max(1, -(-len(items) // count))]
