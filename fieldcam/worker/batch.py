"""Batch analysis of stored pairs in local processes or on a Dask cluster.

Local workers are supervised like the walk's. Cluster workers need fieldcam installed but have no
data folder, so they receive the networks and the complete pairs. Each process keeps its networks
loaded between pairs.
"""

import json
import logging
import os
import traceback
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import CancelledError, Future
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from functools import lru_cache
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Timer
from typing import Any, Self

from fieldcam._util.limits import CALIBRATION, read_untrusted
from fieldcam._version import __version__
from fieldcam.errors import (
    AnalysisError,
    FieldcamError,
    MissingExtraError,
    RemoteError,
    RemoteUnreachableError,
)
from fieldcam.storage.store.captures import CaptureContent, read_capture
from fieldcam.storage.store.folder import CALIBRATION_SUFFIX
from fieldcam.types import Calibration, Expectation, SavedCapture, Settings
from fieldcam.types.pass_results import AnyResult
from fieldcam.types.serialization import EncodedResult, dump_json, parse_result
from fieldcam.types.state import WorkerConfig, WorkerLimits
from fieldcam.vision.model_registry import MANIFEST_NAME, MANIFEST_SCHEMA, find_models
from fieldcam.vision.providers import FallbackWarnings
from fieldcam.worker.supervisor import WORKER_COMMAND, Supervisor

PAIR_TIMEOUT_S = 120.0
"""The timeout per pair, including loading the networks."""
MAX_RESTARTS = 50
"""The restarts of a local worker per hour. A batch outlasts more crashes than a walk does."""
TIMEOUT_EXIT_STATUS = 75
"""The exit status of a cluster worker after a timeout."""
_NOISY_LOGGERS = ("distributed", "distributed.client", "tornado.application")
"""Loggers that would print tracebacks into the progress bar if the scheduler is lost."""
CONNECT_TIMEOUT_S = 15
"""The timeout for the scheduler, and then for its first worker."""


@dataclass(frozen=True, slots=True)
class WorkerBundle:
    """The configuration and networks that a remote worker needs for all pairs."""

    camera: Calibration | None
    """The calibration for pairs that have none of their own."""
    settings: Settings
    networks: tuple[tuple[str, bytes], ...]
    """The name and content of each file in a model folder."""
    version: str = __version__
    """The sender's version. Results of different versions are not comparable."""

    @classmethod
    def from_config(cls, setup: WorkerConfig) -> Self:
        """Pack the settings and network files that a remote worker needs to analyze pairs.

        Raises:
            ModelError: If a network cannot be read.
        """
        assert not isinstance(setup.camera, Path)  # Each pair brings its own calibration file.
        models = find_models(setup.data, named=setup.models).files
        entries = {
            str(model.role): {**model.metadata, "file": f"{model.role}.onnx"} for model in models
        }
        manifest = json.dumps({"schema": MANIFEST_SCHEMA, **entries}).encode()
        files = ((f"{model.role}.onnx", model.path.read_bytes()) for model in models)
        return cls(setup.camera, setup.settings, ((MANIFEST_NAME, manifest), *files))


@dataclass(frozen=True, slots=True, eq=False)
class PackedCapture:
    """A saved pair with everything else needed to analyze it remotely."""

    content: CaptureContent
    calibration: bytes | None
    """The content of the pair's own calibration file."""

    @classmethod
    def from_saved(cls, saved: SavedCapture) -> Self:
        """Read a saved pair and its calibration for sending to a remote worker.

        Raises:
            StorageError: If its images are missing.
            CalibrationError: If its calibration is missing.
        """
        own = saved.calibration
        calibration = None if own is None else read_untrusted(own, CALIBRATION)
        return cls(read_capture(saved), calibration)


def analyze_remotely(
    bundle: WorkerBundle, packed: PackedCapture, expectation: Expectation
) -> bytes:
    """Return a pair's serialized result, in a process on another machine."""
    try:
        with _deadline():
            return dump_json(_get_workspace(bundle).analyze(packed, expectation))
    except FieldcamError:
        raise
    except Exception as error:  # Other exception types may not survive the process boundary.
        traceback.print_exc()
        raise AnalysisError(f"The analysis failed: {type(error).__name__}: {error}.") from None


@contextmanager
def _deadline() -> Iterator[None]:
    """Exit the process if the `with` block takes longer than `PAIR_TIMEOUT_S`.

    Dask has no task timeout but restarts dead workers.
    """
    timer = Timer(PAIR_TIMEOUT_S, os._exit, [TIMEOUT_EXIT_STATUS])
    timer.daemon = True
    timer.start()
    try:
        yield
    finally:
        timer.cancel()


@lru_cache(maxsize=1)
def _get_workspace(bundle: WorkerBundle) -> _Workspace:
    """Return this remote worker's temporary folder and analyzer for a bundle of networks."""
    return _Workspace(bundle)


