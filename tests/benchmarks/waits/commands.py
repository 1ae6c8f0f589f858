"""The cost of each command, as a whole process."""

import os
import re
import shlex
import shutil
import sqlite3
import subprocess
import sys
from contextlib import closing
from dataclasses import dataclass
from datetime import date, timedelta
from hashlib import sha256
from pathlib import Path
from random import Random
from tempfile import TemporaryFile
from typing import NamedTuple

from benchmarks.checkouts import Checkout

REPORT = "forecast --report report.html"
BLOCK_LIST = "block list"
FIRST_SYNC = "sync stick"
REPEATED_SYNC = "sync ./stick"
INGEST = "--data office office ingest stick"
SYNC_BACK = "sync stick --trust-office {office}"
ON_A_FOLDER = (
    "forecast",
    "forecast --all",
    REPORT,
    BLOCK_LIST,
    "export csv all.csv",
    "export fruitlets fruitlets.csv",
    "export wide wide.csv",
    "verify",
    FIRST_SYNC,
    REPEATED_SYNC,
    "sync --status",
    "--data office office ingest ./stick",
    "--data office office name {laptop} Crew",
    INGEST,
    "--data office office status",
    "--data office office datasette",
    "backup backup",
    "recover --yes",
    "reprocess --back --block {block}",
    "forecast {table} --bloom-clusters 70 --target 100",
    "--data office block rename {block} Renamed",
    "--data office sync stick",
    SYNC_BACK,
    "--data office office retire {laptop}",
)
"""In order, since later ones use what the earlier ones leave. The first ingest meets the laptop."""
ON_A_FIELD_FOLDER = (
    "import {table} --block Table",
    "import ./{table} --block Table",
    "import {table} --block Table --replace --target 100",
    "route import route.csv --block New",
    "block rename New Newer",
    "block merge Newer Table",
    "block split Table",
    "block undo",
)
"""A simulated folder refuses the imports, and the others need their blocks."""
ON_SAMPLES = (
    "--help",
    "completion bash",
    "doctor",
    "models list",
    "models verify",
    "camera list",
    "camera rule",
    "systemd print",
    "tags-print tags.pdf",
    "calibrate --print-board board.pdf",
    "tags left.png",
    "segment left.png",
    "disparity left.png right.png disparity.npy",
    "size left.png right.png --calibration camera.yml",
    "check-accuracy visits/2026-05-21 --diameter-mm 8 --calibration camera.yml",
    "scan {video} --calibration camera.yml",
    "--data videos import {video} --calibration camera.yml --block North",
    "--data pairs import photos --block North",
    "--data season evaluate --block {block} --calipers tagged.csv",
    "--data season export coco coco",
    "--data season export ply ply",
    "--data new demo --headless",
)
"""Those whose cost does not depend on the season, or is only that of each photo."""
UNTIMED = (
    *("camera probe", "camera grab", "camera features", "office mirror", "office authorize"),
    *("office resolve", "models add", "systemd install", "systemd remove", "systemd notify"),
    "upgrade",
)
"""They need a camera, server, conflict or old folder, or would change this computer."""
FILES_OF_TEN_FARMS = 336_000


class Cost(NamedTuple):
    """The CPU time of a process and its children, and the peak memory of the largest."""

    cpu_s: float
    peak_mb: float


