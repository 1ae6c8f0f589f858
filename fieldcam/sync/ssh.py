"""The transport for SSH hosts, which uses the system's rsync.

The host key must be known and passwords are never requested, because a timer or an unattended
laptop would wait forever.
"""

import re
import subprocess
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryFile

from fieldcam.errors import ExtraMissing, RemoteError, RemoteUnreachable, TargetFull
from fieldcam.sync.wholeness import is_whole

SSH = "ssh -o BatchMode=yes -o StrictHostKeyChecking=yes -o ConnectTimeout=15"
SILENT_S = 60
"""A transfer that is idle for this long has been interrupted."""
_SETTINGS = ("--times", "--fsync", "--ignore-missing-args")
"""Partial files are not kept: a write-once key cannot resume them, and files are small."""
_SOME_MISSING = 23
"""The exit status of rsync when a file or folder does not exist."""
_LOST = (10, 12, 30, 35, 255)
"""The exit statuses of rsync when the host is unreachable or disconnects."""
_NOT_LET_IN = re.compile(r"Permission denied \([a-z]")
_REFUSED = re.compile(r"Permission denied|rrsync error|rsync: (command )?not found")
"""Messages from a host that was reached, for which retrying does not help."""


@dataclass(frozen=True, slots=True)
class SshTransport:
    """A transport over rsync, which writes under a temporary name and verifies each file."""

    target: str
    """HOST:DIR, where DIR is empty for a key that is restricted to one folder."""

    def list(self, *folders: str) -> dict[str, int]:
        """Return the size of each file under these folders."""
        # List from the root, because naming a missing folder would be an error.
        only = (*(f"--include=/{each}/***" for each in folders), "--exclude=*")
        lines = _rsync("--recursive", "--list-only", *only, self._there(""), missing_ok=True)
        # Lines look like `-rw-r--r-- 1,234 2026/05/21 09:00:00 log/name`. Folders start with d.
        columns = (line.split(maxsplit=4) for line in lines if line.startswith("-"))
        files = (each for each in columns if len(each) == 5)
        return {each[4]: int("".join(filter(str.isdigit, each[1]))) for each in files}

    def put(self, root: Path, paths: Sequence[str]) -> Iterator[str]:
        """Upload the files that are intact locally, yielding each path."""
        # A corrupted local file must not replace an intact remote one.
        here = [path for path in paths if is_whole(root / path)]
        yield from _copied(here, f"{root}/", self._there(""))

    def get(self, paths: Sequence[str], root: Path) -> Iterator[str]:
        """Download files, yielding the paths that arrived."""
        # rsync prints a name when its transfer starts, so wait for the end.
        came = list(_copied(paths, self._there(""), f"{root}/"))
        yield from (path for path in came if (root / path).is_file())

    def _there(self, path: str) -> str:
        host, _, folder = self.target.partition(":")
        return f"{host}:{folder.rstrip('/')}/{path}" if folder else f"{host}:{path}"


def _copied(paths: Sequence[str], source: str, target: str) -> Iterator[str]:
    """Copy files, yielding each path as it is copied, or at the end if it already existed."""
    left = dict.fromkeys(paths)
    if not left:
        return
    for line in _rsync(*_SETTINGS, "--out-format=%n", "--files-from=-", source, target, given=left):
        if line in left:
            del left[line]
            yield line
    yield from left


def _rsync(*arguments: str, given: Iterable[str] = (), missing_ok: bool = False) -> Iterator[str]:
    """Run rsync and yield its output lines, raising RemoteError if it fails."""
    command = ["rsync", f"--rsh={SSH}", f"--timeout={SILENT_S}", *arguments]
    with TemporaryFile("w+") as names, TemporaryFile("w+") as said:
        names.writelines(f"{name}\n" for name in given)
        names.seek(0)
        try:
            process = subprocess.Popen(
                command, stdin=names, stdout=subprocess.PIPE, stderr=said, text=True
            )
        except FileNotFoundError as error:
            raise ExtraMissing(
                "rsync is not installed.", "Install it with `sudo apt install rsync`."
            ) from error
        with process:
            assert process.stdout is not None
            try:
                yield from (line.rstrip("\n") for line in process.stdout)
            except BaseException:
                process.terminate()
                raise
        said.seek(0)
        if process.returncode and not (missing_ok and process.returncode == _SOME_MISSING):
            raise _failure(process.returncode, said.read())


def _failure(status: int, said: str) -> RemoteError | TargetFull:
    """Convert an rsync failure to an error. The first line of stderr gives the cause."""
    lines = [line for line in said.splitlines() if line.strip()]
    why = (
        lines[0].removeprefix("rsync: ").rstrip(".!")
        if lines
        else f"rsync exited with status {status}"
    )
    if "IDENTIFICATION HAS CHANGED" in said:
        return RemoteError(
            "The host key has changed. Either the office has a new machine, or another"
            " host is impersonating it.",
            "Ask the office for the new fingerprint. `ssh-keygen -R HOST` removes the old"
            " key, and `ssh HOST` shows the new one.",
        )
    if "Host key verification failed" in said:
        return RemoteError(
            "The host key is unknown.",
            "Connect once with `ssh HOST` and compare the fingerprint with the office's.",
        )
    if _NOT_LET_IN.search(said):
        return RemoteError(
            "The office denied access to this laptop.",
            "Send it this laptop's public key, and run `fieldcam office authorize` there.",
        )
    if "No space left" in said:
        return TargetFull("The remote is full.", "Free some space there.")
    if status in _LOST and not _REFUSED.search(said):
        return RemoteUnreachable(f"Cannot reach the remote: {why}.", "Sync again later.")
    return RemoteError(f"The remote refused the request: {why}.", "Contact its administrator.")
