"""The shape of the code: what is loaded, how much a folder holds, what the picture shows."""

import ast
import re
import subprocess
import sys
import tomllib
from collections import Counter, defaultdict
from itertools import chain
from pathlib import Path

import networkx as nx

ROOT = Path(__file__).resolve().parents[1]
PACKAGE = ROOT / "fieldcam"
MAX_MODULES = 25
"""Of one folder."""
APP = (
    "fieldcam.values",
    "fieldcam.errors",
    "fieldcam.models",
    "fieldcam.session.live",
    "fieldcam.session.importing",
    "fieldcam.session.set_up.setting_up",
    "fieldcam.store.captures",
    "fieldcam.store.store",
    "fieldcam.store.recovery.startup",
    "fieldcam.camera.aimed",
    "fieldcam.camera.beside",
    "fieldcam.camera.finding",
    "fieldcam.camera.head.device",
    "fieldcam.camera.port",
    "fieldcam.camera.replay",
    "fieldcam.camera.simulated",
    "fieldcam.camera.usb3vision.devices",
    "fieldcam.analysis",
    "fieldcam.app.analysis",
    "fieldcam.app.rig",
    "fieldcam.app.headless",
)
"""What the app's own process loads."""
SCREENS = (
    "fieldcam.tui.app",
    "fieldcam.tui.follow_app",
    "fieldcam.app.simulated",
    "fieldcam.app.replayed",
    "fieldcam.app.field",
    "fieldcam.tui.questions.offer",
    "fieldcam.cli.demo",
)
HEAVY = {
    "cv2",
    "onnxruntime",
    "pupil_apriltags",
    "scipy",
    "networkx",
    "textual",
    "embreex",
    "aiohttp",
    "matplotlib",
}


def loaded_by(statement: str) -> set[str]:
    """Top-level modules in a fresh process after this statement."""
    code = f"{statement}\nimport sys\nprint(*{{name.split('.')[0] for name in sys.modules}})"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    return set(done.stdout.split())


def test_the_apps_own_process_loads_no_vision_library() -> None:
    statement = "\n".join(f"import {name}" for name in APP)
    assert not loaded_by(statement) & HEAVY


def test_the_screens_load_no_vision_library() -> None:
    statement = "\n".join(f"import {name}" for name in SCREENS)
    assert loaded_by(statement) & HEAVY == {"textual"}


def test_the_command_line_defers_heavy_imports() -> None:
    parse = "from fieldcam.cli.main import build_parser; build_parser().format_help()"
    assert not loaded_by(parse) & HEAVY


def test_no_folder_holds_more_modules_than_one_can_take_in() -> None:
    counts: dict[Path, int] = defaultdict(int)
    for path in chain(PACKAGE.rglob("*.py"), (ROOT / "export").rglob("*.py")):
        counts[path.parent] += path.name != "__init__.py"
    assert not {path: count for path, count in counts.items() if count > MAX_MODULES}


def test_no_module_name_stands_three_times() -> None:
    names = Counter(path.stem for path in PACKAGE.rglob("*.py") if path.stem != "__init__")
    assert not [name for name, count in names.items() if count > 2]


def test_a_public_class_has_a_name_of_its_own() -> None:
    places: dict[str, list[Path]] = defaultdict(list)
    for path in PACKAGE.rglob("*.py"):
        for node in ast.parse(path.read_text(encoding="utf-8")).body:
            if isinstance(node, ast.ClassDef) and not node.name.startswith("_"):
                places[node.name].append(path)
    assert not {name: found for name, found in places.items() if len(found) > 1}


def test_no_modules_import_each_other_in_a_circle() -> None:
    imports: nx.DiGraph[str] = nx.DiGraph()
    for path in PACKAGE.rglob("*.py"):
        module = ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__")
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
            if isinstance(node, ast.ImportFrom):
                for name in (f"{node.module}.{each.name}" for each in node.names):
                    is_module = (ROOT / f"{name.replace('.', '/')}.py").exists()
                    imports.add_edge(module, name if is_module else str(node.module))
    assert next(nx.simple_cycles(imports), None) is None


def test_sql_is_written_in_the_store_alone() -> None:
    outside = (path for path in PACKAGE.rglob("*.py") if PACKAGE / "store" not in path.parents)
    assert not [path for path in outside if re.search(r"\bSELECT\b", path.read_text())]


def test_the_picture_of_the_rooms_is_that_of_the_contracts() -> None:
    contracts = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["importlinter"]
    (layers,) = (each for each in contracts["contracts"] if each["type"] == "layers")
    page = (ROOT / "docs/architecture.md").read_text()
    drawn = re.search(r"<!-- layers -->\n```text\n(.*?)```", page, re.DOTALL)
    assert drawn is not None
    lines = [re.split(r" {2,}", line)[0] for line in drawn[1].splitlines()]
    assert lines == layers["layers"]


def test_each_file_that_the_picture_names_is_there() -> None:
    page = (ROOT / "docs/architecture.md").read_text() + (ROOT / "docs/developer.md").read_text()
    named = re.findall(r"`([a-z_0-9]+/[a-z_0-9/]+(?:\.py)?)`", page)
    roots = (PACKAGE, ROOT)
    assert not [name for name in named if not any((root / name).exists() for root in roots)]
