"""With the real OpenVINO provider, in an environment of its own, the sizes are the CPU's.

It needs an Intel processor. With any other, this tests that the networks fall back with a warning.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from fieldcam.ui.demo.block import CALIBRATION
from fieldcam.vision.provider_selection import MAX_SIZE_DIFFERENCE_MM
from fieldcam.vision.providers import CPU, PROVIDERS_VARIABLE

ROOT = Path(__file__).parents[2]


@pytest.mark.runtime
def test_openvino_gives_the_sizes_of_the_cpu(tmp_path: Path) -> None:
    subprocess.run([sys.executable, "-m", "venv", tmp_path], check=True)
    pip = tmp_path / "bin/pip"
    subprocess.run(
        [pip, "install", "--no-compile", "-c", ROOT / "constraints.txt", ROOT], check=True
    )
    subprocess.run([pip, "install", "--no-compile", "onnxruntime-ep-openvino==1.9.0"], check=True)
    frame = ROOT / "fieldcam/vision/sample_pair.jpg"
    options = "--side-by-side", "--json", "--calibration", CALIBRATION
    sizes_mm = {}
    for provider in "CPU", "OpenVINO":
        done = subprocess.run(
            [tmp_path / "bin/fieldcam", "size", frame, *options],
            env=os.environ | {PROVIDERS_VARIABLE: provider},
            capture_output=True,
            text=True,
            check=True,
        )
        result = json.loads(done.stdout)
        # Only the cluster must agree. A faint detection beside it can fall below its threshold.
        cluster = (fruitlet for fruitlet in result["fruitlets"] if fruitlet["in_target"])
        sizes_mm[provider] = [fruitlet["diameter_mm"] for fruitlet in cluster]
        for network, used in result["providers"].items():
            has_fallen_back = provider != "CPU" and used == CPU
            assert (f"The {network} network" in done.stderr) is has_fallen_back
    assert len(sizes_mm["CPU"]) >= 3
    assert sizes_mm["OpenVINO"] == pytest.approx(sizes_mm["CPU"], abs=MAX_SIZE_DIFFERENCE_MM)
