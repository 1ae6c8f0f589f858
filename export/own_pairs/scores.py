"""What a stereo network is worth on a lab's pairs that it does not learn from."""

from collections.abc import Sequence
from dataclasses import dataclass

import torch
from torch import Tensor

from export.own_pairs.reading import OwnPair
from export.own_pairs.reprojection import carried_over
from export.own_pairs.windows import judged_windows, unlabelled, whole
from export.raft import RaftStereo
from export.stereo.data import SHRINK, to_batch

WRONG_PX = 3.0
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
    def told(self) -> dict[str, float | None]:
        """The available metrics, keyed by table label."""
        with_truth = {
            "mean disparity error, px": self.error_px,
            f"fraction with error over {WRONG_PX:g} px": self.wrong_share,
        }
        without = {"photometric error, gray levels": self.difference}
        told = {} if self.error_px is None else with_truth
        return told | ({} if self.difference is None else without)

    @property
    def decides(self) -> float:
        """The metric to minimize: the disparity error if known, else the photometric error."""
        figure = self.difference if self.error_px is None else self.error_px
        return float("inf") if figure is None else figure


@torch.no_grad()
def score_pairs(model: RaftStereo, pairs: Sequence[OwnPair], iterations: int) -> PairScores:
    """Evaluate the model on tiles of each pair with the given number of iterations."""
    model.eval()
    errors: list[Tensor] = []
    differences: list[Tensor] = []
    for pair in pairs:
        for window in judged_windows(whole(pair)):
            if pair.has_truth:
                batch = to_batch([window])
                found = model.predict(batch.left.float(), batch.right.float(), iterations)[0]
                errors.append(SHRINK * (found - batch.disparity).abs()[batch.matched > 0])
            else:
                plain = unlabelled([window])
                left, right = plain.left.float(), plain.right.float()
                found = model.predict(left, right, iterations)[0]
                off = (left - carried_over(right, found)).abs().mean(dim=1, keepdim=True)
                differences.append(off[plain.matched])
    wrong = [(error > WRONG_PX).float() for error in errors]
    return PairScores(_mean(errors), _mean(wrong), _mean(differences))


def _mean(parts: Sequence[Tensor]) -> float | None:
    values = torch.cat(list(parts)) if parts else torch.empty(0)
    return round(float(values.mean()), 4) if len(values) else None
