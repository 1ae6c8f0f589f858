"""The installed package contains everything that it needs."""

import shutil
import subprocess
import sys
import tomllib
import zipfile
from pathlib import Path

import pytest

from fieldcam.ui.cli.camera.commands import RULE
from fieldcam.ui.cli.main import main
from fieldcam.vision.model_registry import BUNDLED_FOLDER, Precision, find_models, verify_model

PAGES = ("viewfinder.html", "viewfinder.css", "viewfinder.js")
ROOT = Path(__file__).resolve().parents[1]


@pytest.mark.parametrize("precision", Precision)
def test_the_shipped_networks_are_intact(precision: Precision) -> None:
    models = find_models(shipped=precision.folder)
    assert [model.path.parent for model in models.files] == [BUNDLED_FOLDER, precision.folder]
    for model in models.files:
        verify_model(model)


def test_package_has_no_symbolic_links() -> None:
    assert not [path for path in (ROOT / "fieldcam").rglob("*") if path.is_symlink()]
    assert BUNDLED_FOLDER == ROOT / "models_onnx"


@pytest.mark.runtime
@pytest.mark.parametrize("missing", ["backbone.onnx", "segmentation.onnx", "int8"])
def test_wheel_without_a_network_fails_to_build(tmp_path: Path, missing: str) -> None:
    ignored = shutil.ignore_patterns(missing, ".*", "export", "tests", "docs", "build")
    source = shutil.copytree(ROOT, tmp_path / "source", ignore=ignored)
    command = [sys.executable, "-m", "pip", "wheel", "--no-deps", "-w", str(tmp_path), str(source)]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode and "is missing" in done.stdout + done.stderr


def test_udev_rule_is_packaged_and_printed(
    capsys: pytest.CaptureFixture[str],
) -> None:
    rule = ROOT / "systemd/60-fieldcam-camera.rules"
    assert RULE.resolve() == rule
    assert main(["camera", "rule"]) == 0
    assert capsys.readouterr().out == rule.read_text()


def test_constraints_have_no_urls_or_export_dependencies() -> None:
    lines = (ROOT / "constraints.txt").read_text().splitlines()
    assert all("==" in line and "/" not in line and not line.startswith("-") for line in lines)
    assert not [line for line in lines if line.startswith(("torch", "nvidia", "triton"))]


def test_every_dependency_has_a_comment() -> None:
    text = (ROOT / "pyproject.toml").read_text()
    for dependency in tomllib.loads(text)["project"]["dependencies"]:
        line = next(line for line in text.splitlines() if f'"{dependency}"' in line)
        assert "# " in line, dependency


@pytest.mark.runtime
def test_wheel_includes_networks_and_type_marker(tmp_path: Path) -> None:
    command = [sys.executable, "-m", "pip", "wheel", "--quiet", "--no-deps", "-w", str(tmp_path)]
    subprocess.run([*command, str(ROOT)], check=True)
    (wheel,) = tmp_path.glob("fieldcam-*.whl")
    names = zipfile.ZipFile(wheel).namelist()
    files = (path for path in (ROOT / "models_onnx").rglob("*") if path.is_file())
    shipped = {f"fieldcam/{path.relative_to(ROOT)}" for path in files}
    assert shipped <= set(names)
    assert "fieldcam/py.typed" in names
    units = [path for path in (ROOT / "systemd").rglob("*") if path.is_file()]
    assert {f"fieldcam/{path.relative_to(ROOT)}" for path in units} <= set(names)
    assert {f"fieldcam/ui/web/static/{name}" for name in PAGES} <= set(names)
    assert not [name for name in names if name.startswith(("tests", "export"))]


@pytest.mark.integration
def test_export_commands_print_their_help_without_the_extras() -> None:
    script = """
import sys

class Missing:
    def find_spec(self, name, *_):
        if name in "torch torchvision onnx safetensors transformers pycocotools numba".split():
            raise ModuleNotFoundError(name=name)

sys.meta_path.insert(0, Missing())
from export.__main__ import COMMANDS, main

assert main(["--help"]) == 0
for name in COMMANDS:
    assert main([name, "--help"]) == 0, name
assert main(["adapt"]) == 2
"""
    done = subprocess.run([sys.executable, "-c", script], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert "--detector-steps" in done.stdout
    remedy = "Run `pip install -e '.[export]'`.\n"
    assert done.stderr in [f"This command needs {name}. {remedy}" for name in ("torch", "onnx")]
