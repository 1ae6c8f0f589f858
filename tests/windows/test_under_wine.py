"""The wheel on Windows Python, alone and together with a Linux laptop. Wine is not Windows."""

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from support import wine

from fieldcam.storage.store.signing import format_fingerprint
from fieldcam.storage.store.store import open_store
from fieldcam.types import DataKind
from fieldcam.ui.cli import main
from fieldcam.ui.demo.block import VISITS

pytestmark = pytest.mark.windows
Capture = pytest.CaptureFixture[str]


@pytest.fixture(scope="module", autouse=True)
def windows() -> None:
    if reason := wine.find_unsupported_reason():
        pytest.skip(reason)
    wine.set_up()


def run(folder: Path, command: str) -> str:
    done = wine.run_python(folder, "-m", "fieldcam", *command.split())
    assert done.returncode == 0, done.stderr
    return done.stdout


def summarize(forecast: str) -> object:
    """Leave out the figures whose last digit depends on the system's math library."""
    document = json.loads(forecast)
    fruitlets = [(each["sizes_mm"], each["state"]) for each in document["fruitlets"]]
    assert fruitlets
    return document["recommendation"], document["crop"], fruitlets


def test_portable_tests_pass() -> None:
    done = wine.run_python(wine.ROOT, "-m", "pytest", "@tests/portable.txt", "-pno:cacheprovider")
    assert done.returncode == 0, done.stdout


def test_windows_office_receives_and_confirms_a_linux_laptop(
    tmp_path: Path, sketched_season: Path, capsys: Capture
) -> None:
    laptop, stick = ["--data", str(tmp_path / "laptop")], str(tmp_path / "stick")
    shutil.copytree(sketched_season, tmp_path / "laptop")
    with open_store(tmp_path / "laptop", DataKind.SIMULATED) as store:
        devices = list(store.journal.list_devices())
    assert main([*laptop, "sync", stick]) == 0
    run(tmp_path, "--data büro office ingest stick")
    for number, device in enumerate(devices):
        run(tmp_path, f"--data büro office name {format_fingerprint(device)} laptop{number}")
    run(tmp_path, "--data büro office ingest stick")
    run(tmp_path, "--data büro verify")
    capsys.readouterr()
    assert main([*laptop, "forecast", "--json"]) == 0
    here, there = capsys.readouterr().out, run(tmp_path, "--data büro forecast --json")
    assert summarize(there) == summarize(here)

    (receipts,) = (tmp_path / "stick/receipts").iterdir()
    assert main([*laptop, "sync", "--trust-office", format_fingerprint(receipts.name)]) == 0
    assert main([*laptop, "sync", stick]) == 0
    capsys.readouterr()
    assert main([*laptop, "sync", "--status"]) == 0
    assert re.search(r"[1-9]\d* .*confirmed|confirmed.* [1-9]", capsys.readouterr().out)

    run(tmp_path, "--data büro backup copy")
    assert main(["--data", str(tmp_path / "büro"), "verify"]) == 0


def test_photos_are_simulated_sized_reprocessed_and_exported(tmp_path: Path) -> None:
    subprocess.run(
        [sys.executable, wine.ROOT / "examples/make_sample_data.py"], cwd=tmp_path, check=True
    )
    sized = json.loads(run(tmp_path, "size left.png right.png --calibration camera.yml --json"))
    assert any(each["diameter_mm"] for each in sized["fruitlets"])
    run(tmp_path, "--data demo demo --headless")
    run(tmp_path, "--data demo reprocess --workers 1")
    run(tmp_path, "--data demo export csv sizes.csv")
    (day := tmp_path / "pairs/2026-05-21").mkdir(parents=True)
    shutil.copy(tmp_path / "camera.yml", day.parent / "calibration.yml")
    for side in ("left", "right"):
        shutil.copy(tmp_path / f"{side}.png", day / f"17_1_{side}.png")
    run(tmp_path, "--data again import pairs --block North")
    shutil.copy(VISITS[0].video, tmp_path / "walk.mp4")
    run(tmp_path, "--data video import walk.mp4 --block North --calibration camera.yml")
    run(tmp_path, "--data again recover --yes")
    run(tmp_path, "--data season forecast --report forecast.html")
    assert (tmp_path / "forecast.html").stat().st_size > 10_000
