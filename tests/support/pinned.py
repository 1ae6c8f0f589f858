"""Pinned results, which must not change unless the version does (see CONTRIBUTING.md)."""

import json
import os
from collections.abc import Mapping, Sequence
from pathlib import Path

import pytest

GOLDEN = Path(__file__).parents[1] / "golden"
WRITE = "FIELDCAM_WRITE_GOLDEN"
Row = Sequence[float | str | None]


def check_pinned(name: str, rows: Mapping[str, Row], relative: float) -> None:
    """Compare rows with those in a golden file; FIELDCAM_WRITE_GOLDEN=1 rewrites the file."""
    path = GOLDEN / f"{name}.json"
    if os.environ.get(WRITE):
        lines = []
        for key, row in rows.items():
            short = [float(f"{each:.8g}") if isinstance(each, float) else each for each in row]
            lines.append(f"{json.dumps(key)}: {json.dumps(short)}")
        path.write_text("{\n" + ",\n".join(lines) + "\n}\n", encoding="utf-8")
    pinned = json.loads(path.read_text(encoding="utf-8"))
    assert list(rows) == list(pinned)
    for key, row in rows.items():
        expected = [
            pytest.approx(each, rel=relative, abs=1e-6) if isinstance(each, float) else each
            for each in pinned[key]
        ]
        assert list(row) == expected, key
