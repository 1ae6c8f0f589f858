"""Caliper tables of simulated thinning trials, whose trees and replicates differ."""

import csv
from collections.abc import Mapping, Sequence
from pathlib import Path
from random import Random

DAYS = ("2026-05-14", "2026-05-18", "2026-05-22")
SETS = {"Control": 0.50, "6-BA": 0.36, "NAA": 0.22}
HEADER = ("treatment", "rep", "bloom", "cluster", "fruit", "date", "diameter_mm")
REPLICATE_SD, TREE_SD = 0.06, 0.05


def simulate_rows(
    seed: int,
    sets: Mapping[str, float] = SETS,
    replicates: int = 5,
    clusters: int = 8,
    days: Sequence[str] = DAYS,
) -> list[dict[str, object]]:
    """Return a row for each size. `sets` has each treatment's true mean fraction that sets."""
    rng = Random(seed)
    effects = [rng.gauss(0, REPLICATE_SD) for _ in range(replicates)]
    rows = []
    for treatment, mean in sets.items():
        for replicate, effect in enumerate(effects, 1):
            fraction = mean + effect + rng.gauss(0, TREE_SD)
            tree = treatment, replicate, rng.randint(55, 90)
            for cluster in range(1, clusters + 1):
                for fruit in range(1, rng.choice([4, 5, 5, 6]) + 1):
                    sizes = _grow(rng, rng.random() < fraction, len(days))
                    for day, size in zip(days, sizes, strict=True):
                        cells = *tree, cluster, fruit, day, size
                        rows.append(dict(zip(HEADER, cells, strict=True)))
    return rows


def _grow(rng: Random, will_set: bool, visits: int) -> list[object]:
    start_mm = rng.gauss(7, 0.6)
    step_mm = 4 * (rng.gauss(0.8, 0.09) if will_set else max(rng.gauss(0.15, 0.08), 0))
    sizes = [round(start_mm + step_mm * k + rng.gauss(0, 0.1), 1) for k in range(visits)]
    return [*sizes[:-1], "fallen"] if not will_set and rng.random() < 0.4 else sizes


def write_rows(path: Path, rows: Sequence[Mapping[str, object]]) -> Path:
    with path.open("w", newline="", encoding="utf-8") as file:
        writer = csv.DictWriter(file, list(rows[0]))
        writer.writeheader()
        writer.writerows(rows)
    return path
