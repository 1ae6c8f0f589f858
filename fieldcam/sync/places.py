"""Whether a folder is the one that was synced to before, and on a disk of its own.

A stick that is unplugged may leave its empty folder behind, on this machine's own disk.
"""

import os
from contextlib import suppress
from pathlib import Path
from socket import gethostname
from uuid import UUID, uuid4

from fieldcam.errors import InputError, RemoteUnreachableError
from fieldcam.foreign.bounds import REMOTE_ID_FILE
from fieldcam.foreign.files import read_untrusted
from fieldcam.store.folder import read_data_kind
from fieldcam.sync.folder import FolderTransport
from fieldcam.sync.memory import RemoteState, load_all_states, load_state
from fieldcam.sync.names import REMOTE_ID_NAME, ReceiptName
from fieldcam.sync.receipts import Receipt
from fieldcam.sync.targets import is_mounted
from fieldcam.sync.transport import Transport
from fieldcam.words import escape_surrogates

MOUNTS = Path("/proc/self/mounts")


def read_remote_id(transport: Transport) -> str:
    """Return a folder's remote ID, or an empty string if it has none or is not a folder."""
    if isinstance(transport, FolderTransport):
        with suppress(InputError, ValueError):
            return str(
                UUID(
                    read_untrusted(transport.folder / REMOTE_ID_NAME, REMOTE_ID_FILE)
                    .decode()
                    .strip()
                )
            )
    return ""


def ensure_remote_id(transport: Transport) -> str:
    """Return a folder's remote ID, creating one if necessary."""
    known = read_remote_id(transport)
    if known or not isinstance(transport, FolderTransport):
        return known
    made = str(uuid4())
    transport.write(REMOTE_ID_NAME, f"{made}\n".encode())
    return made


def load_remote_state(data: Path, target: str, transport: Transport) -> RemoteState:
    """Load the saved state of the remote that is currently at this address.

    Another mounted drive at the same path is accepted silently.

    Raises:
        RemoteUnreachableError: If the folder is not one that was synced to, such as the empty mount
            point of an unplugged drive.
        InputError: If the remote is or lies inside a data folder.
    """
    if isinstance(transport, FolderTransport):
        _check_outside(data, transport.folder)
    check_not_data_folder(transport)
    remote_id = read_remote_id(transport)
    known = {state.place for state in load_all_states(data) if state.target == target}
    if remote_id in known or not any(known) or is_mounted(Path(target)):
        return load_state(data, target, remote_id)
    raise RemoteUnreachableError(
        f"{target} is not the folder that was synced to before: its {REMOTE_ID_NAME} file is"
        " missing or different. Nothing was written.",
        f"Plug in or mount the drive. If it is a new one, run `fieldcam sync {target}"
        " --forget` and sync again.",
    )


def check_still_connected(target: str, remote_id: str, transport: Transport) -> None:
    """Raise RemoteUnreachableError if the drive was unplugged, to avoid writing locally."""
    if read_remote_id(transport) != remote_id:
        raise RemoteUnreachableError(
            f"{target} was disconnected during the sync.",
            "Plug it in and sync again. The files already copied are kept.",
        )


def _check_outside(data: Path, folder: Path) -> None:
    if folder.resolve().is_relative_to(data.resolve()):
        raise InputError(
            f"{folder} is inside the data folder that is being copied.",
            "Choose a folder on another disk or a USB drive.",
        )


def check_not_data_folder(transport: Transport) -> None:
    """Raise InputError for a data folder, whose app would adopt pushed files as orphans."""
    if isinstance(transport, FolderTransport) and read_data_kind(transport.folder) is not None:
        raise InputError(
            f"{transport.folder} is a data folder and cannot be used as a remote.",
            f"Run `fieldcam --data {transport.folder} sync FOLDER` to push its photos to a"
            " shared folder.",
        )


def is_on_same_disk(data: Path, target: str) -> bool:
    """Return whether a remote is a folder on the same disk as the data folder."""
    folder = Path(target)
    return folder.is_dir() and identify_disk(folder) == identify_disk(data)


def get_office_path(inbox: Transport, data: Path) -> str:
    """Return the office's data folder relative to the inbox, which survives remounting."""
    if isinstance(inbox, FolderTransport):
        return escape_surrogates(os.path.relpath(data.resolve(), inbox.folder.resolve()))
    return escape_surrogates(str(data))


def identify_office_disk(target: str, path: str, receipt: Receipt) -> str | None:
    """Identify the disk of the office whose receipt is at `path` on a remote.

    Returns the office's ID if it is on another machine, and None if it is on an unknown disk of
    this one.
    """
    name, folder = ReceiptName.parse(path), (Path(target).resolve() / receipt.folder).resolve()
    office = "" if name is None else name.office
    if office and read_remote_id(FolderTransport(folder)) == office:
        return identify_disk(folder)
    return None if receipt.office == gethostname() else office


def identify_disk(folder: Path) -> str:
    """Identify the physical drive that holds a folder. All its partitions count as one."""
    device = _find_block_device(folder)
    while below := next((device / "slaves").glob("*"), None):  # An encrypted or logical volume.
        device = below.resolve()
    return str(device.parent if (device / "partition").exists() else device)


def _find_block_device(folder: Path) -> Path:
    """Return a folder's block device, using the mount table for btrfs's virtual numbers."""
    number, top = folder.stat().st_dev, folder.resolve()
    device = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}")
    if not device.exists():
        mounted = dict(
            line.split()[1::-1] for line in MOUNTS.read_text(errors="surrogateescape").splitlines()
        )
        candidates = (str(each).replace(" ", r"\040") for each in (top, *top.parents))
        source = Path(next((mounted[each] for each in candidates if each in mounted), ""))
        if source.is_relative_to("/dev"):
            device = Path("/sys/class/block") / source.resolve().name
    return device.resolve()
