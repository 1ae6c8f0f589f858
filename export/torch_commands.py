"""The commands that need PyTorch or ONNX.

Each imports its module only when it runs, so that its help does not need 5 GB of packages.
"""

import sys
from pathlib import Path
from typing import Annotated, Literal, get_args

from cyclopts import Parameter

from export.common import TEACHER
from fieldcam._util.command_line import Count, PositiveCount, PositiveNumber, Switch, parse_with

Stage = Literal[
    "render", "label", "outline", "detector", "masks", "stereo", "spurs", "members",
    "calibrate", "quantize", "evaluate", "bundle",
]  # fmt: skip
"""The methods of `Training`, in the order in which they run."""
MASKS_PER_CROP = 3
"""A step of the mask branch takes this many fruit for each crop in a step of the detector."""


def _parse_names(text: str) -> tuple[str, ...]:
    return tuple(name.strip() for name in text.split(",")) if text else ()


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
    from export.data.segmentation.teacher import write_masks

    write_masks(labels, out, fruitlet, max_boxes, teacher)


def adapt(
    *,
    data: Path | None = None,
    start: Path | None = None,
    undo: Switch = False,
    steps: PositiveCount = 300,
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
    from export.train.adapt import update_network
    from export.train.recipe import Schedule
    from fieldcam.storage.store.folder import resolve_data_path

    schedule = Schedule(steps, rate=3e-4, batch=16, seed=1)
    update_network(resolve_data_path(data), start, schedule, is_undo=undo)


def train_segmentation(
    labels: Path,
    /,
    *,
    out: Path,
    fruitlet: FruitClasses = (),
    folds: PositiveCount = 5,
    fold: PositiveCount = 1,
    start: Path | None = None,
    detector_steps: Count = 400,
    mask_steps: Count = 300,
    rate: PositiveNumber = 3e-4,
    batch: PositiveCount = 16,
    seed: Count = 1,
) -> None:
    """Fine-tune Mask R-CNN on your own photos.

    Run `python -m export train-segmentation LABELS --out lab`. LABELS is a folder of COCO files,
    such as `fieldcam export coco` writes, or of YOLO boxes. Boxes train the detector, and masks
    also train the mask branch. The output is an ONNX file for `fieldcam models add segmentation`.

    It uses a CUDA GPU if there is one. A run that is started again continues where it stopped.

    Args:
        labels: A folder of photos, or a COCO file.
        out: The folder for checkpoints and output.
        folds: Hold out one photo in N for validation.
        fold: Which fold to hold out.
        start: The initial weights (default: the bundled ones).
        detector_steps: The training steps of the detector.
        mask_steps: The training steps of the mask branch, if there are masks.
        rate: The peak learning rate.
        batch: The number of crops per step.
        seed: The seed of the batches.
    """
    from export.convert.segmentation import BUNDLED_WEIGHTS
    from export.data.segmentation.labels import load_labeled_images, split_images
    from export.train.recipe import Schedule
    from export.train.segmentation import fine_tune

    photos, held_out = split_images(load_labeled_images(labels, fruitlet), folds, fold)
    detector = Schedule(detector_steps, rate, batch, seed)
    masks = Schedule(mask_steps, rate, MASKS_PER_CROP * batch, seed)
    fine_tune(photos, held_out, start or BUNDLED_WEIGHTS, out, detector, masks)


def train(
    real: Path,
    /,
    *,
    recipe: Path = Path("export/recipe.toml"),
    work: Path = Path("export/.cache/training"),
    start: Path | None = None,
    stages: Annotated[
        tuple[Stage, ...], Parameter(consume_multiple=1, show_default=False)
    ] = get_args(Stage),
) -> None:
    """Train all bundled networks from public weights and the data sets.

    `make train` runs this. It uses a CUDA GPU if there is one, and continues where it stopped. The
    last stage replaces the files in `models_onnx` and `export/weights`.

    Args:
        real: The folder with the data sets of docs/explanation/model-card.md.
        recipe: The data mix, the steps and the seeds.
        work: The folder for renders, labels, checkpoints and the new networks.
        start: Continue from these weights of Mask R-CNN, which needs far fewer steps.
        stages: Run only these stages (default: all).
    """
    from export.train.recipe import read_recipe
    from export.train.stages import Training

    Training(read_recipe(recipe), real, work, start).run(sorted(stages, key=get_args(Stage).index))


def convert_backbone(*, out: Path) -> None:
    """Download DINOv2-small and convert it to the backbone.

    The bundled file was made by `python -m export convert-backbone --out models_onnx`. `make train`
    leaves it as it is, because custom networks and stored features depend on its exact bytes.

    Args:
        out: The folder for the file.
    """
    from export.convert import backbone
    from fieldcam.vision.model_registry import BACKBONE_PATH

    backbone.convert_backbone(out / BACKBONE_PATH.name)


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
    from export.data.render_orchard import TUNING, iter_pair_folders

    sys.stderr.write(f"Calibrating on {TUNING}. Rendering missing pairs takes several minutes.\n")
    quantize_folder(models, out, list(iter_pair_folders(TUNING)))
