"""The example tables in the guide are read as documented."""

import re
from pathlib import Path
from textwrap import dedent

import pytest

from fieldcam._util import limits
from fieldcam.formats.spreadsheets.calipers import read_calipers
from fieldcam.formats.spreadsheets.routes import read_route
from fieldcam.types import Presence

GUIDE = Path(__file__).resolve().parents[2] / "docs/reference/file-formats.md"


def shown(heading: str) -> str:
    """Return the guide's code block that begins with this line."""
    block = re.search(rf"^    {re.escape(heading)}\n(?:    .*\n)*", GUIDE.read_text(), re.MULTILINE)
    assert block is not None
    return dedent(block[0])


@pytest.mark.parametrize(
    "heading",
    ["date,cluster,fruit,diameter_mm", "tree,cluster,fruit,diam.2026-05-10,diam.2026-05-14"],
)
def test_caliper_tables_in_the_guide_are_read(tmp_path: Path, heading: str) -> None:
    path = tmp_path / "gala.csv"
    path.write_text(shown(heading))
    first, second = read_calipers(path).record.fruitlets
    assert [each.diameter_mm for each in first.sightings.values()] == [8.5, 11.0]
    assert [each.presence for each in second.sightings.values()][-1] is Presence.FALLEN


def test_route_in_the_guide_is_read(tmp_path: Path) -> None:
    path = tmp_path / "route.csv"
    path.write_text(shown("row,tree,tag"))
    assert [(each.tree, each.tag_id) for each in read_route(path).stops] == [
        ("1-1", 17),
        ("1-2", 18),
        ("2-1", 19),
    ]


def test_reference_states_the_limits() -> None:
    section = GUIDE.read_text(encoding="utf-8").split("## Limits")[1].split("\n## ")[0]
    stated = [int(digits.replace(",", "")) for digits in re.findall(r"\d[\d,]*\b", section)]
    in_mb = limits.MAX_UNPACKED_BYTES, limits.MAX_XLS_BYTES
    assert stated == [
        *(limits.MAX_FRUITS, limits.MAX_DATES, limits.MAX_SIZES, limits.MAX_GROUPS),
        limits.MAX_ROUTE_ROWS,
        *(limits.MAX_ROWS, limits.MAX_COLUMNS, limits.MAX_CELLS, limits.MAX_TITLE_ROWS),
        limits.MAX_TEXT_BYTES / limits.MIB,
        *(limits.MAX_SHEETS, *(size / limits.MIB for size in in_mb)),
        *(limits.MAX_PIXELS / 1e6, limits.IMAGE.max_bytes / limits.MIB),
        *(limits.CALIBRATION.max_bytes / limits.MIB, limits.TARBALL.max_bytes / limits.MIB),
        limits.CAMERA_SETTINGS.max_bytes / limits.KIB,
    ]
