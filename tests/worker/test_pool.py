"""Local and distributed worker pools: a capture that crashes a worker affects no others."""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from datetime import UTC, date, datetime
from pathlib import Path

import numpy as np
import psutil
import pytest
from distributed import LocalCluster
from support.factories.results import CAMERA
from support.fake_pipeline import FakePipeline
from support.recorded_pairs import write_calibration
from support.walks.stored import START

from fieldcam._util.subprocesses import PYTHON
from fieldcam.errors import (
    AnalysisError,
    AnalysisTimeoutError,
    ImageReadError,
    RemoteError,
    RemoteUnreachableError,
    StorageError,
)
from fieldcam.storage.journal.events import BlockCreated, SettingChanged
from fieldcam.storage.store.store import open_store
from fieldcam.types import (
    DataKind,
    Expectation,
    Exposure,
    PixelFormat,
    RawPair,
    SavedCapture,
    Setting,
    StereoPair,
)
from fieldcam.types.serialization import EncodedResult, dump_json, parse_result
from fieldcam.types.state import WorkerConfig
from fieldcam.vision import self_test
from fieldcam.worker import batch
from fieldcam.worker import batch as pools
from fieldcam.worker.analyzer import VisionBackend
from fieldcam.worker.batch import (
    TIMEOUT_EXIT_STATUS,
    PackedCapture,
    Pool,
    WorkerBundle,
    analyze_remotely,
    dask_pool,
    local_pool,
)

CARD_MM = 30.0
EXPECTED = Expectation(17, 4)
SCRIPTED = (*PYTHON, "-m", "support.scripted_worker", "Scripted")


@pytest.fixture(autouse=True)
def let_workers_import_scripts(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[1]), prepend=os.pathsep)


@contextmanager
def loopback() -> Iterator[str]:
    """Yield the address of a scheduler with one worker, both running in this process."""
    with LocalCluster(
        n_workers=1,
        threads_per_worker=1,
        processes=False,
        host="127.0.0.1",
        protocol="tcp",
        dashboard_address=":0",
    ) as running:
        yield running.scheduler_address


def scripted(key: str) -> SavedCapture:
    return SavedCapture(key, Path("left"), Path("right"), Exposure(PixelFormat.RGB8, START))


def find_worker(pool: Pool, folder: Path) -> psutil.Process:
    """Return the process that analyzes the next capture, which writes its ID to a FIFO."""
    fifo = folder / "pid"
    os.mkfifo(fifo)
    future = pool.submit(replace(scripted("nothing"), left=fifo), EXPECTED)
    worker = psutil.Process(int(fifo.read_text()))
    pool.outcome(future)
    fifo.unlink()
    return worker


def stored(folder: Path, pair: StereoPair, own_calibration: bool) -> SavedCapture:
    """Store a capture in a block that has a custom tag size."""
    taken_at = datetime(2026, 5, 21, tzinfo=UTC)
    raw = RawPair(pair.left, pair.right, PixelFormat.RGB8, taken_at, 0, 0, "L", "R", 1)
    with open_store(folder / "data", DataKind.FIELD) as store:
        block = store.ensure_block(BlockCreated("North"))
        store.append(SettingChanged(block, Setting.TAG_SIZE_MM, CARD_MM))
        calibration = None
        if own_calibration:
            file = write_calibration(folder / "calibration.yml")
            calibration = store.save_calibration(file.read_bytes())
        visit = store.ensure_visit(block, date(2026, 5, 21))
        return store.save(raw, visit=visit, calibration=calibration)


@pytest.mark.integration
def test_crashing_capture_affects_no_others(tmp_path: Path) -> None:
    actions = ("nothing 1", "segfault", "refuse", "stumble", "nothing 2")
    with local_pool(WorkerConfig(None), 2, tmp_path / "logs/pool.log", SCRIPTED) as pool:
        promised = {action: pool.submit(scripted(action), EXPECTED) for action in actions}
        for action in ("nothing 1", "nothing 2"):
            assert pool.outcome(promised[action]).decoded.expectation.fruitlets == 4
        with pytest.raises(AnalysisError, match="segmentation fault"):
            pool.outcome(promised["segfault"])
        with pytest.raises(ImageReadError, match="The left image is empty"):
            pool.outcome(promised["refuse"])
        with pytest.raises(AnalysisError, match="ZeroDivisionError"):
            pool.outcome(promised["stumble"])


@pytest.mark.integration
def test_captures_are_spread_over_the_workers(tmp_path: Path) -> None:
    with local_pool(WorkerConfig(None), 2, tmp_path / "pool.log", SCRIPTED) as pool:
        hung = pool.submit(scripted("hang"), EXPECTED)
        assert pool.outcome(pool.submit(scripted("nothing"), EXPECTED)).decoded.fruitlets
        assert not hung.done()


@pytest.mark.integration
def test_worker_that_dies_between_captures_costs_none(tmp_path: Path) -> None:
    with local_pool(WorkerConfig(None), 1, tmp_path / "pool.log", SCRIPTED) as pool:
        worker = find_worker(pool, tmp_path)
        assert find_worker(pool, tmp_path).pid == worker.pid
        worker.kill()
        assert find_worker(pool, tmp_path).pid != worker.pid


