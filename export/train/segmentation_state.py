"""The progress of a segmentation training run, and saving and loading of its weights."""

import math
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from export.models.checkpoints import load_model, save_tensors
from export.models.mask_rcnn import FruitletMaskRCNN, NetworkShape, Stage

EMA_DECAY = 0.997


@dataclass(slots=True)
class Progress:
    """The progress of a training run."""

    stage: Stage = Stage.BOXES
    step: int = 0
    step_in_stage: int = 0
    elapsed_s: float = 0.0
    stage_start_s: float = 0.0
    samples: int = 0
    best: float = -math.inf
    """The best validation metric of the stage so far."""
    since_best: int = 0
    """The number of validations since the best one."""
    cooling_from_step: int | None = None
    """The step of the stage at which the rate started to decay, or None before that."""


def save_weights(model: FruitletMaskRCNN, metadata: dict[str, Any], path: Path) -> None:
    """Save the weights and shape as safetensors, with `metadata` for the manifest."""
    save_tensors(model, asdict(model.shape), metadata, path)


def load_weights(path: Path) -> tuple[FruitletMaskRCNN, dict[str, Any]]:
    """Load a file written by `save_weights`; return the model in eval mode and metadata.

    Raises:
        WeightsError: If the file does not contain this kind of network.
    """
    return load_model(
        path, lambda shape: FruitletMaskRCNN(NetworkShape.from_dict(shape)), "Mask R-CNN"
    )
