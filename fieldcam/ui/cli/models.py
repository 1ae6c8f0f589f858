"""`fieldcam models`: listing, verifying and adding networks."""

from pathlib import Path
from typing import Any

from fieldcam._util.command_line import Json, create_group
from fieldcam._util.text import format_table
from fieldcam.errors import ModelError
from fieldcam.storage.store.folder import find_data_path, resolve_data_path
from fieldcam.ui.cli.common import check_network
from fieldcam.ui.cli.console import emit, emit_either, emit_json, narrate
from fieldcam.ui.cli.options import DataFolder
from fieldcam.vision.model_registry import (
    ModelFile,
    NetworkRole,
    add_model,
    describe_model,
    find_models,
    verify_model,
)

app = create_group("models", "List, verify or replace the networks.")


@app.command(name="list")
def list_models(*, as_json: Json = False, data: DataFolder = None) -> None:
    """List the networks in use."""
    models = find_models(find_data_path(data))
    if as_json:
        emit_json({"models": [_model_to_dict(model) for model in models.files]})
        return
    rows = [("role", "from", "sha256", "file")]
    rows += [(m.role, m.origin, m.sha256[:12], str(m.path)) for m in models.files]
    emit("\n".join(format_table(rows, "<<<<")))
    narrate(models.notice)


@app.command
def verify(*, as_json: Json = False, data: DataFolder = None) -> None:
    """Check the network files against their hashes."""
    models = find_models(find_data_path(data))
    problems = {model.role: _find_problem(model) for model in models.files}
    entries = [
        _model_to_dict(m) | {"problem": str(problems[m.role] or "") or None} for m in models.files
    ]
    lines = (f"{role}: {'not intact' if error else 'intact'}" for role, error in problems.items())
    emit_either(as_json, {"models": entries, "ok": not any(problems.values())}, lines)
    for problem in problems.values():
        if problem is not None:
            raise problem


@app.command
def add(
    role: NetworkRole, file: Path, /, *, as_json: Json = False, data: DataFolder = None
) -> None:
    """Replace a bundled network with a custom one.

    Args:
        role: The network's task.
        file: An ONNX file from the export tools, with its `.onnx.json` file beside it.
    """
    data = resolve_data_path(data)
    check_network(describe_model(role, file, data), file)
    added = add_model(role, file, data)
    emit_either(as_json, _model_to_dict(added), [f"{added.role}: {added.path}"])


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
