"""Markdown formatting of the benchmark results."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from export.benchmarks.machine import LABELS

Json = dict[str, Any]
CANDIDATES = {
    "default": "fieldcam size",
    "whole": "fieldcam size --whole-image",
    "paper-method": "fieldcam size --method paper",
    "sgbm-region": "fieldcam size --stereo sgbm",
    "networks": "its two networks alone, in sequence",
    "networks-beside": "its two networks alone, in parallel on one thread each",
    "sgbm-whole": "SGBM, whole image, 360 disparities",
    "mask-rcnn": "Mask R-CNN R50-FPN, torchvision",
    "mask-rcnn-onnx": "Mask R-CNN R50-FPN, onnxruntime, without mask pasting",
    "raft-realtime": "RAFT-Stereo, real-time configuration, whole image",
    "raft-realtime-onnx": "RAFT-Stereo, real-time configuration, whole image, onnxruntime",
    "raft-stereo": "RAFT-Stereo, published configuration, whole image",
}
PAPER = ("mask-rcnn", "raft-stereo")
PUBLISHED_ITERATIONS = 32
SUMMED = ("median_ms", "worst_ms", "cpu_ms", "peak_mib")
STAGES = ("tags", "segmentation", "stereo")
SCALING_TESTS = {
    "accuracy": "Accuracy on the validation orchard, mm",
    "image-size": "Time by image size",
    "fruitlets": "Time by number of fruitlets in the image",
    "memory": "Memory while analyzing crops of varying size",
}


def format_machine(result: Json) -> Iterator[str]:
    """Yield lines that describe the machine and its load."""
    about = result["machine"]
    yield f"{about['cpu']}, {about['cores']} cores, {result['threads']} threads; " + ", ".join(
        f"{label}: {'yes' if about[label] else 'no'}" for label in LABELS
    )
    yield (
        f"Load average {about['load_before']:.1f} before, {result['load_after']:.1f} after; "
        f"{about['at']}."
    )
    if result["shortened"]:
        yield f"SHORTENED run, for testing the benchmark only: {result['shortened']}."


def format_times(measured: Json) -> Iterator[str]:
    """Yield the timing table. Results for a CPU class are keyed CANDIDATE@CLASS."""
    yield (
        "| ms, warm | " + " | ".join(STAGES) + " | rest | median | worst | CPU | first | peak MiB |"
    )
    yield "| --- |" + " ---: |" * (len(STAGES) + 6)
    for name, timings in measured.items():
        candidate, _, cpu_class = name.partition("@")
        label = CANDIDATES[candidate] + (f" on {cpu_class}" if cpu_class else "")
        yield _format_row(label + timings.get("note", ""), timings)
    if all(name in measured for name in PAPER):
        both = _sum_timings([measured[n] for n in PAPER])
        yield _format_row("**the paper's two networks**", both)
        yield from ("", *_format_ratios(both, "the paper's two networks", measured))
    if "sgbm-whole" in measured:
        yield from (
            "",
            *_format_ratios(measured["sgbm-whole"], "SGBM on the whole image", measured),
        )
    yield ""
    yield (
        "first: reading the pair, verifying and opening the networks, and one run. Imports"
        " are never included. CPU: total of all threads. Peak memory: whole process."
        " Random weights take the same time as trained ones."
    )


def format_rows(rows: Sequence[Mapping[str, Any]]) -> Iterator[str]:
    """Yield a Markdown table with one column per key."""
    names = list(rows[0])
    yield f"| {' | '.join(names)} |"
    yield "| --- |" + " ---: |" * (len(names) - 1)
    for row in rows:
        yield f"| {' | '.join(_format_cell(row[name]) for name in names)} |"


def _format_cell(value: object) -> str:
    if not isinstance(value, float):
        return str(value)
    return f"{value:,.0f}" if abs(value) >= 10 else f"{value:.3g}"


def _format_ratios(baseline: Json, baseline_name: str, measured: Json) -> Iterator[str]:
    for name, timings in measured.items():
        candidate, _, cpu_class = name.partition("@")
        if candidate == "default":
            ratio = timings["median_ms"] / baseline["median_ms"]
            on = f" on {cpu_class}" if cpu_class else ""
            yield f"{CANDIDATES[candidate]}{on} takes {ratio:.2g} of the time of {baseline_name}."


def _format_row(label: str, timings: Json) -> str:
    stages = timings["stages_ms"]
    known = [stages.get(stage) for stage in STAGES]
    rest = timings["median_ms"] - sum(v for v in known if v is not None)
    values = [*known, rest, timings["median_ms"], timings["worst_ms"], timings["cpu_ms"]]
    values.append(timings.get("first_ms"))
    texts = ["" if value is None else f"{value:,.0f}" for value in values]
    return f"| {label} | " + " | ".join(texts) + f" | {timings['peak_mib']:,.0f} |"


def _sum_timings(parts: Sequence[Json]) -> Json:
    """Sum the time and memory of the networks, which the authors run as two processes."""
    stages = {stage: ms for part in parts for stage, ms in part["stages_ms"].items()}
    summed = {key: sum(part[key] for part in parts) for key in SUMMED}
    return {"stages_ms": stages, **summed}
