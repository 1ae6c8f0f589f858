"""Measure the sizing error of each supported camera geometry on the same rendered clusters."""

from dataclasses import replace

from export.common import format_markdown_table
from export.simulator import BlockPlan, get_calibration, render_capture
from export.simulator.cameras import CameraPreset
from export.simulator.scoring import score_capture, summarize_scores
from fieldcam.types import Expectation, ReasonCode, Status
from fieldcam.vision.pipeline import Pipeline

SEED = 7_200_001
"""Not used for training or tuning."""
DAY = 2
CLUSTERS = 12
HEADER = ("camera", "range", "sizes", "measured", "MAE", "bias", "RETAKE", "for distance")


def evaluate_camera(pipeline: Pipeline, preset: CameraPreset, clusters: int) -> list[object]:
    """Render and analyze one photo of each cluster, and return the camera's table row."""
    block = replace(BlockPlan.plan(SEED, clusters), camera=preset)
    scored = []
    for index, cluster in enumerate(block.clusters):
        capture = render_capture(block, index, DAY)
        result = pipeline.analyze(capture.pair, capture.calibration, Expectation(cluster.tag_id))
        scored.append(score_capture(result, capture.truth))
    figures = summarize_scores(scored)
    verdicts = [each.result.verdict for each in scored]
    codes = [reason.code for verdict in verdicts for reason in verdict.reasons]
    return [
        f"`{preset}`",
        get_calibration(block).working_range.label,
        figures["sizes"],
        f"{figures['sized_fraction_well_visible']:.0%}",
        f"{figures['mae_mm']:.2f} mm",
        f"{figures['bias_mm']:+.2f} mm",
        f"{sum(each.status is Status.RETAKE for each in verdicts)} of {clusters}",
        codes.count(ReasonCode.TOO_NEAR) + codes.count(ReasonCode.TOO_FAR),
    ]


def compare_cameras(pipeline: Pipeline) -> str:
    """Return a Markdown table with one row for each supported camera."""
    rows = [evaluate_camera(pipeline, preset, CLUSTERS) for preset in CameraPreset]
    return format_markdown_table(HEADER, *rows)
