"""Which files in a remote folder this data folder has verified (`sync/<remote ID>.verified`).

Reading a whole season back would take many minutes at each sync. A verified file is therefore
remembered with its modification time, and read again only if that has changed.
"""

import os
from collections.abc import Collection, Iterable
from contextlib import suppress
from pathlib import Path

import msgspec

from fieldcam._util.atomic import write_durably
from fieldcam.storage.store.folder import check_present
from fieldcam.storage.sync.state import get_verified_path
from fieldcam.storage.sync.transport import FolderTransport, Transport


def find_unverified(data: Path, transport: Transport, paths: Iterable[str]) -> set[str]:
    """Return the paths in a folder whose files have changed, or were never verified from here.

    Other remotes have none, because their protocols verify each transfer.
    """
    if not isinstance(transport, FolderTransport):
        return set()
    verified = _load_times(data, transport)
    paths = set(paths)
    current = _read_times(transport, paths)
    return paths - {path for path, time_ns in current.items() if verified.get(path) == time_ns}


def record_verified(data: Path, transport: Transport, paths: Collection[str]) -> None:
    """Remember that these files on a remote have just been found intact."""
    if paths and isinstance(transport, FolderTransport) and transport.remote_id:
        check_present(data)
        times_ns = _load_times(data, transport) | _read_times(transport, paths)
        write_durably(get_verified_path(data, transport.remote_id), msgspec.json.encode(times_ns))


def _load_times(data: Path, transport: FolderTransport) -> dict[str, int]:
    with suppress(OSError, msgspec.DecodeError, UnicodeDecodeError):
        content = get_verified_path(data, transport.remote_id).read_bytes()
        return msgspec.json.decode(content, type=dict[str, int])
    return {}


def _read_times(transport: FolderTransport, paths: Iterable[str]) -> dict[str, int]:
    """Return the modification time in nanoseconds of each file that exists."""
    times_ns = {}
    for path in paths:
        with suppress(OSError):
            times_ns[path] = os.lstat(f"{transport.folder}/{path}").st_mtime_ns
    return times_ns
