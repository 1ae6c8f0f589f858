"""The manifest beside networks, which the app reads: one entry for each of them."""

import json
from collections.abc import Mapping
from hashlib import sha256
from pathlib import Path
from typing import Any

from fieldcam.io.atomic import write_durably
from fieldcam.vision.model_registry import MANIFEST_NAME, MANIFEST_SCHEMA


def update_manifest(network: Path, role: str, facts: Mapping[str, Any]) -> None:
    """Names a file as the network for a role, with what is known of it; other roles stay."""
    path = network.with_name(MANIFEST_NAME)
    manifest = json.loads(path.read_text("utf-8")) if path.exists() else {"schema": MANIFEST_SCHEMA}
    named = {"file": network.name, "sha256": sha256(network.read_bytes()).hexdigest()}
    manifest[role] = {**facts, **named}
    write_durably(path, json_bytes(manifest))


def json_bytes(facts: Mapping[str, Any]) -> bytes:
    """With null for a figure that is no number, since JSON has neither NaN nor Infinity."""
    finite = json.loads(json.dumps(facts), parse_constant=lambda _: None)
    return json.dumps(finite, indent=2).encode() + b"\n"
