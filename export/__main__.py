"""Train, convert and evaluate the networks. Run `python -m export COMMAND --help` for options."""

import argparse
import os
import sys
from importlib import import_module
from unittest.mock import MagicMock

from export.common import run_command
from fieldcam._util.command_line import create_app, parse_command

TYPED = {
    "render-orchard": "data.render_orchard:render_orchard",
    "render-windows": "data.render_windows:render_windows",
    "record-walk": "data.record_walk:record_walk",
    "download-frames": "data.frames:rebuild_frames",
    "evaluate-accuracy": "evaluate.accuracy:evaluate_accuracy",
    "evaluate-frames": "evaluate.frames:evaluate_frames",
    "evaluate-cameras": "evaluate.cameras:evaluate_cameras",
    "evaluate-verdict": "evaluate.verdict:evaluate_verdict",
    "evaluate-passes": "evaluate.passes:evaluate_passes",
    "evaluate-ablation": "evaluate.ablation:evaluate_ablation",
    "evaluate-motion": "evaluate.motion:evaluate_motion",
    "evaluate-speed": "evaluate.speed:evaluate_speed",
    "capture-study": "evaluate.study_captures:capture_study",
    "evaluate-study": "evaluate.study:evaluate_study",
    "evaluate-block": "evaluate.block:evaluate",
    "tune-uncertainty": "evaluate.tune_uncertainty:tune_uncertainty",
}
"""The commands that are already typed functions."""
COMMANDS = {
    "render-orchard": (
        "data.render_orchard",
        "render stereo pairs of the simulated orchard with ground truth",
    ),
    "render-windows": ("data.render_windows", "render training windows of the simulated orchard"),
    "record-walk": ("data.record_walk", "render a walk as side-by-side videos, with the truth"),
    "download-frames": ("data.frames", "download and rebuild the eight real frames of fruitlets"),
    "make-masks": ("data.segmentation.teacher", "turn box labels into masks with SAM 2.1"),
    "adapt": ("train.adapt", "adapt the detector to the photos of a data folder"),
    "train-segmentation": ("train.segmentation", "train or fine-tune Mask R-CNN"),
    "train-stereo": ("train.stereo", "train RAFT-Stereo on rendered pairs"),
    "convert-backbone": ("convert.backbone", "download DINOv2 and convert it to the backbone"),
    "convert-segmentation": (
        "convert.segmentation",
        "convert a train-segmentation checkpoint to ONNX",
    ),
    "convert-stereo": ("convert.stereo", "convert a train-stereo checkpoint to ONNX"),
    "import-mask-rcnn": (
        "convert.mask_rcnn",
        "convert a torchvision or Detectron2 Mask R-CNN to ONNX",
    ),
    "import-raft-stereo": (
        "convert.raft_stereo",
        "convert a published RAFT-Stereo checkpoint to ONNX",
    ),
    "quantize": ("convert.quantize", "quantize the networks to int8"),
    "evaluate-accuracy": ("evaluate.accuracy", "write the accuracy page, with real photos first"),
    "evaluate-frames": ("evaluate.frames", "count the fruitlets measured in real frames"),
    "evaluate-cameras": ("evaluate.cameras", "compare the supported cameras on rendered pairs"),
    "evaluate-verdict": (
        "evaluate.verdict",
        "measure how often the verdict is correct on simulated faults",
    ),
    "evaluate-passes": (
        "evaluate.passes",
        "count the right and wrong growth rates of rendered passes",
    ),
    "evaluate-ablation": ("evaluate.ablation", "measure the effect of each sizing correction"),
    "evaluate-adapt": ("evaluate.adaptation", "measure what adapt gains on unfamiliar fruit"),
    "evaluate-motion": ("evaluate.motion", "compare sizes from a moving camera with still ones"),
    "evaluate-speed": ("evaluate.speed", "time the analysis of one pair"),
    "capture-study": (
        "evaluate.study_captures",
        "scan the clusters of the simulated growth study",
    ),
    "evaluate-study": (
        "evaluate.study",
        "reproduce the paper's tables on the simulated growth study",
    ),
    "evaluate-block": ("evaluate.block", "reproduce the paper's tables on a stored block"),
    "tune-uncertainty": ("evaluate.tune_uncertainty", "fit the size uncertainty model"),
}
"""The module and summary of each command. Modules load on demand, since many need PyTorch."""


def main() -> int:
    """Run the command named on the command line and return its exit status."""
    parser = argparse.ArgumentParser(prog="python -m export", description=__doc__)
    commands = parser.add_subparsers(dest="command", metavar="COMMAND", required=True)
    for name, (_, summary) in COMMANDS.items():
        commands.add_parser(name, help=summary, add_help=False)
    name = parser.parse_args(sys.argv[1:2]).command
    # Spinning threads make training six times slower if anything else needs a core.
    os.environ.setdefault("OMP_WAIT_POLICY", "PASSIVE")
    if name in TYPED:
        app = create_app(parser.prog, __doc__)
        app.command(f"export.{TYPED[name]}", name)
        return run_command(lambda: parse_command(app, sys.argv[1:])())
    wants_help, module = not {"-h", "--help"}.isdisjoint(sys.argv), None
    while module is None:
        try:
            module = import_module(f"export.{COMMANDS[name][0]}")
        except ModuleNotFoundError as error:
            if not wants_help or error.name is None or error.name in sys.modules:
                parser.error(f"{name} needs {error.name}. Run `pip install -e '.[export]'`.")
            # Listing the options runs nothing, so a stand-in spares the 5 GB of PyTorch.
            for missing in (error.name, "onnxruntime.quantization"):  # The latter uses onnx.
                sys.modules[missing] = MagicMock(__path__=[], __spec__=None)
    # Each command parses the remaining arguments itself.
    sys.argv[:2] = [f"{parser.prog} {name}"]
    status: int | None = module.main()
    return status or 0


if __name__ == "__main__":
    sys.exit(main())
