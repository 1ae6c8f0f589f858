"""Pairs read by the workers of a Dask cluster, which need fieldcam and nothing of the data."""

import logging
from collections.abc import Iterator
from concurrent.futures import CancelledError
from contextlib import contextmanager

from fieldcam.analysis.batch.parcels import PAIR_S, Kit, Parcel, read_there
from fieldcam.analysis.batch.pool import Pool
from fieldcam.errors import AnalysisFailed, ExtraMissing, FieldcamError, RemoteUnreachable
from fieldcam.values.status import Setup

_TALKERS = ("distributed", "distributed.client", "tornado.application")
"""Loggers that would print tracebacks into the progress bar if the scheduler is lost."""
ANSWER_S = 15
"""The timeout for the scheduler, and then for its first worker."""


@contextmanager
def cluster(setup: Setup, address: str) -> Iterator[Pool]:
    """Connect to a Dask cluster and yield it as a pool.

    Raises:
        RemoteUnreachableError: If the scheduler does not respond or has no workers.
    """
    try:
        from distributed import Client
    except ImportError as error:
        raise ExtraMissing(
            "Using a cluster requires the `cluster` extra.", "Install `fieldcam[cluster]`."
        ) from error
    for name in _TALKERS:
        logging.getLogger(name).setLevel(logging.CRITICAL + 1)
    try:
        client = Client(address, timeout=ANSWER_S, set_as_default=False)
    except (OSError, ValueError) as error:
        raise RemoteUnreachable(
            f"No Dask scheduler responds at {address}.", "Is it running?"
        ) from error
    with client:
        try:
            client.wait_for_workers(1, timeout=ANSWER_S)
        except TimeoutError as error:
            raise RemoteUnreachable(
                f"The scheduler at {address} has no workers.",
                f"Start some with `dask worker {address} --nworkers auto`.",
            ) from error
        kit = client.scatter(Kit.of(setup), broadcast=True)
        size = sum(client.nthreads().values())
        # Disable caching, because a cached result could be from different files.
        executor = client.get_executor(pure=False)
        yield Pool(executor, size, read_there, kit, Parcel.of, _explained)


def _explained(error: BaseException) -> FieldcamError:
    from distributed import KilledWorker

    if isinstance(error, CancelledError):
        return RemoteUnreachable(
            "The connection to the cluster was lost.",
            "Finished results are saved. Run the same command again.",
        )
    if isinstance(error, KilledWorker):
        return AnalysisFailed(
            f"The capture crashed every worker that tried it, or took longer than {PAIR_S:g} s."
        )
    return AnalysisFailed(f"The cluster could not analyze the capture: {type(error).__name__}.")
