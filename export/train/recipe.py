"""The recipe of the bundled networks: the data mix, the steps and the seeds."""

from pathlib import Path
from typing import Annotated

import msgspec
import numpy as np

from export.data.render_windows import RenderSet
from fieldcam.errors import InputError

WARMUP_FRACTION = 0.03
Count = Annotated[int, msgspec.Meta(gt=0)]
Share = Annotated[float, msgspec.Meta(gt=0)]


class Table(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A table of the recipe, in which a misspelled key is an error."""


class Schedule(Table, frozen=True):
    """The length of a training run, and its peak learning rate."""

    steps: Count
    rate: Share
    batch: Count
    seed: Annotated[int, msgspec.Meta(ge=0)]

    def derive_seed(self, *numbers: int) -> int:
        """Return a seed for one part of the run, such as a step, that needs no earlier part."""
        return int(np.random.default_rng([self.seed, *numbers]).integers(2**31))

    def compute_rate(self, step: int) -> float:
        """Return the rate of a step, counting from zero. It rises, stays, and falls to zero."""
        rising = (step + 1) / (WARMUP_FRACTION * self.steps)
        return self.rate * min(rising, 1.0, 1.5 * (1 - step / self.steps))


class Dinov2(Table, frozen=True):
    """A DINOv2 model, and the blocks whose outputs are its features."""

    name: str
    blocks: tuple[Count, ...]


class Labels(Table, frozen=True):
    """How the photos' labels are completed."""

    dinov2: Dinov2
    patch_px: Count
    """The pixels of a photo along one patch. The bundled detector's patches have 22."""
    crop_patches: Count
    schedule: Schedule
    sam: str
    outlines: Count
    """The number of boxes in each data set that SAM is asked to outline."""


class DetectorMix(Table, frozen=True):
    """The shares of the sources in the detector's batches."""

    rendered: Share
    fruitlet_photos: Share
    fruit: Share
    frames: Share
    """Only the last stage has the frames."""


class DetectorStages(Table, frozen=True):
    """How the detector is trained."""

    mix: DetectorMix
    schedule: Schedule
    last_schedule: Schedule
    score_threshold: Annotated[float, msgspec.Meta(gt=0, lt=1)]
    start_share: Annotated[float, msgspec.Meta(ge=0, le=1)]
    """How far a detector that continues from other weights is moved back toward them.

    A short training then forgets less (Wortsman et al. 2022).
    """


class MaskMix(Table, frozen=True):
    """The shares of the sources in the mask branch's batches."""

    rendered: Share
    polygons: Share
    fruitlet_photos: Share
    fruit: Share


class Masks(Table, frozen=True):
    """How the mask branch is trained."""

    mix: MaskMix
    schedule: Schedule


class Stereo(Table, frozen=True):
    """How RAFT-Stereo is trained and converted."""

    drawn_share: Annotated[float, msgspec.Meta(ge=0, le=1)]
    """The fraction of synthetic 2D pairs."""
    schedule: Schedule
    iterations: Count
    least_confidence: float
    """The lowest confidence logit of a disparity that is used."""


class Spurs(Table, frozen=True):
    """How the spur network is trained."""

    scenes: Annotated[int, msgspec.Meta(gt=1)]
    schedule: Schedule


class Members(Table, frozen=True):
    """How the member network is trained."""

    scenes: Count
    schedule: Schedule


class Recipe(Table, frozen=True):
    """Everything that decides the bundled networks, apart from the code and the data sets."""

    renders: tuple[RenderSet, ...]
    labels: Labels
    detector: DetectorStages
    masks: Masks
    stereo: Stereo
    spurs: Spurs
    members: Members
    calibration_pairs: Count
    """The number of rendered pairs in each light on which the sizes are calibrated."""


def read_recipe(path: Path) -> Recipe:
    """Read a TOML recipe, or raise InputError."""
    try:
        return msgspec.toml.decode(path.read_text("utf-8-sig"), type=Recipe)
    except (OSError, UnicodeDecodeError, msgspec.DecodeError) as error:
        raise InputError(
            f"Cannot read the recipe {path}: {error}.", "Start from a copy of export/recipe.toml."
        ) from error
