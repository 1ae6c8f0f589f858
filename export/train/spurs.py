"""Render, train, validate and convert the spur network."""

import sys
import zlib
from collections.abc import Sequence
from io import BytesIO
from pathlib import Path

import cv2
import msgspec
import numpy as np
import torch
from torch import Tensor

from export.common import format_markdown_table, open_process_pool
from export.convert.manifest import update_manifest
from export.convert.stereo import OPSET
from export.data.render_spurs import SpurWindow, load_scene, render_scene
from export.data.spur_crops import add_balls, crop_foliage, crop_fruit, draw_crop, list_fruit
from export.models.spurs import UNIT_MM, SpurNetwork
from export.train.loop import choose_device, fit
from export.train.recipe import Schedule, Spurs
from fieldcam._util.atomic import write_durably
from fieldcam.tracking.alignment import T_DEGREES_OF_FREEDOM
from fieldcam.types import ImageU8
from fieldcam.vision.model_registry import SPURS_PATH
from fieldcam.vision.onnx_session import Arrays, OnnxModel
from fieldcam.vision.spurs import CROP_PX, SIGNATURE

SD_WEIGHT = 0.15
"""The weight of the stated errors in the loss, beside that of the offsets."""
VALIDATION_EVERY = 16
"""One scene in this many is held out."""
SD_95 = 3.2
"""A Student's t in two dimensions has 95% of its errors within this multiple of its scale."""
Fruit = Sequence[tuple[SpurWindow, int]]


def train_spurs(recipe: Spurs, windows: Path, checkpoints: Path, out: Path) -> None:
    """Render the scenes that the folder `windows` lacks, train, and write the network to `out`."""
    paths = [windows / f"{index}.npz" for index in range(recipe.scenes)]
    missing = {index: path for index, path in enumerate(paths) if not path.exists()}
    with open_process_pool(None) as pool:
        list(pool.map(render_scene, missing, missing.values()))
    held_out = paths[::VALIDATION_EVERY]
    validation = list_fruit([window for path in held_out for window in load_scene(path)])
    training = list_fruit(
        [window for path in paths if path not in held_out for window in load_scene(path)]
    )
    sys.stderr.write(f"Training on {len(training)} fruitlets.\n")

    cv2.setNumThreads(1)
    network = _train(training, recipe.schedule, checkpoints)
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
    update_manifest(path, path.stem, {"recipe": msgspec.to_builtins(recipe)})
    sys.stdout.write(validate(path, validation))


def _train(fruit: Fruit, schedule: Schedule, folder: Path) -> SpurNetwork:
    torch.manual_seed(schedule.seed)
    network = SpurNetwork()

    def compute_losses(step: int) -> dict[str, Tensor]:
        rng = np.random.default_rng([schedule.seed, step])
        chosen = [fruit[index] for index in rng.integers(len(fruit), size=schedule.batch).tolist()]
        batch = zip(*(draw_crop(window, index, rng) for window, index in chosen), strict=True)
        crops, true_mm = (torch.from_numpy(np.stack(each)).to(choose_device()) for each in batch)
        offsets_mm, sds_mm = network(crops.permute(0, 3, 1, 2).float())
        return {"offsets": compute_loss(offsets_mm, sds_mm, true_mm)}

    data = [zlib.crc32(window.image.tobytes()) for window, index in fruit if index == 0]
    fit("spurs", network, compute_losses, schedule, folder, data)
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
