"""The bundled networks on real frames of the paper's camera.

The detector was trained on these frames, so they guard against regressions and prove no accuracy.
"""

from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from export.data.frames import FRAME_CAMERA, read_frames
from export.evaluate.frames import lay_on_plane, measure_frames
from fieldcam.io.images import read_image
from fieldcam.types import ReasonCode, Status
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.pipeline import Pipeline


@pytest.fixture(scope="module")
def pipeline() -> Pipeline:
    return Pipeline.from_models(find_models())


@pytest.mark.parametrize("tag", [159, pytest.param(272, marks=pytest.mark.integration), 350])
def test_clear_fruitlets_are_measured(pipeline: Pipeline, real: Path, tag: int) -> None:
    outcomes = list(measure_frames(pipeline, real / "fruitlets", tag))
    counts = [each.count() for each in outcomes]
    total = {label: sum(each[label] for each in counts) for label in counts[0]}
    assert total["measured in the tag's cluster"] >= 0.7 * total["clearly visible fruitlets"]
    assert total["false fruit in the cluster"] <= 1
    assert total["RETAKE within the working range"] == 0
    errors = [error for each in outcomes for error in each.compute_width_errors(each.result)]
    assert np.abs(errors).mean() < 0.1  # The labels themselves are good to 6%.


@pytest.mark.parametrize(("divisor", "is_too_dark"), [(1, False), (8, True)])
def test_darkest_frame_is_usable_unless_it_is_darkened(
    pipeline: Pipeline, real: Path, divisor: int, is_too_dark: bool
) -> None:
    name = "part003_tag272_b.png"
    frame = read_frames(real / "fruitlets")[name]
    pair = lay_on_plane(read_image(real / "fruitlets" / name), frame)
    dimmed = replace(pair, left=pair.left // divisor, right=pair.right // divisor)
    verdict = pipeline.analyze(dimmed, FRAME_CAMERA).verdict
    assert (verdict.status is Status.RETAKE) == is_too_dark
    assert (ReasonCode.TOO_DARK in [each.code for each in verdict.reasons]) == is_too_dark
