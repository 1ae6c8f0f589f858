"""The identity under which a data folder writes: a key, and the files that it belongs to.

A copy of a folder, or one that has lost its last entries, gets a new key and ID. Otherwise two
entries would get the same sequence number, and the new one would count as already pushed.
"""

import logging
import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum
from functools import cache
from hashlib import sha256
from pathlib import Path
from socket import gethostname

import msgspec

from fieldcam._util import system
from fieldcam._util.atomic import write_durably
from fieldcam.storage.store.folder import SYNC_STATE_FOLDER
from fieldcam.storage.store.journal import DeviceSummary
from fieldcam.storage.store.signing import SigningKey, get_key_path
from fieldcam.types import EntryId

IDENTITY_NAME = "identity.json"


class IdentityChange(Enum):
    """The evidence for which a data folder gets a new identity."""

    LOST_ENTRIES = "has lost records that it had already synced"
    LOST_KEY = "has lost its key"
    OTHER_MACHINE = "was last used on another computer"
    OTHER_FILES = "was copied or restored"

    @property
    def message(self) -> str:
        """The explanation for the user."""
        restore = ""
        if self is self.LOST_ENTRIES:
            restore = " Run `fieldcam sync --pull` to restore them."
        return (
            f"This data folder {self.value}, so it has a new fingerprint.{restore} Pair it with its"
            " office or its laptops again."
        )


@dataclass(frozen=True, slots=True)
class Identity:
    """The device that writes to a data folder on this machine."""

    key: SigningKey
    change: IdentityChange | None = None
    """Set if this identity has just replaced an earlier one."""

    @property
    def device(self) -> EntryId:
        """The device's ID."""
        return self.key.device


class _Record(msgspec.Struct, frozen=True):
    devices: tuple[EntryId, ...] = ()
    machine: str = ""
    key_inode: int = 0
    """Only copying the key changes this."""
    place: str = ""
    """What replaces the inode on a file system that stores none, such as exFAT."""


class _PushedLogs(msgspec.Struct):
    """The part of a remote's sync state that lists the pushed logs."""

    sent: tuple[str, ...] = ()


@cache
def get_machine_id() -> str:
    """Return a hash of the machine ID, which itself must stay confidential."""
    return sha256(f"fieldcam {system.read_machine_id() or gethostname()}".encode()).hexdigest()


def read_own_devices(folder: Path) -> tuple[EntryId, ...]:
    """Return the identities that a data folder has had. The current one is last."""
    return _read_record(folder).devices


def identify(folder: Path, devices: Mapping[EntryId, DeviceSummary]) -> Identity:
    """Return a folder's identity, creating one if necessary. Hold the write lock meanwhile.

    `devices` is what the folder's journal has of each device.
    """
    record = _read_record(folder)
    device = record.devices[-1] if record.devices else ""
    key = SigningKey.load(folder, device) if device else None
    if key is None:
        change = IdentityChange.LOST_KEY if device or devices else None
    elif (devices[device].last_seq if device in devices else 0) < find_last_pushed(folder, device):
        change = IdentityChange.LOST_ENTRIES
    elif record.machine != get_machine_id():
        change = IdentityChange.OTHER_MACHINE
    elif not _is_same_files(folder, record):
        change = IdentityChange.OTHER_FILES
    else:
        return Identity(key)
    key = SigningKey.create(folder)
    inode = get_key_path(folder, key.device).stat().st_ino
    record = _Record(
        (*record.devices, key.device), get_machine_id(), inode, system.identify_place(folder)
    )
    write_durably(folder / IDENTITY_NAME, msgspec.json.encode(record))
    if change is not None:
        logging.getLogger(__name__).warning(change.message)
    return Identity(key, change)


def _is_same_files(folder: Path, record: _Record) -> bool:
    if record.place:
        return record.place == system.identify_place(folder)
    return record.key_inode == get_key_path(folder, record.devices[-1]).stat().st_ino


def _read_record(folder: Path) -> _Record:
    with suppress(OSError, msgspec.DecodeError, UnicodeDecodeError):
        return msgspec.json.decode((folder / IDENTITY_NAME).read_bytes(), type=_Record)
    return _Record()


def find_last_pushed(folder: Path, device: EntryId) -> int:
    """Return a device's highest sequence number on any remote, or 0 if none is known."""
    name = re.compile(rf"/{device}/\d+-(\d+)-")
    last = 0
    for path in folder.glob(f"{SYNC_STATE_FOLDER}/*.json"):
        with suppress(OSError, msgspec.DecodeError, UnicodeDecodeError):
            sent = msgspec.json.decode(path.read_bytes(), type=_PushedLogs).sent
            last = max([last, *(int(match[1]) for match in map(name.search, sent) if match)])
    return last
