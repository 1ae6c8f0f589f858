"""Self-tests without a camera: two stereo pairs and a trial run of a network."""

from collections.abc import Mapping
from importlib.resources import files

import cv2
import numpy as np
import numpy.typing as npt

from fieldcam.errors import ModelError
from fieldcam.types import TAG_SIZE_MM, Calibration, ImageU8, StereoPair
from fieldcam.types.images import as_rgb, split_frame
from fieldcam.vision import segmentation, stereo
from fieldcam.vision.model_registry import ModelFile, SegmentationModel, StereoModel
from fieldcam.vision.onnx_session import OnnxModel, to_network_input

TAG_ID = 17
RANGE_MM = 440.0
CAMERA = Calibration(1440, 1080, 1716.0, 720.0, 540.0, 60.0)
SAMPLE_CAMERA = Calibration(1440, 1080, 1716.03, 732.9, 488.7, 60.18)
SAMPLE_TAG_ID = 8
_MARGIN_FRACTION = 0.25
"""The width of the tag's white margin, as a fraction of its side."""
ANY = None
"""A dimension of any size."""
_Shape = tuple[int | None, ...]


def load_sample_pair() -> StereoPair:
    """Load a rendered pair of a tagged cluster, as `SAMPLE_CAMERA` sees it with a flash."""
    content = files("fieldcam.vision").joinpath("sample_pair.jpg").read_bytes()
    frame = cv2.imdecode(np.frombuffer(content, np.uint8), cv2.IMREAD_COLOR_RGB)
    left, right = split_frame(np.asarray(frame, np.uint8))
    return StereoPair(left.copy(), right.copy())


def make_synthetic_pair() -> StereoPair:
    """Render a stereo pair of a tag in front of a noisy wall, both at `RANGE_MM`."""
    shift = round(CAMERA.disparity_px(RANGE_MM))
    width, height = CAMERA.width_px, CAMERA.height_px
    rng = np.random.default_rng(0)
    noise = rng.normal(110, 60, (height // 4, (width + shift) // 4))
    wall = cv2.resize(noise, (width + shift, height), interpolation=cv2.INTER_CUBIC)
    scene = np.clip(wall, 0, 255).astype(np.uint8)
    card = _draw_card(round(CAMERA.px_per_mm(RANGE_MM) * TAG_SIZE_MM))
    x, y = width // 2, height // 2
    scene[y : y + len(card), x : x + len(card)] = card
    rgb = as_rgb(scene)
    # The right camera sees the same scene shifted to the left.
    return StereoPair(rgb[:, :width].copy(), rgb[:, shift:].copy())


def _draw_card(side_px: int) -> npt.NDArray[np.uint8]:
    """Return a grayscale image of the test AprilTag, `side_px` wide, plus a light margin."""
    family = cv2.aruco.getPredefinedDictionary(cv2.aruco.DICT_APRILTAG_36h11)
    tag = cv2.aruco.generateImageMarker(family, TAG_ID, side_px)
    margin = round(_MARGIN_FRACTION * side_px)
    return np.pad(np.asarray(tag, np.uint8), margin, constant_values=235)


def try_network(model: ModelFile, pair: StereoPair) -> None:
    """Raise ModelError unless the network gives valid outputs for two crops of a pair.

    The crops differ in size to detect a network that was exported with a fixed input size.
    """
    height, width = pair.left.shape[:2]
    for rows, columns in ((height // 2, width // 2), (height // 3, width // 2 - 37)):
        _try_crop(model, pair.left[:rows, :columns], pair.right[:rows, :columns])


def _try_crop(model: ModelFile, left: ImageU8, right: ImageU8) -> None:
    """Run a segmentation or stereo network on test images; raise ModelError if it fails."""
    if isinstance(model, SegmentationModel):
        _try_segmentation(model, left)
    elif isinstance(model, StereoModel):
        _try_stereo(model, left, right)


def _try_segmentation(model: SegmentationModel, image: ImageU8) -> None:
    """Run a segmentation network once, raising ModelError if its outputs are invalid."""
    segmenter = segmentation.Segmenter.from_model(model)
    output = segmenter.network.run(segmenter.make_inputs(image))
    found = len(output["boxes"]) if output["boxes"].ndim else 0
    _check_outputs(
        model,
        output,
        {
            "boxes": (found, 4),
            "scores": (found,),
            "mask_boxes": (found, 4),
            "mask_logits": (found, ANY, ANY, ANY),
        },
    )
    scores = output["scores"]
    if found and not (scores.min() >= 0 and scores.max() <= 1):
        raise _make_trial_error(
            model, f"its scores range from {scores.min():g} to {scores.max():g}, outside 0 to 1"
        )
    channels, *cells = output["mask_logits"].shape[1:]
    if channels < 1 or min(cells) < 2:
        raise _make_trial_error(model, f"its masks have {channels} channels of {cells} cells")


def _try_stereo(model: StereoModel, left: ImageU8, right: ImageU8) -> None:
    """Run a stereo network once, raising ModelError if its outputs are invalid."""
    network = OnnxModel(model.path, stereo.SIGNATURE)
    rows, columns = (side // model.multiple * model.multiple for side in left.shape[:2])
    images = {"left": left, "right": right}
    inputs = {
        name: to_network_input(image[:rows, :columns])[None] for name, image in images.items()
    }
    output = network.run(inputs)
    _check_outputs(model, output, dict.fromkeys(("disparity", "confidence"), (1, 1, rows, columns)))


def _check_outputs(
    model: ModelFile, output: Mapping[str, npt.NDArray[np.generic]], shapes: Mapping[str, _Shape]
) -> None:
    """Raise ModelError if a network's test outputs have the wrong shapes or bad values."""
    for name, wanted in shapes.items():
        values = output[name]
        fits = len(values.shape) == len(wanted) and all(
            length in (ANY, side) for length, side in zip(wanted, values.shape, strict=True)
        )
        if not fits:
            expected = " x ".join("any" if length is ANY else str(length) for length in wanted)
            given = " x ".join(map(str, values.shape)) or "scalar"
            raise _make_trial_error(
                model, f"its output {name} has shape {given} instead of {expected}"
            )
        if not np.isfinite(values).all():
            raise _make_trial_error(model, f"its output {name} has values that are not finite")


def _make_trial_error(model: ModelFile, problem: str) -> ModelError:
    """Build the error for a network that failed its test on a synthetic image."""
    return ModelError(
        f"{model.path.name} failed a test on a synthetic image: {problem}.",
        "Export it again. The current network remains in use.",
    )
