"""A temporary PostgreSQL server on loopback for the tests."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from socket import socket
from tempfile import mkdtemp
from time import monotonic, sleep

import pytest

DEBIAN = Path("/usr/lib/postgresql")
START_S = 60


def find_server_programs() -> Path:
    """Return the newest server's program folder, or skip the test if there is none."""
    found = shutil.which("initdb")
    if found is not None:
        return Path(found).resolve().parent
    versions = sorted(DEBIAN.glob("*/bin/initdb"), key=lambda path: int(path.parts[-3]))
    if not versions:
        pytest.skip("PostgreSQL is not installed (Debian's package postgresql)")
    return versions[-1].parent


@contextmanager
def postgres() -> Iterator[str]:
    """Start a server and yield its URL, for the user `office` and without a database name."""
    where = find_server_programs()
    # PostgreSQL refuses to run as root, and Debian provides a user for it.
    user = "postgres" if os.geteuid() == 0 else None
    folder = Path(mkdtemp(prefix="fieldcam-postgres-"))
    if user is not None:
        shutil.chown(folder, user)
    with socket() as free:
        free.bind(("127.0.0.1", 0))
        port = str(free.getsockname()[1])

    def start(program: str, *arguments: str) -> subprocess.Popen[bytes]:
        command, quiet = [str(where / program), *arguments], subprocess.DEVNULL
        return subprocess.Popen(command, user=user, cwd=folder, stdout=quiet, stderr=quiet)

    make = ("-D", "data", "-U", "office", "-A", "trust", "-E", "UTF8", "--locale=C.UTF-8")
    try:
        assert start("initdb", "--no-sync", *make).wait() == 0
        server = start("postgres", "-D", "data", "-p", port, "-k", str(folder), "-F")
        try:
            until_s = monotonic() + START_S
            while start("pg_isready", "-h", "127.0.0.1", "-p", port).wait():
                assert monotonic() < until_s, "PostgreSQL does not start"
                sleep(0.05)
            yield f"postgresql://office@127.0.0.1:{port}"
        finally:
            server.terminate()
            server.wait()
    finally:
        shutil.rmtree(folder, ignore_errors=True)
