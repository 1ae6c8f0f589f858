"""Architecture checks: imports, package boundaries and the documented layer diagram."""

import ast
import pkgutil
import re
import subprocess
import sys
import tomllib
from itertools import groupby
from operator import itemgetter
from pathlib import Path

import grimp
import networkx as nx
import pytest

ROOT = Path(__file__).resolve().parents[1]
PACKAGE = ROOT / "fieldcam"
UI_PACKAGES = (
    "ui.tui",
    "ui.terminal",
    "ui.views",
    "workflows.walk",
    "season.commands",
    "camera",
    "storage.store",
    "storage.sync",
)
"""The packages that the UI process loads."""
LOADED_LATER = ("camera.genapi.evaluator", "camera.uvc.stream")
"""Modules of those packages that are imported only on demand, or only by a subprocess."""
HEAVY = {
    "cv2",
    "genicam",
    "onnxruntime",
    "pupil_apriltags",
    "pyapriltags",
    "scipy",
    "networkx",
    "textual",
    "numba",
    "aiohttp",
    "matplotlib",
}


def loaded_by(statement: str) -> set[str]:
    """Return the top-level modules loaded in a fresh process after running the statement."""
    code = f"{statement}\nimport sys\nprint(*{{name.split('.')[0] for name in sys.modules}})"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    return set(done.stdout.split())


@pytest.fixture(scope="module")
def imports() -> grimp.ImportGraph:
    return grimp.build_graph("fieldcam", cache_dir=None)


@pytest.mark.integration
def test_ui_process_loads_no_vision_library(imports: grimp.ImportGraph) -> None:
    modules = (
        name for package in UI_PACKAGES for name in imports.find_descendants(f"fieldcam.{package}")
    )
    at_once = (name for name in modules if not name.partition(".")[2].startswith(LOADED_LATER))
    assert loaded_by(f"import {', '.join(sorted(at_once))}") & HEAVY == {"textual"}


@pytest.mark.integration
def test_the_command_line_defers_heavy_imports() -> None:
    parse = "from fieldcam.ui.cli.reference import build_reference; build_reference()"
    assert not loaded_by(parse) & HEAVY


def test_export_does_not_import_the_command_line() -> None:
    graph = grimp.build_graph("export", "fieldcam", cache_dir=None)
    assert not graph.chain_exists("export", "fieldcam.ui.cli", as_packages=True)


def test_no_import_cycles(imports: grimp.ImportGraph) -> None:
    arrows = [(a, b) for a in imports.modules for b in imports.find_modules_directly_imported_by(a)]
    arrows.remove(("fieldcam", "fieldcam.api"))  # For type checkers; at run time it is lazy.
    assert next(nx.simple_cycles(nx.DiGraph(arrows)), None) is None


@pytest.mark.integration
def test_caliper_forecast_does_not_load_the_database() -> None:
    table = ROOT / "tests/samples/forecast/blanks.csv"
    loaded = loaded_by(f"import fieldcam; fieldcam.read_calipers({str(table)!r}).forecast()")
    assert "numpy" in loaded and "sqlite_utils" not in loaded


@pytest.mark.parametrize(
    ("pattern", "only_in"),
    [
        (r"\b(SELECT|INSERT INTO|UPDATE|DELETE FROM) ", {"storage/store"}),
        (r"\b(database|db)(\[|\.(execute|query|conn|table))", {"storage/store"}),
        (r"sys\.executable", {"_util"}),
        (r"look_up\(\s*[\w.]+,\s*lambda", set()),
        (r"\b[Pp]ress (Space|Enter|[A-Z])\b", {"ui"}),
    ],
)
def test_package_specific_code_stays_in_its_package(pattern: str, only_in: set[str]) -> None:
    found = (path for path in PACKAGE.rglob("*.py") if re.search(pattern, path.read_text()))
    allowed = {PACKAGE / package for package in only_in}
    assert not [path for path in found if allowed.isdisjoint(path.parents)]


def test_layer_diagram_matches_import_contracts() -> None:
    contracts = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["importlinter"]
    (layers,) = (each for each in contracts["contracts"] if each["id"] == "layers")
    picture = (ROOT / "docs/development/architecture.svg").read_text()
    boxes = re.findall(r'translate\(\d+ (\d+)\).*?"bold">(\w+)<', picture)
    rows = [" | ".join(name for _, name in row) for _, row in groupby(boxes, itemgetter(0))]
    assert [*rows, "errors | _version"] == layers["layers"]


def test_each_package_names_a_module_to_read_first() -> None:
    for init in PACKAGE.glob("*/**/__init__.py"):
        docstring = ast.get_docstring(ast.parse(init.read_text())) or ""
        named = re.findall(r"`([\w/]+)(?:\.py)?`", docstring)
        assert any((init.parent / f"{name}.py").is_file() for name in named), init


def test_files_named_in_the_diagram_exist() -> None:
    page = (ROOT / "docs/development/architecture.md").read_text() + (
        ROOT / "docs/development/developer-guide.md"
    ).read_text()
    named = re.findall(r"`([a-z_0-9]+/[a-z_0-9/]+(?:\.py)?)`", page)
    roots = (PACKAGE, ROOT)
    assert not [name for name in named if not any((root / name).exists() for root in roots)]


def test_dotted_names_in_the_guide_exist() -> None:
    packages = "|".join(path.name for path in PACKAGE.iterdir() if path.is_dir())
    named = re.findall(
        rf"`((?:{packages})\.[\w.]+)`", (ROOT / "docs/development/developer-guide.md").read_text()
    )
    assert named and all(pkgutil.resolve_name(f"fieldcam.{name}") is not None for name in named)
