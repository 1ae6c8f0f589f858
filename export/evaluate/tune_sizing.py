"""Sweep the sizing thresholds on the tuning pairs.

`python -m export tune-sizing [--folder DIR]` renders any missing pairs of the tuning orchard, runs
the bundled networks once on each pair, and prints the metrics while varying one setting at a time.
`edge_bias_px` is set in the model manifest and the others in `SizingParameters`.
"""

import argparse
import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from export.data.render_orchard import TUNING, iter_pair_folders
from export.evaluate.ablation import ObservedPipeline, analyze_pair, replace_sizes
from export.evaluate.sizes import Outcome, compute_metrics
from fieldcam.types import Settings
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.outline import Observation
from fieldcam.vision.sizing import SizingParameters, size_fruitlet

GRID: Mapping[str, Sequence[float]] = {
    "edge_bias_px": (-0.2, -0.1, 0.0, 0.1, 0.2, 0.3),
    "min_score": (0.7, 0.8, 0.9, 0.95),
    "max_sd_mm": (0.2, 0.25, 0.3, 0.35, 0.45),
    "max_sd_share": (0.025, 0.035, 0.05),
    "min_coverage": (0.2, 0.3, 0.4, 0.5),
    "min_visible_fraction": (0.2, 0.35, 0.5, 0.6),
    "max_residual_px": (0.6, 0.8, 1.0, 1.3),
    "max_residual_share": (0.02, 0.03, 0.04),
    "max_depth_spread_mm": (3.0, 4.0, 6.0, 9.0),
}


ObservedPair = tuple[Outcome, Sequence[Observation]]
"""The outcome of a pair and the observations that its sizes were computed from."""


def observe_pairs(pipeline: ObservedPipeline, folders: Sequence[Path]) -> Iterator[ObservedPair]:
    """Run the pipeline on each pair and yield its outcome and observations."""
    for number, folder in enumerate(folders, 1):
        sys.stderr.write(f"tuning: {number} of {len(folders)}\n")
        yield analyze_pair(pipeline, folder, Settings()), pipeline.observed


def format_table(pairs: Sequence[ObservedPair], defaults: SizingParameters) -> Iterator[str]:
    """Yield the lines of the Markdown table, starting with the current defaults."""
    yield "| setting | sizes | MAE | bias | 95th percentile | sized, >= 60% visible |"
    yield "| --- |" + " ---: |" * 5
    yield _format_row("defaults", pairs, defaults)
    for name, values in GRID.items():
        for value in values:
            if value != getattr(defaults, name):
                changed: dict[str, Any] = {name: value}
                yield _format_row(f"{name} {value:g}", pairs, replace(defaults, **changed))


def _format_row(label: str, pairs: Sequence[ObservedPair], parameters: SizingParameters) -> str:
    sized = [
        replace_sizes(outcome, (size_fruitlet(each, parameters) for each in observed))
        for outcome, observed in pairs
    ]
    f = compute_metrics(sized)
    return (
        f"| {label} | {f.sizes} | {f.mae_mm:.3f} | {f.bias_mm:+.3f} | {f.p95_mm:.2f} "
        f"| {f.sized_fraction_well_visible:.1%} |"
    )


def main() -> None:
    """Run the sweep and print its table."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--folder", type=Path, default=TUNING)
    arguments = parser.parse_args()
    pipeline = ObservedPipeline.from_models(find_models())
    pairs = list(observe_pairs(pipeline, list(iter_pair_folders(arguments.folder))))
    sys.stdout.write("\n".join(format_table(pairs, pipeline.parameters.sizing)) + "\n")


if __name__ == "__main__":
    main()
