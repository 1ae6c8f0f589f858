"""The commands that need PyTorch or ONNX.

Each imports its module only when it runs, so that its help does not need 5 GB of packages.
"""

from pathlib import Path
from typing import Annotated

from cyclopts import Parameter

from export.common import FRESH, TEACHER, WEIGHTS
from fieldcam._util.command_line import Count, PositiveCount, PositiveNumber, Switch, parse_with

BACKBONE = "facebook/dinov2-small"


def _parse_device(name: str) -> str:
    import torch

    try:
        torch.ones(1, device=name).cpu()
    except (RuntimeError, AssertionError, ImportError) as error:  # It depends on the backend.
        raise ValueError(f"PyTorch has no device {name!r} here") from error
    return name


def _parse_names(text: str) -> tuple[str, ...]:
    return tuple(name.strip() for name in text.split(",")) if text else ()


Device = Annotated[
    str,
    parse_with(_parse_device, "DEVICE"),
    Parameter(help="A PyTorch device such as cuda. Only cpu has been tested."),
]
Threads = Annotated[PositiveCount, Parameter(help="The number of CPU threads.")]
Names = Annotated[
    tuple[str, ...], parse_with(_parse_names, "A,B,..."), Parameter(show_default=False)
]
FruitClasses = Annotated[Names, Parameter(help="The fruit classes, if there are several.")]


def make_masks(
    labels: Path,
    /,
    *,
    out: Path,
    fruitlet: FruitClasses = (),
    max_boxes: PositiveCount | None = None,
    teacher: str = TEACHER,
    threads: Threads = 2,
) -> None:
    """Turn box labels into masks with SAM 2.1.

    `python -m export make-masks LABELS --out masks` reads YOLO or COCO labels and writes
    `masks/annotations.json` in COCO format, which `train-segmentation` accepts. Fruit whose mask
    fails the quality checks keeps its box. The images are not copied or changed.

    Progress is saved every 16 boxes. Run the same command again to resume, or with a larger
    `--max-boxes` to continue. The teacher (150 MB) is downloaded on first use.

    Args:
        labels: A folder of labeled images, or a COCO file.
        out: The folder for progress and output.
        max_boxes: Try only N of the boxes.
        teacher: A SAM 2 model name or folder.
    """
    import torch

    from export.data.segmentation.teacher import write_masks

    torch.set_num_threads(threads)
    write_masks(labels, out, fruitlet, max_boxes, teacher)


def adapt(
    *,
    data: Path | None = None,
    start: Path | None = None,
    device: Device = "cpu",
    undo: Switch = False,
    steps: PositiveCount = 300,
    threads: Threads = 2,
) -> None:
    """Adapt the detector to the photos of a data folder.

    `python -m export adapt --data DIR` trains the detector on the accepted photos of most clusters
    and tests it on the others. If it makes fewer errors than the network in use, it is installed in
    the data folder, and all stored photos are analyzed again, so that the change cannot look like
    growth. The mask branch, which decides the sizes, is not trained. With a network of your own,
    give its weights with `--start`.

    An interrupted run continues when it is started again. `--undo` returns to the previous network.

    Args:
        data: The data folder.
        start: The initial weights (default: the bundled ones).
        undo: Return to the previous network.
        steps: The number of training steps.
    """
    from export.train.adapt import RATE, update_network
    from export.train.segmentation_trainer import Schedule
    from fieldcam.storage.store.folder import resolve_data_path

    schedule = Schedule(steps, RATE, device=device)
    update_network(resolve_data_path(data), start, schedule, threads, is_undo=undo)


def train_segmentation(
    labels: Path | None = None,
    /,
    *,
    out: Path,
    fruitlet: FruitClasses = (),
    folds: PositiveCount = 5,
    fold: PositiveCount = 1,
    rendered: Path | None = None,
    frames: Path | None = None,
    skip_tag: Count | None = None,
    cache: Path | None = None,
    start: Path | None = None,
    device: Device = "cpu",
    crops: PositiveCount = 1500,
    detector_steps: Count = 400,
    mask_steps: Count = 300,
    average: Switch = False,
    rate: PositiveNumber = 5e-4,
    batch: PositiveCount = 16,
    seed: Count = 1,
    threads: Threads = 2,
) -> None:
    """Train or fine-tune Mask R-CNN.

    To fine-tune, run `python -m export train-segmentation LABELS --out lab`. LABELS is a folder of
    COCO files, such as `fieldcam export coco` writes, or of YOLO boxes. Boxes train the detector,
    and masks also train the mask branch. The output is an ONNX file for `fieldcam models add
    segmentation`.

    docs/how-to/train-networks.md has the commands that made the bundled network. A run that is
    started again continues where it stopped.

    Args:
        labels: A folder of photos, or a COCO file.
        out: The folder for checkpoints and output.
        folds: Hold out one photo in N for validation.
        fold: Which fold to hold out.
        rendered: The output of `render-windows`.
        frames: The folder with the frames of the paper's camera.
        skip_tag: Omit this tag's frames.
        cache: The folder for features (default: OUT/features).
        start: The initial weights (default: the bundled ones), or `fresh` for random ones in the
            parts that are trained.
        crops: The number of crops whose features are cached, 0.4 MB each.
        detector_steps: The training steps of the detector.
        mask_steps: The training steps of the mask branch, if there are masks.
        average: Average the trained network with the initial one, so that it forgets less.
        rate: The peak learning rate.
        batch: The number of crops per step.
        seed: The seed of the batches.
    """
    from export.convert.segmentation import BUNDLED_WEIGHTS
    from export.train.segmentation import TrainingData, train_network
    from export.train.segmentation_trainer import Schedule

    train_network(
        TrainingData(labels, fruitlet, folds, fold, rendered, frames, skip_tag),
        start or BUNDLED_WEIGHTS,
        out,
        schedule=Schedule(detector_steps, rate, batch, seed, device),
        mask_steps=mask_steps,
        is_averaged=average,
        crop_count=crops,
        cache=cache or out / "features",
        threads=threads,
    )