@dataclass(frozen=True)
class Desk:
    """A working folder, in which one version runs commands on the data folder `data`."""

    checkout: Checkout
    folder: Path

    def run(self, line: str) -> tuple[Cost, str]:
        """Run a command line, and return its cost and output. A failed check is no error."""
        command = sys.executable, "-P", "-m", "fieldcam", *shlex.split(line)
        environment = self.checkout.environment | {"FIELDCAM_DATA": "data"}
        with TemporaryFile("w+") as output:
            process = subprocess.Popen(
                command,
                cwd=self.folder,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
            )
            _, status, usage = os.wait4(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(status)
            output.seek(0)
            text = output.read()
        assert process.returncode in (0, 1), f"fieldcam {line}: {text}"
        return Cost(usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1000), text

    def measure(self, lines: tuple[str, ...], **values: object) -> dict[str, Cost]:
        """Run some lines in order, with `values` and the fingerprints filled in."""
        costs = {}
        for line in lines:
            for name, data in ("laptop", "data"), ("office", "office"):
                if f"{{{name}}}" in line and name not in values:
                    values[name] = self._read_fingerprint(data)
            quoted = {name: shlex.quote(str(value)) for name, value in values.items()}
            costs[line], text = self.run(line.format_map(quoted))
            assert line != INGEST or "Received 0 records" not in text, text
            assert line != SYNC_BACK or "from the office" in text, text
        return costs

    def _read_fingerprint(self, data: str) -> str:
        """Return a folder's last one. For a copy, that is the one which signed the photos."""
        _, status = self.run(f"--data {data} sync --status")
        return re.findall(r"(?:[0-9a-f]{4}-){5}[0-9a-f]{4}", status)[-1]


def open_desk(checkout: Checkout, data: Path, folder: Path) -> Desk:
    """Copy a data folder to a new working folder. Its files never change, so they are linked."""

    def copy(source: str, target: str) -> None:
        (os.link if "objects" in Path(source).parts else shutil.copy2)(source, target)

    shutil.rmtree(folder, ignore_errors=True)
    shutil.copytree(data, folder / "data", copy_function=copy)
    desk = Desk(checkout, folder)
    desk.run("recover --yes")  # A copy gets a new fingerprint when it is first written.
    return desk


def write_table(path: Path, cluster_count: int, date_count: int = 3) -> Path:
    """Write a caliper table of five fruitlets for each cluster, whose last visit is today."""
    rng = Random(cluster_count)
    step_days = 4 if date_count < 10 else 2
    days = [date.today() - timedelta(step_days * k) for k in reversed(range(date_count))]
    lines = [f"tree,cluster,fruit,{','.join(map(str, days))}"]
    for cluster in range(cluster_count):
        for fruit in range(1, 6):
            first_mm = rng.gauss(7, 0.7)
            grown_mm = rng.choice((1.0, 6.0)) + rng.random()
            sizes_mm = (first_mm + grown_mm * k / (date_count - 1) for k in range(date_count))
            cells = ",".join(f"{size_mm:.2f}" for size_mm in sizes_mm)
            lines.append(f"{1 + cluster // 14},{cluster + 1},{fruit},{cells}")
    path.write_text("\n".join(lines))
    return path


def write_own_sizes(data: Path, path: Path) -> None:
    """Write the sizes of a folder's photos as a caliper table, for `evaluate` to compare with."""
    with closing(sqlite3.connect(data / "fieldcam.db")) as database:
        sql = "SELECT date, tag, number, diameter_mm FROM fruitlets WHERE diameter_mm"
        rows = [",".join(map(str, row)) for row in database.execute(sql)]
    path.write_text("\n".join(["date,tag,fruit,diameter_mm", *rows]))


def link_photos(samples: Path) -> None:
    """Link the sample pairs into the folder `photos`, under the names that `import` reads."""
    for path in samples.glob("visits/*/*.png"):
        (day := samples / "photos" / path.parent.name).mkdir(parents=True, exist_ok=True)
        os.link(path, day / path.name.replace("_", "_1_"))
    os.link(samples / "camera.yml", samples / "photos/calibration.yml")


def write_route(path: Path, cluster_count: int) -> None:
    tags = range(min(cluster_count, 500))  # The family has 587.
    path.write_text("\n".join(["tree,tag", *(f"{1 + tag // 14},{tag}" for tag in tags)]))


def fill_drive(drive: Path) -> None:
    """Give a drive as many files as ten farms have, as links to a few."""
    for prefix in (f"{number:02x}" for number in range(256)):
        (drive / "objects" / prefix).mkdir(parents=True)
        (drive.parent / f"original-{prefix}").write_text("photo")
    for number in range(FILES_OF_TEN_FARMS):
        name = sha256(str(number).encode()).hexdigest()
        os.link(f"{drive.parent}/original-{name[:2]}", f"{drive}/objects/{name[:2]}/{name}.jpg")
