"""`make train` with a tiny recipe, from the data sets to the bundled files."""

import json
import re
import shutil
from dataclasses import replace
from pathlib import Path

import msgspec
import pytest
import torch

from export.__main__ import main
from export.convert.segmentation import BUNDLED_WEIGHTS
from export.models.backbone import BUNDLED_BLOCKS, BUNDLED_MODEL, Dinov2Features, OnnxFeatures
from export.models.mask_rcnn import load_weights, save_weights
from export.train import stages
from export.train.recipe import read_recipe
from fieldcam.errors import InputError
from fieldcam.formats.images import read_image
from fieldcam.types.images import brighten
from fieldcam.vision.backbone import PATCH_MM, PATCH_PX, Backbone
from fieldcam.vision.model_registry import BUNDLED_FOLDER, find_models, hash_file, verify_model

pytestmark = pytest.mark.export
RECIPE = Path(stages.__file__).parents[1] / "recipe.toml"
PHOTOS = ("1707.jpg", "1708.jpg", "1808.jpg", "1890.jpg", "1985.jpg")
TINY = {
    r"scenes = \d+,": "scenes = 0,",
    r"(seed = 600000, scenes =) 0": r"\1 1",
    r"(?m)^scenes = \d+": "scenes = 2",
    r"(steps|batch|outlines) = \d+": r"\1 = 2",
    r"calibration_pairs = \d+": "calibration_pairs = 1",
    r'dinov2-base", blocks = .*\]': 'dinov2-small", blocks = [1]',
    r"crop_patches = \d+": "crop_patches = 8",
}


@pytest.fixture
def few_photos(real, tmp_path):
    folder = tmp_path / "real"
    shutil.copytree(real / "fruitlets", folder / "fruitlets")
    for kind in ("images", "labels"):
        (folder / "fruit" / kind).mkdir(parents=True)
        for path in sorted((real / "fruit/apple_bbch81" / kind).iterdir())[:2]:
            shutil.copy(path, folder / "fruit" / kind)
    (photos := folder / "fruitlet_photos").mkdir()
    labels = json.loads((real / "fruitlet_photos/labels.json").read_text())
    (photos / "labels.json").write_text(json.dumps({name: labels[name] for name in PHOTOS}))
    for name in PHOTOS:
        shutil.copy(real / "fruitlet_photos" / name, photos)
    return folder


@pytest.mark.timeout(1200)
def test_tiny_recipe_makes_every_network(few_photos, tmp_path, monkeypatch, capsys):
    text = RECIPE.read_text()
    for pattern, replacement in TINY.items():
        text = re.sub(pattern, replacement, text)
    (recipe := tmp_path / "tiny.toml").write_text(text)
    bundled = Path(shutil.copytree(BUNDLED_FOLDER, tmp_path / "bundled"))
    monkeypatch.setattr(stages, "BUNDLED_FOLDER", bundled)
    monkeypatch.setattr(stages, "BUNDLED_WEIGHTS", tmp_path / BUNDLED_WEIGHTS.name)
    monkeypatch.setattr(stages, "measure_frames", measure_one_tag)
    command = ["train", str(few_photos), "--recipe", str(recipe), "--work", str(tmp_path / "work")]
    assert main(command) == 0
    assert "whole fruitlets found | 0 of 4" in capsys.readouterr().out

    models = find_models(named=bundled)
    for model in models.files:
        verify_model(model)
    manifest = json.loads((bundled / "manifest.json").read_text())
    wanted = json.loads(msgspec.json.encode(read_recipe(recipe)))
    assert manifest["segmentation"]["recipe"]["masks"] == wanted["masks"]
    assert manifest["stereo"]["recipe"]["stereo"] == wanted["stereo"]
    assert manifest["spurs"]["recipe"] == wanted["spurs"]
    assert manifest["members"]["recipe"] == wanted["members"]
    assert manifest["members"]["sha256"] == hash_file(bundled / "members.npz")
    quantized = json.loads((bundled / "int8/manifest.json").read_text())["stereo"]
    assert quantized["quantized_from"] == models.stereo.sha256 != find_models().stereo.sha256
    labeled = json.loads((tmp_path / "work/labels/fruitlet_photos.json").read_text())["images"]
    assert [Path(each["file_name"]).stem for each in labeled] == ["1707", "1708", "1985"]

    (masks,) = tmp_path.glob("work/*/masks.safetensors")
    weights = masks.read_bytes()
    assert main([*command, "--stages", "masks"]) == 0
    assert "Training" not in capsys.readouterr().err
    assert masks.read_bytes() == weights
    recipe.write_text(text.replace("steps = 2", "steps = 3"))
    assert main([*command, "--stages", "bundle"]) == 2
    assert "made no network" in capsys.readouterr().err


