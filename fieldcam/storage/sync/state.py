"""The saved state of each remote (`sync/<hash>.json`), and the receipts from offices.

Two USB drives that are mounted at the same path in turn count as two remotes, and one drive keeps
its state wherever it is mounted.
"""

from collections.abc import Mapping, Set
from datetime import datetime
from hashlib import sha256
from pathlib import Path

import msgspec
from msgspec.structs import replace

from fieldcam._util.atomic import write_durably
from fieldcam._util.limits import RECEIPT, read_untrusted
from fieldcam.errors import InputError
from fieldcam.storage.store.folder import SYNC_STATE_FOLDER, check_present
from fieldcam.storage.store.signing import SigningKey, find_signer, format_fingerprint
from fieldcam.storage.sync.layout import RECEIPT_FOLDER, ReceiptName, SeqRanges, read_folder_id
from fieldcam.types import EntryId

RECEIPT_FORMAT = 2
_OFFICES_FILE = f"{SYNC_STATE_FOLDER}/offices.txt"
_RETIRED_FILE = f"{SYNC_STATE_FOLDER}/retired.txt"
_NEWEST_FILE = f"{SYNC_STATE_FOLDER}/newest-receipts"


class Receipt(msgspec.Struct, frozen=True):
    """An office's report on one device's files, rewritten after each ingest."""

    written_at: datetime | None = None
    """Later than in the office's previous receipt, even if its clock was set back."""
    taken: frozenset[str] = frozenset()
    """The paths of the logs that the office has ingested."""
    missing: frozenset[str] = frozenset()
    """The referenced objects that are missing or arrived corrupted."""
    refused: dict[str, str] = {}
    """The reason for each rejected log, by path."""
    retired: frozenset[str] = frozenset()
    """The fingerprints of the laptops and offices that nobody should trust any longer."""
    kept: frozenset[str] = frozenset()
    """The paths of the retired devices' logs that arrived before their retirement."""
    form: int = RECEIPT_FORMAT

    def is_older_than(self, other: Receipt) -> bool:
        """Return whether the office wrote this receipt before another."""
        return bool(self.written_at and other.written_at and self.written_at < other.written_at)


class _SignedReceipt(msgspec.Struct, frozen=True):
    receipt: msgspec.Raw
    signature: str
    """The office's signature of the file's path followed by `receipt`."""


def dump_receipt(name: ReceiptName, receipt: Receipt, key: SigningKey) -> bytes:
    """Serialize and sign a receipt."""
    content = msgspec.json.encode(receipt, order="deterministic")
    signature = key.sign(name.path.encode() + content)
    return msgspec.json.encode(_SignedReceipt(msgspec.Raw(content), signature))


def read_receipt(folder: Path, name: ReceiptName) -> Receipt:
    """Read and verify a receipt. An invalid one confirms nothing, and says why in `refused`."""
    try:
        signed = msgspec.json.decode(
            read_untrusted(folder / name.path, RECEIPT), type=_SignedReceipt
        )
        if find_signer(name.path.encode() + bytes(signed.receipt), signed.signature) != name.office:
            return Receipt(refused={"": "the receipt is not what the office signed"})
        receipt = msgspec.json.decode(signed.receipt, type=Receipt)
    except InputError, msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        return Receipt(refused={"": "the office's receipt is unsigned or cannot be read"})
    if receipt.form > RECEIPT_FORMAT:
        newer = "the office has a newer version of fieldcam; update fieldcam on this machine"
        return Receipt(refused={"": newer})
    return receipt


def read_office_receipts(data: Path) -> dict[EntryId, Receipt]:
    """Return the office's latest receipt for each device. Other folders have none."""
    paths = sorted(data.glob(f"{RECEIPT_FOLDER}/*/*.json"), key=lambda path: path.stat().st_mtime)
    names = filter(None, (ReceiptName.parse(path.relative_to(data).as_posix()) for path in paths))
    return {name.device: read_receipt(data, name) for name in names}