class _Workspace:
    """A bundle unpacked into a temporary folder that lives as long as the process."""

    def __init__(self, bundle: WorkerBundle) -> None:
        # Imported lazily so that the sender does not load OpenCV and onnxruntime.
        from fieldcam.worker.analyzer import VisionBackend

        if bundle.version != __version__:
            raise RemoteError(
                f"A worker has fieldcam {__version__}, but this machine has {bundle.version}.",
                "Install the same version on both.",
            )
        self._temp_dir = TemporaryDirectory(prefix="fieldcam-")
        self._folder = Path(self._temp_dir.name)
        for name, content in bundle.networks:
            (self._folder / name).write_bytes(content)
        # Dask already runs one task for each core.
        self._analyzer = VisionBackend(
            WorkerConfig(bundle.camera, bundle.settings, models=self._folder, threads=1)
        ).analyzer

    def analyze(self, packed: PackedCapture, expectation: Expectation) -> AnyResult:
        """Analyze a capture sent to this remote worker, saving its calibration to a file.

        `expectation` holds the expected tag and fruitlet count.
        """
        calibration = (
            None if packed.calibration is None else self._write_calibration(packed.calibration)
        )
        return self._analyzer.analyze_content(packed.content, calibration, expectation)

    def _write_calibration(self, content: bytes) -> Path:
        """Write a calibration under its hash, so that its rectification maps are cached."""
        path = self._folder / f"{sha256(content).hexdigest()}{CALIBRATION_SUFFIX}"
        if not path.exists():
            path.write_bytes(content)
        return path


@dataclass(frozen=True, slots=True)
class Pool:
    """Workers that analyze several pairs in parallel."""

    size: int
    submit: Callable[[SavedCapture, Expectation], Future[Any]]
    """Queues a pair for analysis. It may raise StorageError if the pair's files are missing."""
    read: Callable[[Future[Any]], EncodedResult] = Future.result
    """Converts a finished future of `submit` to its result or its FieldcamError."""
    _fallbacks: FallbackWarnings = field(default_factory=FallbackWarnings)
    """The warnings about execution providers that were already logged."""

    def outcome(self, done: Future[Any]) -> EncodedResult:
        """Return a finished analysis's result, or raise its FieldcamError."""
        result = self.read(done)
        self._fallbacks.report(result.decoded.providers, logging.getLogger(__name__).warning)
        return result


@contextmanager
def local_pool(
    setup: WorkerConfig, size: int, log: Path, command: Sequence[str] = WORKER_COMMAND
) -> Iterator[Pool]:
    """Run a pool of local processes whose output goes to `log`.

    A pair that crashes its process does not affect other pairs.
    """
    limits = WorkerLimits(PAIR_TIMEOUT_S, PAIR_TIMEOUT_S, restarts=MAX_RESTARTS, span_s=3600.0)

    def submit(saved: SavedCapture, expectation: Expectation) -> Future[EncodedResult]:
        least_busy = min(workers, key=lambda worker: worker.status.pending)
        return least_busy.submit(saved, expectation)

    with ExitStack() as stack:
        workers = [
            stack.enter_context(Supervisor(setup, log, limits=limits, command=command))
            for _ in range(size)
        ]
        yield Pool(size, submit)


@contextmanager
def dask_pool(setup: WorkerConfig, address: str) -> Iterator[Pool]:
    """Connect to a Dask cluster and yield it as a pool.

    Raises:
        RemoteUnreachableError: If the scheduler does not respond or has no workers.
    """
    try:
        from distributed import Client
    except ImportError as error:
        raise MissingExtraError.for_package("Using a cluster", "distributed") from error
    for name in _NOISY_LOGGERS:
        logging.getLogger(name).setLevel(logging.CRITICAL + 1)
    try:
        client = Client(address, timeout=CONNECT_TIMEOUT_S, set_as_default=False)
    except (OSError, ValueError) as error:
        raise RemoteUnreachableError(
            f"No Dask scheduler is responding at {address}.", "Is it running?"
        ) from error
    with client:
        try:
            client.wait_for_workers(1, timeout=CONNECT_TIMEOUT_S)
        except TimeoutError as error:
            raise RemoteUnreachableError(
                f"The scheduler at {address} has no workers.",
                f"Start some with `dask worker {address} --nworkers auto`.",
            ) from error
        bundle = client.scatter(WorkerBundle.from_config(setup), broadcast=True)
        size = sum(client.nthreads().values())
        # Disable caching, because a cached result could be from different files.
        executor = client.get_executor(pure=False)

        def submit(saved: SavedCapture, expectation: Expectation) -> Future[bytes]:
            packed = PackedCapture.from_saved(saved)
            future: Future[bytes] = executor.submit(analyze_remotely, bundle, packed, expectation)
            return future

        yield Pool(size, submit, _read_dask_result)


def _read_dask_result(done: Future[bytes]) -> EncodedResult:
    """Return a cluster's result, or raise its failure as an error for the user."""
    from distributed import KilledWorker

    error = CancelledError() if done.cancelled() else done.exception()
    match error:
        case None:
            return parse_result(done.result())
        case FieldcamError():
            raise error
        case CancelledError():
            raise RemoteUnreachableError(
                "The connection to the cluster was lost.",
                "Finished results are saved. Run the same command again.",
            )
        case KilledWorker():
            raise AnalysisError(
                "The photo crashed every worker that tried it, or took longer than"
                f" {PAIR_TIMEOUT_S:g} s."
            )
    raise AnalysisError(f"The cluster could not analyze the photo: {type(error).__name__}.")
