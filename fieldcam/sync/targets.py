"""Remotes: parsing their addresses, and identifying their folders and disks.

A remote is an object store, an SSH host or a folder. An unplugged drive may leave an empty mount
point on the local disk, so folders are identified by an ID file.
"""

import re
from pathlib import Path

from fieldcam.errors import InputError, RemoteUnreachableError
from fieldcam.sync.folder import FolderTransport
from fieldcam.sync.object_store import ObjectStoreTransport
from fieldcam.sync.ssh import SshTransport
from fieldcam.sync.transport import Inbox, Transport
from fieldcam.user_folders import expand_user

_OBJECT_STORE = "s3://"
_HOST = re.compile(r"(?:[\w.-]+@)?(?:[A-Za-z0-9][\w.-]*|\[[0-9A-Fa-f:]+\]):(?!//)[^:]*", re.ASCII)
"""The syntax of rsync and scp. A leading dash is rejected because it would be an option."""
_ADDRESS = re.compile(r"[A-Za-z][\w+.-]*://.*", re.ASCII)
_PASSWORD = re.compile(r"[\w+.-]+://[^/]*:.*@")
_TRAILING_SLASHES = re.compile(r"(?<=[^:/])/+$")
"""Makes `office:inbox/` equal to `office:inbox`."""
_ADDRESS_HINT = "Specify a folder, HOST:FOLDER for SSH, or s3://BUCKET/FOLDER."
_MEDIA = tuple(map(Path, ("/media", "/run/media", "/mnt")))
"""The usual mount points of removable and network drives."""


def open_remote(name: str) -> Transport:
    """Open a normalized address, raising RemoteUnreachableError if its drive is not mounted."""
    return SshTransport(name) if _HOST.fullmatch(name) else open_inbox(name)


def open_inbox(name: str) -> Inbox:
    """Open a normalized address as an office's inbox, which cannot be an SSH host."""
    if name.startswith(_OBJECT_STORE):
        return ObjectStoreTransport(name)
    if _HOST.fullmatch(name):
        raise InputError(
            f"{name} is on another machine.",
            "Run the office on the machine that has the inbox folder.",
        )
    folder = Path(name)
    _check_mounted(folder)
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
    if not folder.exists() and (text.startswith(_OBJECT_STORE) or _HOST.fullmatch(text)):
        return _TRAILING_SLASHES.sub("", text)
    if folder.exists() and not folder.is_dir():
        raise InputError(f"{folder} is a file, not a folder.")
    return str(folder)


def normalize_existing_address(text: str) -> str:
    """Normalize an address to read from, raising InputError if its folder does not exist."""
    name = normalize_address(text)
    if isinstance(open_remote(name), FolderTransport) and not Path(name).is_dir():
        raise InputError(f"{name} does not exist.", "Specify the folder that the laptops sync to.")
    return name


def is_mounted(folder: Path) -> bool:
    """Return whether a folder is on a mounted removable or network drive."""
    return any(each.is_mount() and _is_media_path(each) for each in (folder, *folder.parents))


def _check_mounted(folder: Path) -> None:
    """Raise if a drive is not mounted, so that its folder is not created on the local disk."""
    if not folder.exists() and _is_media_path(folder) and not is_mounted(folder):
        raise RemoteUnreachableError(f"{folder} does not exist.", "Plug in or mount the drive.")


def _is_media_path(folder: Path) -> bool:
    return any(folder.is_relative_to(each) for each in _MEDIA)
