"""The cores are divided among the workers without idle or oversubscribed ones."""

import pytest

from fieldcam._util import cores, system
from fieldcam._util.cores import MAX_THREADS, THREADS_VARIABLE, Allocation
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
