"""Run all stress tests at full length (`make test-torture`) and print a Markdown table.

Usage: `cd tests && python -m torture [--kills N] [--faults N] [--full N] [--every N] [--seed N]
[--sync N] [--only kills faults full cuts sync unplug]`.
"""

import argparse
import os
import shutil
import sys
import tempfile
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from time import perf_counter

from hypothesis import HealthCheck, settings
from hypothesis.stateful import run_state_machine_as_test

from torture import faults, kills, power_cuts, pulled_drives, sync_faults
from torture.inspection import Losses
from torture.small_disks import find_skip_reason, run_on_small_disk

HEAD = "| what happened | times | announced captures | lost | rows without image | damaged |"
SMALL_DISK = "24m"
CAPTURES = 4
"""The number of captures per session in the power cut test."""


def main() -> None:
    options = _parse_options()
    say(f"{_cpu()}, {os.cpu_count()} cores, load {os.getloadavg()[0]:.1f};")
    say(f"{datetime.now(UTC):%Y-%m-%d %H:%M} UTC; seed {options.seed}.\n")
    say(f"{HEAD}\n| --- | ---: | ---: | ---: | ---: | ---: |")
    started = perf_counter()
    with tempfile.TemporaryDirectory(prefix="torture-") as folder:
        for name in options.only:
            for line in PARTS[name](Path(folder), options):
                say(line)
    say(f"\nTook {(perf_counter() - started) / 60:.0f} min.")


def say(line: str) -> None:
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()


def _format_row(what: str, times: object, losses: Losses) -> str:
    lost = losses.lost + losses.gaps
    figures = (times, losses.captures, lost, losses.without_image, losses.damaged)
    return f"| {what} | " + " | ".join(map(str, figures)) + " |"


def _run_kills(folder: Path, options: argparse.Namespace) -> Iterator[str]:
    tally = kills.rounds(folder, options.kills, options.seed)
    each = ", ".join(f"{number} {victim}" for victim, number in sorted(tally.kills.items()))
    yield _format_row(f"kill -9 ({each})", tally.kills.total(), tally.losses)
    yield (
        f"| terminal left broken by these | {tally.terminals_broken} of {tally.lives} apps"
        " | | | | |"
    )


def _run_faults(folder: Path, options: argparse.Namespace) -> Iterator[str]:
    found = faults.run_faults(folder, options.faults)
    each = ", ".join(f"{number} {fault}" for fault, number in sorted(found.faults.items()))
    yield _format_row(f"analysis fails ({each})", found.faults.total(), found.losses)
    yield f"| captures left without an answer by these | {found.unanswered} | | | | |"


def _run_full_disk(folder: Path, options: argparse.Namespace) -> Iterator[str]:
    mount = folder / "small"
    mount.mkdir()
    if reason := find_skip_reason(mount):
        yield f"| disk full: not run, {reason} | | | | | |"
        return
    arguments = f"{mount} {options.full} {options.seed}"
    found = run_on_small_disk(
        mount, SMALL_DISK, f"{sys.executable} -m torture.full_disk {arguments}"
    )
    refused = found["reported"]["StorageFailed"]
    yield _format_row(
        f"disk full ({refused} times reported)", options.full, Losses(**found["losses"])
    )
    yield f"| walks that did not go on with room again | {found['did_not_go_on']} | | | | |"


def _run_power_cuts(folder: Path, options: argparse.Namespace) -> Iterator[str]:
    if shutil.which("strace") is None:
        yield "| power cuts: not run, strace is not installed | | | | | |"
        return
    for flaw in power_cuts.FLAWS:
        found = power_cuts.record_and_cut(
            folder / f"cuts-{flaw}", CAPTURES, options.every, options.seed, flaw
        )
        label = f"; to prove the check: {flaw} not synced" if flaw else ""
        yield _format_row(f"power cut, states opened{label}", found.states, found.losses)


def _cpu() -> str:
    for line in Path("/proc/cpuinfo").read_text().splitlines():
        if line.startswith("model name"):
            return line.split(":", 1)[1].strip()
    return "unknown processor"


def _run_sync(folder: Path, options: argparse.Namespace) -> Iterator[str]:
    steps = settings(
        max_examples=options.sync,
        stateful_step_count=50,
        deadline=None,
        # Data generation waits for earlier steps, which can be slow on a shared machine.
        suppress_health_check=list(HealthCheck),
    )
    run_state_machine_as_test(sync_faults.SyncMachine, settings=steps)
    happened = sync_faults.HAPPENED
    each = ", ".join(f"{number} {what}" for what, number in sorted(happened.items()))
    yield f"| sync faults ({each}) | {happened.total()} | | 0 | | |"


def _run_pulled_drives(folder: Path, options: argparse.Namespace) -> Iterator[str]:
    if reason := pulled_drives.find_skip_reason():
        yield f"| pulled drives: not run, {reason} | | | | | |"
        return
    for pull in pulled_drives.run_pulls(folder):
        what = f"{pull.file_system} drive pulled after {pull.action}"
        yield f"| {what} | 1 | {pulled_drives.PHOTOS} | {pull.lost_files} | | |"


PARTS = {
    "kills": _run_kills,
    "faults": _run_faults,
    "full": _run_full_disk,
    "cuts": _run_power_cuts,
    "sync": _run_sync,
    "unplug": _run_pulled_drives,
}


def _parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m torture")
    parser.add_argument("--kills", type=int, default=1000)
    parser.add_argument("--faults", type=int, default=200)
    parser.add_argument("--full", type=int, default=100)
    parser.add_argument("--sync", type=int, default=50, help="runs of some 50 steps each")
    parser.add_argument("--every", type=int, default=4, help="cut at each n-th call")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--only", nargs="+", choices=PARTS, default=list(PARTS))
    return parser.parse_args()


if __name__ == "__main__":
    main()
