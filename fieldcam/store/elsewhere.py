"""Reading the record of images that version 0.1.0 deleted with its `prune` command.

fieldcam no longer deletes images. A folder that was pruned has `elsewhere/<id>.json` files that
name the deleted images and who holds copies, so that they are not reported as lost.
"""

from collections.abc import Iterable, Mapping
from functools import lru_cache
from pathlib import Path

import msgspec

from fieldcam.errors import ImageElsewhere

FOLDER_NAME = "elsewhere"


class LetGo(msgspec.Struct, frozen=True):
    """A group of images that were offloaded together."""

    places: tuple[str, ...]
    """The labels of the remotes that hold them, such as `the office packhouse`."""
    images: tuple[str, ...]


def images_elsewhere(data: Path) -> Mapping[str, tuple[str, ...]]:
    """Return the remotes of each offloaded image by name. Some may have been restored."""
    return _read(tuple(sorted((data / FOLDER_NAME).glob("*.json"))))


def check_here(*images: Path) -> None:
    """Raise ImageOffloadedError if one of these images was offloaded."""
    for image in images:
        if not image.exists() and (places := images_elsewhere(image.parents[2]).get(image.name)):
            raise ImageElsewhere(
                f"This photo is stored at {' and in '.join(places)}.",
                "Its sizes are still available here.",
            )


@lru_cache(maxsize=2)
def _read(files: Iterable[Path]) -> Mapping[str, tuple[str, ...]]:
    found: dict[str, tuple[str, ...]] = {}
    for file in files:
        try:
            let_go = msgspec.json.decode(file.read_bytes(), type=LetGo)
        except (OSError, msgspec.DecodeError, UnicodeDecodeError):
            continue  # Its images are then reported as missing.
        found |= dict.fromkeys(let_go.images, let_go.places)
    return found
