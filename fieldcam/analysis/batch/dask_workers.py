"""Pairs read by the workers of a Dask cluster, which need fieldcam and nothing of the data."""

import logging
from collections.abc import Iterator
from concurrent.futures import CancelledError
from contextlib import contextmanager

from fieldcam.analysis.batch.parcels import (
    PAIR_TIMEOUT_S,
    PackedCapture,
    WorkerBundle,
    analyze_remotely,
)
from fieldcam.analysis.batch.pool import Pool
from fieldcam.errors import AnalysisError, FieldcamError, MissingExtraError, RemoteUnreachableError
from fieldcam.values.status import WorkerConfig

_NOISY_LOGGERS = ("distributed", "distributed.client", "tornado.application")
"""Loggers that would print tracebacks into the progress bar if the scheduler is lost."""
CONNECT_TIMEOUT_S = 15
"""The timeout for the scheduler, and then for its first worker."""


@contextmanager
def dask_pool(setup: WorkerConfig, address: str) -> Iterator[Pool]:
    """Connect to a Dask cluster and yield it as a pool.

    Raises:
        RemoteUnreachableError: If the scheduler does not respond or has no workers.
    """
    try:
        from distributed import Client
    except ImportError as error:
        raise MissingExtraError(
            "Using a cluster requires the `cluster` extra.", "Install `fieldcam[cluster]`."
        ) from error
    for name in _NOISY_LOGGERS:
        logging.getLogger(name).setLevel(logging.CRITICAL + 1)
    try:
        client = Client(address, timeout=CONNECT_TIMEOUT_S, set_as_default=False)
    except (OSError, ValueError) as error:
        raise RemoteUnreachableError(
            f"No Dask scheduler responds at {address}.", "Is it running?"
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
    from distributed import KilledWorker

    if isinstance(error, CancelledError):
        return RemoteUnreachableError(
            "The connection to the cluster was lost.",
            "Finished results are saved. Run the same command again.",
        )
    if isinstance(error, KilledWorker):
        return AnalysisError(
            "The capture crashed every worker that tried it, or took longer than"
            f" {PAIR_TIMEOUT_S:g} s."
        )
    return AnalysisError(f"The cluster could not analyze the capture: {type(error).__name__}.")
