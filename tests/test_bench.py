"""`make bench` fails for a median that is over 20% worse than the base's, or over its limit."""

import math
import re
import shutil
from pathlib import Path

import pytest
from benchmarks import camera_walk
from benchmarks.camera_walk import APP_CPU, BUSY, LIST, Driver, Loop, compare_loops, measure_busy_s
from benchmarks.checkouts import CURRENT, ROOT, Checkout, extract_commit, measure_by_turns
from benchmarks.demo_walk import MEMORY, MEMORY_GROWTH, summarize_memory
from benchmarks.figures import Figure, Outcome, Run
from benchmarks.waits.commands import ON_A_FIELD_FOLDER, ON_A_FOLDER, ON_SAMPLES, UNTIMED
from benchmarks.waits.screens import REVIEW
from benchmarks.waits.table import find_worst_growth

from fieldcam.errors import InputError

VERDICT = Figure("verdict", goal=0.5)


@pytest.mark.parametrize(
    ("values", "has_passed"),
    [([1.19, 1.19, 9.0], True), ([0.1, 1.21, 1.21], False), ([math.nan], False)],
)
def test_medians_are_compared(values: list[float], has_passed: bool) -> None:
    assert Outcome(VERDICT, values, [0.2, 1.0, 9.0]).has_passed is has_passed


@pytest.mark.parametrize(("figure", "has_passed"), [(BUSY, False), (APP_CPU, True)])
def test_only_explanatory_figures_may_double(figure: Figure, has_passed: bool) -> None:
    loop, base_loop = (Loop({figure: time_s}, True, [0.05, 0.05]) for time_s in (2.0, 1.0))
    outcome, _ = compare_loops(Driver.RIG, [loop], [base_loop])
    assert outcome.has_passed is has_passed


def test_waiting_views_count_once_and_pauses_not_at_all() -> None:
    assert measure_busy_s(views_s=[0.0, 1.0, 5.0], results_s=[2.0, 3.0, 5.5]) == 3.5


@pytest.mark.parametrize("base_s", [-0.4, 0.0])
def test_list_at_the_end_of_the_loop_has_no_ratio(base_s: float) -> None:
    loop, base_loop = (Loop({LIST: time_s}, True, [0.05, 0.05]) for time_s in (0.01, base_s))
    outcome, _ = compare_loops(Driver.RIG, [loop], [base_loop])
    assert outcome.has_passed
    assert "ratio" not in outcome.format_line()


@pytest.mark.parametrize(
    ("rounds_s", "has_passed"), [([1.1], True), ([1.3, 1.0], True), ([1.5, 1.1, 1.3], False)]
)
def test_failed_walk_is_judged_with_further_rounds(rounds_s, has_passed, monkeypatch) -> None:
    def run_by_turns(walk, base, run_count):
        loops = [Loop({BUSY: s}, True, [0.05, 0.05], 200) for s in (unused_s.pop(0), 1.0)]
        return [[loops[:1], loops[:1]]], [[loops[1:]]]

    unused_s = list(rounds_s)
    monkeypatch.setattr(camera_walk, "run_by_turns", run_by_turns)
    outcome, *_ = camera_walk.compare_with(CURRENT, 1, [Driver.RIG])
    assert (outcome.values, outcome.has_passed) == (rounds_s, has_passed)


def test_fixed_limit_holds_whatever_the_base_does() -> None:
    growth = Figure("growth", "MB", limit=50)
    assert Outcome(growth, [50]).has_passed
    assert not Outcome(growth, [51]).has_passed
    assert not Outcome(growth, [51], [200]).has_passed


def test_goal_is_printed_beside_the_figure() -> None:
    assert Outcome(VERDICT, [0.4], [1.0]).format_line().endswith("ratio 0.40, goal 0.5 met")
    assert Outcome(VERDICT, [0.6], [1.0]).format_line().endswith("goal 0.5 missed")


def test_checkouts_take_turns(tmp_path: Path) -> None:
    base = Checkout(tmp_path)
    order = []

    def measure(checkout: Checkout) -> Run:
        order.append(checkout)
        return {VERDICT: len(order)}

    assert measure_by_turns(measure, base, 2) == [Outcome(VERDICT, [2, 4], [1, 3])]
    assert order == [base, CURRENT] * 2


@pytest.mark.integration
def test_base_runs_its_own_code_and_workloads(tmp_path: Path) -> None:
    (tmp_path / "fieldcam.py").write_text("LAYOUT = 'old'")
    (tmp_path / "tests/benchmarks").mkdir(parents=True)
    (tmp_path / "tests/benchmarks/__init__.py").touch()
    (tmp_path / "tests/benchmarks/workloads.py").write_text(
        "import fieldcam; print(fieldcam.LAYOUT)"
    )
    assert Checkout(tmp_path).run_workload("time_pair", tmp_path) == "old\n"


@pytest.mark.skipif(shutil.which("git") is None, reason="needs git")
def test_missing_base_gets_a_remedy(tmp_path: Path) -> None:
    with pytest.raises(InputError, match="git fetch --unshallow"):
        extract_commit("0123456789", tmp_path / "base")


@pytest.mark.parametrize("peak_index", [1, 9], ids=["early", "late"])
def test_brief_peak_does_not_change_the_growth_of_memory(peak_index: int) -> None:
    samples_mb = [[1000.0 + 10 * index] * 5 for index in range(10)]
    samples_mb[peak_index].append(1150.0)
    run = summarize_memory(samples_mb)
    assert run[MEMORY_GROWTH] == 80
    assert run[MEMORY] == (1150 if peak_index == 1 else 1040)


def test_every_command_is_timed_or_said_not_to_be() -> None:
    reference = (ROOT / "docs/reference/cli.md").read_text()
    names = re.findall(r"^fieldcam((?: [a-z][a-z-]*)+)", reference, re.MULTILINE)
    timed = *ON_A_FOLDER, *ON_A_FIELD_FOLDER, *ON_SAMPLES, REVIEW
    lines = [f" {line} " for line in (*timed, *UNTIMED)]
    assert len(names) > 40
    assert [name for name in names if not any(f"{name} " in line for line in lines)] == []


@pytest.mark.parametrize(("farm_s", "has_passed"), [(11.9, True), (12.1, False)])
def test_a_farm_may_take_twelve_times_a_block(farm_s: float, has_passed: bool) -> None:
    times_s = {"a": {"block": 1.0, "farm": farm_s}, "b": {"block": 2.0, "farm": 3.0}, "c": {}}
    assert find_worst_growth("time", times_s).has_passed is has_passed
