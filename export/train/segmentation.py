"""Fine-tune Mask R-CNN on labeled photos. Its backbone stays as it is."""

import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from export.common import format_comparison
from export.convert.segmentation import export_network
from export.data.segmentation.bank import Bank, Source
from export.data.segmentation.labels import LabeledImage, read_windows
from export.models.backbone import load_features
from export.models.mask_rcnn import FruitletMaskRCNN, load_weights, save_weights
from export.train.detector import train_detector
from export.train.loop import choose_device
from export.train.masks import train_masks
from export.train.recipe import Schedule
from export.train.segmentation_metrics import score_windows

MAX_SCORED_IMAGES = 40
PROVENANCE = ("recipe", "start_sha256", "saw_frames")


def load_start(path: Path) -> tuple[FruitletMaskRCNN, dict[str, Any]]:
    """Load the weights to fine-tune, with the metadata that will still be true afterwards."""
    model, metadata = load_weights(path)
    return model, {key: metadata[key] for key in metadata if key not in PROVENANCE}


def fine_tune(
    photos: Sequence[LabeledImage],
    held_out: Sequence[LabeledImage],
    start: Path,
    out: Path,
    detector: Schedule,
    masks: Schedule,
) -> None:
    """Start or resume training, and write the weights and the ONNX file to the folder `out`."""
    model, metadata = load_start(start)
    scored = held_out[:MAX_SCORED_IMAGES]
    before = score_windows(model, metadata, read_windows(scored))
    bank = Bank.load([Source(read_windows(photos))], choose_device())
    if detector.steps:
        train_detector(model.detector, load_features(), bank, detector, out)
    if masks.steps and bank.mask_weights.any():
        train_masks(model.masks, bank, masks, out)
    save_weights(model, metadata, out / "model.safetensors")
    path = export_network(model, metadata, out)
    after = score_windows(model, metadata, read_windows(scored))
    sys.stdout.write(format_comparison("images", before.by_label, after.by_label))
    advice = "To use the network, run"
    if not after.is_better_than(before):
        advice = "The new network is not better than before. To use it anyway, run"
    sys.stdout.write(f"{advice}: fieldcam models add segmentation {path}\n")
