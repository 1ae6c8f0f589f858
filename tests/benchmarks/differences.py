"""How often the 90% interval of a difference between treatments holds the true difference.

    PYTHONPATH=tests python -m benchmarks.differences [FIRST_SEED] [TRIALS]

Each trial has a control and one treatment, on five trees of 15 clusters each. Their sizes go
through the growth model. The truth is the difference of the sets that the trees are drawn around.
"""

import sys
from datetime import date
from random import Random
from statistics import fmean

from support.thinning_trials import DAYS, simulate_rows

from fieldcam.formats.spreadsheets.record import assemble_record
from fieldcam.growth.differences import compute_difference
from fieldcam.growth.forecast import compute_forecast
from fieldcam.growth.trees import compute_tree_forecasts
from fieldcam.types import Presence, Sighting


def forecast_trees(rows, is_paired: bool) -> list[tuple[str, float]]:
    """Return the replicate and the predicted set of each tree of one treatment."""
    sightings = {}
    tree_of = {}
    for row in rows:
        tag_id = 100 * row["rep"] + row["cluster"]
        tree_of[tag_id] = str(row["rep"])
        size = row["diameter_mm"]
        seen = Sighting(Presence.FALLEN) if size == "fallen" else Sighting(Presence.SIZED, size)
        sightings.setdefault((tag_id, str(row["fruit"])), {})[date.fromisoformat(row["date"])] = (
            seen
        )
    record = assemble_record("trial", sightings)
    record.tree_of.update(tree_of)
    trees = compute_tree_forecasts(compute_forecast(record), {})
    return [(tree.label if is_paired else "", tree.set_pct) for tree in trees]


def run_trial(seed: int, is_paired: bool) -> tuple[bool, float]:
    """Return whether a trial's interval holds the truth, and the error of its estimate."""
    rng = Random(f"design {seed}")
    control = rng.uniform(0.35, 0.6)
    sets = {"treated": control - rng.uniform(0, 0.2), "control": control}
    if is_paired:
        rows = simulate_rows(seed, sets, clusters=15, days=DAYS[:2])
    else:  # Without replicates, each tree has a site of its own.
        rows = []
        for name, fraction in sets.items():
            rows += simulate_rows(rng.getrandbits(64), {name: fraction}, clusters=15, days=DAYS[:2])
    groups = ([row for row in rows if row["treatment"] == name] for name in sets)
    difference = compute_difference(*(forecast_trees(group, is_paired) for group in groups))
    truth_pct = 100 * (sets["treated"] - control)
    low, high = difference.interval90_pct
    return low <= truth_pct <= high, difference.set_pct - truth_pct


def main(first_seed: int = 500_000, trials: int = 1000) -> None:
    for name, is_paired in ("paired", True), ("unpaired", False):
        results = [run_trial(seed, is_paired) for seed in range(first_seed, first_seed + trials)]
        held, errors_pct = zip(*results, strict=True)
        sys.stdout.write(
            f"{name}: {fmean(held):.1%} of {trials} hold the truth; bias {fmean(errors_pct):+.2f}\n"
        )


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
