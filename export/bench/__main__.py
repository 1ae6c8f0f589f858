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

from export.bench.machine import Played, machine, playable
from export.bench.tables import CONTENDERS, PUBLISHED_ITERATIONS, QUESTIONS, described, plain, times
from fieldcam._util.processes import FAST_INT8_CPU_CLASSES
from fieldcam.cli.arguments import Parser, parse_positive_count
from fieldcam.vision.model_registry import Precision

# Import nothing heavy here: a subprocess's peak memory starts at that of its parent.
CACHE = Path("export/.cache")
RENDERED = (CACHE / "tuning", CACHE / "bench")
TIMES = "times"
QUICK = {"repeats": 1, "iterations": 1, "pairs": 3, "scale": 0.25}
Json = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Bench:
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

    def times(self, names: list[str]) -> Iterator[tuple[str, Json]]:
        """Time the candidates, running `fieldcam size` once per CPU class."""
        pair = self.pair or rendered_pair()
        played, _ = playable()
        for name in names:
            for each in played if name == "default" else played[:1]:
                label = f"{name}@{each.name}" if name == "default" else name
                sys.stderr.write(f"bench: {label}\n")
                yield label, self._contender(name, pair, each)

    def _contender(self, name: str, pair: Path, played: Played) -> Json:
        command = ["export.bench.contenders", name, str(pair), "--iterations", str(self.iterations)]
        command += ["--threads", str(self.threads), *self._common(played)]
        if name.endswith("-onnx"):
            command += ["--network", str(stock_network(name))]
        found: Json = json.loads(self._run(command, played.environment))
        return found | {"load_after": os.getloadavg()[0]}

    def answers(self, question: str) -> list[Json]:
        """Run one of the `SCALING_TESTS` in a subprocess and return its rows."""
        sys.stderr.write(f"bench: {question}\n")
        played = playable()[0][0]
        command = ["export.bench.growth", question, "--pairs", str(self.pairs)]
        printed = self._run([*command, *self._common(played)], {})
        return [json.loads(line) for line in printed.splitlines()]

    def _common(self, played: Played) -> list[str]:
        fast = played.name in FAST_INT8_CPU_CLASSES
        precision = Precision.INT8 if fast else Precision.FLOAT32
        common = ["--repeats", str(self.repeats), "--scale", str(self.scale)]
        return [*common, "--precision", precision]

    def _run(self, command: list[str], environment: Mapping[str, str]) -> str:
        wanted = {**os.environ, "OMP_NUM_THREADS": str(self.threads), **environment}
        python = [sys.executable, "-W", "ignore", "-m"]
        done = subprocess.run(
            [*python, *command], env=wanted, stdout=subprocess.PIPE, text=True, check=True
        )
        return done.stdout


def stock_network(name: str) -> Path:
    """Return the path of one of the paper's networks as ONNX, exporting it if needed."""
    path = CACHE / "bench" / f"{name}.onnx"
    if not path.exists():
        path.parent.mkdir(parents=True, exist_ok=True)
        part = path.with_suffix(".part")
        command = [sys.executable, "-W", "ignore", "-m", "export.bench.stock", name, str(part)]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
        part.replace(path)
    return path


def rendered_pair() -> Path:
    """Return the folder of a rendered pair, rendering one if none exists."""
    for folder in RENDERED:
        if found := sorted(folder.glob("*/truth.json")):
            return found[0].parent
    command = [sys.executable, "-m", "export.render_orchard", "--out", str(RENDERED[-1])]
    subprocess.run([*command, "--seed", "6000001", "--blocks", "1", "--clusters", "1"], check=True)
    return next(RENDERED[-1].glob("*/truth.json")).parent


def _parser() -> Parser:
    parser = Parser(
        prog="python -m export benchmark",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("parts", nargs="*", metavar="PART",
                        help=f"{', '.join([TIMES, *QUESTIONS])} (all)")  # fmt: skip
    parser.add_argument("--only", nargs="+", choices=CONTENDERS, default=list(CONTENDERS),
                        metavar="CONTENDER",
                        help=f"candidates to time: {', '.join(CONTENDERS)}")  # fmt: skip
    parser.add_argument("--pairs", type=parse_positive_count, default=500,
                        help="maximum number of pairs in each part (default: %(default)s)")  # fmt: skip
    parser.add_argument("--repeats", type=parse_positive_count, default=7)
    parser.add_argument("--threads", type=parse_positive_count, default=2)
    parser.add_argument("--iterations", type=parse_positive_count, default=PUBLISHED_ITERATIONS,
                        help="iterations of the published RAFT-Stereo (default: %(default)s)")  # fmt: skip
    parser.add_argument("--scale", type=float, default=1.0, help="scale factor for the image size")
    parser.add_argument("--pair", type=Path, help="folder with left.png, right.png, calibration")
    parser.add_argument("--quick", action="store_true",
                        help="use a few small images and one iteration")  # fmt: skip
    return parser


def main(argv: list[str] | None = None) -> int:
    """Run the benchmark, then print and save the results."""
    parser = _parser()
    options = parser.parse_args(argv)
    if unknown := [part for part in options.parts if part not in (TIMES, *QUESTIONS)]:
        parser.error(f"unknown part {unknown[0]}; choose from {', '.join([TIMES, *QUESTIONS])}")
    if options.quick:
        vars(options).update(QUICK)
    parts = options.parts or [TIMES, *QUESTIONS]
    names = ("repeats", "threads", "iterations", "pairs", "scale", "pair")
    bench = Bench(**{name: getattr(options, name) for name in names})
    result: Json = {"machine": machine(), "threads": bench.threads, "shortened": bench.shortened}
    if TIMES in parts:
        result[TIMES] = dict(bench.times(options.only))
        result["left out"] = playable()[1]
    result |= {part: bench.answers(part) for part in QUESTIONS if part in parts}
    result["load_after"] = os.getloadavg()[0]
    CACHE.mkdir(parents=True, exist_ok=True)
    (CACHE / "bench.json").write_text(json.dumps(result, indent=1) + "\n")
    sys.stdout.write("\n".join(report(result)) + "\n")
    return 0


def report(result: Json) -> Iterator[str]:
    """Yield the lines of the Markdown report."""
    yield from described(result)
    if TIMES in result:
        yield from ("", *times(result[TIMES]))
        for name, why in result["left out"].items():
            yield f"Skipped {name}: {why}."
    for part, title in QUESTIONS.items():
        if part in result:
            yield from ("", f"{title}:", "", *plain(result[part]))


if __name__ == "__main__":
    raise SystemExit(main())
