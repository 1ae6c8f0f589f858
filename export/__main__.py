"""Train, convert and evaluate the networks. Run `python -m export COMMAND --help` for options."""

import os
import sys
from collections.abc import Sequence

from cyclopts import App, Group

from export.common import run_command
from fieldcam._util.command_line import create_app, parse_command
from fieldcam.errors import InputError

GROUPS = {
    "Prepare data": {
        "make-masks": "torch_commands:make_masks",
        "record-walk": "data.record_walk:record_walk",
    },
    "Train": {
        "adapt": "torch_commands:adapt",
        "train-segmentation": "torch_commands:train_segmentation",
        "train": "torch_commands:train",
    },
    "Convert to ONNX": {
        "convert-backbone": "torch_commands:convert_backbone",
        "import-mask-rcnn": "torch_commands:import_mask_rcnn",
        "import-raft-stereo": "torch_commands:import_raft_stereo",
        "quantize": "torch_commands:quantize",
    },
    "Measure the accuracy": {
        "evaluate-accuracy": "evaluate.accuracy:evaluate_accuracy",
        "evaluate-frames": "evaluate.frames:evaluate_frames",
        "evaluate-passes": "evaluate.passes:evaluate_passes",
        "evaluate-phone": "evaluate.phone:evaluate_phone",
        "evaluate-photos": "evaluate.fruitlet_photos:evaluate_photos",
        "evaluate-rings": "evaluate.live_rings:evaluate_rings",
    },
    "Compare with the paper": {
        "evaluate-methods": "evaluate.methods:evaluate_methods",
        "evaluate-block": "evaluate.block:evaluate",
    },
}
"""The function of each command. Its module must load with only fieldcam's own dependencies."""
COMMANDS = frozenset(name for commands in GROUPS.values() for name in commands)


def build_app() -> App:
    """Return the program, whose commands are imported when they are first needed."""
    app = create_app("python -m export", __doc__)
    for title, commands in GROUPS.items():
        group = Group.create_ordered(title)
        for index, (name, path) in enumerate(commands.items()):
            app.command(f"export.{path}", name, group=group, sort_key=index)
    return app


def main(argv: Sequence[str] | None = None) -> int:
    """Run one command and return its exit status."""
    # Spinning threads make training six times slower if anything else needs a core.
    os.environ.setdefault("OMP_WAIT_POLICY", "PASSIVE")
    tokens = sys.argv[1:] if argv is None else argv
    return run_command(lambda: _run(tokens))


def _run(tokens: Sequence[str]) -> None:
    app = build_app()
    if COMMANDS.isdisjoint(tokens):
        app.resolved_commands()  # The list of commands shows their docstrings.
    try:
        command = parse_command(app, tokens)
        command()
    except ModuleNotFoundError as error:
        raise InputError(
            f"This command needs {error.name}.", "Run `pip install -e '.[export]'`."
        ) from error


if __name__ == "__main__":
    sys.exit(main())
