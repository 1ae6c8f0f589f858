"""Datasette metadata: table descriptions and canned queries."""

import json
from importlib.resources import files

import yaml


def build_metadata(database: str) -> str:
    """Return the metadata JSON for a database, named by its file name without the suffix."""
    text = (files("fieldcam.storage.store") / "datasette.yml").read_text(encoding="utf-8")
    shown = yaml.safe_load(text)
    title = {name: shown.pop(name) for name in ("title", "description_html")}
    return json.dumps({**title, "databases": {database: shown}}, indent=2)
