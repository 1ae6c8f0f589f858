"""Quantize the networks to int8, for CPUs with fast 8-bit arithmetic."""

import sys
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import numpy.typing as npt

from export.convert.manifest import update_manifest
from export.convert.quantization import quantize
from export.evaluate.sizes import analyze_pair
from fieldcam.types import Matcher
from fieldcam.vision import segmentation
from fieldcam.vision import stereo as raft
from fieldcam.vision.model_registry import Models, NetworkRole, Precision, find_models
from fieldcam.vision.onnx_session import Arrays, Network, OnnxModel
from fieldcam.vision.pipeline import Pipeline

CALIBRATION_PAIRS = 12


@dataclass(frozen=True, slots=True)
class Recorder:
    """A network wrapper that records its inputs."""

    network: Network
    inputs: list[Arrays] = field(default_factory=list)

    def run(self, inputs: Arrays) -> dict[str, npt.NDArray[Any]]:
        """Record the inputs and run the network."""
        self.inputs.append(inputs)
        return self.network.run(inputs)


def record_inputs(models: Models, folders: Sequence[Path]) -> dict[NetworkRole, list[Arrays]]:
    """Size the rendered pairs and return the inputs that each network received."""
    masks = models.segmentation
    stereo = models.stereo
    segmenter = segmentation.Segmenter.from_model(masks)
    segmenter.network = mask_recorder = Recorder(segmenter.network)
    stereo_recorder = Recorder(OnnxModel(stereo.path, raft.SIGNATURE))
    matcher = raft.RaftMatcher(
        stereo_recorder, stereo.search_px, stereo.multiple, stereo.scale, stereo.offset_px
    )
    pipeline = Pipeline(segmenter, {Matcher.RAFT: matcher})
    for folder in folders:
        analyze_pair(pipeline, folder)
    return {
        NetworkRole.SEGMENTATION: mask_recorder.inputs,
        NetworkRole.STEREO: stereo_recorder.inputs,
    }


def quantize_folder(source: Path, out: Path, pairs: Sequence[Path]) -> None:
    """Quantize the networks in the folder `source`, and write them with a manifest to `out`.

    The ranges of their values are taken from some of the folders of rendered `pairs`.
    """
    models = find_models(shipped=Precision.FLOAT32.folder, named=source)
    inputs = record_inputs(models, pairs[:: max(len(pairs) // CALIBRATION_PAIRS, 1)])
    out.mkdir(parents=True, exist_ok=True)
    chosen = (models.stereo,) if models.segmentation.backbone_sha256 else models.files
    for model in chosen:
        path = out / model.path.name
        quantize(model.path, inputs[model.role], path)
        metadata = {**model.metadata, "quantized_from": model.sha256, "precision": "int8"}
        update_manifest(path, model.role, metadata)
        sys.stderr.write(f"{path}: {path.stat().st_size / 1e6:.1f} MB\n")
