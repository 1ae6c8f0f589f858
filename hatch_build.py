"""The build step that puts the networks and the systemd units into the wheel."""

import json
from hashlib import sha256
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class BundledFolders(BuildHookInterface):
    """A hook that refuses to build a wheel without intact networks."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Add the folders, except to an editable install, which finds them in the checkout."""
        if version == "editable":
            return
        for folder in (Path(self.root, "models_onnx"), Path(self.root, "models_onnx/int8")):
            check_networks(folder)
        if not Path(self.root, "models_onnx/backbone.onnx").is_file():
            raise SystemExit("models_onnx/backbone.onnx is missing. Download fieldcam again.")
        for name in ("models_onnx", "systemd"):
            build_data["force_include"][name] = f"fieldcam/{name}"


def check_networks(folder: Path) -> None:
    """Exit with a message unless the folder holds the files that its manifest describes."""
    try:
        entries = json.loads((folder / "manifest.json").read_bytes()).values()
        for entry in (each for each in entries if isinstance(each, dict)):
            if sha256((folder / entry["file"]).read_bytes()).hexdigest() != entry["sha256"]:
                raise SystemExit(f"{folder / entry['file']} is damaged. Download fieldcam again.")
    except FileNotFoundError as error:
        raise SystemExit(f"{error.filename} is missing. Download fieldcam again.") from error
