"""Benchmark `fieldcam size` against the paper's method on this machine.

`make bench` runs everything; the paper's networks take minutes. Use `BENCH_ARGS="times --only
default"` for one part and one candidate, `BENCH_ARGS="memory --pairs 50"` for a shorter memory
test, or `BENCH_ARGS=--quick` for a smoke test of the benchmark.

Each candidate runs in its own process. `fieldcam size` is timed for every CPU class that this
machine can emulate, with the networks that fieldcam would choose for that class. Results are
printed as Markdown and saved to export/.cache/bench.json.
"""

import argparse
import json
import os
import subprocess
import sys
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from export.benchmarks.machine import CpuClass, describe_machine, find_cpu_classes
from export.benchmarks.tables import (
    CANDIDATES,
    PUBLISHED_ITERATIONS,
    SCALING_TESTS,
    format_machine,
    format_rows,
    format_times,
)
from fieldcam._util.cpu import FAST_INT8_CPU_CLASSES
from fieldcam.cli.arguments import Parser, parse_positive_count
from fieldcam.vision.model_registry import Precision

# Import nothing heavy here: a subprocess's peak memory starts at that of its parent.
CACHE = Path("export/.cache")
RENDERED = (CACHE / "tuning", CACHE / "bench")
TIMES = "times"
QUICK = {"repeats": 1, "iterations": 1, "pairs": 3, "scale": 0.25}
Json = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Benchmark:
    """The settings of a benchmark run."""

    repeats: int
    threads: int
    iterations: int
    pairs: int
    scale: float
    pair: Path | None

    @property
    def shortened(self) -> str:
        """The shortcuts that make this run's results unfit to publish, or an empty string."""
        cut = []
        if self.scale != 1:
            cut.append(f"images scaled by {self.scale:g}")
        if self.iterations != PUBLISHED_ITERATIONS:
            cut.append(f"{self.iterations} iterations instead of {PUBLISHED_ITERATIONS}")
        return ", ".join(cut)

    def time_candidates(self, names: list[str]) -> Iterator[tuple[str, Json]]:
        """Time the candidates, running `fieldcam size` once per CPU class."""
        pair = self.pair or ensure_rendered_pair()
        cpu_class, _ = find_cpu_classes()
        for name in names:
            for each in cpu_class if name == "default" else cpu_class[:1]:
                label = f"{name}@{each.name}" if name == "default" else name
                sys.stderr.write(f"bench: {label}\n")
                yield label, self._time_candidate(name, pair, each)

    def _time_candidate(self, name: str, pair: Path, cpu_class: CpuClass) -> Json:
        command = [
            "export.benchmarks.candidates",
            name,
            str(pair),
            "--iterations",
            str(self.iterations),
        ]
        command += ["--threads", str(self.threads), *self._build_common_args(cpu_class)]
        if name.endswith("-onnx"):
            command += ["--network", str(ensure_baseline_onnx(name))]
        found: Json = json.loads(self._run(command, cpu_class.environment))
        return found | {"load_after": os.getloadavg()[0]}

    def run_scaling_test(self, test: str) -> list[Json]:
        """Run one of the `SCALING_TESTS` in a subprocess and return its rows."""
        sys.stderr.write(f"bench: {test}\n")
        cpu_class = find_cpu_classes()[0][0]
        command = ["export.benchmarks.scaling", test, "--pairs", str(self.pairs)]
        printed = self._run([*command, *self._build_common_args(cpu_class)], {})
        return [json.loads(line) for line in printed.splitlines()]

    def _build_common_args(self, cpu_class: CpuClass) -> list[str]:
        fast = cpu_class.name in FAST_INT8_CPU_CLASSES
        precision = Precision.INT8 if fast else Precision.FLOAT32
        common = ["--repeats", str(self.repeats), "--scale", str(self.scale)]
        return [*common, "--precision", precision]

    def _run(self, command: list[str], environment: Mapping[str, str]) -> str:
        env = {**os.environ, "OMP_NUM_THREADS": str(self.threads), **environment}
        python = [sys.executable, "-W", "ignore", "-m"]
        done = subprocess.run(
            [*python, *command], env=env, stdout=subprocess.PIPE, text=True, check=True
        )
        return done.stdout


