"""Training of the mask branch, which sees only pixels and so needs no detector."""

from pathlib import Path

from torch import Tensor

from export.data.segmentation.bank import Bank
from export.data.segmentation.batches import draw_mask_batch
from export.models.mask_branch import MaskBranch, compute_mask_losses, make_training_rois
from export.train.loop import fit, use_low_precision
from export.train.recipe import Schedule


def train_masks(masks: MaskBranch, bank: Bank, schedule: Schedule, folder: Path) -> None:
    """Train the mask branch on the fruit of a bank that has masks."""

    def compute_losses(_: int) -> dict[str, Tensor]:
        batch = draw_mask_batch(bank, schedule.batch)
        rois = make_training_rois(batch.boxes, masks.shape.growth)
        with use_low_precision():
            logits, certainty = masks(batch.images, rois)
        return compute_mask_losses(logits.float(), certainty.float(), rois, batch)

    fit("masks", masks, compute_losses, schedule, folder, bank.checksum)
