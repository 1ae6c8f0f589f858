"""Running the benchmarks' workloads with the fieldcam of any commit."""

import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Mapping
from compileall import compile_dir
from dataclasses import dataclass
from pathlib import Path

from support.terminals import Terminal

from benchmarks.figures import Outcome, Run, compare_runs
from fieldcam.errors import InputError

ROOT = Path(__file__).parents[2]
TERMINAL_SIZE = 120, 36
PINS = "constraints.txt"
LIBRARIES = "libraries"
"""The subfolder with the libraries that a commit pins to other versions than this environment's."""


@dataclass(frozen=True, slots=True)
class Checkout:
    """A folder with a version of fieldcam, which runs with this environment's Python."""

    root: Path

    @property
    def environment(self) -> dict[str, str]:
        """The variables with which Python finds this fieldcam, its workloads and its libraries."""
        folders = self.root, self.root / "tests", self.root / LIBRARIES
        return os.environ | {"PYTHONPATH": os.pathsep.join(map(str, folders))}

    def start_in_terminal(
        self, *arguments: str | Path, variables: Mapping[str, str] = os.environ
    ) -> Terminal:
        """Start Python with some arguments and environment variables in a pseudo-terminal."""
        paths = self.environment["PYTHONPATH"], variables.get("PYTHONPATH")
        environment = {**variables, "PYTHONPATH": os.pathsep.join(filter(None, paths))}
        command = [sys.executable, "-P", *map(str, arguments)]
        return Terminal(lambda: os.execve(sys.executable, command, environment), TERMINAL_SIZE)

    def run_python(self, *arguments: str | Path) -> str:
        """Run Python with some arguments, and return what it prints."""
        command = [sys.executable, "-P", *map(str, arguments)]
        return subprocess.check_output(command, env=self.environment, text=True)

    def run_workload(self, name: str, *paths: Path) -> str:
        """Run a function of `workloads.py`, and return what it prints."""
        return self.run_python("-m", "benchmarks.workloads", name, *paths)


CURRENT = Checkout(ROOT)


def extract_commit(commit: str, folder: Path) -> Checkout:
    """Write a commit's app and drivers to a new folder, or raise InputError if it is missing."""
    if shutil.which("git") is None:
        raise InputError("The base commit cannot be read without git.", "Install git.")
    folders = "fieldcam", "models_onnx", "tests/benchmarks", "tests/support"
    command = "git", "archive", commit, *folders, PINS
    archive = subprocess.run(command, cwd=ROOT, capture_output=True)
    if archive.returncode:
        raise InputError(
            f"This clone lacks the base commit {commit}.",
            "Get it with `git fetch --unshallow` in a shallow clone, or else with `git fetch`."
            " To compare with another commit, run `make bench BASE=COMMIT`.",
        )
    folder.mkdir()
    subprocess.run(["tar", "-x"], input=archive.stdout, cwd=folder, check=True)
    _install_own_libraries(folder)
    return Checkout(folder)


def _install_own_libraries(root: Path) -> None:
    """Install a commit's other pins, because its code may not run with today's libraries."""
    pins = {*(root / PINS).read_text().split()} - {*(ROOT / PINS).read_text().split()}
    if pins:
        pip = sys.executable, "-m", "pip", "install", "--quiet", "--no-deps"
        subprocess.run([*pip, "--target", root / LIBRARIES, *sorted(pins)], check=True)


def run_by_turns[Result](
    measure: Callable[[Checkout], Result], base: Checkout, run_count: int
) -> tuple[list[Result], list[Result]]:
    """Return this checkout's results and the base's, which alternate because speed drifts."""
    runs: dict[Checkout, list[Result]] = {base: [], CURRENT: []}
    for checkout in runs:  # An installed package has its bytecode.
        compile_dir(checkout.root / "fieldcam", quiet=1)
    for _ in range(run_count):
        for checkout, results in runs.items():
            results.append(measure(checkout))
    return runs[CURRENT], runs[base]


def measure_by_turns(
    measure: Callable[[Checkout], Run], base: Checkout, run_count: int
) -> list[Outcome]:
    """Compare the figures of this checkout's runs with those of the base's."""
    return compare_runs(*run_by_turns(measure, base, run_count))
