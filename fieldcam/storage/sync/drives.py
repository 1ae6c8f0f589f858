"""Finding the sync folders on a drive, whatever their names and wherever the drive is mounted."""

import os
from collections import deque
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path

from fieldcam._util import system
from fieldcam._util.atomic import UNPLUGGED_HINT
from fieldcam.errors import RemoteError, RemoteUnreachableError
from fieldcam.storage.store.folder import MARKER_NAME, read_data_kind
from fieldcam.storage.sync.layout import (
    LOG_FOLDER,
    OBJECT_FOLDER,
    OLD_LOG_FOLDER,
    RECEIPT_FOLDER,
    REFUSED_FOLDER,
    REMOTE_ID_NAME,
    read_folder_id,
)
from fieldcam.storage.sync.logs import peek_data_kind
from fieldcam.storage.sync.remotes import PLUG_IN_HINT
from fieldcam.storage.sync.state import list_remotes, load_all_states

MAX_SEARCHED_FOLDERS = 500
"""A large disk is searched only near its top, because the Start screen does so repeatedly."""
_HIDDEN_PREFIXES = (".", "$")
"""The trash of each operating system is among these, and may hold a deleted sync folder."""
_OWN_FOLDERS = LOG_FOLDER, OBJECT_FOLDER, OLD_LOG_FOLDER, RECEIPT_FOLDER, REFUSED_FOLDER


def is_sync_folder(folder: Path) -> bool:
    """Return whether a laptop has pushed to a folder. One that is filled over SSH has no ID."""
    with suppress(OSError):
        return (folder / REMOTE_ID_NAME).is_file() or any(folder.glob(f"{LOG_FOLDER}/*/*.jsonl"))
    return False


def is_known_folder(data: Path, folder: Path) -> bool:
    """Return whether a data folder has synced to a folder, at this path or at any other."""
    remote_id = read_folder_id(folder)
    return bool(remote_id) and any(state.place == remote_id for state in load_all_states(data))


def find_sync_folders(data: Path, root: Path) -> list[Path]:
    """Return the sync folders in or at `root` that suit a data folder, the one to use first.

    That is one that an office reads, or else one that this data folder has used.
    """
    used = (Path(target) for target in list_remotes(data) if Path(target).is_relative_to(root))
    candidates = {*islice(_iter_folders(root), MAX_SEARCHED_FOLDERS), *used}
    kind = read_data_kind(data)

    def is_suitable(folder: Path) -> bool:
        is_usable = is_sync_folder(folder) and not _is_format_1(folder)
        return is_usable and (kind is None or peek_data_kind(folder) in (None, kind))

    def rank(folder: Path) -> tuple[bool, bool, Path]:
        has_receipts = any(folder.glob(f"{RECEIPT_FOLDER}/*/*.json"))
        return not has_receipts, not is_known_folder(data, folder), folder

    return sorted(filter(is_suitable, candidates), key=rank)


def _is_format_1(folder: Path) -> bool:
    has_old_logs = os.path.isdir(folder / OLD_LOG_FOLDER)  # noqa: PTH112 (it never raises)
    return has_old_logs and is_sync_folder(folder) and peek_data_kind(folder) is None


def find_format_1_folders(address: str) -> list[Path]:
    """Return the sync folders of fieldcam 0.4.0 at an address, which this version cannot read."""
    named = Path(address)
    folders = islice(_iter_folders(named), MAX_SEARCHED_FOLDERS) if named.is_absolute() else ()
    return list(filter(_is_format_1, folders))


def find_known_folder(data: Path, root: Path) -> Path:
    """Return a folder in or at `root` that a data folder has used, or raise RemoteError."""
    for folder in find_sync_folders(data, root):
        if is_known_folder(data, folder):
            return folder
    raise RemoteError(
        f"This laptop has never used the drive at {root}, so nothing was copied.",
        "If it is yours, run `fieldcam backup` to a folder on it once.",
    )


