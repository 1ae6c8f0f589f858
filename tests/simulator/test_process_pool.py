"""The worker processes of the evaluations."""

import os
import signal
import subprocess
import sys
from functools import partial
from pathlib import Path
from time import sleep

import pytest

from export.common import open_process_pool, run_command

pytestmark = pytest.mark.integration


def run_job(folder: Path, index: int) -> None:
    (folder / str(index)).touch()
    if index == 0:
        signal.pause()


def interrupt_first_job(folder: Path) -> None:
    signal.signal(signal.SIGINT, signal.default_int_handler)  # A background job inherits none.
    with open_process_pool(1) as pool:
        jobs = pool.map(partial(run_job, folder), range(5))
        while not (folder / "0").exists():
            sleep(0.01)
        os.killpg(0, signal.SIGINT)
        list(jobs)


def test_no_job_starts_after_an_interruption(tmp_path: Path) -> None:
    done = subprocess.run(
        [sys.executable, __file__, tmp_path],
        env=os.environ | {"PYTHONPATH": str(Path(__file__).parents[2])},
        start_new_session=True,
    )
    assert done.returncode == 128 + signal.SIGINT
    assert [path.name for path in tmp_path.iterdir()] == ["0"]


if __name__ == "__main__":
    sys.exit(run_command(partial(interrupt_first_job, Path(sys.argv[1]))))
