"""Mutation tests of the forecast, the recommendation, sizing and the verdict (`make test-mutants`).

cosmic-ray supplies the mutations. Places in the code are sampled first, and then one mutation of
each, because otherwise most mutants would be absurd operators, such as `>>` for `+`. Each mutant
runs in a copy of the package against the tests that reach its line, with the fastest first.
"""

import argparse
import ast
import os
import shutil
import subprocess
import sys
from collections import Counter, defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from xml.etree import ElementTree

import pytest
from cosmic_ray.ast import ast_nodes, get_ast
from cosmic_ray.mutating import mutate_code
from cosmic_ray.plugins import get_operator, operator_names
from coverage import CoverageData

ROOT = Path(__file__).resolve().parents[2]
TOPICS = {
    "forecast": ("forecast", "rates", "reference", "intervals", "bootstrap", "crop"),
    "recommendation": ("recommendation",),
    "sizing": ("sizing",),
    "verdict": ("verdict",),
}
TESTS = "tests/growth", "tests/tracking", "tests/vision"
OUTPUT = ROOT / "build" / "mutants"
TIMEOUT_S = 150
"""A mutant whose tests take longer has an endless loop."""
GOAL = 0.85


@dataclass(frozen=True, slots=True)
class Mutant:
    """One occurrence of a mutation operator in a module."""

    topic: str
    path: Path
    line: int
    operator: str
    occurrence: int

    def apply(self) -> str:
        """Return the module's source, which is unchanged if there is no such occurrence."""
        source = (ROOT / self.path).read_text()
        return str(mutate_code(source, get_operator(self.operator)(), self.occurrence) or source)


def iter_places(topic: str, path: Path) -> Iterator[list[Mutant]]:
    """Yield the possible mutants of each place in a module that affects its behavior."""
    source = (ROOT / path).read_text()
    inert = [
        part
        for node in ast.walk(ast.parse(source))
        for part in (getattr(node, "annotation", None), getattr(node, "returns", None))
        if part is not None
    ]
    inert += [
        keyword
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.Call)
        for keyword in node.keywords
        if keyword.arg in ("frozen", "slots", "eq", "strict")  # These only guard against bugs.
    ]
    spans = [((n.lineno, n.col_offset), (n.end_lineno, n.end_col_offset)) for n in inert]
    nodes, places = list(ast_nodes(get_ast(source))), defaultdict(list)
    for name in sorted(operator_names()):
        if (operator := get_operator(name)).arguments():
            continue
        find = operator().mutation_positions
        for occurrence, (start, end) in enumerate(at for node in nodes for at in find(node)):
            if not any(first <= start < last for first, last in spans):
                places[start, end].append(Mutant(topic, path, start[0], name, occurrence))
    yield from places.values()


def trace_tests(paths: list[Path]) -> dict[Path, dict[int, list[str]]]:
    """Run the tests, and return those that reach each line. Line 0 has all of a module's."""
    OUTPUT.mkdir(parents=True, exist_ok=True)
    (config := OUTPUT / "config").write_text(f"[run]\ndata_file = {OUTPUT / 'data'}\n")
    modules = [f"--cov={folder}" for folder in {path.parent for path in paths}]
    options = "--cov-context=test", "--cov-report=", f"--cov-config={config}"
    command = [sys.executable, "-m", "pytest", "-q", "-nauto", f"--junitxml={OUTPUT / 'times.xml'}"]
    subprocess.run([*command, *modules, *options, *TESTS], cwd=ROOT, check=True)
    times_s = {
        case.attrib["name"]: float(case.attrib["time"])
        for case in ElementTree.parse(OUTPUT / "times.xml").iter("testcase")
    }
    (data := CoverageData(OUTPUT / "data")).read()
    found = {}
    for path in paths:
        lines = {
            line: {context.rpartition("|")[0] for context in contexts} - {""}
            for line, contexts in data.contexts_by_lineno(str(ROOT / path)).items()
        }
        lines[0] = set().union(*lines.values())
        found[path] = {
            line: sorted(tests, key=lambda test: times_s.get(test.rpartition("::")[2], 0.0))
            for line, tests in lines.items()
        }
    return found


def is_killed(mutant: Mutant, tests: list[str]) -> bool:
    """Return whether one of these tests fails or hangs with the mutant."""
    with TemporaryDirectory() as folder:
        shutil.copytree(ROOT / "fieldcam", Path(folder, "fieldcam"))
        Path(folder, "models_onnx").symlink_to(ROOT / "models_onnx")
        Path(folder, mutant.path).write_text(mutant.apply())
        (listed := Path(folder, "tests.txt")).write_text("\n".join(tests))
        command = [sys.executable, "-P", "-m", "pytest", "-x", "-pno:cacheprovider", f"@{listed}"]
        environment = os.environ | {"PYTHONPATH": folder}
        try:
            done = subprocess.run(
                command, cwd=ROOT, env=environment, capture_output=True, timeout=TIMEOUT_S
            )
        except subprocess.TimeoutExpired:
            return True
    if done.returncode == pytest.ExitCode.NO_TESTS_COLLECTED:
        raise RuntimeError(done.stdout.decode())
    return done.returncode != 0


def main() -> int:
    """Print the survivors and a table, and return 1 if less than `GOAL` were killed."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--count", type=int, default=300)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    topics = {
        path.relative_to(ROOT): topic
        for topic, modules in TOPICS.items()
        for package in ("growth", "tracking", "vision")
        for module in modules
        if (path := ROOT / "fieldcam" / package / f"{module}.py").exists()
    }
    places = [place for path, topic in topics.items() for place in iter_places(topic, path)]
    rng = Random(options.seed)
    mutants = [rng.choice(place) for place in rng.sample(places, options.count)]
    reaching = trace_tests(list(topics))
    # Without this check, a broken setup would seem to kill every mutant.
    for path, tests in reaching.items():
        if is_killed(Mutant("", path, 0, "core/AddNot", -1), tests[0][:20]):
            sys.exit(f"The tests of {path} fail without a mutation.")

    def try_to_kill(mutant: Mutant) -> bool:
        # No test is recorded for a constant or a default value, which the import evaluates.
        tests = reaching[mutant.path].get(mutant.line) or reaching[mutant.path][0]
        if not (is_dead := is_killed(mutant, tests)):
            line = mutant.apply().splitlines()[mutant.line - 1].strip()
            sys.stdout.write(f"{mutant.path}:{mutant.line}: {mutant.operator[5:]}: {line}\n")
            sys.stdout.flush()
        return is_dead

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        outcomes = list(pool.map(try_to_kill, mutants))
    tried = Counter(each.topic for each in mutants)
    killed = Counter(each.topic for each, is_dead in zip(mutants, outcomes, strict=True) if is_dead)
    sys.stdout.write(
        f"\n{len(places):,} places\n\n| code | mutants | killed |\n| --- | ---: | ---: |\n"
    )
    for topic in TOPICS:
        sys.stdout.write(f"| {topic} | {tried[topic]} | {killed[topic]} |\n")
    sys.stdout.write(f"| all | {len(mutants)} | {killed.total() / len(mutants):.1%} |\n")
    return int(killed.total() < GOAL * len(mutants))


if __name__ == "__main__":
    sys.exit(main())
