"""The table of all waits, and the ratios that it must keep.

Times are CPU seconds, which leave out waiting for a disk. Busy cores can still double them.
"""

import json
import shutil
import subprocess
import sys
from collections import defaultdict
from pathlib import Path
from statistics import median

from benchmarks.checkouts import CURRENT, ROOT, Checkout
from benchmarks.figures import Figure, Outcome
from benchmarks.waits import commands
from benchmarks.waits.commands import Cost, Desk, open_desk, write_route, write_table
from benchmarks.waits.screens import time_review, time_screens
from fieldcam._util.text import format_table
from fieldcam.ui.demo.block import VISITS

HERE = Path(__file__).parent
CLUSTERS = {"demo": 2, "block": 70, "farm": 700}
BLOCK_NAMES = {"demo": "Hollow", "block": "Block0", "farm": "Block0"}
RATIOS_TO_BASE = {
    "block": {commands.REPORT: 1.2, commands.INGEST: 1.2},
    "farm": {commands.BLOCK_LIST: 1.2, commands.REPEATED_SYNC: 1.2},
}
"""The most that these may take of the base's time."""
FULL_DRIVE = Figure("sync to a drive with ten farms, against an empty one", "times", limit=1.3)
MANY_DATES = Figure("table with 40 dates, against 10, apart from starting", "times", limit=4)
MAX_GROWTH = 12
"""The most that ten times the input may take, as a multiple of the time and of the memory."""
RUNS = 3
"""Work is repeated, because one run's time varies by more than a limit's margin."""
MIN_JUDGED_S = 0.1
"""A shorter time counts as this, because the clock's steps would decide its ratio."""