def _iter_folders(root: Path) -> Iterator[Path]:
    """Yield a tree's folders level by level, without entering fieldcam's own."""
    waiting = deque([root])
    while waiting:
        folder = waiting.popleft()
        yield folder
        with suppress(OSError), os.scandir(folder) as entries:
            if (folder / MARKER_NAME).exists():
                continue
            # A drive's root may be a sync folder, and still contain others.
            own = _OWN_FOLDERS if is_sync_folder(folder) else ()
            shown = (entry for entry in entries if not entry.name.startswith(_HIDDEN_PREFIXES))
            subfolders = (Path(entry) for entry in shown if entry.is_dir(follow_symlinks=False))
            waiting.extend(sorted(path for path in subfolders if path.name not in own))


def resolve_drive(data: Path, address: str) -> str:
    """Return a drive's sync folder if an address names that drive, or a missing folder on it.

    Any other address is returned as it is.
    """
    named = Path(address)
    if not named.is_absolute():
        return address
    if os.path.ismount(named):
        root: Path | None = named
    else:
        root = None if os.path.lexists(named) else _find_drive(named)
    folders = [] if root is None else find_sync_folders(data, root)
    return str(folders[0]) if folders else address


def _find_drive(folder: Path) -> Path | None:
    """Return the mount point of the plugged-in drive on which a folder is or would be."""
    return max(filter(folder.is_relative_to, system.list_media_drives()), default=None)


def find_inboxes(data: Path, address: str) -> list[Path]:
    """Return the sync folders that an address stands for, beginning with the one that it names.

    A folder on a drive stands for all of that drive's, and any other folder for those inside it.
    """
    named = Path(address)
    if not named.is_absolute():
        return []
    folders = [named] if is_sync_folder(named) else find_sync_folders(data, named)
    folders += find_sync_folders(data, _find_drive(named) or named)
    # A new office takes on the kind of data of its first inbox.
    kinds = {folder: peek_data_kind(folder) for folder in folders}
    first_kind = next(filter(None, kinds.values()), None)
    return [folder for folder, kind in kinds.items() if kind in (None, first_kind)]


def locate_remotes(data: Path) -> tuple[list[str], list[str]]:
    """Return where the known remotes are now, and the last addresses of the absent ones.

    A folder is recognized by its ID. Another drive at the same path is therefore not taken for it.
    """
    present = []
    absent = []
    for state in load_all_states(data):
        if not state.place or read_folder_id(Path(state.target)) == state.place:
            present.append(state.target)
        elif moved := _find_moved_folder(data, state.place):
            present.append(str(moved))
        else:
            absent.append(state.target)
    present = list(dict.fromkeys(present))
    return present, [target for target in dict.fromkeys(absent) if target not in present]


def _find_moved_folder(data: Path, remote_id: str) -> Path | None:
    roots = system.list_media_drives()
    folders = (folder for root in roots for folder in find_sync_folders(data, root))
    return next((folder for folder in folders if read_folder_id(folder) == remote_id), None)


def explain_absence(target: str) -> RemoteError:
    """Return the error for a known remote that `locate_remotes` did not find."""
    try:
        os.listdir(target)  # noqa: PTH208 (`iterdir` may not read at once)
    except FileNotFoundError, NotADirectoryError:
        return RemoteUnreachableError("It does not exist.", PLUG_IN_HINT)
    except OSError as error:
        return RemoteError(f"Cannot read {target}: {error.strerror}.", UNPLUGGED_HINT)
    if is_sync_folder(Path(target)) and not read_folder_id(Path(target)):
        return RemoteError(
            f"{target} has lost its ID, probably because the drive was pulled too early.",
            f"If it is your drive, repair it with `fieldcam sync {target}`.",
        )
    return RemoteUnreachableError("This is not the folder used for earlier syncs.", PLUG_IN_HINT)
