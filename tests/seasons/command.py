"""Simulate a range of seasons, and print the story of each one that breaks an invariant."""

import argparse
import re
import sys
import traceback
from collections.abc import Iterator, Sequence

from export.common import open_process_pool
from seasons.orchard import TrackerError
from seasons.simulation import SeasonResult, check_season

MIN_SEEDS_FOR_LIMITS = 40
"""In fewer seasons, the statistics are mostly chance."""
MIN_ADVICE_FRACTION = 1 / 8


def parse_seeds(text: str) -> range:
    """Parse one seed, or a range such as 0:300 without its end."""
    if match := re.fullmatch(r"(\d+)(?::(\d+))?", text):
        first = int(match[1])
        if seeds := range(first, int(match[2] or first + 1)):
            return seeds
    raise argparse.ArgumentTypeError(f"{text!r} names no seed. Give one, or a range such as 0:300.")


def run_seed(seed: int) -> tuple[SeasonResult | None, str]:
    """Return a season's result and "", or else None and its failure."""
    try:
        return check_season(seed), ""
    except AssertionError as error:
        return None, "\n".join([str(error), *error.__notes__])
    except Exception:
        return None, traceback.format_exc()


def judge_statistics(results: Sequence[SeasonResult]) -> Iterator[tuple[str, bool]]:
    """Yield a line for each statistic of some seasons, with whether it is within its limit."""
    advised = sum(result.has_advice for result in results)
    line = f"Seasons with advice: {advised} (limit: at least {MIN_ADVICE_FRACTION:.1%})."
    yield line, advised >= MIN_ADVICE_FRACTION * len(results)
    scans = sum(result.hard_scans for result in results)
    for error in TrackerError:
        count = sum(result.errors.get(error, 0) for result in results)
        line = f"Hard scans with {error.label}: {count} of {scans} (limit: {error.limit:.0%})."
        yield line, count <= error.limit * scans


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seeds", type=parse_seeds)
    parser.add_argument("--processes", type=int, help="default: one for each core")
    options = parser.parse_args()
    failed = []
    results = []
    with open_process_pool(options.processes) as pool:
        outcomes = pool.map(run_seed, options.seeds)
        for seed, (result, failure) in zip(options.seeds, outcomes, strict=True):
            if result is None:
                failed.append(seed)
            else:
                results.append(result)
            sys.stdout.write(f"Seed {seed} {f'FAILED: {failure}' if failure else 'passed.'}\n")
            sys.stdout.flush()
    sys.stdout.write(f"Seasons: {len(options.seeds)}. Failed: {failed or 'none'}.\n")
    has_failed = bool(failed)
    for line, is_within_limit in judge_statistics(results):
        if not is_within_limit and len(results) >= MIN_SEEDS_FOR_LIMITS:
            has_failed = True
            line = f"FAILED: {line}"
        sys.stdout.write(f"{line}\n")
    return 1 if has_failed else 0
