"""What a stereo network is worth on a lab's pairs that it does not learn from."""

from collections.abc import Sequence
from dataclasses import dataclass

import torch
from torch import Tensor

from export.own_pairs.reading import CustomPair
from export.own_pairs.reprojection import warp_right_to_left
from export.own_pairs.windows import iter_validation_tiles, to_unlabeled_batch, load_full_pair
from export.raft import RaftStereo
from export.stereo.data import SHRINK, to_batch

OUTLIER_PX = 3.0
"""The outlier threshold that KITTI uses."""


@dataclass(frozen=True, slots=True)
class PairScores:
    """Metrics on pixels visible in both images; None if no held-out pair allows one."""

    error_px: float | None
    """The mean disparity error in full-resolution pixels."""
    wrong_share: float | None
    difference: float | None
    """For pairs without ground truth, the mean photometric error in gray levels."""

    @property
    def by_label(self) -> dict[str, float | None]:
        """The available metrics, keyed by table label."""
        with_truth = {
            "mean disparity error, px": self.error_px,
            f"fraction with error over {OUTLIER_PX:g} px": self.wrong_share,
        }
        without = {"photometric error, gray levels": self.difference}
        labeled = {} if self.error_px is None else with_truth
        return labeled | ({} if self.difference is None else without)

    @property
    def objective(self) -> float:
        """The metric to minimize: the disparity error if known, else the photometric error."""
        value = self.difference if self.error_px is None else self.error_px
        return float("inf") if value is None else value


@torch.no_grad()
def score_pairs(model: RaftStereo, pairs: Sequence[CustomPair], iterations: int) -> PairScores:
    """Evaluate the model on tiles of each pair with the given number of iterations."""
    model.eval()
    errors: list[Tensor] = []
    differences: list[Tensor] = []
    for pair in pairs:
        for window in iter_validation_tiles(load_full_pair(pair)):
            if pair.has_truth:
                batch = to_batch([window])
                disparity = model.predict(batch.left.float(), batch.right.float(), iterations)[0]
                errors.append(SHRINK * (disparity - batch.disparity).abs()[batch.matched > 0])
            else:
                unlabeled_batch = to_unlabeled_batch([window])
                left, right = unlabeled_batch.left.float(), unlabeled_batch.right.float()
                disparity = model.predict(left, right, iterations)[0]
                off = (left - warp_right_to_left(right, disparity)).abs().mean(dim=1, keepdim=True)
                differences.append(off[unlabeled_batch.matched])
    wrong = [(error > OUTLIER_PX).float() for error in errors]
    return PairScores(_mean(errors), _mean(wrong), _mean(differences))


def _mean(parts: Sequence[Tensor]) -> float | None:
    values = torch.cat(list(parts)) if parts else torch.empty(0)
    return round(float(values.mean()), 4) if len(values) else None
