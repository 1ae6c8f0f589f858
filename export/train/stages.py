"""The stages of `make train`, from public weights and the data sets to the bundled networks.

Stages hand their results on as files in one folder, and each continues where it stopped. Those
that need nothing from each other can therefore run at the same time.
"""

import json
import shutil
import sys
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from functools import partial
from itertools import islice
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import msgspec
import torch

from export.common import open_process_pool
from export.convert import stereo as stereo_files
from export.convert.manifest import encode_json
from export.convert.quantize import quantize_folder
from export.convert.segmentation import BUNDLED_WEIGHTS, export_network
from export.data import render_orchard
from export.data.frames import read_frames
from export.data.render_windows import read_window, write_scene
from export.data.segmentation.bank import Bank, Source
from export.data.segmentation.clusters import iter_frame_windows
from export.data.segmentation.fruitlet_photos import FruitletPhoto, Split, list_fruitlet_photos
from export.data.segmentation.labels import has_masks, load_labeled_images, read_windows
from export.data.segmentation.pen_marks import mark_some
from export.data.segmentation.teacher import write_masks
from export.data.segmentation.windows import Window, ignore_slivers, keep_whole_masks
from export.data.segmentation.yolo import find_label_files
from export.data.stereo.dataset import StereoBatches
from export.evaluate.frames import format_frame_table, measure_frames
from export.evaluate.fruitlet_photos import format_photo_table, match_photos
from export.models.backbone import load_features
from export.models.mask_branch import MaskBranch
from export.models.mask_rcnn import FruitletMaskRCNN, load_weights, save_weights
from export.train import calibration
from export.train.detector import train_detector
from export.train.labeling import complete_labels
from export.train.loop import choose_device, compute_fingerprint
from export.train.masks import train_masks
from export.train.members import train_members
from export.train.recipe import Recipe
from export.train.segmentation import load_start
from export.train.spurs import train_spurs
from export.train.stereo import train_stereo
from fieldcam._util.atomic import write_durably
from fieldcam.errors import InputError
from fieldcam.vision.model_registry import (
    BUNDLED_FOLDER,
    MANIFEST_NAME,
    Precision,
    find_models,
    get_sidecar_path,
    hash_file,
)
from fieldcam.vision.pipeline import Pipeline

MODEL_CARD = "docs/explanation/model-card.md"
DATA_SETS = ("fruit", "fruitlet_photos", "fruitlets")
BEFORE_FRAMES, FINAL = "before-frames", "networks"
"""The folders of the networks without and with the detector's last stage."""
CALIBRATION = {"edge_bias_px", "uncertainty"}
OUTLINE_LIMITS = {"max_width_sd": 0.25, "max_faint_width_sd": 0.06}
FRUIT_CREDIT = (
    "AppleBBCH76, AppleBBCH81, Pear640 and CherryBBCH72 from ai-agriculture-circuits-and-systems,"
    " CC BY 4.0"
)
SEGMENTATION_CREDIT = (
    "Backbone: DINOv2-small (facebook/dinov2-small), Apache-2.0. Fruitlet photos and"
    " labels: GreenApples v2 (universe.roboflow.com/workspace-iz8zy/greenapples-mpvkv), CC BY 4.0."
    " Fruitlet frames: Harry Freeman and George Kantor (Kantor-Lab/fruit_associator, arXiv"
    f" 2503.03200), Apache-2.0 and CC BY-SA 4.0. Other photos and boxes: {FRUIT_CREDIT}."
    " Model-labelled boxes and masks: DINOv2 and SAM 2.1, Apache-2.0"
)


def _require(path: Path, stage: str) -> Path:
    """Return a file that a stage makes, or raise InputError if it is missing."""
    if not path.exists():
        raise InputError(f"{path} does not exist.", f"Run the stage `{stage}` first.")
    return path


