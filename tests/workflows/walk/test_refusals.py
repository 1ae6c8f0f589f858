"""The walk's messages name no keys, which only the UI knows."""

import re
from pathlib import Path

import fieldcam.workflows.walk


def test_walk_messages_name_no_keys() -> None:
    folder = Path(fieldcam.workflows.walk.__path__[0])
    code = "\n".join(path.read_text(encoding="utf-8") for path in folder.rglob("*.py"))
    texts = re.sub(r'"""(?:.|\n)*?"""|#.*|\.convert\("."\)', "", code)
    assert re.findall(r'"[^"\n]*(?<![%?])\b[B-HJ-Z]\b[^"\n]*"', texts) == []
