"""Compare this checkout's speed with a base commit's, and check the fixed limits (`make bench`).

It fails if a median is over 20% worse than the base's, or over its fixed limit. Run nothing else
meanwhile.
"""

import argparse
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from support.emulated_camera.plugged_bus import find_unsupported_reason

from benchmarks import camera_walk, demo_walk, farm_season, viewfinder
from benchmarks.camera_walk import Driver
from benchmarks.checkouts import Checkout, extract_commit, measure_by_turns
from benchmarks.figures import Outcome, compare_runs
from benchmarks.waits.table import measure_waits
from fieldcam.errors import InputError

PARTS = "pair", "walk", "season", "viewfinder", "memory", "waits"


def measure_part(
    part: str, base: Checkout, run_count: int, drivers: Sequence[Driver], folder: Path
) -> Iterable[Outcome]:
    """Measure the figures of one of the `PARTS`."""
    if part == "pair":
        against_sgbm = compare_runs([demo_walk.time_against_sgbm() for _ in range(run_count)])
        return [*measure_by_turns(demo_walk.time_pair, base, run_count), *against_sgbm]
    if part == "walk":
        return camera_walk.compare_with(base, run_count, drivers)
    if part == "season":
        return farm_season.compare_with(base, run_count)
    if part == "viewfinder":
        return compare_runs([viewfinder.measure_page() for _ in range(run_count)])
    if part == "waits":
        return measure_waits(base, folder)
    return compare_runs([demo_walk.measure_memory()])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("base", help="the commit to compare with")
    parser.add_argument("--runs", type=int, default=3, help="the runs behind each median")
    parser.add_argument("--only", nargs="+", choices=PARTS, default=PARTS)
    parser.add_argument("--cameras", nargs="+", type=Driver, choices=Driver, default=list(Driver))
    parser.add_argument("--keep", type=Path, help="a folder that keeps the farms for later runs")
    options = parser.parse_args()
    if options.runs < 1:
        parser.error("--runs must be at least 1")
    if "walk" in options.only and (reason := find_unsupported_reason()):
        parser.error(f"The walk's cameras cannot be emulated: {reason}")
    has_passed = True
    with TemporaryDirectory(prefix="bench-") as folder:
        try:
            base = extract_commit(options.base, Path(folder) / "base")
        except InputError as error:
            parser.exit(error.exit_code, f"{error}\n")
        kept = (options.keep or Path(folder) / "waits").resolve()
        for part in options.only:
            sys.stderr.write(f"Measuring the {part}.\n")
            for outcome in measure_part(part, base, options.runs, options.cameras, kept):
                sys.stdout.write(f"{outcome.format_line()}\n")
                sys.stdout.flush()
                has_passed &= outcome.has_passed
    sys.exit(0 if has_passed else 1)


if __name__ == "__main__":
    main()