def load_newest_receipts(data: Path) -> dict[str, Receipt]:
    """Return the newest receipt of each path that this folder has ever seen on any remote."""
    try:
        return msgspec.json.decode((data / _NEWEST_FILE).read_bytes(), type=dict[str, Receipt])
    except OSError, msgspec.DecodeError, UnicodeDecodeError:
        return {}


def record_receipts(data: Path, receipts: Mapping[str, Receipt]) -> None:
    """Remember the trusted receipts that are newer than the known ones, and whom they retire."""
    known = load_newest_receipts(data)
    newer = {
        path: receipt
        for path, receipt in receipts.items()
        if receipt.written_at and (path not in known or known[path].is_older_than(receipt))
    }
    for path in newer.keys() & known.keys():
        for fingerprint in known[path].retired - newer[path].retired:
            reinstate(data, fingerprint)
    if retired := frozenset().union(*(receipt.retired for receipt in newer.values())):
        _write_fingerprints(data / _RETIRED_FILE, read_retired(data) | retired)
    if newer:
        write_durably(data / _NEWEST_FILE, msgspec.json.encode(known | newer))


def trust_office(data: Path, fingerprint: str) -> None:
    """Accept the receipts of the office with this fingerprint from now on."""
    _write_fingerprints(data / _OFFICES_FILE, {*read_trusted_offices(data), fingerprint})
    reinstate(data, fingerprint)


def read_trusted_offices(data: Path) -> frozenset[str]:
    """Return the fingerprints of the offices whose receipts count."""
    return _read_fingerprints(data / _OFFICES_FILE) - read_retired(data)


def distrust_office(data: Path, fingerprint: str) -> None:
    """Accept no more receipts from the office with this fingerprint, if they were accepted."""
    if fingerprint in (trusted := _read_fingerprints(data / _OFFICES_FILE)):
        _write_fingerprints(data / _OFFICES_FILE, trusted - {fingerprint})


def read_kept_logs(data: Path) -> frozenset[str]:
    """Return the paths of the retired devices' logs for which an office vouches."""
    trusted = read_trusted_offices(data)
    receipts = load_newest_receipts(data).items()
    vouched = (r.kept for path, r in receipts if format_fingerprint(path.split("/")[1]) in trusted)
    return frozenset().union(*vouched)


def reinstate(data: Path, fingerprint: str) -> None:
    """Forget a retirement that `read_retired` has, if there is one."""
    if fingerprint in (retired := read_retired(data)):
        _write_fingerprints(data / _RETIRED_FILE, retired - {fingerprint})


def read_retired(data: Path) -> frozenset[str]:
    """Return the fingerprints of the retired devices that this folder has outside its journal."""
    return _read_fingerprints(data / _RETIRED_FILE)


def _read_fingerprints(path: Path) -> frozenset[str]:
    try:
        return frozenset(path.read_text("ascii", "replace").split())
    except OSError:
        return frozenset()


def _write_fingerprints(path: Path, fingerprints: Set[str]) -> None:
    write_durably(
        path, "".join(f"{fingerprint}\n" for fingerprint in sorted(fingerprints)).encode()
    )


