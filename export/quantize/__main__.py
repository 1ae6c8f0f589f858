"""Writes the networks with weights and activations of 8 bits, for processors that multiply those.

    python -m export.quantize models_onnx --out models_onnx/int8

takes every network of a folder, calibrates it on rendered pairs that are for tuning only, and
writes it with a manifest of its own. Masks, and the finest features that they are drawn from, stay
in float32: sizes are made of them. So do the small layers that give boxes and scores. Weights have
7 bits, so that processors without VNNI give the same numbers.
"""

import argparse
import sys
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import numpy.typing as npt

from export.ablation import analyse
from export.manifest import update_manifest
from export.own_weights import run_command
from export.quantize.graph import quantize
from export.render_orchard import TUNING, pairs_in
from fieldcam.types import Matcher, Settings
from fieldcam.vision import segmentation
from fieldcam.vision import stereo as raft
from fieldcam.vision.model_registry import Models, NetworkRole, Precision, find_models
from fieldcam.vision.onnx_session import Arrays, Network, OnnxModel
from fieldcam.vision.pipeline import Pipeline

PAIRS = 12


@dataclass(frozen=True, slots=True)
class Recorder:
    """A network that keeps what it was given."""

    network: Network
    given: list[Arrays] = field(default_factory=list)

    def run(self, inputs: Arrays) -> dict[str, npt.NDArray[Any]]:
        self.given.append(inputs)
        return self.network.run(inputs)


def inputs_of_pairs(models: Models, folders: Sequence[Path]) -> dict[NetworkRole, list[Arrays]]:
    """What each network is given while rendered pairs are sized."""
    masks, stereo = models.segmentation, models.stereo
    seen = Recorder(OnnxModel(masks.path, segmentation.SIGNATURE))
    matched = Recorder(OnnxModel(stereo.path, raft.SIGNATURE))
    segmenter = segmentation.Segmenter(seen, masks.score_threshold, masks.scale)
    matcher = raft.RaftMatcher(
        matched, stereo.search_px, stereo.multiple, stereo.scale, stereo.offset_px
    )
    pipeline = Pipeline(segmenter, {Matcher.RAFT: matcher})
    for folder in folders:
        analyse(pipeline, folder, Settings())
    return {NetworkRole.SEGMENTATION: seen.given, NetworkRole.STEREO: matched.given}


def main(argv: list[str] | None = None) -> int:
    """Writes the folder."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("models", type=Path, help="folder of networks in float32")
    parser.add_argument("--out", type=Path, required=True)
    return run_command(lambda: _write(parser.parse_args(argv)))


def _write(options: argparse.Namespace) -> None:
    models = find_models(shipped=Precision.FLOAT32.folder, named=options.models)
    sys.stderr.write(f"Calibrating on {TUNING}; pairs that are missing take minutes to render.\n")
    folders = list(pairs_in(TUNING))
    inputs = inputs_of_pairs(models, folders[:: len(folders) // PAIRS])
    options.out.mkdir(parents=True, exist_ok=True)
    for model in models.files:
        path = options.out / model.path.name
        quantize(model.path, inputs[model.role], path)
        facts = {**model.metadata, "quantized_from": model.sha256, "precision": "int8"}
        update_manifest(path, model.role, facts)
        sys.stderr.write(f"{path}: {path.stat().st_size / 1e6:.1f} MB\n")


if __name__ == "__main__":
    raise SystemExit(main())
