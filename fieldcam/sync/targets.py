"""What a target's text means: an object store, a host that ssh reaches, or a folder."""

import re
from pathlib import Path

from fieldcam.errors import BadInput, RemoteUnreachable
from fieldcam.sync.folder import FolderTransport
from fieldcam.sync.object_store import ObjectStoreTransport
from fieldcam.sync.ssh import SshTransport
from fieldcam.sync.transport import Inbox, Transport
from fieldcam.user_folders import expanded

_OBJECT_STORE = "s3://"
_HOST = re.compile(r"(?:[\w.-]+@)?(?:[A-Za-z0-9][\w.-]*|\[[0-9A-Fa-f:]+\]):(?!//)[^:]*", re.ASCII)
"""As rsync and scp know it; nothing that begins with a dash, which would be an option."""
_ADDRESS = re.compile(r"[A-Za-z][\w+.-]*://.*", re.ASCII)
_PASSWORD = re.compile(r"[\w+.-]+://[^/]*:.*@")
_END = re.compile(r"(?<=[^:/])/+$")
"""`office:inbox/` is `office:inbox`."""
_KINDS = "Give a folder, HOST:FOLDER for ssh, or s3://BUCKET/FOLDER."
_MEDIA = tuple(map(Path, ("/media", "/run/media", "/mnt")))
"""Where sticks and network disks are attached."""


def open_target(name: str) -> Transport:
    """Of a name that `full_name` gave; raises RemoteUnreachable where a stick is not there."""
    return SshTransport(name) if _HOST.fullmatch(name) else open_inbox(name)


def open_inbox(name: str) -> Inbox:
    """The same for an office, which answers in it."""
    if name.startswith(_OBJECT_STORE):
        return ObjectStoreTransport(name)
    if _HOST.fullmatch(name):
        raise BadInput(
            f"{name} is on another machine.", "Run the office where its inbox lies, as a folder."
        )
    folder = Path(name)
    _check_attached(folder)
    return FolderTransport(folder)


def full_name(text: str) -> str:
    """The same from whichever folder it is asked for; raises BadInput where it can be no target."""
    if not text.strip():
        raise BadInput("The target has no name.", _KINDS)
    if _PASSWORD.match(text):
        raise BadInput(
            "The address holds a password or key, which would show on screens and in logs.",
            "Keys of an object store belong in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.",
        )
    if _ADDRESS.fullmatch(text) and not text.startswith(_OBJECT_STORE):
        raise BadInput(f"{text} is an address of a kind that is not known here.", _KINDS)
    folder = expanded(Path(text)).absolute()
    if not folder.exists() and (text.startswith(_OBJECT_STORE) or _HOST.fullmatch(text)):
        return _END.sub("", text)
    if folder.exists() and not folder.is_dir():
        raise BadInput(f"{folder} is a file, not a folder.")
    return str(folder)


def existing_name(text: str) -> str:
    """The same for a folder that is read from; raises BadInput where there is none."""
    name = full_name(text)
    if isinstance(open_target(name), FolderTransport) and not Path(name).is_dir():
        raise BadInput(f"{name} is not there.", "Give the folder that the laptops sync to.")
    return name


def is_attached(folder: Path) -> bool:
    """Whether a stick or a network disk is mounted there."""
    return any(each.is_mount() and _is_for_media(each) for each in (folder, *folder.parents))


def _check_attached(folder: Path) -> None:
    """Without the stick its folder would be made on this machine's own disk, or in its memory."""
    if not folder.exists() and _is_for_media(folder) and not is_attached(folder):
        raise RemoteUnreachable(f"{folder} is not there.", "Plug the stick in, or mount the disk.")


def _is_for_media(folder: Path) -> bool:
    return any(folder.is_relative_to(each) for each in _MEDIA)
