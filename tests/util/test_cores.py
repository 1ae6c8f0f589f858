"""The cores are divided among the workers without idle or oversubscribed ones."""

from pathlib import Path
from unittest.mock import Mock

import pytest

from fieldcam._util import cores, system
from fieldcam._util.cores import MAX_THREADS, THREADS_VARIABLE, Allocation
from fieldcam._util.system import measure_free_memory_bytes
from fieldcam.errors import InputError


def set_machine(monkeypatch: pytest.MonkeyPatch, count: int, free_gb: int = 64) -> None:
    monkeypatch.delenv(THREADS_VARIABLE, raising=False)
    monkeypatch.setattr(system, "count_cores", lambda: count)
    monkeypatch.setattr(system, "measure_free_memory_bytes", lambda: free_gb << 30)


@pytest.mark.parametrize("count", range(1, 33))
def test_division_uses_the_cores_and_no_more(monkeypatch: pytest.MonkeyPatch, count: int) -> None:
    for free_gb in 0, 4, 64:
        set_machine(monkeypatch, count, free_gb)
        for allocation in (*map(cores.allocate_import, (0, 1, 3, 70)), cores.allocate_batch()):
            idle = count - allocation.workers * allocation.threads
            assert 0 <= idle < count
            assert idle < allocation.workers or allocation.threads == MAX_THREADS
    assert cores.allocate_batch() == Allocation(count, 1)
    assert cores.count_walk_threads() == [1, *range(1, 17), *[16] * 15][count - 1]


@pytest.mark.parametrize(
    ("count", "free_gb", "videos", "workers"),
    [(1, 8, 70, 1), (2, 8, 70, 1), (8, 8, 70, 4), (8, 4, 70, 2), (8, 1, 70, 1), (8, 8, 3, 3)],
)
def test_import_fits_the_cores_the_memory_and_the_videos(
    monkeypatch: pytest.MonkeyPatch, count: int, free_gb: int, videos: int, workers: int
) -> None:
    set_machine(monkeypatch, count, free_gb)
    assert cores.allocate_import(videos).workers == workers


def test_requested_workers_share_the_cores(monkeypatch: pytest.MonkeyPatch) -> None:
    set_machine(monkeypatch, 8)
    assert cores.allocate_batch(2) == Allocation(2, 4)
    assert cores.allocate_batch(12) == Allocation(12, 1)


def test_variable_overrides_the_number_of_cores(monkeypatch: pytest.MonkeyPatch) -> None:
    set_machine(monkeypatch, 16)
    monkeypatch.setenv(THREADS_VARIABLE, "4")
    assert (cores.count_threads(), cores.count_walk_threads()) == (4, 3)
    assert cores.allocate_import(70) == Allocation(2, 2)
    assert cores.allocate_batch() == Allocation(4, 1)


@pytest.mark.parametrize("value", ["0", "-1", "2.5", "all", "²"])
def test_invalid_variable_is_refused(monkeypatch: pytest.MonkeyPatch, value: str) -> None:
    monkeypatch.setenv(THREADS_VARIABLE, value)
    with pytest.raises(InputError, match=THREADS_VARIABLE):
        cores.count_threads()


@pytest.mark.skipif(not system.IS_LINUX, reason="Only Linux has control groups.")
@pytest.mark.parametrize(
    ("own", "files", "core_count", "free_bytes"),
    [
        ("0::/", {"cpu.max": "max 100000", "memory.max": "max", "memory.current": "9"}, 32, 900),
        ("0::/", {"cpu.max": "250000 100000"}, 3, 900),
        ("0::/a/b", {"a/b/cpu.max": "6400000 100000", "a/cpu.max": "200000 100000"}, 2, 900),
        ("0::/a/b", {"a/memory.high": "400", "a/memory.current": "100"}, 32, 300),
        (
            "0::/",
            {"memory.max": "400", "memory.current": "390", "memory.stat": "inactive_file 200"},
            32,
            210,
        ),
        (
            "4:memory:/docker/x\n3:cpu,cpuacct:/docker/x",
            {
                "cpu/cpu.cfs_quota_us": "400000",
                "cpu/cpu.cfs_period_us": "100000",
                "memory/memory.limit_in_bytes": "400",
                "memory/memory.usage_in_bytes": "500",
            },
            4,
            0,
        ),
        (
            "0::/",
            {"memory.max": "400", "memory.current": "390", "memory.stat": "active_file 300"},
            32,
            310,
        ),
        ("0::/", {"memory.max": "400"}, 32, 400),
        ("0::/a", {"unified/a/cpu.max": "200000 100000"}, 2, 900),
        (
            "3:cpu,cpuacct:/",
            {"cpu,cpuacct/cpu.cfs_quota_us": "200000", "cpu,cpuacct/cpu.cfs_period_us": "100000"},
            2,
            900,
        ),
        ("3:cpu:/", {"cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "100000"}, 32, 900),
    ],
)
def test_control_groups_limit_the_cores_and_the_memory(
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    own: str,
    files: dict[str, str],
    core_count: int,
    free_bytes: int,
) -> None:
    monkeypatch.setattr("os.sched_getaffinity", lambda pid: range(32))
    monkeypatch.setattr("psutil.virtual_memory", lambda: Mock(available=900))
    monkeypatch.setattr(system, "CONTROL_GROUPS", tmp_path)
    monkeypatch.setattr(system, "OWN_CONTROL_GROUPS", tmp_path / "own")
    for name, content in (files | {"own": own}).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"{content}\n")
    assert (system.count_cores(), measure_free_memory_bytes()) == (core_count, free_bytes)