class RemoteState(msgspec.Struct, frozen=True):
    """The saved state of one remote. Losing it only makes the next sync slower."""

    target: str
    """The address as the user gave it."""
    place: str = ""
    """The ID stored on the remote, if it is a folder."""
    reached_at: datetime | None = None
    sent: frozenset[str] = frozenset()
    """The paths of the logs on the remote, whose objects were pushed before them."""
    log_bytes: dict[str, int] = {}
    """The size of each of these logs, by which a truncated one is noticed."""
    lacking: frozenset[str] = frozenset()
    """The objects that are missing or differ in size there although their entries are present."""
    shares_disk: bool = False
    """Whether it was on the same disk as the data folder when last reached."""
    receipts: dict[str, Receipt] = {}
    """The receipts of the trusted offices on the remote, by path."""
    unknown_offices: frozenset[str] = frozenset()
    """The IDs of the other offices that have left receipts there."""

    @property
    def seqs(self) -> SeqRanges:
        """The sequence numbers of all entries on the remote."""
        return SeqRanges.from_logs(self.sent)

    @property
    def refused(self) -> frozenset[str]:
        """The device and reason of each log that an office rejected and none ingested."""
        taken = frozenset().union(*(receipt.taken for receipt in self.receipts.values()))
        return frozenset(
            f"device {Path(receipt_path).name[:8]}: {reason}"
            for receipt_path, receipt in self.receipts.items()
            for path, reason in receipt.refused.items()
            if path not in taken
        )


def load_state(data: Path, target: str, remote_id: str) -> RemoteState:
    """Load a remote's state. `remote_id` is empty unless the remote is a folder."""
    if state := _read_state(_get_state_path(data, target, remote_id)):
        return state
    moved = (state for state in load_all_states(data) if remote_id and state.place == remote_id)
    return replace(next(moved, RemoteState(target, remote_id)), target=target)


def load_all_states(data: Path) -> tuple[RemoteState, ...]:
    """Load the states of all remotes, most recently reached first."""
    found = [
        state for path in (data / SYNC_STATE_FOLDER).glob("*.json") if (state := _read_state(path))
    ]
    return tuple(sorted(found, key=_get_reached_timestamp, reverse=True))


def list_remotes(data: Path) -> tuple[str, ...]:
    """Return the distinct remote addresses, most recently reached first."""
    return tuple(dict.fromkeys(state.target for state in load_all_states(data)))


def is_known(data: Path, target: str, remote_id: str) -> bool:
    """Return whether a remote has a saved state."""
    return _get_state_path(data, target, remote_id).exists()


def forget_remote(data: Path, target: str) -> None:
    """Delete a remote's saved state. The files on the remote are kept."""
    for state in load_all_states(data):
        if state.target == target:
            _get_state_path(data, target, state.place).unlink(missing_ok=True)
            get_verified_path(data, state.place).unlink(missing_ok=True)


def save_state(data: Path, state: RemoteState) -> None:
    """Durably save a remote's state."""
    check_present(data)
    content = msgspec.json.encode(state, order="deterministic")
    write_durably(_get_state_path(data, state.target, state.place), content)
    if state.place:
        # Remove the state saved before the folder had an ID.
        _get_state_path(data, state.target, "").unlink(missing_ok=True)
        for other in load_all_states(data):
            is_elsewhere = other.place == state.place and other.target != state.target
            # A copy of a folder has its ID too, and remains a remote of its own.
            if is_elsewhere and read_folder_id(Path(other.target)) != other.place:
                _get_state_path(data, other.target, other.place).unlink(missing_ok=True)


def get_verified_path(data: Path, remote_id: str) -> Path:
    """Return the file that lists what has been verified in a remote folder."""
    return data / SYNC_STATE_FOLDER / f"{remote_id}.verified"


def _get_state_path(data: Path, target: str, remote_id: str) -> Path:
    """Return the file for a remote's saved state, named by a hash of its address and ID."""
    name = sha256(f"{target}\n{remote_id}".encode() if remote_id else target.encode()).hexdigest()
    return data / SYNC_STATE_FOLDER / f"{name[:16]}.json"


def _read_state(path: Path) -> RemoteState | None:
    """Read a remote's saved state, or return None if the file is missing or invalid."""
    try:
        return msgspec.json.decode(path.read_bytes(), type=RemoteState)
    except OSError, msgspec.DecodeError, UnicodeDecodeError:
        return None


def _get_reached_timestamp(state: RemoteState) -> float:
    return 0.0 if state.reached_at is None else state.reached_at.timestamp()