@pytest.fixture
def continued(tmp_path):
    for name in stages.DATA_SETS:
        (tmp_path / name).mkdir()
    recipe = tmp_path / "recipe.toml"
    recipe.write_text(re.sub(r"score_threshold = .*", "score_threshold = 0.5", RECIPE.read_text()))
    return stages.Training(read_recipe(recipe), tmp_path, tmp_path / "work", BUNDLED_WEIGHTS)


def test_new_mask_branch_joins_the_detector_that_it_started_with(continued, monkeypatch):
    model, bundled = load_weights(BUNDLED_WEIGHTS)
    model.masks.out.bias.data.fill_(0.25)
    save_weights(model, {}, continued.masks_path)
    monkeypatch.setattr(stages.Training, "_fit_calibration", lambda *_: {"edge_bias_px": 0.5})
    continued.run(["calibrate"])

    made, metadata = load_weights(continued.made / stages.FINAL / BUNDLED_WEIGHTS.name)
    torch.testing.assert_close(made.state_dict(), model.state_dict(), rtol=0, atol=0)
    assert metadata["edge_bias_px"] == 0.5
    assert metadata["score_threshold"] == bundled["score_threshold"]
    assert "masks" in metadata["recipe"] and "detector" not in metadata["recipe"]


def test_interrupted_calibration_leaves_nothing_to_bundle(continued, monkeypatch):
    def interrupt(_):
        raise KeyboardInterrupt

    save_weights(load_weights(BUNDLED_WEIGHTS)[0], {}, continued.masks_path)
    monkeypatch.setattr(stages.Pipeline, "from_models", interrupt)
    with pytest.raises(KeyboardInterrupt):
        continued.run(["calibrate"])
    assert not list(continued.work.rglob("*.onnx"))


@pytest.mark.parametrize(
    ("stage", "missing"),
    [
        ("outline", "label"),
        ("detector", "label"),
        ("masks", "outline"),
        ("calibrate", "masks"),
        ("quantize", "stereo"),
        ("evaluate", "calibrate"),
    ],
)
def test_stage_that_runs_too_early_names_the_missing_one(continued, stage, missing):
    (continued.real / "fruitlet_photos/labels.json").write_text("{}")
    with pytest.raises(InputError, match=f"`{missing}` first"):
        continued.run([stage])


def test_new_mask_branch_without_a_start_needs_a_detector(continued):
    fresh = replace(continued, start=None)
    save_weights(load_weights(BUNDLED_WEIGHTS)[0], {}, fresh.masks_path)
    with pytest.raises(InputError, match="`detector` first"):
        fresh.run(["calibrate"])


def measure_one_tag(models, folder, measure=stages.measure_frames):
    return measure(models, folder, 159)


@pytest.mark.parametrize(
    ("old", "new", "named"), [("steps", "step", "step"), ("rate = 2", "rate = -2", "rate")]
)
def test_mistake_in_a_recipe_is_named(tmp_path, capsys, old, new, named):
    (tmp_path / "recipe.toml").write_text(RECIPE.read_text().replace(old, new))
    assert main(["train", str(tmp_path), "--recipe", str(tmp_path / "recipe.toml")]) == 2
    assert named in capsys.readouterr().err


def test_missing_data_set_is_named_before_anything_is_rendered(tmp_path, capsys):
    assert main(["train", str(tmp_path), "--work", str(tmp_path / "work")]) == 2
    assert "fruit does not exist" in capsys.readouterr().err and not (tmp_path / "work").exists()


def test_features_in_pytorch_are_those_of_the_bundled_file(real, tmp_path):
    image = read_image(real / "fruitlet_photos/1707.jpg")[200:424, 200:424]
    pixels = torch.from_numpy(brighten(image)).permute(2, 0, 1).float()[None]
    exact = Dinov2Features(BUNDLED_MODEL, BUNDLED_BLOCKS, PATCH_PX)(pixels)
    assert main(["convert-backbone", "--out", str(tmp_path)]) == 0
    rebuilt = Backbone.from_file(tmp_path / "backbone.onnx").encode(image, PATCH_PX / PATCH_MM)
    for rounded in (OnnxFeatures(PATCH_PX)(pixels), torch.from_numpy(rebuilt)[None]):
        assert torch.cosine_similarity(exact, rounded).mean() > 0.98
