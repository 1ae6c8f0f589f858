"""The wheel works with only its required dependencies: no extras and no tests."""

import json
import subprocess
import sys
import venv
from pathlib import Path

import cv2
import pytest
from support.synthetic_tags import draw_card

ROOT = Path(__file__).resolve().parents[1]

pytestmark = pytest.mark.runtime


@pytest.fixture(scope="module")
def fieldcam(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The `fieldcam` command in an isolated environment."""
    folder = tmp_path_factory.mktemp("alone")
    wheels = [sys.executable, "-m", "pip", "wheel", "--quiet", "--no-deps", "-w", str(folder)]
    subprocess.run([*wheels, str(ROOT)], check=True)
    (wheel,) = folder.glob("fieldcam-*.whl")
    venv.create(folder / "venv", with_pip=True)
    pip = [str(folder / "venv/bin/python"), "-m", "pip", "install", "--quiet"]
    subprocess.run([*pip, "-c", str(ROOT / "constraints.txt"), str(wheel)], check=True)
    return folder / "venv/bin/fieldcam"


def run(fieldcam: Path, *arguments: str, data: Path) -> subprocess.CompletedProcess[str]:
    command = [str(fieldcam), "--data", str(data), *arguments]
    return subprocess.run(command, capture_output=True, text=True, cwd=data)


def test_tag_is_detected_and_networks_run(fieldcam: Path, tmp_path: Path) -> None:
    image = tmp_path / "card.png"
    cv2.imwrite(str(image), draw_card(17))
    (tag,) = json.loads(run(fieldcam, "tags", str(image), "--json", data=tmp_path).stdout)["tags"]
    assert tag["id"] == 17
    found = run(fieldcam, "segment", str(image), "--json", data=tmp_path)
    assert json.loads(found.stdout) == {"instances": []}
    assert run(fieldcam, "models", "verify", data=tmp_path).returncode == 0


def test_demo_and_report_need_no_extra(fieldcam: Path, tmp_path: Path) -> None:
    assert run(fieldcam, "demo", "--headless", data=tmp_path).returncode == 0
    assert run(fieldcam, "forecast", "--report", "report.html", data=tmp_path).returncode == 0


def test_examples_need_no_extra(fieldcam: Path, tmp_path: Path) -> None:
    for script in ("make_sample_data", "size_pair", "scan_cluster", "forecast_from_calipers"):
        command = [fieldcam.with_name("python"), ROOT / "examples" / f"{script}.py"]
        subprocess.run(command, cwd=tmp_path, check=True)
    assert run(fieldcam, "forecast", data=tmp_path / "season").returncode == 0


def test_missing_server_library_is_named(fieldcam: Path, tmp_path: Path) -> None:
    done = run(fieldcam, "office", "mirror", "postgresql://localhost/none", data=tmp_path)
    assert done.returncode == 2 and "psycopg" in done.stderr and "fieldcam[" not in done.stderr
