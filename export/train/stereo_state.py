"""The resumable state of a stereo training run, and saving and loading of its weights."""

import copy
import math
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import torch

from export.models.checkpoints import load_model, save_tensors
from export.models.raft import RaftConfig, RaftStereo
from export.train.optimizer import Muon
from export.train.resume import open_checkpoint, save_checkpoint

WARM_UP_FRACTION = 0.03
FINAL_RATE_FRACTION = 0.02
EMA_DECAY = 0.995


@dataclass(slots=True)
class Progress:
    """The progress of a training run."""

    batches: int = 0
    seconds: float = 0.0
    best: float = math.inf
    """The lowest validation objective so far."""


class TrainingState:
    """The network, its moving average, the optimizer and the progress."""

    def __init__(self, network: RaftStereo, peak_rate: float, seed: int) -> None:
        torch.manual_seed(seed)
        self.model = network.requires_grad_(True)
        self.average = copy.deepcopy(self.model).eval().requires_grad_(False)
        self.optimizer = Muon(self.model.parameters(), lr=peak_rate, weight_decay=1e-2)
        self.progress = Progress()
        self._peak_rate = peak_rate

    def set_rate(self, fraction: float) -> float:
        """Set and return the warm-up and cosine rate for a `fraction` (0 to 1) of the time."""
        if fraction < WARM_UP_FRACTION:
            rate = self._peak_rate * (0.1 + 0.9 * fraction / WARM_UP_FRACTION)
        else:
            fallen = (min(fraction, 1.0) - WARM_UP_FRACTION) / (1 - WARM_UP_FRACTION)
            cosine = 0.5 * (1 + math.cos(math.pi * fallen))
            rate = self._peak_rate * (FINAL_RATE_FRACTION + (1 - FINAL_RATE_FRACTION) * cosine)
        for group in self.optimizer.param_groups:
            group["lr"] = rate
        return rate

    def save(self, path: Path) -> None:
        """Save a checkpoint, warning if the disk is full."""
        content = {
            "model": self.model.state_dict(),
            "average": self.average.state_dict(),
            "optimizer": self.optimizer.state_dict(),
            "progress": asdict(self.progress),
        }
        save_checkpoint(content, path)

    def restore(self, path: Path) -> None:
        """Restore a checkpoint of the same configuration, or raise WeightsError."""
        with open_checkpoint(path) as saved:
            self.model.load_state_dict(saved["model"])
            self.average.load_state_dict(saved["average"])
            self.optimizer.load_state_dict(saved["optimizer"])
            self.progress = Progress(**saved["progress"])


def save_network(model: RaftStereo, metadata: dict[str, Any], path: Path) -> None:
    """Save the weights and configuration as safetensors."""
    save_tensors(model, model.config.as_dict(), metadata, path)


def load_network(path: Path) -> tuple[RaftStereo, dict[str, Any]]:
    """Load a file written by `save_network`; return the model in eval mode and metadata.

    Raises:
        WeightsError: If the file does not contain this kind of network.
    """
    return load_model(path, lambda config: RaftStereo(RaftConfig.from_dict(config)), "RAFT-Stereo")