def train_stereo(
    *,
    data: Path,
    out: Path,
    start: Annotated[Path, Parameter(show_default=False)] = WEIGHTS / "stereo.safetensors",
    minutes: PositiveNumber = 40.0,
    iterations: PositiveCount = 4,
    rate: PositiveNumber = 2e-4,
    seed: Count = 1,
    threads: Threads = 2,
    bfloat16: Switch = False,
    device: Device = "cpu",
    drawn_share: float = 0.5,
    photographs: Path | None = None,
    workers: Count = 1,
) -> None:
    """Train RAFT-Stereo on rendered pairs.

    docs/how-to/train-networks.md has the commands. A run that is started again continues from its
    last checkpoint.

    Args:
        data: The folder of rendered shards, with train/ and val/.
        out: The folder for checkpoints and output.
        start: The initial weights (default: the bundled ones), or `fresh` to train from scratch.
        minutes: The maximum total time.
        iterations: The number of disparity updates.
        rate: The peak learning rate.
        seed: The seed of the batches.
        bfloat16: Use bfloat16, which is faster on CPUs that support it.
        drawn_share: The fraction of synthetic 2D pairs.
        photographs: A folder whose `*/images` are used as textures.
        workers: The number of data loader processes.
    """
    from export.train.stereo import train_network
    from export.train.stereo_trainer import StereoConfig

    config = StereoConfig(
        out=out,
        start=None if str(start) == FRESH else start,
        minutes=minutes,
        iterations=iterations,
        rate=rate,
        seed=seed,
        threads=threads,
        bfloat16=bfloat16,
        device=device,
    )
    train_network(config, data, drawn_share, photographs, workers)


def train_spurs(
    *,
    out: Path,
    cache: Path = Path("export/.cache/spurs"),
    scenes: PositiveCount = 700,
    steps: PositiveCount = 6000,
    seed: Count = 1,
    threads: Threads = 2,
    bfloat16: Switch = False,
) -> None:
    """Train the network that points from a fruitlet to its spur.

    `python -m export train-spurs --out models_onnx` renders clusters, trains on them from scratch,
    and writes the ONNX file. A run that is started again continues where it stopped.

    Args:
        out: The folder that holds the manifest.
        cache: The folder for the renders and the checkpoint.
        scenes: The number of scenes, which have about 20 views of fruitlets each.
        steps: The training steps.
        seed: The seed of the initial weights and the batches.
        bfloat16: Use bfloat16, which is faster on CPUs that support it.
    """
    from export.train.spurs import train_network

    train_network(out, cache, scenes, steps, seed, threads, bfloat16)


def convert_backbone(*, out: Path, model: str = BACKBONE) -> None:
    """Download DINOv2 and convert it to the backbone.

    Run `python -m export convert-backbone --out models_onnx`. The bundled file was made this way,
    and all training uses that file. Only a change of the backbone itself needs this command, and
    the detector must then be trained again.

    Args:
        out: The folder for the file.
        model: A DINOv2 model name or folder.
    """
    from export.convert import backbone
    from fieldcam.vision.model_registry import BACKBONE_PATH

    backbone.convert_backbone(model, out / BACKBONE_PATH.name)


def convert_segmentation(checkpoint: Path, /, *, out: Path, about: Path | None = None) -> None:
    """Convert a train-segmentation checkpoint to ONNX.

    Run `python -m export convert-segmentation CHECKPOINT --out models_onnx`.

    For torchvision and Detectron2 networks, use `python -m export import-mask-rcnn`.

    Args:
        checkpoint: The weights that `train-segmentation` wrote.
        out: The folder that holds the manifest.
        about: A JSON file to merge into the metadata of the weights and the manifest.
    """
    from export.convert.segmentation import convert_checkpoint

    convert_checkpoint(checkpoint, out, about)