def prepare_data(checkout: Checkout, size: str, folder: Path) -> Path:
    """Return a data folder that a version has written. One from an earlier run is kept."""
    data = folder / size
    if not data.exists():
        sys.stderr.write(f"Building the {size} in {folder}.\n")
        shutil.rmtree(unfinished := folder / "unfinished", ignore_errors=True)
        folder.mkdir(parents=True, exist_ok=True)
        if size == "demo":
            checkout.run_python("-m", "fieldcam", "--data", unfinished, "demo", "--headless")
        else:
            demo = prepare_data(checkout, "demo", folder)
            checkout.run_python(HERE / "farm.py", demo, unfinished, CLUSTERS[size] // 70)
        unfinished.rename(data)
    return data


def call_api(folder: Path, group: str, *paths: Path) -> dict[str, float]:
    command = sys.executable, "-P", HERE / "api_calls.py", group, *paths
    return json.loads(subprocess.check_output(command, cwd=folder, env=CURRENT.environment))


def measure_season(size: str, folder: Path) -> tuple[dict[str, Cost], dict[str, float]]:
    """Return the cost of each command on one data folder, and the times of screens and calls."""
    desk = open_desk(CURRENT, prepare_data(CURRENT, size, folder / "current"), folder / "desk")
    table = write_table(desk.folder / "table.csv", max(CLUSTERS[size], 14))
    write_route(desk.folder / "route.csv", CLUSTERS[size])
    data = desk.folder / "data"
    times_s = call_api(desk.folder, "block", data) | call_api(desk.folder, "folder", data)
    runs = [call_api(desk.folder, "table", table) for _ in range(RUNS)]
    times_s |= {name: median(run[name] for run in runs) for name in runs[0]}
    lines = commands.ON_A_FOLDER
    if size != "demo":  # The app opens a simulated folder only to play the demo.
        lines += commands.ON_A_FIELD_FOLDER
        times_s |= time_review(data)
        screens_s = time_screens(data, has_several_blocks=size == "farm")
        times_s |= {f"{name} screen": time_s for name, time_s in screens_s.items()}
    return desk.measure(lines, table=table.name, block=BLOCK_NAMES[size]), times_s


def measure_samples(folder: Path) -> dict[str, float]:
    """Return the times of the commands and calls that take the examples' sample files."""
    samples = folder / "samples"
    shutil.rmtree(samples, ignore_errors=True)
    shutil.copytree(prepare_data(CURRENT, "demo", folder / "current"), samples / "season")
    command = sys.executable, "-P", ROOT / "examples/make_sample_data.py"
    subprocess.run(command, cwd=samples, env=CURRENT.environment, check=True, capture_output=True)
    commands.write_own_sizes(samples / "season", samples / "tagged.csv")
    commands.link_photos(samples)
    costs = Desk(CURRENT, samples).measure(
        commands.ON_SAMPLES, video=VISITS[0].video, block=BLOCK_NAMES["demo"]
    )
    return {line: cost.cpu_s for line, cost in costs.items()} | call_api(samples, "samples")


def time_repeatably(desk: Desk, line: str) -> float:
    """Return a line's CPU seconds. An ingest gets the office as it was before its first run."""
    if line == commands.INGEST:
        office, before = desk.folder / "office", desk.folder / "office-before"
        if not before.exists():
            shutil.copytree(office, before)
        shutil.rmtree(office)
        shutil.copytree(before, office)
    return desk.measure((line,))[line].cpu_s


def compare_with_base(base: Checkout, size: str, folder: Path):
    """Yield the outcomes of the commands that must keep a ratio to the base, run by turns."""
    desks = [
        open_desk(checkout, prepare_data(checkout, size, folder / name), folder / name / "desk")
        for name, checkout in (("current", CURRENT), ("base", base))
    ]
    ratios = RATIOS_TO_BASE[size]
    last = max(map(commands.ON_A_FOLDER.index, ratios))
    for line in commands.ON_A_FOLDER[: last + 1]:
        if not line.startswith((*ratios, "sync", "--data office")):
            continue
        count = RUNS if line in ratios else 1
        runs = [[time_repeatably(desk, line) for desk in desks] for _ in range(count)]
        if line in ratios:
            current_s, base_s = zip(*runs, strict=True)
            yield Outcome(Figure(f"{size}: {line}"), current_s, base_s, ratios[line])


def compare_drives(folder: Path) -> Outcome:
    desk = open_desk(CURRENT, prepare_data(CURRENT, "block", folder / "current"), folder / "desk")
    commands.fill_drive(desk.folder / "full")
    empty, full = desk.measure(("sync empty", "sync full")).values()
    return Outcome(FULL_DRIVE, [full.cpu_s / empty.cpu_s])


def compare_date_counts(folder: Path) -> Outcome:
    """Compare the best runs. The time for the smallest table is that of starting."""
    desk = Desk(CURRENT, folder)
    times_s = []
    for cluster_count, date_count in (2, 2), (70, 10), (70, 40):
        table = write_table(folder / "dates.csv", cluster_count, date_count)
        times_s.append(min(desk.run(f"forecast {table.name}")[0].cpu_s for _ in range(RUNS)))
    start_s, few_s, many_s = times_s
    return Outcome(MANY_DATES, [(many_s - start_s) / (few_s - start_s)])


def find_worst_growth(kind: str, values: dict[str, dict[str, float]], floor: float = 0) -> Outcome:
    """Return the outcome of the row that grows most from a block to a farm."""
    rows = {name: row for name, row in values.items() if "farm" in row}
    growth = {name: row["farm"] / max(row["block"], floor) for name, row in rows.items()}
    worst = max(growth, key=growth.get)
    figure = Figure(f"{kind} on a farm against a block, worst ({worst})", "times", limit=MAX_GROWTH)
    return Outcome(figure, [growth[worst]])


def measure_waits(base: Checkout, folder: Path) -> list[Outcome]:
    """Print the table, and return the outcomes. `folder` keeps the data folders for another run."""
    times_s = defaultdict(dict)
    peaks_mb = defaultdict(dict)
    outcomes = []
    for name, time_s in measure_samples(folder).items():
        times_s[name]["demo"] = time_s
    for size in CLUSTERS:
        costs, others_s = measure_season(size, folder)
        for line, cost in costs.items():
            times_s[line][size], peaks_mb[line][size] = cost
        for name, time_s in others_s.items():
            times_s[name][size] = time_s
        if size in RATIOS_TO_BASE:
            outcomes += compare_with_base(base, size, folder)
    rows = [
        [name, *(f"{row[size]:.2f}" if size in row else "" for size in CLUSTERS)]
        for name, row in times_s.items()
    ]
    lines = format_table([["CPU seconds", *CLUSTERS], *rows], "<>>>")
    sys.stdout.writelines(f"{line}\n" for line in lines)
    return [
        *outcomes,
        compare_drives(folder),
        compare_date_counts(folder),
        find_worst_growth("time", times_s, MIN_JUDGED_S),
        find_worst_growth("memory", peaks_mb),
    ]
