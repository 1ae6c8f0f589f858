"""Row checksums, and the Ed25519 keys with which devices sign rows and receipts.

A device's ID is the hash of its public key, so admitting an ID pins the key, and its first digits
are the fingerprint that people compare. Each row is signed when it is written, and the signature
includes the public key. A row can therefore be verified after any number of relays.

Devices of version 0.1.0 have random IDs and no keys. Their rows are signed by whichever device
upgrades or accepts them, and count only where that device is trusted.
"""

import json
import re
from base64 import b64decode, b64encode
from collections.abc import Mapping
from functools import lru_cache
from hashlib import sha256
from pathlib import Path
from typing import Self
from uuid import UUID

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

from fieldcam._util.atomic import write_durably
from fieldcam.errors import InputError, StorageError
from fieldcam.types import EntryId

KEY_NAME = "device.key"
FINGERPRINT_DIGITS = 24
"""These hold 92 bits of the hash, because one digit is the UUID's version."""
ENTRY_COLUMNS = (
    "id", "kind", "device", "seq", "logical_time", "operator", "reason",
    "at_utc", "utc_offset_min", "boot", "boot_ns", "vector_clock",
)  # fmt: skip
"""The columns of `entry` that a checksum covers."""
_KEY_BYTES = 32
_VERSION_AT, _KEYED_VERSION = 12, "8"
Columns = Mapping[str, object]


class SigningKey:
    """A device's private key."""

    def __init__(self, private: Ed25519PrivateKey) -> None:
        self._private, self._public = private, private.public_key().public_bytes_raw()
        self.device = _derive_device(self._public)

    @classmethod
    def create(cls, folder: Path) -> Self:
        """Generate a key in a new file that only this user can read. No key is ever replaced."""
        key = cls(Ed25519PrivateKey.generate())
        path = folder / KEY_NAME
        if path.exists():
            path = path.with_stem(f"{path.stem}-{key.device}")
        write_durably(path, key._private.private_bytes_raw(), mode=0o600)
        return key

    @classmethod
    def load(cls, folder: Path, device: EntryId) -> Self | None:
        """Read a device's key from a data folder, or return None if it is missing or invalid."""
        path = get_key_path(folder, device)
        try:
            key = cls(Ed25519PrivateKey.from_private_bytes(path.read_bytes()))
        except (FileNotFoundError, ValueError):
            return None
        except OSError as error:
            raise StorageError(
                f"Cannot read {path}: {error.strerror}.",
                "Run fieldcam as the user who owns the data folder. To share the folder with a"
                f" group, that user can run `chmod -R g+rwX {folder}`.",
            ) from error
        return key if key.device == device else None

    def sign(self, message: bytes) -> str:
        """Return the public key and the signature of a message, in Base64."""
        return b64encode(self._public + self._private.sign(message)).decode()


def get_key_path(folder: Path, device: EntryId) -> Path:
    """Return a device's key file. Only the first key of a data folder has no ID in its name."""
    first = folder / KEY_NAME
    later = first.with_stem(f"{first.stem}-{device}")
    return later if later.exists() else first


def find_signer(message: bytes, signature: str) -> EntryId | None:
    """Return the device that signed a message, or None if the signature is invalid."""
    try:
        decoded = b64decode(signature, validate=True)
        key, device = _load_public_key(decoded[:_KEY_BYTES])
        key.verify(decoded[_KEY_BYTES:], message)
    except (InvalidSignature, ValueError):
        return None
    return device


def has_key(device: EntryId) -> bool:
    """Return whether a device's ID is the hash of a key, which must then sign all of its rows."""
    return device.replace("-", "")[_VERSION_AT : _VERSION_AT + 1] == _KEYED_VERSION


def format_fingerprint(device: EntryId) -> str:
    """Return a device's fingerprint in groups of four digits."""
    digits = device.replace("-", "")[:FINGERPRINT_DIGITS]
    return "-".join(digits[start : start + 4] for start in range(0, len(digits), 4))


def parse_fingerprint(text: str) -> str:
    """Normalize a typed fingerprint or device ID to the form of `format_fingerprint`.

    Raises:
        InputError: If it is too short, because an attacker could make a key that matches it.
    """
    digits = re.sub(r"[\s:-]", "", text.lower())
    if not re.fullmatch(f"[0-9a-f]{{{FINGERPRINT_DIGITS},32}}", digits):
        raise InputError(
            f"{text!r} is not a fingerprint of {FINGERPRINT_DIGITS} hexadecimal digits.",
            "`fieldcam sync --status` shows it on a laptop, and `fieldcam office status` at an"
            " office.",
        )
    return format_fingerprint(digits)


def compute_row_checksum(entry: Columns, row: Columns) -> str:
    """Return the SHA-256 of a row and its journal entry, which is what its device signs.

    It does not change when SQLite converts between whole floats and integers, or when a later
    version adds an optional column. A result's other columns are covered by its own `sha256`.
    """
    if row.get("sha256"):
        row = {"sha256": row["sha256"]}
    own = {name: _to_canonical(row[name]) for name in sorted(row) if row[name] is not None}
    own.pop("id", None)
    values = ["fieldcam row", *(entry.get(name) for name in ENTRY_COLUMNS), own]
    return sha256(json.dumps(values).encode()).hexdigest()


def sign_row(entry: Columns, row: Columns, key: SigningKey | None) -> dict[str, object]:
    """Return a journal entry with its `checksum` and, if there is a key, its `signature`."""
    checksum = compute_row_checksum(entry, row)
    return {**entry, "checksum": checksum, "signature": key and key.sign(checksum.encode())}


def _to_canonical(value: object) -> object:
    return int(value) if isinstance(value, float) and value.is_integer() else value


@lru_cache(maxsize=256)
def _load_public_key(content: bytes) -> tuple[Ed25519PublicKey, EntryId]:
    return Ed25519PublicKey.from_public_bytes(content), _derive_device(content)


def _derive_device(public_key: bytes) -> EntryId:
    digits = sha256(public_key).hexdigest()
    return str(UUID(digits[:_VERSION_AT] + _KEYED_VERSION + digits[_VERSION_AT:31]))
