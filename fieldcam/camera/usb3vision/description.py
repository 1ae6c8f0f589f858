"""The camera's own description: fetched from its memory, or from the user's cache.

A megabyte takes a thousand questions to the camera, so files are kept under the SHA-1
that the manifest gives; a kept file that does not have it any more is fetched again.
"""

import hashlib
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from fieldcam.camera.genapi import FeatureFile, load_feature_file
from fieldcam.camera.genapi.registers import Registers
from fieldcam.camera.usb3vision.manifest import ManifestEntry
from fieldcam.disk.durable import write_durably
from fieldcam.errors import (
    CameraRefusedError,
    FeatureFileError,
    FieldcamError,
    InputError,
    StorageError,
    UnsupportedCameraError,
)
from fieldcam.foreign.bounds import FEATURES
from fieldcam.foreign.files import read_untrusted
from fieldcam.user_folders import UserFolder, get_temp_folder, get_user_folder


@dataclass(frozen=True, slots=True, eq=False)
class Description:
    """A camera's parsed feature file."""

    document: FeatureFile
    note: str = ""
    """A warning if it is not the camera's own newest file."""


def get_cache_folder() -> Path:
    """Return the folder in which feature files are cached."""
    base = get_user_folder(UserFolder.CACHE) or get_temp_folder()
    return base / "fieldcam" / "descriptions"


def load_description(
    registers: Registers,
    entries: Iterable[ManifestEntry],
    cache: Path,
    fallback: Path | None = None,
) -> Description:
    """Load the first readable of one or more entries, or else the fallback file.

    Raises:
        UnsupportedCameraError: If none is readable, with the first entry's error.
    """
    errors: list[FieldcamError] = []
    for entry in entries:
        try:
            document = load_feature_file(fetch_description(registers, entry, cache))
            older = f"Using an older description: {errors[0].message}" if errors else ""
            return Description(document, older)
        except (UnsupportedCameraError, CameraRefusedError, FeatureFileError) as error:
            errors.append(error)
    first_error = errors[0]
    if fallback is None:
        raise UnsupportedCameraError(first_error.message, first_error.hint) from first_error
    return _load_fallback(fallback, first_error)


def _load_fallback(path: Path, first_error: FieldcamError) -> Description:
    try:
        document = load_feature_file(read_untrusted(path, FEATURES))
    except InputError as error:
        raise UnsupportedCameraError(
            f"{first_error.message} The feature file named in camera.toml is also unreadable:"
            f" {error.message}",
            error.hint,
        ) from error
    return Description(document, f"Using {path.name}: {first_error.message}")


def fetch_description(registers: Registers, entry: ManifestEntry, cache: Path) -> bytes:
    """Return an entry's raw file, raising UnsupportedCameraError if its size is implausible."""
    if not 1 <= entry.length <= FEATURES.max_bytes:
        raise UnsupportedCameraError(
            f"The camera reports an implausible description size of {entry.length} bytes."
        )
    content = _read_cached(entry, cache)
    if content is None:
        content = registers.read(entry.address, entry.length)
        _write_cached(entry, content, cache)
    return content


def _read_cached(entry: ManifestEntry, cache: Path) -> bytes | None:
    if entry.sha1 is None:
        return None
    with suppress(OSError):
        content = _cache_path(entry.sha1, cache).read_bytes()
        if _has_valid_hash(content, entry):
            return content
    return None


def _write_cached(entry: ManifestEntry, content: bytes, cache: Path) -> None:
    """Cache a file if its hash matches, ignoring storage errors."""
    if entry.sha1 is not None and _has_valid_hash(content, entry):
        with suppress(StorageError):
            write_durably(_cache_path(entry.sha1, cache), content)


def _has_valid_hash(content: bytes, entry: ManifestEntry) -> bool:
    return hashlib.sha1(content, usedforsecurity=False).digest() == entry.sha1


def _cache_path(sha1: bytes, cache: Path) -> Path:
    return cache / sha1.hex()
