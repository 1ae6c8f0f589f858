"""The division of the computer's cores among the workers of a walk, an import or a batch."""

import os
from dataclasses import dataclass

from fieldcam._util import system
from fieldcam.errors import InputError

THREADS_VARIABLE = "FIELDCAM_THREADS"
MAX_THREADS = 16
"""The limit for one worker, because each thread's stack counts against its memory limit."""
IMPORT_WORKER_CORES, IMPORT_WORKER_BYTES = 2, 1_500_000_000
"""The needs of one subprocess that reads videos and one that analyzes their passes."""
BATCH_WORKER_BYTES = 750_000_000
BLAS_VARIABLES = {"OPENBLAS_NUM_THREADS": "1"}
"""Our matrices are small, so the threads of BLAS would only spin on the networks' cores."""
BACKGROUND_NICENESS = 5
"""The priority of work that yields to the keys and the live view: a third of a normal share.

It yields as much to every other program, and cannot be raised again. At 10, a few busy programs
would leave the analysis 5% of a core, while the operator waits for its list.
"""


@dataclass(frozen=True, slots=True)
class Allocation:
    """A number of analysis processes, and of threads for the networks in each."""

    workers: int
    threads: int


def count_usable_cores() -> int:
    """Return the value of `FIELDCAM_THREADS`, or else the number of cores this process may use.

    Raises:
        InputError: If the variable is not a positive whole number.
    """
    value = os.environ.get(THREADS_VARIABLE, "").strip()
    if not value:
        return system.count_cores()
    if not value.isdecimal() or int(value) < 1:
        raise InputError(
            f"{THREADS_VARIABLE} is {value!a}, which is not a number of cores.",
            "Set it to a whole number such as 4, or unset it to use all cores.",
        )
    return int(value)


def count_threads(workers: int = 1) -> int:
    """Return the threads per worker if all usable cores are divided evenly among `workers`."""
    return min(max(count_usable_cores() // workers, 1), MAX_THREADS)


def count_walk_threads() -> int:
    """Return the number of threads for a walk's analysis, which leaves a core to the live view.

    Two cores therefore give one thread. A network's threads wait for each other, so all of them
    stall when the live view preempts one.
    """
    return min(max(count_usable_cores() - 1, 1), MAX_THREADS)


def count_opencv_threads(worker_threads: int) -> int:
    """Return OpenCV's part of a worker's threads. Two stages use it at once, and idle ones spin."""
    return max(worker_threads // 2, 1)


def allocate_import(videos: int) -> Allocation:
    """Divide the cores among as many workers as the free memory allows and the videos can use."""
    by_memory = system.measure_free_memory_bytes() // IMPORT_WORKER_BYTES
    workers = max(min(count_usable_cores() // IMPORT_WORKER_CORES, by_memory, videos), 1)
    return Allocation(workers, count_threads(workers))


def allocate_batch(workers: int | None = None) -> Allocation:
    """Divide the cores among `workers`, by default one per core as far as the free memory allows.

    Processes use the cores better than threads do, because much of an analysis is sequential.
    """
    if workers is None:
        by_memory = system.measure_free_memory_bytes() // BATCH_WORKER_BYTES
        workers = max(min(count_usable_cores(), by_memory), 1)
    return Allocation(workers, count_threads(workers))
