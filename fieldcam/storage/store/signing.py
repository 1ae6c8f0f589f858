"""The Ed25519 keys with which devices sign entries and receipts.

A device's ID is the hash of its public key, so admitting an ID pins the key, and its first digits
are the fingerprint that people compare. Each entry is signed when it is written, and the signature
includes the public key. An entry can therefore be verified after any number of relays.
"""

import re
from base64 import b64decode, b64encode
from functools import lru_cache
from hashlib import sha256
from pathlib import Path
from typing import Self
from uuid import UUID

import msgspec
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

from fieldcam._util.atomic import write_durably
from fieldcam._util.paths import is_present
from fieldcam.errors import InputError, StorageError
from fieldcam.storage.journal.entries import (
    Entry,
    InvalidEntryError,
    compute_entry_id,
    decode_entry,
)
from fieldcam.types import EntryId

KEY_NAME = "device.key"
FINGERPRINT_DIGITS = 24
"""These hold 92 bits of the hash, because one digit is the UUID's version."""
_KEY_BYTES = 32
_VERSION_AT, _KEYED_VERSION = 12, "8"
_ENTRY_PREFIX = b"fieldcam entry "
"""Keeps the signature of an entry from passing for that of a receipt."""


class SigningKey:
    """A device's private key."""

    def __init__(self, private: Ed25519PrivateKey) -> None:
        self._private = private
        self._public = private.public_key().public_bytes_raw()
        self.device = _derive_device(self._public)

    @classmethod
    def create(cls, folder: Path) -> Self:
        """Generate a key in a new file that only this user can read. No key is ever replaced."""
        key = cls(Ed25519PrivateKey.generate())
        path = folder / KEY_NAME
        if is_present(path):
            path = path.with_stem(f"{path.stem}-{key.device}")
        write_durably(path, key._private.private_bytes_raw(), mode=0o600)
        return key

    @classmethod
    def load(cls, folder: Path, device: EntryId) -> Self | None:
        """Read a device's key from a data folder, or return None if it is missing or invalid."""
        path = get_key_path(folder, device)
        try:
            key = cls(Ed25519PrivateKey.from_private_bytes(path.read_bytes()))
        except FileNotFoundError, ValueError:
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


class ForgedEntryError(InvalidEntryError):
    """An entry is not what its device signed."""


class SignedEntry(msgspec.Struct, frozen=True):
    """An entry's JSON with its signature: one line of the log on disk, and of a sync log."""

    entry: msgspec.Raw
    signature: str

    @classmethod
    def sign(cls, content: bytes, key: SigningKey) -> Self:
        """Sign an entry's JSON."""
        return cls(msgspec.Raw(content), key.sign(_ENTRY_PREFIX + content))

    @classmethod
    def parse(cls, line: bytes) -> Self:
        """Parse a line, raising InvalidEntryError if it is damaged. Nothing is verified yet."""
        try:
            return msgspec.json.decode(line.decode(), type=cls)
        except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
            raise InvalidEntryError(str(error)) from error

    @property
    def id(self) -> EntryId:
        """The entry's ID."""
        return compute_entry_id(bytes(self.entry))

    @property
    def line(self) -> bytes:
        """The JSON with its line break."""
        return msgspec.json.encode(self) + b"\n"

    def verify(self) -> Entry:
        """Return the entry.

        Raises:
            ForgedEntryError: If the signature is not that of the device which the entry names.
            InvalidEntryError: If the entry is invalid.
        """
        signer = find_signer(_ENTRY_PREFIX + bytes(self.entry), self.signature)
        if signer is None or (entry := decode_entry(bytes(self.entry))).device != signer:
            raise ForgedEntryError("the signature is invalid")
        return entry


def get_key_path(folder: Path, device: EntryId) -> Path:
    """Return a device's key file. Only the first key of a data folder has no ID in its name."""
    first = folder / KEY_NAME
    later = first.with_stem(f"{first.stem}-{device}")
    return later if is_present(later) else first


def find_signer(message: bytes, signature: str) -> EntryId | None:
    """Return the device that signed a message, or None if the signature is invalid."""
    try:
        decoded = b64decode(signature, validate=True)
        key, device = _load_public_key(decoded[:_KEY_BYTES])
        key.verify(decoded[_KEY_BYTES:], message)
    except InvalidSignature, ValueError:
        return None
    return device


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


@lru_cache(maxsize=256)
def _load_public_key(content: bytes) -> tuple[Ed25519PublicKey, EntryId]:
    return Ed25519PublicKey.from_public_bytes(content), _derive_device(content)


def _derive_device(public_key: bytes) -> EntryId:
    digits = sha256(public_key).hexdigest()
    return str(UUID(digits[:_VERSION_AT] + _KEYED_VERSION + digits[_VERSION_AT:31]))
