"""Acknowledged data survives killed writers, a full disk and a read-only disk."""

import os
import shutil
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from torture import faults, kills, power_cuts
from torture.inspection import Losses
from torture.small_disks import find_skip_reason, run_for_json, run_on_small_disk

pytestmark = pytest.mark.integration

ROUNDS = f"{sys.executable} -m torture.store_rounds"


@pytest.fixture
def small_disk(tmp_path: Path) -> Path:
    """A mount point for a small file system."""
    if reason := find_skip_reason(tmp_path):
        pytest.skip(reason)
    return tmp_path


def check_killed(folder: Path, rounds: int, note: Callable[[str], None]) -> None:
    result = run_for_json([*ROUNDS.split(), "kill", str(folder), str(rounds), "1"])
    note(
        f"store: {rounds} kills, {result['acknowledged']} captures and corrections saved,"
        f" {result['lost']} lost."
    )
    assert result["acknowledged"] > 0
    assert (result["lost"], result["broken"], result["gaps"]) == (0, 0, 0)


@pytest.fixture
def memory_folder(tmp_path: Path) -> Iterator[Path]:
    """A folder on a RAM disk if available, where more writes happen between kills."""
    memory = Path("/dev/shm")
    if not os.access(memory, os.W_OK):
        yield tmp_path
        return
    with TemporaryDirectory(dir=memory) as folder:
        yield Path(folder)


def test_a_killed_writer_loses_nothing(memory_folder: Path, note: Callable[[str], None]) -> None:
    check_killed(memory_folder, 12, note)


@pytest.mark.slow
def test_a_writer_killed_a_thousand_times_loses_nothing(
    tmp_path: Path, note: Callable[[str], None]
) -> None:
    check_killed(tmp_path, 1000, note)


def test_a_full_disk_loses_nothing(small_disk: Path) -> None:
    result = run_on_small_disk(small_disk, "2m", f"{ROUNDS} full {small_disk}")
    assert (result["captures"], result["rows"]) == ("StorageFullError", "StorageFullError")
    assert result["acknowledged"] > 0
    assert (result["lost"], result["broken"], result["gaps"]) == (0, 0, 0)


def test_disk_that_is_full_at_startup_is_readable(small_disk: Path) -> None:
    result = run_on_small_disk(small_disk, "2m", f"{ROUNDS} begin-full {small_disk}")
    assert result["opened"] and result["messages"]
    assert result["later"] == []


def test_read_only_disk_is_reported_and_readable(small_disk: Path) -> None:
    result = run_on_small_disk(
        small_disk,
        "4m",
        f"{ROUNDS} kill {small_disk} 0 1 > /dev/null",
        f"mount -o remount,ro {small_disk}",
        f"{ROUNDS} read-only {small_disk}",
    )
    assert "read-only" in result["hint"]
    assert result["devices"] == 1


def test_walk_survives_disk_filling_up(small_disk: Path) -> None:
    program = f"{sys.executable} -m torture.full_disk {small_disk} 2 1"
    result = run_on_small_disk(small_disk, "24m", program)
    assert result["reported"]["StorageFailed"] > 0
    assert result["did_not_go_on"] == 0
    assert Losses(**result["losses"]).none


def test_killed_app_loses_nothing_and_restores_terminal(
    memory_folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[2]))
    tally = kills.rounds(memory_folder, 4, seed=1)
    assert tally.kills.total() >= 4
    assert tally.terminals_broken == 0
    assert tally.losses.none


@pytest.mark.slow
def test_failing_analysis_loses_no_capture(
    memory_folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[2]))
    found = faults.run_faults(memory_folder, 20)
    assert (found.unanswered, found.gave_up) == (0, False)
    assert found.losses.none


@pytest.mark.skipif(shutil.which("strace") is None, reason="strace is not installed")
def test_a_power_cut_loses_nothing(memory_folder: Path) -> None:
    found = power_cuts.record_and_cut(memory_folder / "cuts", 1, every=60, seed=1)
    assert found.states > 10
    assert found.losses.captures > 0
    assert found.losses.none


@pytest.mark.slow
@pytest.mark.parametrize("flaw", ["rows", "images", "names"])
@pytest.mark.skipif(shutil.which("strace") is None, reason="strace is not installed")
def test_missing_fsync_is_detected(memory_folder: Path, flaw: str) -> None:
    found = power_cuts.record_and_cut(memory_folder / "cuts", 2, every=20, seed=1, flaw=flaw)
    assert not found.losses.none