@dataclass(frozen=True, slots=True)
class Training:
    """A recipe, the folder of the data sets, and the folder for everything that is made."""

    recipe: Recipe
    real: Path
    work: Path
    start: Path | None = None
    """The weights of a Mask R-CNN to continue from, instead of random ones."""

    def run(self, stages: Sequence[str]) -> None:
        """Run the stages with these names, or raise InputError if a data set is missing."""
        for name in DATA_SETS:
            if not (self.real / name).is_dir():
                raise InputError(
                    f"{self.real / name} does not exist.",
                    f"{MODEL_CARD} says how to get the data sets.",
                )
        for number, stage in enumerate(stages, 1):
            sys.stderr.write(f"Stage {number} of {len(stages)}: {stage}\n")
            getattr(self, stage)()
        if (self.made / FINAL).exists():
            sys.stderr.write(f"This recipe's networks are in {self.made / FINAL}\n")

    def render(self) -> None:
        """Render the training windows and the calibration pairs, on every core."""
        jobs = [
            partial(write_scene, kind, seed, self.work / "windows")
            for kind in self.recipe.renders
            for seed in kind.seeds
        ]
        jobs += [partial(render_orchard.write_capture, *each) for each in self._list_pairs()]
        with open_process_pool(None) as pool:
            for done, future in enumerate([pool.submit(job) for job in jobs], 1):
                future.result()
                if done % 100 == 0:
                    sys.stderr.write(f"Rendered {done} of {len(jobs)} scenes\n")

    def label(self) -> None:
        """Complete the boxes of the fruitlet photos."""
        start = self._load_start().detector if self.start else None
        complete_labels(self._list_photos(), self.recipe.labels, self._completed_labels, start)

    def outline(self) -> None:
        """Let SAM draw masks in some of the photos' boxes."""
        labels = self.recipe.labels
        completed = _require(self._completed_labels, "label")
        boxes = {"fruitlet_photos": completed, "fruit": self.real / "fruit"}
        for name, path in boxes.items():
            write_masks(path, self.work / "outlines" / name, (), labels.outlines, labels.sam)

    def detector(self) -> None:
        """Train the detector, first without the frames, and then with them."""
        recipe = self.recipe.detector
        torch.manual_seed(recipe.schedule.seed)
        model = self._load_start()
        mix = recipe.mix
        photos = read_windows(load_labeled_images(_require(self._completed_labels, "label")))
        fruit = map(ignore_slivers, read_windows(load_labeled_images(self.real / "fruit")))
        frames = (
            window
            for name, frame in read_frames().items()
            for window in iter_frame_windows(self.real / "fruitlets", name, frame)
        )
        sources = [
            Source(self._read_rendered(), mix.rendered),
            Source(mark_some(photos, 1), mix.fruitlet_photos, is_backdrop=True),
            Source(mark_some(fruit, 2), mix.fruit, is_backdrop=True),
            Source(mark_some(frames, 3), mix.frames),
        ]
        bank = Bank.load(sources, choose_device())
        without_frames = bank.leave_out(len(sources) - 1)
        backbone = load_features()
        train_detector(model.detector, backbone, without_frames, recipe.schedule, self._checkpoints)
        save_weights(model, {}, self._get_detector_path(BEFORE_FRAMES))
        train_detector(model.detector, backbone, bank, recipe.last_schedule, self._checkpoints)
        save_weights(model, {}, self._get_detector_path(FINAL))

    def masks(self) -> None:
        """Train the mask branch."""
        recipe = self.recipe.masks
        polygons = (each.read_whole_outlines() for each in self._list_photos() if each.outlines)
        # SAM cuts a fruitlet's neck wherever its box ends, so only plain ellipses are trusted.
        fruitlets = map(keep_whole_masks, self._read_outlined("fruitlet_photos"))
        sources = [
            Source(self._read_rendered(), recipe.mix.rendered),
            Source(polygons, recipe.mix.polygons),
            Source(mark_some(fruitlets, 1), recipe.mix.fruitlet_photos, is_backdrop=True),
            Source(mark_some(self._read_outlined("fruit"), 2), recipe.mix.fruit, is_backdrop=True),
        ]
        torch.manual_seed(recipe.schedule.seed)
        model = self._load_start()
        bank = Bank.load(sources, choose_device())
        train_masks(model.masks, bank, recipe.schedule, self._checkpoints)
        save_weights(model, {}, self.masks_path)

    def stereo(self) -> None:
        """Train RAFT-Stereo, and convert it."""
        recipe = self.recipe.stereo
        schedule = recipe.schedule
        textures = [*find_label_files(self.real / "fruit"), *(p.path for p in self._list_photos())]
        shards = self._list_windows(is_stereo_only=True)
        data = StereoBatches(shards, textures, recipe.drawn_share, schedule.batch, schedule.seed)
        network = train_stereo(data, schedule, self._checkpoints)
        renders = [kind for kind in self.recipe.renders if kind.stereo]
        metadata = {
            "attribution": f"Textures: GreenApples v2, CC BY 4.0, and {FRUIT_CREDIT}",
            "model_card": MODEL_CARD,
            "recipe": msgspec.to_builtins({"renders": renders, "stereo": recipe}),
        }
        stereo_files.export_network(
            network, recipe.iterations, recipe.least_confidence, metadata, self.made / FINAL
        )

    def spurs(self) -> None:
        """Render the spur network's scenes, train it, and convert it."""
        train_spurs(self.recipe.spurs, self.work / "spurs", self._checkpoints, self.made / FINAL)

    def members(self) -> None:
        """Train the member network on simulated geometry."""
        train_members(self.recipe.members, self._checkpoints, self.made / FINAL)

    def calibrate(self) -> None:
        """Convert Mask R-CNN, and fit the edge bias and the stated sd of a new mask branch.

        If only one part of `start` was trained further, the other stays as it is. A mask branch
        that stays keeps its calibration.
        """
        if not (self.masks_path.exists() or self._get_detector_path(FINAL).exists()):
            raise InputError(
                "This recipe has trained no part of Mask R-CNN yet.",
                "Run the stage `detector` or `masks` first.",
            )
        if self.start and not self.masks_path.exists():
            model, metadata = load_start(self.start)
            masks = model.masks
            fitted = {key: metadata[key] for key in metadata if key in CALIBRATION}
        else:
            masks = load_weights(_require(self.masks_path, "masks"))[0].masks
            fitted = self._fit_calibration(masks)
        for name in (BEFORE_FRAMES, FINAL):
            self._convert(name, masks, fitted, self.made / name)

    def quantize(self) -> None:
        """Make the 8-bit copy of the stereo network."""
        made = _require(self.made / FINAL, "stereo")
        quantize_folder(made, made / Precision.INT8, self._find_pairs())

    def evaluate(self) -> None:
        """Print the figures on the real images that the networks were not trained on."""
        folders = (_require(self.made / name, "calibrate") for name in (FINAL, BEFORE_FRAMES))
        final, before = (find_models(named=folder) for folder in folders)
        photos = match_photos(final.segmentation, self.real / "fruitlet_photos", Split.TEST)
        print(format_photo_table(list(photos), final.segmentation))
        frames = measure_frames(replace(before, stereo=final.stereo), self.real / "fruitlets")
        label = "before the last stage" + (", from --start" if self.start else "")
        print(format_frame_table({label: list(frames)}))

    def bundle(self) -> None:
        """Replace the bundled networks by those that were made. The others stay."""
        made = self.made / FINAL
        if not made.exists():
            raise InputError("This recipe has made no network yet.", "Run the other stages first.")
        for folder in (made, made / Precision.INT8):
            if not (folder / MANIFEST_NAME).exists():
                continue
            target = BUNDLED_FOLDER / folder.relative_to(made)
            for path in (*folder.glob("*.onnx"), *folder.glob("*.npz")):
                shutil.copy(path, target)
            old, new = (json.loads((at / MANIFEST_NAME).read_bytes()) for at in (target, folder))
            write_durably(target / MANIFEST_NAME, encode_json(old | new))
        if (weights := made / BUNDLED_WEIGHTS.name).exists():
            shutil.copy(weights, BUNDLED_WEIGHTS)

    @property
    def made(self) -> Path:
        """The folder of this recipe's networks, so that those of another are never bundled."""
        start_sha256 = self.start and hash_file(self.start)
        return self.work / f"run-{compute_fingerprint([self.recipe, start_sha256])}"

    @property
    def _completed_labels(self) -> Path:
        return self.work / "labels" / "fruitlet_photos.json"

    @property
    def masks_path(self) -> Path:
        """The file of this recipe's mask branch."""
        return self.made / "masks.safetensors"

    @property
    def _checkpoints(self) -> Path:
        return self.work / "checkpoints"

    def _get_detector_path(self, name: str) -> Path:
        return self.made / f"detector-{name}.safetensors"

    def _load_with_new_detector(self, name: str) -> FruitletMaskRCNN:
        """Load a trained detector, and move it back toward that of `start`."""
        model, _ = load_weights(_require(self._get_detector_path(name), "detector"))
        if self.start:
            initial = self._load_start().detector.state_dict()
            for key, weights in model.detector.state_dict().items():
                weights.lerp_(initial[key], self.recipe.detector.start_share)
        return model

    def _load_start(self) -> FruitletMaskRCNN:
        return load_start(self.start)[0] if self.start else FruitletMaskRCNN()

    def _list_photos(self) -> list[FruitletPhoto]:
        return list_fruitlet_photos(self.real / "fruitlet_photos", Split.TRAINING)

    def _list_pairs(self) -> list[tuple[render_orchard.RenderJob, Path]]:
        """Return the job and the folder of each calibration pair."""
        sets = (render_orchard.TUNING, render_orchard.DAYLIGHT_TUNING)
        jobs = (render_orchard.generate_season_jobs(*render_orchard.STANDARD_SETS[s]) for s in sets)
        chosen = (job for each in jobs for job in islice(each, self.recipe.calibration_pairs))
        return [(job, self.work / "pairs" / job.name) for job in chosen]

    def _find_pairs(self) -> list[Path]:
        return [_require(path, "render") for _, path in self._list_pairs()]

    def _list_windows(self, is_stereo_only: bool = False) -> list[Path]:
        return [
            _require(path, "render")
            for kind in self.recipe.renders
            if kind.stereo or not is_stereo_only
            for seed in kind.seeds
            for path in kind.list_files(self.work / "windows", seed)
        ]

    def _read_rendered(self) -> Iterator[Window]:
        return mark_some(map(read_window, self._list_windows()), 0)

    def _read_outlined(self, name: str) -> Iterator[Window]:
        path = self.work / "outlines" / name / "annotations.json"
        images = load_labeled_images(_require(path, "outline"))
        return read_windows(filter(has_masks, images))

    def _fit_calibration(self, masks: MaskBranch) -> dict[str, Any]:
        # An interruption must not leave an uncalibrated network where `bundle` would take it.
        with TemporaryDirectory() as scratch:
            if (self.made / FINAL).exists():  # It may have a new stereo network.
                shutil.copytree(self.made / FINAL, scratch, dirs_exist_ok=True)
            self._convert(FINAL, masks, {}, Path(scratch))
            models = find_models(named=Path(scratch))
            pipeline = Pipeline.from_models(models)
            rendered = list(calibration.measure_rendered_errors(pipeline, self._find_pairs()))
            photos = match_photos(
                models.segmentation, self.real / "fruitlet_photos", Split.CALIBRATION
            )
            real = list(calibration.measure_real_errors(photos))
        sys.stderr.write(f"Calibrating on {len(rendered)} rendered and {len(real)} real sizes.\n")
        if not (rendered and real):
            sys.stderr.write("That is too few, so the network stays uncalibrated.\n")
            return {}
        bias_px = calibration.fit_edge_bias_px(rendered)
        uncertainty = calibration.fit_uncertainty(rendered, real, bias_px)
        return {"edge_bias_px": bias_px, "uncertainty": asdict(uncertainty)}

    def _convert(self, name: str, masks: MaskBranch, fitted: dict[str, Any], out: Path) -> None:
        """Join the detector `name` with a mask branch, and write their files to `out`."""
        recipe = msgspec.to_builtins(self.recipe)
        parts = ["renders", "labels"]
        if self.start and not self._get_detector_path(FINAL).exists():
            model, kept = load_start(self.start)
            score_threshold = kept["score_threshold"]
        else:
            model = self._load_with_new_detector(name)
            score_threshold = self.recipe.detector.score_threshold
            parts.append("detector")
        model.masks = masks
        if self.masks_path.exists():
            parts += ["masks", "calibration_pairs"]
        metadata = {
            "score_threshold": score_threshold,
            **OUTLINE_LIMITS,
            **fitted,
            "attribution": SEGMENTATION_CREDIT,
            "model_card": MODEL_CARD,
            "saw_frames": name == FINAL or self.start is not None,
            "start_sha256": self.start and hash_file(self.start),
            "recipe": {part: recipe[part] for part in parts},
        }
        save_weights(model, metadata, out / BUNDLED_WEIGHTS.name)
        get_sidecar_path(export_network(model, metadata, out)).unlink()
