"""The rendered pairs and the pipeline that the benchmarks use."""

from dataclasses import replace

from export.data.rendered import RenderedPair
from fieldcam.types import StereoPair
from fieldcam.vision.model_registry import Precision, find_models, verify_model
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.stereo import resize_image


def scale_pair(pair: RenderedPair, scale: float) -> RenderedPair:
    """Resize a pair and its calibration as if the camera had `scale` times the resolution."""
    if scale == 1:
        return pair
    camera, (width, height) = pair.calibration, pair.images.size_px
    size = (round(width * scale), round(height * scale))
    calibration = replace(
        camera,
        width_px=size[0],
        height_px=size[1],
        focal_px=camera.focal_px * scale,
        cx_px=(camera.cx_px + 0.5) * scale - 0.5,
        cy_px=(camera.cy_px + 0.5) * scale - 0.5,
    )
    images = StereoPair(resize_image(pair.images.left, size), resize_image(pair.images.right, size))
    return RenderedPair(images, calibration)


def open_pipeline(precision: Precision) -> Pipeline:
    """Open a pipeline on the bundled networks, ignoring any that the user has added."""
    models = find_models(shipped=precision.folder)
    for model in models.files:
        verify_model(model)
    return Pipeline.from_models(models)