def ensure_baseline_onnx(name: str) -> Path:
    """Return the path of one of the paper's networks as ONNX, exporting it if needed."""
    path = CACHE / "bench" / f"{name}.onnx"
    if not path.exists():
        path.parent.mkdir(parents=True, exist_ok=True)
        part = path.with_suffix(".part")
        command = [
            sys.executable,
            "-W",
            "ignore",
            "-m",
            "export.benchmarks.baselines",
            name,
            str(part),
        ]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
        part.replace(path)
    return path


def ensure_rendered_pair() -> Path:
    """Return the folder of a rendered pair, rendering one if none exists."""
    for folder in RENDERED:
        if found := sorted(folder.glob("*/truth.json")):
            return found[0].parent
    command = [sys.executable, "-m", "export.data.render_orchard", "--out", str(RENDERED[-1])]
    subprocess.run([*command, "--seed", "6000001", "--blocks", "1", "--clusters", "1"], check=True)
    return next(RENDERED[-1].glob("*/truth.json")).parent


def _build_parser() -> Parser:
    parser = Parser(
        prog="python -m export benchmark",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument(
        "parts", nargs="*", metavar="PART", help=f"{', '.join([TIMES, *SCALING_TESTS])} (all)"
    )
    parser.add_argument(
        "--only",
        nargs="+",
        choices=CANDIDATES,
        default=list(CANDIDATES),
        metavar="CONTENDER",
        help=f"candidates to time: {', '.join(CANDIDATES)}",
    )
    parser.add_argument(
        "--pairs",
        type=parse_positive_count,
        default=500,
        help="maximum number of pairs in each part (default: %(default)s)",
    )
    parser.add_argument("--repeats", type=parse_positive_count, default=7)
    parser.add_argument("--threads", type=parse_positive_count, default=2)
    parser.add_argument(
        "--iterations",
        type=parse_positive_count,
        default=PUBLISHED_ITERATIONS,
        help="iterations of the published RAFT-Stereo (default: %(default)s)",
    )
    parser.add_argument("--scale", type=float, default=1.0, help="scale factor for the image size")
    parser.add_argument("--pair", type=Path, help="folder with left.png, right.png, calibration")
    parser.add_argument(
        "--quick", action="store_true", help="use a few small images and one iteration"
    )
    return parser


def main(argv: list[str] | None = None) -> int:
    """Run the benchmark, then print and save the results."""
    parser = _build_parser()
    options = parser.parse_args(argv)
    if unknown := [part for part in options.parts if part not in (TIMES, *SCALING_TESTS)]:
        parser.error(f"unknown part {unknown[0]}; choose from {', '.join([TIMES, *SCALING_TESTS])}")
    if options.quick:
        vars(options).update(QUICK)
    parts = options.parts or [TIMES, *SCALING_TESTS]
    names = ("repeats", "threads", "iterations", "pairs", "scale", "pair")
    bench = Benchmark(**{name: getattr(options, name) for name in names})
    result: Json = {
        "machine": describe_machine(),
        "threads": bench.threads,
        "shortened": bench.shortened,
    }
    if TIMES in parts:
        result[TIMES] = dict(bench.time_candidates(options.only))
        result["left out"] = find_cpu_classes()[1]
    result |= {part: bench.run_scaling_test(part) for part in SCALING_TESTS if part in parts}
    result["load_after"] = os.getloadavg()[0]
    CACHE.mkdir(parents=True, exist_ok=True)
    (CACHE / "bench.json").write_text(json.dumps(result, indent=1) + "\n")
    sys.stdout.write("\n".join(format_report(result)) + "\n")
    return 0


def format_report(result: Json) -> Iterator[str]:
    """Yield the lines of the Markdown report."""
    yield from format_machine(result)
    if TIMES in result:
        yield from ("", *format_times(result[TIMES]))
        for name, reason in result["left out"].items():
            yield f"Skipped {name}: {reason}."
    for part, title in SCALING_TESTS.items():
        if part in result:
            yield from ("", f"{title}:", "", *format_rows(result[part]))


if __name__ == "__main__":
    raise SystemExit(main())