@pytest.mark.integration
def test_capture_that_crashes_a_provider_is_analyzed_on_the_cpu(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("FIELDCAM_PROVIDERS", "CUDA")
    with local_pool(WorkerConfig(None), 2, tmp_path / "pool.log", SCRIPTED) as pool:
        futures = [pool.submit(scripted("segfault_on_provider"), EXPECTED) for _ in range(4)]
        assert all(pool.outcome(future).decoded.fruitlets for future in futures)
        with pytest.raises(AnalysisError):
            pool.outcome(pool.submit(scripted("segfault"), EXPECTED))


@pytest.mark.integration
def test_closing_the_pool_stops_running_and_queued_captures(tmp_path: Path) -> None:
    with local_pool(WorkerConfig(None), 1, tmp_path / "pool.log", SCRIPTED) as pool:
        worker = find_worker(pool, tmp_path)
        futures = [pool.submit(scripted("hang"), EXPECTED) for _ in range(3)]
    assert all(future.done() for future in futures)
    assert not worker.is_running()


@pytest.mark.integration
def test_hung_analysis_is_terminated(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pools, "PAIR_TIMEOUT_S", 3.0)  # It also limits the worker's start.
    with (
        local_pool(WorkerConfig(None), 1, tmp_path / "pool.log", SCRIPTED) as pool,
        pytest.raises(AnalysisTimeoutError),
    ):
        pool.outcome(pool.submit(scripted("hang"), EXPECTED))


@pytest.mark.integration
def test_cluster_receives_all_analysis_inputs(tmp_path: Path, pipeline: FakePipeline) -> None:
    noise = np.random.default_rng(1).integers(0, 256, (48, 64, 3)).astype(np.uint8)
    noisy = StereoPair(noise, noise[::-1].copy())
    pairs = [stored(tmp_path / str(own), noisy, own_calibration=own) for own in (True, False)]
    setup = WorkerConfig(replace(CAMERA, width_px=64, height_px=48))
    here = [dump_json(VisionBackend(setup).analyze(saved, EXPECTED)) for saved in pairs]
    with loopback() as address, dask_pool(setup, address) as pool:
        there = [pool.outcome(pool.submit(saved, EXPECTED)).content for saved in pairs]
        given_up = pool.submit(pairs[0], EXPECTED)
        assert given_up.cancel()
        with pytest.raises(RemoteUnreachableError, match="The connection to the cluster was lost"):
            pool.outcome(given_up)
        pairs[0].left.unlink()
        with pytest.raises(StorageError, match="Cannot read photo"):
            pool.submit(pairs[0], EXPECTED)
    assert there == here
    for read, sent in zip(pipeline.asked[:2], pipeline.asked[2:4], strict=True):
        np.testing.assert_array_equal(
            [sent.pair.left, sent.pair.right], [read.pair.left, read.pair.right]
        )
        assert (sent.pair.torn, sent.calibration) == (read.pair.torn, read.calibration)


def test_worker_with_another_version_is_rejected(tmp_path: Path) -> None:
    noise = np.random.default_rng(1).integers(0, 256, (48, 64, 3)).astype(np.uint8)
    parcel = PackedCapture.from_saved(
        stored(tmp_path, StereoPair(noise, noise), own_calibration=False)
    )
    kit = replace(WorkerBundle.from_config(WorkerConfig(None)), version="0.0.1")
    with pytest.raises(RemoteError, match=r"but this machine has 0\.0\.1"):
        analyze_remotely(kit, parcel, EXPECTED)


def test_unreachable_cluster_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(batch, "CONNECT_TIMEOUT_S", 0.3)
    with (
        pytest.raises(RemoteUnreachableError, match="No Dask scheduler is responding at"),
        dask_pool(WorkerConfig(None), "tcp://127.0.0.1:9"),
    ):
        pass


@pytest.mark.slow
def test_all_pools_give_the_same_result(tmp_path: Path) -> None:
    saved = stored(tmp_path, self_test.make_synthetic_pair(), own_calibration=False)
    setup = WorkerConfig(self_test.CAMERA)

    expected = Expectation(self_test.TAG_ID, 3)

    def untimed(result: EncodedResult) -> bytes:
        return dump_json(replace(result.decoded, timing_ms={}))

    def read(pool: Pool) -> bytes:
        return untimed(pool.outcome(pool.submit(saved, expected)))

    here = untimed(parse_result(dump_json(VisionBackend(setup).analyze(saved, expected))))
    with local_pool(setup, 1, tmp_path / "pool.log") as pool:
        assert read(pool) == here
    with loopback() as address, dask_pool(setup, address) as pool:
        assert read(pool) == here


@pytest.mark.integration
def test_hung_analysis_kills_its_worker_but_not_the_cluster() -> None:
    """The worker's supervisor restarts it, and the capture is retried on another worker."""
    hang = (
        "from time import sleep; from fieldcam.worker import batch;"
        "batch.PAIR_TIMEOUT_S = 0.05; batch._get_workspace = lambda bundle: sleep(60);"
        "batch.analyze_remotely(None, None, None)"
    )
    assert subprocess.run([sys.executable, "-c", hang]).returncode == TIMEOUT_EXIT_STATUS
