"""A real ssh server on loopback, with a key that can only run rsync in one folder."""

import os
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from getpass import getuser
from pathlib import Path
from time import monotonic, sleep

from fieldcam.storage.sync.office import RRSYNC, build_authorized_line

SSHD = "/usr/sbin/sshd"
START_S = 20.0


def find_skip_reason() -> str:
    """Return why no server can be started here, or an empty string if one can."""
    needed = (SSHD, RRSYNC, "rsync", "ssh", "ssh-keygen")
    missing = [program for program in needed if shutil.which(program) is None]
    return f"not installed: {', '.join(missing)}" if missing else ""


@contextmanager
def serve_inbox(folder: Path, inbox: Path) -> Iterator[Path]:
    """Serve the inbox and yield a folder for PATH whose `ssh` reaches the host `office`."""
    folder.mkdir()
    for key in ("host", "laptop"):
        command = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(folder / key)]
        subprocess.run(command, check=True)
    (folder / "authorized").write_text(build_authorized_line(folder / "laptop.pub", inbox) + "\n")
    port = _free_port()
    (folder / "sshd").write_text(
        f"ListenAddress 127.0.0.1:{port}\nHostKey {folder}/host\nPidFile none\n"
        f"AuthorizedKeysFile {folder}/authorized\nStrictModes no\nPasswordAuthentication no\n"
    )
    host_key = (folder / "host.pub").read_text()
    (folder / "known").write_text(f"[127.0.0.1]:{port} {host_key}")
    (folder / "config").write_text(
        f"Host office\nHostName 127.0.0.1\nPort {port}\nUser {getuser()}\n"
        f"IdentityFile {folder}/laptop\nIdentitiesOnly yes\nUserKnownHostsFile {folder}/known\n"
    )
    programs = folder / "bin"
    programs.mkdir()
    real = shutil.which("ssh")
    (programs / "ssh").write_text(f'#!/bin/sh\nexec {real} -F {folder}/config "$@"\n')
    (programs / "ssh").chmod(0o755)
    if os.geteuid() == 0:
        Path("/run/sshd").mkdir(exist_ok=True)
    with (folder / "journal").open("w") as log:
        server = subprocess.Popen([SSHD, "-D", "-e", "-f", str(folder / "sshd")], stderr=log)
        try:
            _wait(port)
            yield programs
        finally:
            server.terminate()
            server.wait()


def _free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


def _wait(port: int) -> None:
    deadline_s = monotonic() + START_S
    while True:
        try:
            socket.create_connection(("127.0.0.1", port), 1).close()
            return
        except OSError:
            if monotonic() > deadline_s:
                raise
            sleep(0.02)
