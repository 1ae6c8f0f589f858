"""Whether a folder is the one that was synced to before, and on a disk of its own.

A stick that is unplugged may leave its empty folder behind, on this machine's own disk.
"""

import os
from contextlib import suppress
from pathlib import Path
from socket import gethostname
from uuid import UUID, uuid4

from fieldcam.errors import BadInput, RemoteUnreachable
from fieldcam.foreign.bounds import PLACE
from fieldcam.foreign.files import read_foreign
from fieldcam.store.folder import kind_of
from fieldcam.sync.folder import FolderTransport
from fieldcam.sync.memory import TargetMemory, recall, recall_all
from fieldcam.sync.names import PLACE_FILE, ReceiptName
from fieldcam.sync.receipts import Receipt
from fieldcam.sync.targets import is_attached
from fieldcam.sync.transport import Transport
from fieldcam.words import spelled_out

MOUNTS = Path("/proc/self/mounts")


def place_of(transport: Transport) -> str:
    """Return a folder's remote ID, or an empty string if it has none or is not a folder."""
    if isinstance(transport, FolderTransport):
        with suppress(BadInput, ValueError):
            return str(UUID(read_foreign(transport.folder / PLACE_FILE, PLACE).decode().strip()))
    return ""


def marked_place(transport: Transport) -> str:
    """Return a folder's remote ID, creating one if necessary."""
    known = place_of(transport)
    if known or not isinstance(transport, FolderTransport):
        return known
    made = str(uuid4())
    transport.write(PLACE_FILE, f"{made}\n".encode())
    return made


def memory_of(data: Path, target: str, transport: Transport) -> TargetMemory:
    """Load the saved state of the remote that is currently at this address.

    Another mounted drive at the same path is accepted silently.

    Raises:
        RemoteUnreachableError: If the folder is not one that was synced to, such as the empty mount
            point of an unplugged drive.
        InputError: If the remote is or lies inside a data folder.
    """
    if isinstance(transport, FolderTransport):
        _check_elsewhere(data, transport.folder)
    check_tree(transport)
    place = place_of(transport)
    known = {memory.place for memory in recall_all(data) if memory.target == target}
    if place in known or not any(known) or is_attached(Path(target)):
        return recall(data, target, place)
    raise RemoteUnreachable(
        f"{target} is not the folder that was synced to before: its {PLACE_FILE} file is"
        " missing or different. Nothing was written.",
        f"Plug in or mount the drive. If it is a new one, run `fieldcam sync {target}"
        " --forget` and sync again.",
    )


def check_still_there(target: str, place: str, transport: Transport) -> None:
    """Raise RemoteUnreachableError if the drive was unplugged, to avoid writing locally."""
    if place_of(transport) != place:
        raise RemoteUnreachable(
            f"{target} was disconnected during the sync.",
            "Plug it in and sync again. The files already copied are kept.",
        )


def _check_elsewhere(data: Path, folder: Path) -> None:
    if folder.resolve().is_relative_to(data.resolve()):
        raise BadInput(
            f"{folder} is inside the data folder that is being copied.",
            "Choose a folder on another disk or a USB drive.",
        )


def check_tree(transport: Transport) -> None:
    """Raise InputError for a data folder, whose app would adopt pushed files as orphans."""
    if isinstance(transport, FolderTransport) and kind_of(transport.folder) is not None:
        raise BadInput(
            f"{transport.folder} is a data folder and cannot be used as a remote.",
            f"Run `fieldcam --data {transport.folder} sync FOLDER` to push its photos to a"
            " shared folder.",
        )


def shares_disk(data: Path, target: str) -> bool:
    """Return whether a remote is a folder on the same disk as the data folder."""
    folder = Path(target)
    return folder.is_dir() and disk_of(folder) == disk_of(data)


def way_between(inbox: Transport, data: Path) -> str:
    """Return the office's data folder relative to the inbox, which survives remounting."""
    if isinstance(inbox, FolderTransport):
        return spelled_out(os.path.relpath(data.resolve(), inbox.folder.resolve()))
    return spelled_out(str(data))


def disk_of_office(target: str, path: str, receipt: Receipt) -> str | None:
    """Identify the disk of the office whose receipt is at `path` on a remote.

    Returns the office's ID if it is on another machine, and None if it is on an unknown disk of
    this one.
    """
    name, folder = ReceiptName.parse(path), (Path(target).resolve() / receipt.folder).resolve()
    office = "" if name is None else name.office
    if office and place_of(FolderTransport(folder)) == office:
        return disk_of(folder)
    return None if receipt.office == gethostname() else office


def disk_of(folder: Path) -> str:
    """Identify the physical drive that holds a folder. All its partitions count as one."""
    device = _device_of(folder)
    while below := next((device / "slaves").glob("*"), None):  # An encrypted or logical volume.
        device = below.resolve()
    return str(device.parent if (device / "partition").exists() else device)


def _device_of(folder: Path) -> Path:
    """Return a folder's block device, using the mount table for btrfs's virtual numbers."""
    number, top = folder.stat().st_dev, folder.resolve()
    device = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}")
    if not device.exists():
        mounted = dict(
            line.split()[1::-1] for line in MOUNTS.read_text(errors="surrogateescape").splitlines()
        )
        places = (str(each).replace(" ", r"\040") for each in (top, *top.parents))
        source = Path(next((mounted[each] for each in places if each in mounted), ""))
        if source.is_relative_to("/dev"):
            device = Path("/sys/class/block") / source.resolve().name
    return device.resolve()
