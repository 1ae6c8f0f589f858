"""Measure how often the verdict is correct on good pairs and on simulated faults."""

import json
import time
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import asdict, dataclass
from functools import lru_cache
from multiprocessing import get_context
from typing import Any

import cv2
import numpy as np

from export.data.render_orchard import DAYS, PAIRS, RenderJob, write_capture
from export.data.rendered import RenderedPair, read_truth
from export.simulator import BlockPlan, FaultKind, Faults, SimulatedCapture
from export.simulator.capture import (
    FRAMING,
    StereoViews,
    develop_capture,
    draw_shot,
    get_calibration,
    render_views,
)
from export.simulator.meshes import CARD_MM
from export.simulator.scene import build_scene
from fieldcam._util.command_line import Count, PositiveCount, Switch
from fieldcam.types import AnalysisResult, Expectation, ReasonCode, Status
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.pipeline import Pipeline

CACHE = PAIRS / "verdict"
SEED = 8_000_101
TAG_IN_VIEW_FILE = "tag_in_view.json"
SAME_CENTER_PX = 15.0
BAD_SIZE_MM = 0.5
"""The 95th-percentile error that good pairs must meet."""

EXTREMES_FIRST = (1, 5, 3, 2, 4)
"""Severities ordered so that an interrupted run still covers the whole range."""

EXPECTED_REASONS = {
    FaultKind.DARK: {ReasonCode.TOO_DARK},
    FaultKind.OVEREXPOSED: {ReasonCode.OVEREXPOSED},
    FaultKind.BLURRED: {ReasonCode.BLURRED},
    FaultKind.DEFOCUSED: {ReasonCode.BLURRED},
    FaultKind.TOO_NEAR: {ReasonCode.TOO_NEAR},
    FaultKind.TOO_FAR: {ReasonCode.TOO_FAR},
    FaultKind.CUT_BY_BORDER: {ReasonCode.CUT_BY_BORDER},
    FaultKind.SWAPPED_CAMERAS: {ReasonCode.SWAPPED_CAMERAS},
    FaultKind.MISPAIRED: {ReasonCode.MISPAIRED},
    FaultKind.DRIFTED: {ReasonCode.CALIBRATION_DRIFT},
    FaultKind.TAG_HIDDEN: {ReasonCode.NO_TAG},
}


@dataclass(frozen=True, slots=True)
class Outcome:
    """The actual and the expected verdict for one pair."""

    name: str
    fault: FaultKind
    severity: int
    status: Status
    reasons: tuple[ReasonCode, ...]
    right_reasons: tuple[ReasonCode, ...]
    worst_error_mm: float | None
    """The largest error among the reported sizes, or None if none was reported."""

    @property
    def is_retake(self) -> bool:
        """Whether the verdict was RETAKE."""
        return self.status is Status.RETAKE

    @property
    def is_correct(self) -> bool:
        """Whether the verdict was RETAKE for a correct reason."""
        return self.is_retake and bool(set(self.reasons) & set(self.right_reasons))


class FaultJob(RenderJob):
    """A render job that reuses one rendering for all faults that keep the framing."""

    def render(self) -> SimulatedCapture:
        """Render the capture and apply the fault."""
        if self.faults.kind in FRAMING:
            return super().render()
        return develop_capture(
            _render_clean(self.seed, self.clusters, self.index, self.day), self.faults
        )


@lru_cache(maxsize=1)
def _render_clean(seed: int, clusters: int, index: int, day: float) -> StereoViews:
    return render_views(BlockPlan.plan(seed, clusters), index, day, 0, Faults())


def generate_jobs(clusters: int, good: int) -> Iterator[RenderJob]:
    """Yield faulty jobs for `clusters` clusters and fault-free jobs for `good` clusters."""
    for number in range(max(clusters, good)):
        plain = FaultJob(SEED + number, 1, 0, DAYS[number % len(DAYS)])
        if number < good:
            yield plain
        if number < clusters:
            for severity in EXTREMES_FIRST:
                for fault in EXPECTED_REASONS:
                    yield FaultJob(plain.seed, 1, 0, plain.day, Faults(fault, severity))


def evaluate_job(order: RenderJob) -> Outcome:
    """Render a pair unless it is cached, and evaluate its verdict."""
    cv2.setNumThreads(1)
    folder = CACHE / order.name
    if not (folder / TAG_IN_VIEW_FILE).exists():
        write_capture(order, folder)
        (folder / TAG_IN_VIEW_FILE).write_text(json.dumps(is_tag_in_view(order)))
    framed = json.loads((folder / TAG_IN_VIEW_FILE).read_text())
    truth = read_truth(folder)
    pair = RenderedPair.load(folder)
    result = _load_pipeline().analyze(pair.images, pair.calibration, Expectation(truth["tag"]))
    return Outcome(
        order.name,
        order.faults.kind,
        order.faults.severity,
        result.verdict.status,
        tuple(r.code for r in result.verdict.reasons),
        tuple(sorted(get_expected_reasons(order.faults.kind, framed))),
        _worst_error_mm(result, truth["fruitlets"]),
    )


def get_expected_reasons(fault: FaultKind, framed: bool) -> set[ReasonCode]:
    """Return the acceptable reasons; a tag cut off by the border may count as missing."""
    right = set(EXPECTED_REASONS.get(fault, set()))
    if fault is FaultKind.CUT_BY_BORDER and not framed:
        right.add(ReasonCode.NO_TAG)
    return right


