"""The bundled networks on real frames of the paper's camera.

The detector was trained on these frames, so they guard against regressions and prove no accuracy.
"""

import shutil
from dataclasses import replace
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler
from pathlib import Path
from threading import Thread

import numpy as np
import pytest

from export.data.frames import FRAME_CAMERA, download_frames, read_frames
from export.evaluate.frames import (
    compute_average_precision,
    lay_on_plane,
    measure_frames,
)
from fieldcam.errors import RemoteError
from fieldcam.formats.images import read_image
from fieldcam.types import ReasonCode, Status
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.pipeline import Pipeline


@pytest.fixture(scope="module")
def pipeline() -> Pipeline:
    return Pipeline.from_models(find_models())


@pytest.mark.integration
@pytest.mark.parametrize("tag", [159, pytest.param(272, marks=pytest.mark.integration), 350])
def test_clear_fruitlets_are_measured(real_frames: Path, tag: int) -> None:
    outcomes = list(measure_frames(find_models(), real_frames, tag))
    counts = [each.count() for each in outcomes]
    total = {label: sum(each[label] for each in counts) for label in counts[0]}
    assert total["measured in the tag's cluster"] >= 0.7 * total["clearly visible fruitlets"]
    assert total["false fruit in the cluster"] <= 1
    assert total["RETAKE within the working range"] == 0
    errors = [error for each in outcomes for error in each.compute_width_errors(each.result)]
    assert np.abs(errors).mean() < 0.1  # The labels themselves are good to 6%.


@pytest.mark.integration
@pytest.mark.parametrize(("divisor", "is_too_dark"), [(1, False), (8, True)])
def test_darkest_frame_is_usable_unless_it_is_darkened(
    pipeline: Pipeline, real_frames: Path, divisor: int, is_too_dark: bool
) -> None:
    name = "part003_tag272_b.png"
    frame = read_frames()[name]
    pair = lay_on_plane(read_image(real_frames / name), frame)
    dimmed = replace(pair, left=pair.left // divisor, right=pair.right // divisor)
    verdict = pipeline.analyze(dimmed, FRAME_CAMERA).verdict
    assert (verdict.status is Status.RETAKE) == is_too_dark
    assert (ReasonCode.TOO_DARK in [each.code for each in verdict.reasons]) == is_too_dark


@pytest.mark.integration
def test_downloaded_figures_give_the_same_frames(real: Path, tmp_path: Path) -> None:
    served = Path(shutil.copytree(real / "fruitlet_figures", tmp_path / "served"))
    with HTTPServer(
        ("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=served)
    ) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        source = f"http://127.0.0.1:{server.server_port}"
        download_frames(tmp_path / "frames", source)
        first = min(served.rglob("*.png"))
        first.chmod(0o644)
        first.write_bytes(b"changed")
        for address in (source, f"{source}/missing"):
            with pytest.raises(RemoteError):
                download_frames(tmp_path / "none", address)
        server.shutdown()
    assert not (tmp_path / "none").exists()
    for name in (
        f"{folder}{each}" for each in read_frames() for folder in ("", "inpainted_pixels/")
    ):
        made, expected = (
            read_image(each / name) for each in (tmp_path / "frames", real / "fruitlets")
        )
        assert np.array_equal(made, expected), name


def test_average_precision_uses_the_best_precision_at_each_recall() -> None:
    ranked = [(0.6, True), (0.9, True), (0.8, False), (0.7, True), (0.1, False)]
    assert compute_average_precision(ranked, labeled=4) == pytest.approx((1 + 0.75 + 0.75) / 4)
