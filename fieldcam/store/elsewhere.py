"""Reading the record of images that version 0.1.0 deleted with its `prune` command.

fieldcam no longer deletes images. A folder that was pruned has `elsewhere/<id>.json` files that
name the deleted images and who holds copies, so that they are not reported as lost.
"""

from collections.abc import Iterable, Mapping
from functools import lru_cache
from pathlib import Path

import msgspec

from fieldcam.errors import ImageOffloadedError

OFFLOADED_FOLDER = "elsewhere"


class OffloadRecord(msgspec.Struct, frozen=True):
    """A group of images that were offloaded together."""

    places: tuple[str, ...]
    """The labels of the remotes that hold them, such as `the office packhouse`."""
    images: tuple[str, ...]


def read_offloaded_images(data: Path) -> Mapping[str, tuple[str, ...]]:
    """Return the remotes of each offloaded image by name. Some may have been restored."""
    return _read_offload_records(tuple(sorted((data / OFFLOADED_FOLDER).glob("*.json"))))


def check_not_offloaded(*images: Path) -> None:
    """Raise ImageOffloadedError if one of these images was offloaded."""
    for image in images:
        if not image.exists() and (
            remotes := read_offloaded_images(image.parents[2]).get(image.name)
        ):
            raise ImageOffloadedError(
                f"This photo is stored at {' and in '.join(remotes)}.",
                "Its sizes are still available here.",
            )


@lru_cache(maxsize=2)
def _read_offload_records(files: Iterable[Path]) -> Mapping[str, tuple[str, ...]]:
    found: dict[str, tuple[str, ...]] = {}
    for file in files:
        try:
            record = msgspec.json.decode(file.read_bytes(), type=OffloadRecord)
        except (OSError, msgspec.DecodeError, UnicodeDecodeError):
            continue  # Its images are then reported as missing.
        found |= dict.fromkeys(record.images, record.places)
    return found
