"""Simulate a range of seasons, and print the story of each one that breaks an invariant."""

import argparse
import re
import sys
import traceback
from concurrent.futures import ProcessPoolExecutor

from seasons.simulation import check_season


def parse_seeds(text: str) -> range:
    """Parse one seed, or a range such as 0:300 without its end."""
    if match := re.fullmatch(r"(\d+)(?::(\d+))?", text):
        first = int(match[1])
        if seeds := range(first, int(match[2] or first + 1)):
            return seeds
    raise argparse.ArgumentTypeError(f"{text!r} names no seed. Give one, or a range such as 0:300.")


def run_seed(seed: int) -> tuple[bool, str]:
    """Return whether a season was compared with a flawless one, and its failure or ""."""
    try:
        return check_season(seed), ""
    except AssertionError as error:
        return False, "\n".join([str(error), *error.__notes__])
    except Exception:
        return False, traceback.format_exc()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seeds", type=parse_seeds)
    parser.add_argument("--processes", type=int, help="default: one for each core")
    options = parser.parse_args()
    failed = []
    compared = 0
    with ProcessPoolExecutor(options.processes) as pool:
        outcomes = pool.map(run_seed, options.seeds)
        for seed, (is_compared, failure) in zip(options.seeds, outcomes, strict=True):
            compared += is_compared
            if failure:
                failed.append(seed)
            sys.stdout.write(f"Seed {seed} {f'FAILED: {failure}' if failure else 'passed.'}\n")
            sys.stdout.flush()
    sys.stdout.write(
        f"Seasons: {len(options.seeds)}. Compared with a flawless one: {compared}."
        f" Failed: {failed or 'none'}.\n"
    )
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
