"""Ablation study of the sizing corrections, from the paper's method to the default."""

import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice
from pathlib import Path

import numpy as np

from export.data.render_orchard import VALIDATION, iter_pair_folders
from export.data.rendered import RenderedPair, read_truth
from export.evaluate.sizes import Outcome, compute_metrics
from fieldcam._util.command_line import Count, Switch
from fieldcam.report.documents.result import result_document
from fieldcam.types import Expectation, Matcher, Method, Settings
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.outline import Observation
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.sizing import (
    Corrections,
    SizedOutline,
    SizingParameters,
    size_by_paper,
    size_fruitlet,
)
from fieldcam.vision.stages import Stages

Sizing = Callable[[Observation], SizedOutline]
Rows = dict[str, list[Outcome]]

NO_CORRECTIONS = Corrections(False, False, False, False, False)
LABELS = {
    "subpixel": "subpixel edges",
    "own_edge": "occluded edges excluded",
    "robust": "robust fit with priors",
    "center_depth": "center depth",
    "perspective": "perspective",
}
"""Table labels of the corrections, in the order in which they are enabled."""
DEFAULT = "all corrections (default)"
PIPELINE_VARIANTS = {
    "`--stereo sgbm`": Settings(stereo=Matcher.SGBM),
    "`--method paper`": Settings(method=Method.PAPER),
    "`--method paper --stereo sgbm`": Settings(Method.PAPER, Matcher.SGBM),
}


@dataclass(frozen=True, slots=True)
class ObservedStages(Stages):
    """Stages that keep the sizing observations of the most recent pair."""

    observed: list[Observation] = field(default_factory=list)

    def compute_sizes(self, observed: Sequence[Observation], method: Method) -> list[SizedOutline]:
        """Record the observations, then size them as usual."""
        self.observed[:] = observed
        return Stages.compute_sizes(self, observed, method)


def observe(pipeline: Pipeline) -> list[Observation]:
    """Return a list that always holds the sizing observations of a pipeline's last pair."""
    own = pipeline.stages
    pipeline.stages = stages = ObservedStages(
        own.segmenter, own.matchers, own.parameters, own.read_tags
    )
    return stages.observed


def build_sizing_variants(parameters: SizingParameters) -> dict[str, Sizing]:
    """Return the sizing variants to compare, keyed by table label."""

    def make_sizer(corrections: Corrections) -> Sizing:
        return lambda observed: size_fruitlet(observed, parameters, corrections)

    variants: dict[str, Sizing] = {"the paper's formula": size_by_paper}
    corrections = NO_CORRECTIONS
    variants["rejecting occluded or rough outlines"] = make_sizer(corrections)
    for name, label in LABELS.items():
        corrections = replace(corrections, **{name: True})
        variants[f"+ {label}"] = make_sizer(corrections)
    variants[DEFAULT] = variants.pop(f"+ {LABELS['perspective']}")
    for name, label in LABELS.items():
        variants[f"default without: {label}"] = make_sizer(replace(Corrections(), **{name: False}))
    return variants


def measure(folders: Sequence[Path], settings: Mapping[str, Settings]) -> Rows:
    """Return the outcomes of all pairs for each sizing variant and pipeline setting."""
    pipeline = Pipeline.from_models(find_models())
    observed = observe(pipeline)
    sizings = build_sizing_variants(pipeline.stages.parameters.sizing)
    rows: Rows = {label: [] for label in (*sizings, *settings)}
    for number, folder in enumerate(folders, 1):
        sys.stderr.write(f"ablation: {number} of {len(folders)}\n")
        outcome = analyze_pair(pipeline, folder, Settings())
        for label, sizing in sizings.items():
            rows[label].append(replace_sizes(outcome, map(sizing, observed)))
        if rows[DEFAULT][-1].errors_mm.keys() != outcome.errors_mm.keys():
            raise SystemExit(
                f"{folder}: the table's default variant does not match the pipeline's result"
            )
        for label, other in settings.items():
            rows[label].append(analyze_pair(pipeline, folder, other))
    return rows


def analyze_pair(pipeline: Pipeline, folder: Path, settings: Settings) -> Outcome:
    """Run the pipeline on the rendered pair in `folder`."""
    pair = RenderedPair.load(folder)
    expectation = Expectation(read_truth(folder)["tag"])
    result = pipeline.analyze(pair.images, pair.calibration, expectation, settings)
    return Outcome.from_report(folder, result_document(result))


def replace_sizes(outcome: Outcome, sizes: Iterable[SizedOutline]) -> Outcome:
    """Return a copy of the outcome with the fruitlet diameters replaced."""
    fruitlets = [
        reported | {"diameter_mm": size.diameter_mm}
        for reported, size in zip(outcome.report["fruitlets"], sizes, strict=True)
    ]
    return replace(outcome, report=outcome.report | {"fruitlets": fruitlets})


def format_table(rows: Rows) -> Iterator[str]:
    """Yield the lines of the Markdown table, with errors in millimeters."""
    common = set.intersection(*(set(_collect_errors(outcomes)) for outcomes in rows.values()))
    yield (
        f"| variant | sizes | MAE | bias | 95th percentile | MAE on the {len(common)} sized"
        " by all variants | sized, >= 60% visible | sized, all |"
    )
    yield "| --- |" + " ---: |" * 7
    for label, outcomes in rows.items():
        f = compute_metrics(outcomes)
        shared = [abs(e) for key, e in _collect_errors(outcomes).items() if key in common]
        yield (
            f"| {label} | {f.sizes} | {f.mae_mm:.3f} | {f.bias_mm:+.3f} | {f.p95_mm:.2f} "
            f"| {np.mean(shared):.3f} | {f.sized_fraction_well_visible:.1%} "
            f"| {f.sized_fraction:.1%} |"
        )


def _collect_errors(outcomes: Sequence[Outcome]) -> dict[tuple[str, int], float]:
    return {(o.name, k): error for o in outcomes for k, error in o.errors_mm.items()}


def evaluate_ablation(
    *, folder: Path = VALIDATION, pairs: Count | None = None, networks_once: Switch = False
) -> None:
    """Measure the effect of each sizing correction.

    `python -m export evaluate-ablation [--folder DIR] [--pairs N] [--networks-once]` runs the
    bundled networks on rendered pairs, sizes the same masks and disparities with every variant, and
    prints a Markdown table. The last rows use other pipeline settings and run the networks again;
    `--networks-once` omits them.

    Args:
        folder: The folder of rendered pairs.
        pairs: Use only the first N pairs.
        networks_once: Omit the rows that run the networks again.
    """
    folders = list(islice(iter_pair_folders(folder), pairs))
    rows = measure(folders, {} if networks_once else PIPELINE_VARIANTS)
    sys.stdout.write(f"{len(folders)} rendered pairs in {folder}; errors in mm.\n\n")
    sys.stdout.write("\n".join(format_table(rows)) + "\n")
