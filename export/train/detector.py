"""Training of a detector on frozen features."""

from functools import lru_cache
from pathlib import Path

import torch
from torch import Tensor, nn

from export.data.segmentation.bank import Bank
from export.data.segmentation.batches import draw_detector_batch
from export.models.detector import PATCH_UNITS, Detector
from export.models.detector_loss import Targets, compute_detector_losses
from export.train.loop import choose_device, compute_fingerprint, fit, use_low_precision
from export.train.recipe import Schedule
from fieldcam.vision.backbone import PATCH_MM, PATCH_PX, USUAL_PX_PER_MM

CROP_PX = 16 * PATCH_PX
SCALE = PATCH_PX / (PATCH_MM * USUAL_PX_PER_MM)
"""The factor by which fieldcam resizes a window for the backbone."""
POOL_STEPS, USES_PER_CROP = 100, 4


def train_detector(
    detector: Detector,
    backbone: nn.Module,
    bank: Bank,
    schedule: Schedule,
    folder: Path,
    crop_px: int = CROP_PX,
    scale: float = SCALE,
) -> None:
    """Train a detector on the features of a backbone, which stays as it is.

    The features cost more than a step. They are therefore computed for a pool of crops at a time,
    from which the next steps draw each crop several times (Choi et al. 2019).
    """
    backbone.to(choose_device()).eval()

    @lru_cache(1)
    @torch.no_grad()
    def encode_pool(number: int) -> list[Tensor]:
        batches = []
        with torch.random.fork_rng():
            torch.manual_seed(schedule.derive_seed(number, 1))
            for _ in range(-(-min(POOL_STEPS, schedule.steps) // USES_PER_CROP)):
                images, truth = draw_detector_batch(bank, schedule.batch, crop_px, scale)
                with use_low_precision():
                    features = backbone(images.contiguous(memory_format=torch.channels_last))
                truth = truth.scale(features.shape[-1] * PATCH_UNITS / crop_px)
                batches.append((features, truth.boxes, truth.kinds, truth.min_labeled))
        return [torch.cat(each) for each in zip(*batches, strict=True)]

    def compute_losses(step: int) -> dict[str, Tensor]:
        pool = encode_pool(step // POOL_STEPS)
        chosen = torch.randperm(len(pool[0]))[: schedule.batch]
        features, *truth = (each[chosen] for each in pool)
        with use_low_precision():
            return compute_detector_losses(detector, features, Targets(*truth))

    data = bank.checksum, compute_fingerprint(backbone.state_dict().values())
    fit("detector", detector, compute_losses, schedule, folder, data)
    backbone.cpu()
