"""Render, train, validate and convert the spur network."""

import sys
from collections.abc import Sequence
from io import BytesIO
from pathlib import Path

import cv2
import numpy as np
import torch
from torch import Tensor

from export.common import format_markdown_table, open_process_pool
from export.convert.manifest import update_manifest
from export.convert.stereo import OPSET
from export.data.render_spurs import SpurWindow, load_scene, render_scene
from export.data.spur_crops import add_balls, crop_foliage, crop_fruit, draw_crop, list_fruit
from export.models.spurs import UNIT_MM, SpurNetwork
from export.train.optimizer import Muon
from export.train.resume import open_checkpoint, save_checkpoint
from fieldcam._util.atomic import write_durably
from fieldcam.tracking.alignment import T_DEGREES_OF_FREEDOM
from fieldcam.types import ImageU8
from fieldcam.vision.model_registry import SPURS_PATH
from fieldcam.vision.onnx_session import Arrays, OnnxModel
from fieldcam.vision.spurs import CROP_PX, SIGNATURE

BATCH = 64
RATE, WEIGHT_DECAY, WARMUP_STEPS = 4e-3, 0.1, 50
SD_WEIGHT = 0.15
"""The weight of the stated errors in the loss, beside that of the offsets."""
VALIDATION_EVERY = 16
"""One scene in this many is held out."""
CHECKPOINT_STEPS = 250
SD_95 = 3.2
"""A Student's t in two dimensions has 95% of its errors within this multiple of its scale."""
Fruit = Sequence[tuple[SpurWindow, int]]


def train_network(
    out: Path, cache: Path, scenes: int, steps: int, seed: int, threads: int, is_bfloat16: bool
) -> None:
    """Implement `python -m export train-spurs`."""
    paths = [cache / "windows" / f"{index}.npz" for index in range(scenes)]
    missing = {index: path for index, path in enumerate(paths) if not path.exists()}
    with open_process_pool(threads) as pool:
        list(pool.map(render_scene, missing, missing.values()))
    held_out = paths[::VALIDATION_EVERY]
    validation = list_fruit([window for path in held_out for window in load_scene(path)])
    training = list_fruit(
        [window for path in paths if path not in held_out for window in load_scene(path)]
    )
    sys.stderr.write(f"Training on {len(training)} fruitlets.\n")

    cv2.setNumThreads(1)
    torch.set_num_threads(threads)
    network = _train(
        training, cache / f"checkpoint-{scenes}-{steps}-{seed}.pt", steps, seed, is_bfloat16
    )
    graph = BytesIO()
    torch.onnx.export(
        network.eval(),
        (torch.zeros(1, 3, CROP_PX, CROP_PX),),
        graph,  # type: ignore[arg-type]
        dynamo=False,
        opset_version=OPSET,
        input_names=["crops"],
        output_names=["offsets_mm", "sds_mm"],
        dynamic_axes={name: {0: "n"} for name in SIGNATURE.inputs | SIGNATURE.outputs},
    )
    path = out / SPURS_PATH.name
    write_durably(path, graph.getvalue())
    update_manifest(path, path.stem, {"scenes": scenes, "steps": steps, "seed": seed})
    sys.stdout.write(validate(path, validation))


def _train(fruit: Fruit, checkpoint: Path, steps: int, seed: int, is_bfloat16: bool) -> SpurNetwork:
    """Train from the checkpoint, if there is one. Each step's batch depends only on the seed."""
    torch.manual_seed(seed)
    network = SpurNetwork()
    optimizer = Muon(network.parameters(), RATE, weight_decay=WEIGHT_DECAY)
    done = 0
    if checkpoint.exists():
        with open_checkpoint(checkpoint) as saved:
            network.load_state_dict(saved["network"])
            optimizer.load_state_dict(saved["optimizer"])
            done = saved["step"]
    losses = []
    for step in range(done + 1, steps + 1):
        rng = np.random.default_rng([seed, step])
        chosen = [fruit[index] for index in rng.integers(len(fruit), size=BATCH).tolist()]
        batch = [draw_crop(window, index, rng) for window, index in chosen]
        crops = torch.from_numpy(np.stack([crop for crop, _ in batch])).permute(0, 3, 1, 2)
        true_mm = torch.from_numpy(np.stack([offset_mm for _, offset_mm in batch]))
        with torch.autocast("cpu", torch.bfloat16, enabled=is_bfloat16):
            offsets_mm, sds_mm = network(crops.float())
        loss = compute_loss(offsets_mm, sds_mm, true_mm)
        for group in optimizer.param_groups:
            group["lr"] = RATE * min(step / WARMUP_STEPS, 1.0, 1.5 * (1 - step / (steps + 1)))
        optimizer.zero_grad()
        loss.backward()  # type: ignore[no-untyped-call]
        optimizer.step()
        losses.append(loss.item())
        if step % CHECKPOINT_STEPS == 0 or step == steps:
            state = {"network": network.state_dict(), "optimizer": optimizer.state_dict()}
            save_checkpoint({**state, "step": step}, checkpoint)
            sys.stderr.write(f"Step {step} of {steps}: loss {np.mean(losses):.3f}\n")
            losses = []
    return network


def compute_loss(offsets_mm: Tensor, sds_mm: Tensor, true_mm: Tensor) -> Tensor:
    """Return the mean distance of (N, 2) offsets from the truth, plus the (N,) errors' misfit.

    The offsets do not learn from the likelihood, which would let them neglect the hard cases.
    """
    errors_mm: Tensor = (offsets_mm - true_mm).norm(dim=1)
    squared = (errors_mm.detach() / sds_mm) ** 2
    tail = (T_DEGREES_OF_FREEDOM + 2) / 2 * torch.log1p(squared / T_DEGREES_OF_FREEDOM)
    return (errors_mm / UNIT_MM + SD_WEIGHT * (2 * sds_mm.log() + tail)).mean()


def validate(path: Path, fruit: Fruit) -> str:
    """Return a table of an ONNX file's true and stated errors on some fruit and beside it."""
    rng = np.random.default_rng(0)
    network = OnnxModel(path, SIGNATURE)

    def run(crops: Sequence[ImageU8]) -> Arrays:
        return network.run({"crops": np.stack(crops).transpose(0, 3, 1, 2).astype(np.float32)})

    crops, true_mm = zip(*(crop_fruit(window, index, rng) for window, index in fruit), strict=True)
    output = run(crops)
    errors_mm = np.linalg.norm(output["offsets_mm"] - true_mm, axis=1)
    foliage = [crop_foliage(window, index, rng) for window, index in fruit]
    balls = [add_balls(crop, rng) for crop in foliage]
    return format_markdown_table(
        (f"on {len(fruit)} held-out fruitlets", "value"),
        ("median error, mm", f"{np.median(errors_mm):.1f}"),
        ("within 10 mm", f"{np.mean(errors_mm < 10):.0%}"),
        ("within the stated 95% radius", f"{np.mean(errors_mm < SD_95 * output['sds_mm']):.0%}"),
        ("median stated error, mm", f"{np.median(output['sds_mm']):.1f}"),
        ("the same on foliage", f"{np.median(run(foliage)['sds_mm']):.1f}"),
        ("the same on balls", f"{np.median(run(balls)['sds_mm']):.1f}"),
    )
