"""Simulate visits, and train the member network of `fieldcam.tracking.membership` on them."""

import sys
import zlib
from collections.abc import Sequence
from dataclasses import dataclass
from io import BytesIO
from pathlib import Path

import msgspec
import numpy as np
import numpy.typing as npt
import torch
from torch import Tensor, nn
from torch.nn.functional import binary_cross_entropy_with_logits

from export.common import open_process_pool
from export.convert.manifest import update_manifest
from export.data.member_visits import Visit, draw_visits
from export.train.loop import choose_device, fit
from export.train.recipe import Members
from fieldcam._util.atomic import write_durably
from fieldcam.tracking.member_features import describe_hints, describe_other_visit
from fieldcam.tracking.membership import HEADS, LAYERS, MEMBERS_PATH, compute_log_odds
from fieldcam.tracking.tracks import F64
from fieldcam.types import BoolMask

WIDTH, PAIR_WIDTH = 48, 16
SCENES_PER_JOB = 500
WRONG_HINT_RATE = 0.08
"""How often the known members include a landmark that is none."""


@dataclass(frozen=True, slots=True, eq=False)
class Example:
    """One visit's features and truth."""

    landmarks: npt.NDArray[np.float16]
    pairs: npt.NDArray[np.float16]
    support: F64
    matches: F64
    """The (N, M) probabilities that match its landmarks to those of the scene's other visit."""
    is_member: BoolMask


def train_members(recipe: Members, checkpoints: Path, out: Path) -> None:
    """Train the network, and write its weights to the folder `out`."""
    schedule = recipe.schedule
    seeds = [schedule.derive_seed(0, index) for index in range(recipe.scenes)]
    sys.stderr.write(f"Simulating {recipe.scenes} scenes.\n")
    with open_process_pool(None) as pool:
        scenes = list(pool.map(draw_examples, seeds, chunksize=SCENES_PER_JOB))
    # A batch is a run of this list, so that it needs little padding.
    scenes.sort(key=lambda scene: max(len(visit.support) for visit in scene))
    torch.manual_seed(schedule.seed)
    weights = initialize_weights(scenes[0][0])

    def compute_step_losses(step: int) -> dict[str, Tensor]:
        rng = np.random.default_rng([schedule.seed, step])
        start = rng.integers(max(len(scenes) - schedule.batch, 0) + 1)
        return compute_losses(weights, scenes[start : start + schedule.batch], rng)

    data = [zlib.crc32(first.landmarks.tobytes()) for first, _ in scenes]
    fit("members", weights, compute_step_losses, schedule, checkpoints, data)
    packed = BytesIO()
    halves = {name: values.detach().half().numpy() for name, values in weights.items()}
    np.savez(packed, **halves)
    path = out / MEMBERS_PATH.name
    write_durably(path, packed.getvalue())
    update_manifest(path, path.stem, {"recipe": msgspec.to_builtins(recipe)})


def draw_examples(seed: int) -> tuple[Example, Example]:
    """Return both visits to the scene of a seed."""
    first, second, matches = draw_visits(np.random.default_rng(seed))
    return _describe(first, matches), _describe(second, matches.T)


def _describe(visit: Visit, matches: F64) -> Example:
    landmarks, pairs = (features.astype(np.float16) for features in visit.geometry.describe())
    return Example(landmarks, pairs, visit.geometry.support.sum(axis=1), matches, visit.is_member)


def initialize_weights(example: Example) -> nn.ParameterDict:
    """Return random weights for `compute_log_odds`, which fit the features of an example."""
    shapes = {
        "landmarks_in": (example.landmarks.shape[-1], 2 * WIDTH),
        "landmarks_out": (2 * WIDTH, WIDTH),
        "hints_in": (describe_hints(example.is_member).shape[-1], WIDTH),
        "hints_out": (WIDTH, WIDTH),
        "pairs_in": (example.pairs.shape[-1], 3 * PAIR_WIDTH),
        "pairs_out": (3 * PAIR_WIDTH, PAIR_WIDTH),
        "member": (WIDTH, 1),
    }
    for layer in range(LAYERS):
        shapes |= {f"{part}{layer}": (WIDTH, WIDTH) for part in ("query", "key", "value", "others")}
        shapes[f"affinity{layer}"] = (PAIR_WIDTH, HEADS)
        shapes[f"relations{layer}"] = (HEADS * PAIR_WIDTH, WIDTH)
        shapes[f"update{layer}_in"] = (WIDTH, 2 * WIDTH)
        shapes[f"update{layer}_out"] = (2 * WIDTH, WIDTH)
    weights = nn.ParameterDict()
    for name, (inputs, outputs) in shapes.items():
        weights[f"{name}_matrix"] = torch.randn(inputs, outputs) / (3 * inputs) ** 0.5
        weights[f"{name}_bias"] = torch.zeros(outputs)
    return weights


def compute_losses(
    weights: nn.ParameterDict, scenes: Sequence[tuple[Example, Example]], rng: np.random.Generator
) -> dict[str, Tensor]:
    """Return the losses of each visit alone, and with hints from the other visit or a person."""
    visits = [visit for scene in scenes for visit in scene]
    landmarks = _stack([visit.landmarks for visit in visits])
    pairs = _stack([visit.pairs for visit in visits])
    is_member = _stack([visit.is_member for visit in visits])
    is_present = _stack([np.ones(len(visit.support)) for visit in visits])

    def predict(hints: Sequence[F64]) -> tuple[Tensor, Tensor]:
        log_odds = compute_log_odds(dict(weights), landmarks, pairs, _stack(hints), is_present)
        loss = binary_cross_entropy_with_logits(log_odds, is_member, is_present, reduction="sum")
        return log_odds.sigmoid(), loss / len(visits)

    alone, loss_alone = predict([describe_hints(np.zeros_like(v.is_member)) for v in visits])
    membership = alone.numpy(force=True).astype(np.float64)
    others = [index ^ 1 for index in range(len(visits))]
    hints = [
        _draw_hints(rng, visit, visits[other], membership[other])
        for visit, other in zip(visits, others, strict=True)
    ]
    return {"alone": loss_alone, "with hints": predict(hints)[1]}


def _draw_hints(rng: np.random.Generator, visit: Example, other: Example, membership: F64) -> F64:
    """Return hints like the tracker's: another visit, one member, both, or several members."""
    said = describe_other_visit(visit.matches, membership[: len(other.support)], other.support)
    is_known = np.zeros_like(visit.is_member)
    kind = rng.random()
    if kind < 0.35 or not visit.is_member.any():
        return describe_hints(is_known, said)
    is_known[rng.choice(np.flatnonzero(visit.is_member))] = True
    if kind < 0.75:
        return describe_hints(is_known, said if kind < 0.55 else None)
    is_known |= visit.is_member & (rng.random(len(is_known)) < rng.uniform(0.3, 1))
    if is_known.sum() > 1 and rng.random() < WRONG_HINT_RATE:
        is_known[rng.integers(len(is_known))] = True
    return describe_hints(is_known)


def _stack(arrays: Sequence[npt.NDArray[np.generic]]) -> Tensor:
    """Return arrays as one batch on the device, padded with zeros to the largest shape."""
    shape = np.max([array.shape for array in arrays], axis=0)
    batch = np.zeros((len(arrays), *shape), np.float32)
    for padded, array in zip(batch, arrays, strict=True):
        padded[tuple(map(slice, array.shape))] = array
    return torch.from_numpy(batch).to(choose_device())
