"""`fieldcam models`: listing, verifying and adding networks."""

from __future__ import annotations

import argparse
from pathlib import Path
from typing import Any

from fieldcam._util.text import format_table
from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_group, add_json
from fieldcam.cli.common import check_network
from fieldcam.cli.console import emit, emit_either, emit_json, narrate
from fieldcam.errors import ModelError
from fieldcam.store.folder import find_data_path, resolve_data_path
from fieldcam.vision.model_registry import (
    ModelFile,
    NetworkRole,
    add_model,
    describe_model,
    find_models,
    get_sidecar_path,
    verify_model,
)


def register(commands: Subparsers[Parser]) -> None:
    """Register the `models` commands."""
    actions = add_group(commands, "models", "list, verify or replace the networks")
    add_json(add_command(actions, "list", "list the networks in use", _run_list))
    add_json(
        add_command(actions, "verify", "check the network files against their hashes", _run_verify)
    )
    add = add_command(actions, "add", "replace a bundled network with a custom one", _run_add)
    add.add_argument(
        "role",
        choices=[*map(str, NetworkRole)],
        metavar="segmentation|stereo",
        help="the network's task",
    )
    add.add_argument("file", type=Path, help="an ONNX file from the export tools")
    add_json(add)


def _run_list(arguments: argparse.Namespace) -> None:
    """Run `fieldcam models list`: print each network's role, origin, hash and file."""
    models = find_models(find_data_path(arguments.data))
    if arguments.json:
        emit_json({"models": [_model_to_dict(model) for model in models.files]})
        return
    rows = [("role", "from", "sha256", "file")]
    rows += [(m.role, m.origin, m.sha256[:12], str(m.path)) for m in models.files]
    emit("\n".join(format_table(rows, "<<<<")))
    narrate(models.notice)


def _run_verify(arguments: argparse.Namespace) -> None:
    """Run `fieldcam models verify`: check each network file's hash and print the result."""
    models = find_models(find_data_path(arguments.data))
    problems = {model.role: _find_problem(model) for model in models.files}
    entries = [
        _model_to_dict(m) | {"problem": str(problems[m.role] or "") or None} for m in models.files
    ]
    lines = (f"{role}: {'not intact' if error else 'intact'}" for role, error in problems.items())
    emit_either(arguments.json, {"models": entries, "ok": not any(problems.values())}, lines)
    for problem in problems.values():
        if problem is not None:
            raise problem


def _run_add(arguments: argparse.Namespace) -> None:
    """Run `fieldcam models add`: check a network file and install it in the data folder."""
    role, data = NetworkRole(arguments.role), resolve_data_path(arguments.data)
    check_network(describe_model(role, arguments.file, data), arguments.file)
    added = add_model(role, arguments.file, data)
    emit_either(arguments.json, _model_to_dict(added), [f"{added.role}: {added.path}"])
    if not (description := get_sidecar_path(arguments.file)).exists():
        narrate(
            f"{description.name} was not found, so the previous network's settings were"
            " reused. Sizes will be wrong if those settings do not apply. Add the network"
            " again with that file next to it."
        )


def _find_problem(model: ModelFile) -> ModelError | None:
    """Return the error from verifying a network file's hash, or None if it is intact."""
    try:
        verify_model(model)
    except ModelError as error:
        return error
    return None


def _model_to_dict(model: ModelFile) -> dict[str, Any]:
    """Convert a network file's role, origin, path and hash to a JSON object."""
    return {
        "role": model.role,
        "origin": model.origin,
        "file": str(model.path),
        "sha256": model.sha256,
    }