def is_tag_in_view(order: RenderJob) -> bool:
    """Return whether the whole tag card is visible in both images."""
    block = BlockPlan.plan(order.seed, order.clusters)
    plan = block.clusters[order.index]
    calibration = get_calibration(block)
    scene = build_scene(plan, order.day)
    shot = draw_shot(plan, scene, order.day, 0, calibration, order.faults)
    tag_mm = shot.pose.apply(scene.tag_center_mm)
    half_px = CARD_MM / 2 * calibration.px_per_mm(float(tag_mm[2]))
    column, row = (float(v) for v in calibration.project(tag_mm))
    left_gap = column - calibration.disparity_px(float(tag_mm[2]))
    right_gap = calibration.width_px - 1 - column
    return min(left_gap, right_gap, row, calibration.height_px - 1 - row) > half_px


@lru_cache(maxsize=1)
def _load_pipeline() -> Pipeline:
    return Pipeline.from_models(find_models())


def _worst_error_mm(result: AnalysisResult, truth: Sequence[dict[str, Any]]) -> float | None:
    errors = []
    for fruitlet in result.target:
        if fruitlet.diameter_mm is None:
            continue
        centers = ((f["center_px"], f["diameter_mm"]) for f in truth if f["visible_px"])
        near = ((float(np.hypot(*np.subtract(c, fruitlet.center_px))), d) for c, d in centers)
        distance_px, true_mm = min(near, default=(np.inf, np.nan))
        if distance_px < SAME_CENTER_PX:
            errors.append(abs(float(fruitlet.diameter_mm) - true_mm))
    return max(errors, default=None)


def summarize(outcomes: Iterable[Outcome]) -> list[dict[str, Any]]:
    """Return table rows per fault and severity, with per-fault totals and good pairs first."""
    groups: dict[tuple[str, str], list[Outcome]] = defaultdict(list)
    for outcome in outcomes:
        if outcome.fault is not FaultKind.NONE:
            groups[outcome.fault, str(outcome.severity)].append(outcome)
            groups[outcome.fault, "all"].append(outcome)
            groups["every fault", "all"].append(outcome)
        else:
            groups["good", "-"].append(outcome)
    order = ["good", "every fault", *EXPECTED_REASONS]
    keys = sorted(groups, key=lambda key: (order.index(key[0]), key[1]))
    return [_make_row(*key, groups[key]) for key in keys]


def _make_row(fault: str, severity: str, group: Sequence[Outcome]) -> dict[str, Any]:
    accepted = [o for o in group if o.status is Status.ACCEPT]
    harmful = [o for o in accepted if (o.worst_error_mm or 0.0) > BAD_SIZE_MM]
    return {
        "fault": fault,
        "severity": severity,
        "pairs": len(group),
        "retake": _fraction_true(o.is_retake for o in group),
        "retake_right_reason": _fraction_true(o.is_correct for o in group),
        "confirm": _fraction_true(o.status is Status.CONFIRM for o in group),
        "accept": _fraction_true(o.status is Status.ACCEPT for o in group),
        "accept_with_bad_size": len(harmful),
    }


def _fraction_true(values: Iterable[bool]) -> float:
    return round(float(np.mean(list(values))), 4)


def format_table(rows: Sequence[dict[str, Any]]) -> str:
    """Format the rows as a Markdown table."""
    lines = [
        "| fault | severity | pairs | RETAKE | RETAKE, correct reason | CONFIRM | ACCEPT |"
        " accepted with a size error > 0.5 mm |",
        "| --- | --- | ---: | ---: | ---: | ---: | ---: | ---: |",
    ]
    for row in rows:
        fractions = " | ".join(
            f"{row[key]:.0%}" for key in ("retake", "retake_right_reason", "confirm", "accept")
        )
        lines.append(
            f"| {row['fault']} | {row['severity']} | {row['pairs']} | {fractions} "
            f"| {row['accept_with_bad_size']} |"
        )
    return "\n".join(lines)


def run(jobs: Sequence[RenderJob], workers: int, minutes: float) -> list[Outcome]:
    """Evaluate as many jobs as fit within the time limit."""
    deadline = time.monotonic() + 60 * minutes
    done = []
    with get_context("spawn").Pool(workers) as pool:
        for outcome in pool.imap(evaluate_job, jobs):
            done.append(outcome)
            if time.monotonic() > deadline:
                pool.terminate()
                break
    return done


def evaluate_verdict(
    *,
    clusters: Count = 4,
    good: Count = 20,
    workers: PositiveCount = 2,
    minutes: float = 60.0,
    each: Switch = False,
) -> None:
    """Measure how often the verdict is correct on simulated faults.

    `python -m export evaluate-verdict [--clusters N] [--workers N] [--minutes M]` renders each
    cluster once without a fault and once for each fault and severity, caches the pairs, analyzes
    them with the expected tag and prints a Markdown table. Seeds from 8,000,000 up are reserved for
    evaluation; no threshold was tuned on them.

    Args:
        clusters: The number of clusters to render with faults.
        good: The number of clusters to render without faults.
        workers: The number of processes.
        minutes: The time limit.
        each: Also print a line for each pair.
    """
    jobs = list(generate_jobs(clusters, good))
    outcomes = run(jobs, workers, minutes)
    rows = summarize(outcomes)
    document = {"rows": rows, "pairs": [asdict(o) for o in outcomes]}
    (CACHE / "report.json").write_text(json.dumps(document, indent=1))
    if each:
        for o in outcomes:
            print(
                o.name, o.status, *o.reasons, "" if o.is_correct or not o.right_reasons else "WRONG"
            )
    print(format_table(rows))
