"""The bundled spur network follows stalks, and knows when there is none."""

import json
import math
from dataclasses import replace
from functools import cache
from pathlib import Path

import cv2
import numpy as np
import pytest
from support.factories.evidence import make_fruitlet

from fieldcam.errors import ModelError
from fieldcam.tracking.spurs import MAX_VOTE_SD_MM
from fieldcam.types import AnalysisResult, ImageU8
from fieldcam.types.results import PointPx, SpurVote, locate_spur_px
from fieldcam.types.serialization import dump_json, load_result
from fieldcam.vision import model_registry
from fieldcam.vision.model_registry import SPURS_PATH, find_models, verify_model
from fieldcam.vision.onnx_session import OnnxModel
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.self_test import SAMPLE_CAMERA, load_sample_pair
from fieldcam.vision.spurs import SIGNATURE, add_spur_votes

pytestmark = pytest.mark.integration
NETWORK = OnnxModel(SPURS_PATH, SIGNATURE)
PX_PER_MM = 3.9


@cache
def analyze_sample() -> AnalysisResult:
    return Pipeline.from_models(find_models()).analyze(load_sample_pair(), SAMPLE_CAMERA)


def vote(image: ImageU8, at_px: PointPx, px_per_mm: float = PX_PER_MM) -> SpurVote:
    (fruitlet,) = add_spur_votes(NETWORK, image, [make_fruitlet(at_px)], [px_per_mm])
    assert fruitlet.spur is not None
    return fruitlet.spur


def test_stalks_of_a_cluster_meet_and_are_stored() -> None:
    target = load_result(dump_json(analyze_sample())).target
    spur_px = locate_spur_px(target)
    assert spur_px is not None and len(target) >= 3
    for fruitlet in target:
        assert fruitlet.spur is not None
        assert math.dist(fruitlet.spur.at_px, spur_px) < 5 * PX_PER_MM


def test_pointed_fruit_votes_too() -> None:
    result = analyze_sample()
    fruitlet = result.target[0]
    pipeline = Pipeline.from_models(find_models())
    x, y = fruitlet.center_px
    marked = pipeline.measure_at(load_sample_pair(), result, (x - 15, y, x + 15, y))
    assert marked and marked.spur and fruitlet.spur
    assert math.dist(marked.spur.at_px, fruitlet.spur.at_px) < 2 * PX_PER_MM


@pytest.mark.parametrize(("angle_deg", "scale", "is_gray"), [(90, 1, 0), (180, 0.5, 0), (0, 2, 1)])
def test_vote_follows_a_turned_scaled_or_gray_image(
    angle_deg: float, scale: float, is_gray: bool
) -> None:
    fruitlet = min(analyze_sample().target, key=lambda f: f.spur.sd_px if f.spur else math.inf)
    assert fruitlet.spur is not None
    matrix = cv2.getRotationMatrix2D(fruitlet.center_px, angle_deg, scale)
    image = cv2.warpAffine(load_sample_pair().left, matrix, SAMPLE_CAMERA.size_px)
    shown = np.asarray(image[..., 1] if is_gray else image, np.uint8)
    moved = vote(shown, fruitlet.center_px, scale * PX_PER_MM)
    assert math.dist(moved.at_px, matrix @ (*fruitlet.spur.at_px, 1)) < 4 * scale * PX_PER_MM


@pytest.mark.parametrize("at_px", [(200, 200), (0, 0), (399, 399)])
def test_ball_has_no_spur_even_at_the_border(at_px: tuple[int, int]) -> None:
    image = np.full((400, 400, 3), 60, np.uint8)
    cv2.circle(image, at_px, 25, (150, 190, 70), cv2.FILLED, cv2.LINE_AA)
    assert vote(image, at_px).sd_px > MAX_VOTE_SD_MM * PX_PER_MM


def test_detection_with_an_absurd_range_gets_a_finite_vote() -> None:
    assert math.isfinite(vote(load_sample_pair().left, (700, 500), px_per_mm=1e-4).sd_px)


def test_shown_spur_ignores_a_stray_vote_and_unsure_ones() -> None:
    def locate(*votes: SpurVote) -> PointPx | None:
        return locate_spur_px(replace(make_fruitlet((500, 400)), spur=vote) for vote in votes)

    stray, unsure = SpurVote((600, 400), 4), SpurVote((450, 450), 60)
    assert locate(stray, SpurVote((500, 500), 6), SpurVote((503, 502), 5), unsure) == (503, 502)
    assert locate(unsure) is None


def test_fruitlet_without_a_vote_is_shown_with_the_spur_of_its_cluster() -> None:
    silent = make_fruitlet((500, 400))
    first = replace(silent, spur=SpurVote((500, 500), 6))
    second = replace(silent, spur=SpurVote((600, 400), 4))
    assert locate_spur_px([silent], [silent, first]) == (500, 500)
    assert locate_spur_px([second], [first]) == (600, 400)
    assert locate_spur_px([silent], [silent]) is None


def test_damaged_network_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    damaged = tmp_path / SPURS_PATH.name
    damaged.write_bytes(SPURS_PATH.read_bytes()[:-1] + b"x")
    monkeypatch.setattr(model_registry, "SPURS_PATH", damaged)
    with pytest.raises(ModelError, match=SPURS_PATH.name):
        verify_model(find_models().segmentation)


@pytest.mark.real
def test_real_fruitlets_point_to_their_spurs(real: Path) -> None:
    """The frames' spurs and centers are model-labelled."""
    folder = real / "fruitlets"
    spurs_px = json.loads((folder / "spurs.json").read_text())
    errors_mm = []
    for name, frame in json.loads((folder / "labels.json").read_text()).items():
        image = np.asarray(cv2.imread(str(folder / name), cv2.IMREAD_COLOR_RGB), np.uint8)
        px_per_mm = SAMPLE_CAMERA.px_per_mm(frame["tag_range_mm"])
        for label in frame["fruitlets"]:
            at_px = vote(image, tuple(label["center_px"]), px_per_mm).at_px
            errors_mm.append(math.dist(at_px, spurs_px[name]) / px_per_mm)
    assert np.median(errors_mm) < 3.5
    assert np.mean(np.less(errors_mm, 10)) >= 0.9
