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
    BadInput,
    CameraRefused,
    CameraUnsupported,
    FeatureFileInvalid,
    FieldcamError,
    StorageError,
)
from fieldcam.foreign.bounds import FEATURES
from fieldcam.foreign.files import read_foreign
from fieldcam.user_folders import UserFolder, temporary_folder, user_folder


@dataclass(frozen=True, slots=True, eq=False)
class Description:
    """A camera's parsed feature file."""

    document: FeatureFile
    note: str = ""
    """A warning if it is not the camera's own newest file."""


def cache_folder() -> Path:
    """Return the folder in which feature files are cached."""
    base = user_folder(UserFolder.CACHE) or temporary_folder()
    return base / "fieldcam" / "descriptions"


def describe(
    registers: Registers, entries: Iterable[ManifestEntry], cache: Path, given: Path | None = None
) -> Description:
    """Load the first readable of one or more entries, or else the fallback file.

    Raises:
        UnsupportedCameraError: If none is readable, with the first entry's error.
    """
    troubles: list[FieldcamError] = []
    for entry in entries:
        try:
            document = load_feature_file(fetch_description(registers, entry, cache))
            older = f"Using an older description: {troubles[0].message}" if troubles else ""
            return Description(document, older)
        except (CameraUnsupported, CameraRefused, FeatureFileInvalid) as error:
            troubles.append(error)
    trouble = troubles[0]
    if given is None:
        raise CameraUnsupported(trouble.message, trouble.hint) from trouble
    return _given(given, trouble)


def _given(path: Path, trouble: FieldcamError) -> Description:
    try:
        document = load_feature_file(read_foreign(path, FEATURES))
    except BadInput as error:
        raise CameraUnsupported(
            f"{trouble.message} The feature file named in camera.toml is also unreadable:"
            f" {error.message}",
            error.hint,
        ) from error
    return Description(document, f"Using {path.name}: {trouble.message}")


def fetch_description(registers: Registers, entry: ManifestEntry, cache: Path) -> bytes:
    """Return an entry's raw file, raising UnsupportedCameraError if its size is implausible."""
    if not 1 <= entry.length <= FEATURES.most_bytes:
        raise CameraUnsupported(
            f"The camera reports an implausible description size of {entry.length} bytes."
        )
    content = _kept(entry, cache)
    if content is None:
        content = registers.read(entry.address, entry.length)
        _keep(entry, content, cache)
    return content


def _kept(entry: ManifestEntry, cache: Path) -> bytes | None:
    if entry.sha1 is None:
        return None
    with suppress(OSError):
        content = _kept_path(entry.sha1, cache).read_bytes()
        if _is_whole(content, entry):
            return content
    return None


def _keep(entry: ManifestEntry, content: bytes, cache: Path) -> None:
    """Cache a file if its hash matches, ignoring storage errors."""
    if entry.sha1 is not None and _is_whole(content, entry):
        with suppress(StorageError):
            write_durably(_kept_path(entry.sha1, cache), content)


def _is_whole(content: bytes, entry: ManifestEntry) -> bool:
    return hashlib.sha1(content, usedforsecurity=False).digest() == entry.sha1


def _kept_path(sha1: bytes, cache: Path) -> Path:
    return cache / sha1.hex()
