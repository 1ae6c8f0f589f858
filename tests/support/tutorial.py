"""The tutorial's output, generated from the demo season."""

import io
import re
from contextlib import redirect_stdout
from pathlib import Path
from textwrap import indent

from fieldcam.ui.cli import main

TUTORIAL = Path(__file__).parents[2] / "docs" / "tutorial.md"
OUTPUT = re.compile(r"(<!-- generated: (\w+) -->\n\n)(?:    .*\n|\n(?=    ))*")
"""A marker and the indented block after it."""


def regenerate_tutorial(season: Path) -> str:
    """Return the tutorial with the current output for a walked demo."""
    with redirect_stdout(io.StringIO()) as forecast:
        main(["--data", str(season), "forecast"])
    outputs = {"forecast": "\n\n".join(forecast.getvalue().split("\n\n")[:3])}
    text = TUTORIAL.read_text(encoding="utf-8")
    return OUTPUT.sub(lambda found: f"{found[1]}{indent(outputs[found[2]], '    ')}\n", text)