def convert_stereo(
    checkpoint: Path,
    /,
    *,
    out: Path = Path("models_onnx"),
    name: str = "stereo.onnx",
    iterations: PositiveCount = 6,
    least_confidence: float = 0.0,
    about: Path | None = None,
) -> None:
    """Convert a train-stereo checkpoint to ONNX.

    `python -m export convert-stereo CHECKPOINT --out models_onnx` takes a checkpoint written by
    `train-stereo`. For checkpoints from the RAFT-Stereo authors, use `python -m export
    import-raft-stereo`.

    Args:
        checkpoint: The weights that `train-stereo` wrote.
        out: The folder that holds the manifest.
        name: The name of the ONNX file.
        iterations: The number of disparity updates.
        least_confidence: The minimum confidence logit for a disparity to be used.
        about: A JSON file to merge into the manifest entry.
    """
    from export.convert.stereo import convert_checkpoint

    convert_checkpoint(checkpoint, out / name, iterations, least_confidence, about)


def import_mask_rcnn(
    checkpoint: Path,
    out: Path,
    /,
    *,
    config: Path | None = None,
    classes: Names = (),
    fruitlet: Names = (),
    score_threshold: PositiveNumber | None = None,
    scale: PositiveNumber | None = None,
    from_coco: Switch = False,
) -> None:
    """Convert a torchvision or Detectron2 Mask R-CNN to ONNX.

    Run `python -m export import-mask-rcnn CHECKPOINT OUT [--config CONFIG.yaml]`, then `fieldcam
    models add segmentation OUT/segmentation.onnx`.

    Detectron2 stores the color normalization, anchors and thresholds in the config.yaml next to its
    weights. For torchvision, the defaults are used unless `--config` overrides them. The graph
    accepts images of any size and is compared with PyTorch before anything is written.

    Args:
        checkpoint: A .pth file with the network's weights.
        out: An .onnx file, or the folder for segmentation.onnx.
        config: The Detectron2 configuration (default: config.yaml next to the checkpoint), or the
            constructor arguments of a torchvision network.
        classes: The network's class names, in class ID order.
        fruitlet: The classes that are fruitlets.
        score_threshold: The minimum score for fieldcam to accept a detection (default: from the
            configuration, or 0.4 if that value is meant for evaluation).
        scale: The factor by which camera images are resized for the network (default: the network's
            own resizing).
        from_coco: The network was fine-tuned from torchvision's COCO weights, whose batch
            normalization uses no epsilon.
    """
    from export.convert.mask_rcnn import import_checkpoint

    import_checkpoint(
        checkpoint,
        out,
        config=config,
        classes=classes,
        fruitlet=fruitlet,
        score_threshold=score_threshold,
        scale=scale,
        from_coco=from_coco,
    )


def import_raft_stereo(
    checkpoint: Path,
    out: Path,
    /,
    *,
    iterations: PositiveCount | None = None,
    disparity_offset: Count | None = None,
    slow_fast_gru: Annotated[bool | None, Parameter(negative="--no-slow-fast-gru")] = None,
) -> None:
    """Convert a published RAFT-Stereo checkpoint to ONNX.

    Run `python -m export import-raft-stereo CHECKPOINT OUT`, then `fieldcam models add stereo
    OUT/stereo.onnx`.

    The architecture is inferred from the names and shapes of the parameters. The graph accepts
    pairs of any size and is compared with PyTorch before anything is written.

    Args:
        checkpoint: A .pth file in the authors' format.
        out: An .onnx file, or the folder for stereo.onnx.
        iterations: The number of disparity updates (default: 32, or 7 for real-time networks, as
            the authors use).
        disparity_offset: The pixels that fieldcam adds to all disparities for this network, because
            the published weights were not trained on negative ones (default: 32).
        slow_fast_gru: Whether the network was trained with slow-fast GRUs, which the weights do not
            show (default: yes for the real-time configuration).
    """
    from export.convert.raft_stereo import import_checkpoint

    import_checkpoint(checkpoint, out, iterations, disparity_offset, slow_fast_gru)


def quantize(models: Path, /, *, out: Path) -> None:
    """Quantize the networks to int8.

    `python -m export quantize models_onnx --out models_onnx/int8` calibrates the networks in a
    folder on the rendered tuning pairs and writes them with a separate manifest. fieldcam's own
    Mask R-CNN is skipped, because its backbone already has eight bits. In an imported one, the mask
    head stays in float32 because sizes depend on it. Weights use 7 bits, so that CPUs without VNNI
    agree.

    Args:
        models: The folder of float32 networks.
        out: The folder for the quantized networks.
    """
    from export.convert.quantize import quantize_folder

    quantize_folder(models, out)
