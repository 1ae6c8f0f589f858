"""Batch analysis of stored pairs in local processes or on a Dask cluster.

Cluster workers need fieldcam installed but have no data folder, so they receive the networks and
the complete pairs. Each process keeps its networks loaded between pairs.
"""

from __future__ import annotations

import json
import logging
import os
import traceback
from collections.abc import Callable, Iterator
from concurrent.futures import CancelledError, Executor, Future, ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from functools import lru_cache, partial
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Lock, Timer, get_ident
from typing import TYPE_CHECKING, ParamSpec, Self, TypeVar

from fieldcam._util import system
from fieldcam._util.cores import BACKGROUND_NICENESS
from fieldcam._util.limits import CALIBRATION, read_untrusted
from fieldcam._util.subprocesses import FunctionProcess, ProtocolError, SubprocessExitedError
from fieldcam._version import __version__
from fieldcam.errors import (
    AnalysisError,
    AnalysisTimeoutError,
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
from fieldcam.types.state import WorkerConfig
from fieldcam.vision.model_registry import MANIFEST_NAME, MANIFEST_SCHEMA, find_models
from fieldcam.vision.providers import (
    FallbackWarnings,
    make_cpu_environment,
    read_requested_providers,
)
from fieldcam.worker.main import limit_worker

if TYPE_CHECKING:
    from fieldcam.worker.analyzer import VisionBackend

PAIR_TIMEOUT_S = 120.0
"""The timeout per pair, including loading the networks."""
TIMEOUT_EXIT_STATUS = 75
"""The exit status of a cluster worker after a timeout."""
_Given = ParamSpec("_Given")
_Result = TypeVar("_Result")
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


def analyze_locally(setup: WorkerConfig, saved: SavedCapture, expectation: Expectation) -> bytes:
    """Return a pair's serialized result, in a process with access to the data folder."""
    return _serialize_result(lambda: _get_backend(setup).analyze(saved, expectation))


def analyze_remotely(
    bundle: WorkerBundle, packed: PackedCapture, expectation: Expectation
) -> bytes:
    """Return a pair's serialized result, in a process on another machine."""
    with _deadline():
        return _serialize_result(lambda: _get_workspace(bundle).analyze(packed, expectation))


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


def _serialize_result(analyze: Callable[[], AnyResult]) -> bytes:
    """Run `analyze` and return its result as JSON, turning bugs into AnalysisError."""
    try:
        return dump_json(analyze())
    except FieldcamError:
        raise
    except Exception as error:  # Other exception types may not survive the process boundary.
        traceback.print_exc()
        raise AnalysisError(f"The analysis failed: {type(error).__name__}: {error}.") from None


@lru_cache(maxsize=1)
def _get_backend(setup: WorkerConfig) -> VisionBackend:
    """Return this process's vision backend for a configuration, importing it lazily."""
    # Imported lazily so that the sender does not load OpenCV and onnxruntime.
    from fieldcam.worker.analyzer import VisionBackend

    return VisionBackend(setup)


@lru_cache(maxsize=1)
def _get_workspace(bundle: WorkerBundle) -> _Workspace:
    """Return this remote worker's temporary folder and analyzer for a bundle of networks."""
    return _Workspace(bundle)


class _Workspace:
    """A bundle unpacked into a temporary folder that lives as long as the process."""

    def __init__(self, bundle: WorkerBundle) -> None:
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
        self._analyzer = _get_backend(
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
    """An executor together with the functions that submit pairs to it."""

    executor: Executor
    size: int
    """The number of pairs analyzed in parallel."""
    task: Callable[..., bytes]
    """The task function, called with `setup`, the output of `pack` and the expectation."""
    setup: object
    pack: Callable[[SavedCapture], object]
    explain: Callable[[BaseException], FieldcamError]
    """A function that converts an executor's exception to the pair's error."""
    _fallbacks: FallbackWarnings = field(default_factory=FallbackWarnings)
    """The warnings about execution providers that were already logged."""

    def submit(self, saved: SavedCapture, expectation: Expectation) -> Future[bytes]:
        """Submit a pair for analysis and return a future for its result as JSON.

        `expectation` holds the expected tag and fruitlet count. Raise StorageError if the pair's
        files are missing.
        """
        return self.executor.submit(self.task, self.setup, self.pack(saved), expectation)

    def outcome(self, done: Future[bytes]) -> EncodedResult:
        """Return a finished task's result, or raise its FieldcamError."""
        if done.cancelled():
            raise self.explain(CancelledError())
        error = done.exception()
        if error is not None:
            raise error if isinstance(error, FieldcamError) else self.explain(error)
        result = parse_result(done.result())
        self._fallbacks.report(result.decoded.providers, logging.getLogger(__name__).warning)
        return result


@contextmanager
def local_pool(setup: WorkerConfig, size: int, log: Path) -> Iterator[Pool]:
    """Run a pool of local processes whose output goes to `log`.

    A pair that crashes its process does not affect other pairs.
    """
    with _SubprocessExecutor(size, log) as executor:
        yield Pool(
            executor, size, analyze_locally, setup, lambda saved: saved, _explain_local_error
        )


class _SubprocessExecutor(Executor):
    """An executor in which each thread runs its tasks in a subprocess of its own.

    The subprocesses share no queue, so a crash can only fail the task that was sent to it.
    """

    def __init__(self, size: int, log: Path) -> None:
        self._log = log
        self._threads = ThreadPoolExecutor(size)
        self._processes: dict[int, FunctionProcess] = {}
        """The subprocess of each thread, by the thread's identifier."""
        self._lock = Lock()
        self._is_closed = False

    def submit(
        self, fn: Callable[_Given, _Result], /, *args: _Given.args, **kwargs: _Given.kwargs
    ) -> Future[_Result]:
        """Schedule a call in a subprocess with a time limit of `PAIR_TIMEOUT_S`."""
        return self._threads.submit(self._run, partial(fn, *args, **kwargs))

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Stop the subprocesses at once, ignoring both arguments.

        Running tasks are abandoned, which is safe because they have not stored anything yet.
        """
        with self._lock:
            self._is_closed = True
        for process in self._processes.values():
            process.close()
        self._threads.shutdown(cancel_futures=True)

    def _run(self, task: Callable[[], _Result]) -> _Result:
        """Run a task, and repeat it on the CPU if an execution provider may have made it fail."""
        if read_requested_providers():
            with suppress(SubprocessExitedError, TimeoutError):
                return self._ensure_process().call(task, timeout_s=PAIR_TIMEOUT_S)
        return self._ensure_process().call(task, timeout_s=PAIR_TIMEOUT_S)

    def _ensure_process(self) -> FunctionProcess:
        """Return this thread's subprocess, starting a new one unless it responds."""
        process = self._processes.get(get_ident())
        environment = None
        if process is not None:
            with suppress(SubprocessExitedError, ProtocolError, TimeoutError):
                process.call(os.getpid, timeout_s=PAIR_TIMEOUT_S)
                return process
            process.close()
            environment = make_cpu_environment()
        with self._lock:
            if self._is_closed:
                raise CancelledError
            process = FunctionProcess(self._log, environment)
            self._processes[get_ident()] = process
        process.call(system.lower_priority, BACKGROUND_NICENESS, timeout_s=PAIR_TIMEOUT_S)
        process.call(limit_worker, timeout_s=PAIR_TIMEOUT_S)
        return process


def _explain_local_error(error: BaseException) -> FieldcamError:
    """Convert a local pool process's timeout or crash to an error for the user."""
    if isinstance(error, TimeoutError):
        return AnalysisTimeoutError(
            f"The analysis took longer than {PAIR_TIMEOUT_S:g} s and was stopped."
        )
    cause = error if isinstance(error, SubprocessExitedError) else type(error).__name__
    return AnalysisError(f"The analysis crashed ({cause}).")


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
        yield Pool(
            executor, size, analyze_remotely, bundle, PackedCapture.from_saved, _explain_dask_error
        )


def _explain_dask_error(error: BaseException) -> FieldcamError:
    """Convert a Dask cancellation, killed worker or other failure to an error for the user."""
    from distributed import KilledWorker

    if isinstance(error, CancelledError):
        return RemoteUnreachableError(
            "The connection to the cluster was lost.",
            "Finished results are saved. Run the same command again.",
        )
    if isinstance(error, KilledWorker):
        return AnalysisError(
            "The photo crashed every worker that tried it, or took longer than"
            f" {PAIR_TIMEOUT_S:g} s."
        )
    return AnalysisError(f"The cluster could not analyze the photo: {type(error).__name__}.")
