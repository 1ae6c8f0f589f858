"""Writing of the model manifest, which has one entry per network."""

import json
from collections.abc import Mapping
from hashlib import sha256
from pathlib import Path
from typing import Any

from fieldcam._util.atomic import write_durably
from fieldcam.vision.model_registry import MANIFEST_NAME, MANIFEST_SCHEMA


def update_manifest(network: Path, role: str, metadata: Mapping[str, Any]) -> None:
    """Register a network file and its metadata for a role, keeping the other roles."""
    path = network.with_name(MANIFEST_NAME)
    manifest = json.loads(path.read_text("utf-8")) if path.exists() else {"schema": MANIFEST_SCHEMA}
    named = {"file": network.name, "sha256": sha256(network.read_bytes()).hexdigest()}
    manifest[role] = {**metadata, **named}
    write_durably(path, encode_json(manifest))


def encode_json(metadata: Mapping[str, Any]) -> bytes:
    """Encode metadata as JSON, writing null for NaN and infinity, which JSON lacks."""
    finite = json.loads(json.dumps(metadata), parse_constant=lambda _: None)
    return json.dumps(finite, indent=2).encode() + b"\n"
