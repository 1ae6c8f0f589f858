"""The accuracy of `fieldcam size` on rendered pairs, whose true sizes are known."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from export.data.rendered import Json, RenderedPair, read_truth
from export.evaluate.boxes import box_iou
from export.simulator.scoring import WELL_VISIBLE
from fieldcam.report.documents.result import result_document
from fieldcam.types import Expectation
from fieldcam.vision.pipeline import Pipeline

SAME_BOX_IOU = 0.3


@dataclass(frozen=True, slots=True)
class Metrics:
    """Summary metrics for a set of pairs, which are always reported together."""

    pairs: int
    sizes: int
    mae_mm: float
    bias_mm: float
    bias_fraction: float
    """The mean error divided by the mean true diameter."""
    p95_mm: float
    above_1_mm_fraction: float
    within_1_sd_fraction: float
    """Fraction within one stated standard deviation; 0.68 if these are well calibrated."""
    within_95_fraction: float
    """Fraction within 1.96 standard deviations."""
    sized_fraction_well_visible: float
    false_positive_fraction: float
    retake_fraction: float


@dataclass(frozen=True, slots=True)
class Outcome:
    """The report for one pair, together with its ground truth."""

    name: str
    truth: Json
    report: Json
    matches: tuple[int | None, ...]
    """For each detection in the target cluster, the index of the matching true fruitlet."""

    @classmethod
    def from_report(cls, folder: Path, report: Json) -> Outcome:
        """Match the output of `fieldcam size --json` to the ground truth in `folder`."""
        truth = read_truth(folder)
        return cls(folder.name, truth, report, _match_fruitlets(report, truth))

    @property
    def errors_mm(self) -> dict[int, float]:
        """The signed diameter errors, keyed by true fruitlet index."""
        return {
            k: f["diameter_mm"] - self.truth["fruitlets"][k]["diameter_mm"]
            for f, k in zip(self.target, self.matches, strict=True)
            if f["diameter_mm"] is not None and k is not None
        }

    @property
    def errors_in_sds(self) -> list[float]:
        """The absolute errors in units of the stated standard deviation, where there is one."""
        errors = self.errors_mm
        return [
            abs(errors[k]) / f["sd_mm"]
            for f, k in zip(self.target, self.matches, strict=True)
            if k in errors and f.get("sd_mm")
        ]

    @property
    def target(self) -> list[Json]:
        """The reported fruitlets in the target cluster."""
        return [f for f in self.report["fruitlets"] if f["in_target"]]

    @property
    def false_positives(self) -> int:
        """The number of target detections that match no fruitlet of the true cluster."""
        return sum(k is None or not self.truth["fruitlets"][k]["in_target"] for k in self.matches)


def analyze_pair(pipeline: Pipeline, folder: Path) -> Outcome:
    """Run the pipeline on the rendered pair in `folder`."""
    pair = RenderedPair.load(folder)
    expectation = Expectation(read_truth(folder)["tag"])
    result = pipeline.analyze(pair.images, pair.calibration, expectation)
    return Outcome.from_report(folder, result_document(result))


def compute_metrics(outcomes: Sequence[Outcome]) -> Metrics:
    """Compute the metrics over all reported sizes, regardless of fruitlet visibility."""
    errors = np.array([e for o in outcomes for e in o.errors_mm.values()])
    in_sds = np.array([e for o in outcomes for e in o.errors_in_sds] or [np.nan])
    well = [
        index in outcome.errors_mm
        for outcome in outcomes
        for index, fruitlet in enumerate(outcome.truth["fruitlets"])
        if fruitlet["in_target"] and fruitlet["visible_fraction"] >= WELL_VISIBLE
    ]
    true_total_mm = sum(
        o.truth["fruitlets"][k]["diameter_mm"] for o in outcomes for k in o.errors_mm
    )
    detections = sum(len(o.target) for o in outcomes)
    return Metrics(
        pairs=len(outcomes),
        sizes=len(errors),
        mae_mm=round(float(np.abs(errors).mean()), 4),
        bias_mm=round(float(errors.mean()), 4),
        bias_fraction=round(float(errors.sum()) / true_total_mm, 4),
        p95_mm=round(float(np.quantile(np.abs(errors), 0.95)), 4),
        above_1_mm_fraction=round(float((np.abs(errors) > 1).mean()), 4),
        within_1_sd_fraction=round(float((in_sds < 1).mean()), 4),
        within_95_fraction=round(float((in_sds < 1.96).mean()), 4),
        sized_fraction_well_visible=round(sum(well) / max(len(well), 1), 4),
        false_positive_fraction=round(
            sum(o.false_positives for o in outcomes) / max(detections, 1), 4
        ),
        retake_fraction=round(
            sum(o.report["verdict"]["status"] == "retake" for o in outcomes) / len(outcomes), 4
        ),
    )


def _match_fruitlets(report: Json, truth: Json) -> tuple[int | None, ...]:
    """Match detections to true fruitlets one to one, greedily by box IoU."""
    target = [f for f in report["fruitlets"] if f["in_target"]]
    overlaps = sorted(
        (
            (box_iou(f["box_px"], t["box_px"]), i, k)
            for i, f in enumerate(target)
            for k, t in enumerate(truth["fruitlets"])
            if t["visible_px"]
        ),
        reverse=True,
    )
    found: dict[int, int] = {}
    for iou, i, k in overlaps:
        if iou >= SAME_BOX_IOU and i not in found and k not in found.values():
            found[i] = k
    return tuple(found.get(i) for i in range(len(target)))
