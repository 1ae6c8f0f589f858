"""The transport for SSH hosts, which uses the system's rsync.

The host key must be known and passwords are never requested, because a timer or an unattended
laptop would wait forever.
"""

import re
import subprocess
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryFile

from fieldcam.errors import MissingExtraError, RemoteError, RemoteUnreachableError, TargetFullError
from fieldcam.storage.sync.layout import is_intact

SSH = "ssh -o BatchMode=yes -o StrictHostKeyChecking=yes -o ConnectTimeout=15 -o LogLevel=ERROR"
"""The log level hides the host's login banner."""
IDLE_TIMEOUT_S = 60
"""A transfer that is idle for this long has been interrupted."""
_RSYNC_OPTIONS = ("--times", "--compress", "--ignore-missing-args")
"""Partial files are not kept: a write-once key cannot resume them, and files are small."""
_NO_FSYNC = re.compile(r"--fsync.*(unknown option|not allowed)|(invalid|rrsync error).*--fsync")
"""rsync has had --fsync since version 3.2.4, and both sides need it."""
_DIAGNOSIS = re.compile(r"(ssh|rsync|\S*rrsync)\b.*:|.*(denied|not found|Connection \w+ by)")
"""A line from ssh or rsync, as opposed to a greeting that the host prints."""
_SOME_MISSING = 23
"""The exit status of rsync when a file or folder does not exist."""
_UNREACHABLE = (10, 12, 30, 35, 255)
"""The exit statuses of rsync when the host is unreachable or disconnects."""
_AUTH_FAILED = re.compile(r"Permission denied \([a-z]")
_REFUSED = re.compile(r"Permission denied|rrsync error|rsync: (command )?not found")
"""Messages from a host that was reached, for which retrying does not help."""


class _NoFsyncError(Exception):
    """The local or the remote rsync is too old for --fsync."""


@dataclass(frozen=True, slots=True)
class SshTransport:
    """A transport over rsync, which writes under a temporary name and verifies each file."""

    target: str
    """HOST:DIR, where DIR is empty for a key that is restricted to one folder."""

    def list(self, *folders: str) -> dict[str, int]:
        """Return the size of each file under these folders."""
        # List from the root, because naming a missing folder would be an error.
        only = (*(f"--include=/{folder}/***" for folder in folders), "--exclude=*")
        lines = _run_rsync(
            "--recursive", "--list-only", *only, self._get_remote_path(""), missing_ok=True
        )
        # Lines look like `-rw-r--r-- 1,234 2026/05/21 09:00:00 log/name`. Folders start with d.
        columns = (line.split(maxsplit=4) for line in lines if line.startswith("-"))
        files = (fields for fields in columns if len(fields) == 5)
        return {fields[4]: int("".join(filter(str.isdigit, fields[1]))) for fields in files}

    def put(self, root: Path, paths: Sequence[str]) -> Iterator[str]:
        """Upload the files that are intact locally, yielding each path."""
        # A corrupted local file must not replace an intact remote one.
        intact = [path for path in paths if is_intact(root / path)]
        yield from _copy_files(intact, f"{root}/", self._get_remote_path(""))

    def get(self, paths: Sequence[str], root: Path) -> Iterator[str]:
        """Download files, yielding the paths that arrived."""
        # rsync prints a name when its transfer starts, so wait for the end.
        started = list(_copy_files(paths, self._get_remote_path(""), f"{root}/"))
        yield from (path for path in started if (root / path).is_file())

    def _get_remote_path(self, path: str) -> str:
        host, _, folder = self.target.partition(":")
        return f"{host}:{folder.rstrip('/')}/{path}" if folder else f"{host}:{path}"


def _copy_files(paths: Sequence[str], source: str, target: str) -> Iterator[str]:
    """Copy files, yielding each path as it is copied, or at the end if it already existed."""
    remaining = dict.fromkeys(paths)
    if not remaining:
        return
    arguments = *_RSYNC_OPTIONS, "--out-format=%n", "--files-from=-", source, target
    for options in (["--fsync"], []):
        with suppress(_NoFsyncError):
            for line in _run_rsync(*options, *arguments, given=remaining):
                if line in remaining:
                    del remaining[line]
                    yield line
            break
    yield from remaining


def _run_rsync(
    *arguments: str, given: Iterable[str] = (), missing_ok: bool = False
) -> Iterator[str]:
    """Run rsync and yield its output lines, raising RemoteError if it fails.

    `given` holds file names to send to its stdin. With `missing_ok`, a missing remote folder is not
    an error.
    """
    command = ["rsync", f"--rsh={SSH}", f"--timeout={IDLE_TIMEOUT_S}", *arguments]
    with TemporaryFile("w+") as names, TemporaryFile("w+", errors="replace") as stderr:
        names.writelines(f"{name}\n" for name in given)
        names.seek(0)
        try:
            process = subprocess.Popen(
                command, stdin=names, stdout=subprocess.PIPE, stderr=stderr, errors="replace"
            )
        except FileNotFoundError as error:
            raise MissingExtraError(
                "rsync is not installed.", "Install it with `sudo apt install rsync`."
            ) from error
        with process:
            assert process.stdout is not None
            try:
                yield from (line.rstrip("\n") for line in process.stdout)
            except BaseException:
                process.terminate()
                raise
        stderr.seek(0)
        if process.returncode and not (missing_ok and process.returncode == _SOME_MISSING):
            printed = stderr.read()
            if "--fsync" in arguments and _NO_FSYNC.search(printed):
                raise _NoFsyncError
            raise _make_error(process.returncode, printed)


def _make_error(status: int, stderr: str) -> RemoteError | TargetFullError:
    """Convert an rsync failure to an error. The first diagnosis on stderr gives the cause."""
    lines = [line for line in stderr.splitlines() if _DIAGNOSIS.match(line)]
    reason = (
        lines[0].removeprefix("rsync: ").rstrip(".!")
        if lines
        else f"rsync exited with status {status}"
    )
    if "IDENTIFICATION HAS CHANGED" in stderr:
        return RemoteError(
            "The host key has changed. Either the office has a new machine, or another"
            " host is impersonating it.",
            "Ask the office for the new fingerprint. `ssh-keygen -R HOST` removes the old"
            " key, and `ssh HOST` shows the new one.",
        )
    if "Host key verification failed" in stderr:
        return RemoteError(
            "The host key is unknown.",
            "Connect once with `ssh HOST` and compare the fingerprint with the office's.",
        )
    if _AUTH_FAILED.search(stderr):
        return RemoteError(
            "The office denied access to this laptop.",
            "Send this laptop's public key to the office, and run `fieldcam office"
            " authorize` there.",
        )
    if "No space left" in stderr:
        return TargetFullError("The remote is full.", "Free some space there.")
    if status in _UNREACHABLE and not _REFUSED.search("\n".join(lines)):
        return RemoteUnreachableError(f"Cannot reach the remote: {reason}.", "Sync again later.")
    return RemoteError(f"The remote refused the request: {reason}.", "Contact its administrator.")
