"""Remotes: parsing their addresses, and identifying their folders and disks.

A remote is an object store, an SSH host or a folder. An unplugged drive may leave an empty mount
point on the local disk, so folders are identified by an ID file.
"""

import re
from pathlib import Path

from fieldcam._util.paths import expand_user, find_existing_ancestor
from fieldcam._util.system import (
    UNKNOWN_DISK,
    identify_disk,
    is_mounted,
    is_on_absent_drive,
    require_linux,
)
from fieldcam.errors import InputError, RemoteUnreachableError
from fieldcam.storage.store.folder import read_data_kind
from fieldcam.storage.sync.layout import REMOTE_ID_NAME
from fieldcam.storage.sync.s3 import ObjectStoreTransport
from fieldcam.storage.sync.ssh import SshTransport
from fieldcam.storage.sync.state import RemoteState, load_all_states, load_state
from fieldcam.storage.sync.transport import FolderTransport, Inbox, Transport

PLUG_IN_HINT = "Plug in or mount the drive."
_OBJECT_STORE = "s3://"
_HOST = re.compile(r"(?:[\w.-]+@)?(?:[A-Za-z0-9][\w.-]*|\[[0-9A-Fa-f:]+\]):(?!//)[^:]*", re.ASCII)
"""The syntax of rsync and scp. A leading dash is rejected because it would be an option."""
_ADDRESS = re.compile(r"[A-Za-z][\w+.-]*://.*", re.ASCII)
_PASSWORD = re.compile(r"[\w+.-]+://[^/]*:.*@")
_TRAILING_SLASHES = re.compile(r"(?<=[^:/])/+$")
"""Makes `office:inbox/` equal to `office:inbox`."""
_ADDRESS_HINT = "Specify a folder, HOST:FOLDER for SSH, or s3://BUCKET/FOLDER."


def open_remote(name: str) -> Transport:
    """Open a normalized address, raising RemoteUnreachableError if its drive is not mounted."""
    if not _is_host(name):
        return open_inbox(name)
    require_linux("Syncing over SSH")
    return SshTransport(name)


def _is_host(text: str) -> bool:
    """Return whether an address names an SSH host, and not a Windows drive such as `E:`."""
    return not Path(text).drive and _HOST.fullmatch(text) is not None


def open_inbox(name: str) -> Inbox:
    """Open a normalized address as an office's inbox, which cannot be an SSH host."""
    if name.startswith(_OBJECT_STORE):
        return ObjectStoreTransport(name)
    if _is_host(name):
        raise InputError(
            f"{name} is on another machine.",
            "Run the office on the machine that has the inbox folder.",
        )
    folder = Path(name)
    if is_on_absent_drive(folder):
        raise RemoteUnreachableError(f"{folder} is on a drive that is not mounted.", PLUG_IN_HINT)
    return FolderTransport(folder)


def normalize_address(text: str) -> str:
    """Return an address that is independent of the working folder, or raise InputError."""
    if not text.strip():
        raise InputError("The remote's address is empty.", _ADDRESS_HINT)
    if _PASSWORD.match(text):
        raise InputError(
            "The address contains a password or key, which would appear on screens and in logs.",
            "Put object store credentials in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.",
        )
    if _ADDRESS.fullmatch(text) and not text.startswith(_OBJECT_STORE):
        raise InputError(f"{text} is an unsupported kind of address.", _ADDRESS_HINT)
    folder = expand_user(Path(text)).absolute()
    try:
        exists = find_existing_ancestor(folder) == folder
    except OSError:  # Opening a failing drive reports it.
        exists = False
    if not exists and (text.startswith(_OBJECT_STORE) or _is_host(text)):
        return _TRAILING_SLASHES.sub("", text)
    if exists and not folder.is_dir():
        raise InputError(f"{folder} is a file, not a folder.")
    return str(folder)


def normalize_existing_address(text: str) -> str:
    """Normalize an address to read from, raising InputError if its folder does not exist."""
    name = normalize_address(text)
    if isinstance(open_remote(name), FolderTransport) and not Path(name).is_dir():
        raise InputError(f"{name} does not exist.", "Specify the folder that the laptops sync to.")
    return name


def get_remote_id(transport: Transport) -> str:
    """Return a folder's remote ID, or an empty string if it has none or is not a folder."""
    return transport.remote_id if isinstance(transport, FolderTransport) else ""


def load_remote_state(data: Path, target: str, transport: Transport) -> RemoteState:
    """Load the saved state of the remote that is currently at this address.

    Another mounted drive at the same path is a remote of its own.

    Raises:
        RemoteUnreachableError: If the folder is not one that was synced to, such as the empty mount
            point of an unplugged drive.
        InputError: If the remote is or lies inside a data folder.
    """
    if isinstance(transport, FolderTransport):
        _check_outside(data, transport.folder)
    check_not_data_folder(transport)
    remote_id = get_remote_id(transport)
    known = {state.place for state in load_all_states(data) if state.target == target}
    if remote_id in known or not any(known) or is_mounted(Path(target)):
        return load_state(data, target, remote_id)
    raise RemoteUnreachableError(
        f"{target} is not the folder used for earlier syncs, because its {REMOTE_ID_NAME} file is"
        " missing or different. Nothing was written.",
        f"Plug in or mount the drive. If it is a new one, run `fieldcam sync {target}"
        " --forget` and sync again.",
    )


def _check_outside(data: Path, folder: Path) -> None:
    """Raise InputError if the remote `folder` is inside the data folder."""
    if folder.resolve().is_relative_to(data.resolve()):
        raise InputError(
            f"{folder} is inside the data folder that is being copied.",
            "Choose a folder on another disk or a USB drive.",
        )


def check_not_data_folder(transport: Transport) -> None:
    """Raise InputError if a remote is itself a fieldcam data folder.

    The app that uses that folder would mistake pushed files for leftovers of a crash.
    """
    if isinstance(transport, FolderTransport) and read_data_kind(transport.folder) is not None:
        raise InputError(
            f"{transport.folder} is a data folder and cannot be used as a remote.",
            f"Run `fieldcam --data {transport.folder} sync FOLDER` to push its photos to a"
            " shared folder.",
        )


def is_on_same_disk(data: Path, target: str) -> bool:
    """Return whether a remote is a folder that may not survive the data folder's disk."""
    folder = Path(target)
    return folder.is_dir() and identify_disk(folder) in (UNKNOWN_DISK, identify_disk(data))
