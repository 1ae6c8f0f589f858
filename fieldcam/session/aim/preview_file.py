"""The current preview and its cue as two files, for screens of other processes.

`preview.pnm` is the picture as binary PGM or PPM, `preview.json` what is known of
it: `at` (UTC), `due`, `read`, `place_mm`, `range_mm`, `zone`, `moved_mm`, `still`,
`flash_ready`, `ready`, `problem`. Each is renamed into place, the picture first.
Both are gone while nobody aims; what a crash leaves behind is old by its `at`.
"""

import hashlib
import json
import os
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from fieldcam.disk.raw_images import decode_raw, encode_raw
from fieldcam.errors import ImageReadError
from fieldcam.values import ImageU8
from fieldcam.values.cue import Cue
from fieldcam.values.events import Previewed

IMAGE_NAME, CUE_NAME = "preview.pnm", "preview.json"
RUNTIME_DIR_VARIABLE = "XDG_RUNTIME_DIR"


def get_preview_folder(data: Path) -> Path:
    """Return the folder in which the app for this data folder writes its preview."""
    configured = Path(os.environ.get(RUNTIME_DIR_VARIABLE, ""))
    if not configured.is_absolute():
        return data / "runtime"
    # Two apps may run at the same time on different data folders.
    mark = hashlib.sha256(os.fsencode(data.resolve())).hexdigest()[:8]
    return configured / "fieldcam" / mark


@dataclass(frozen=True, slots=True)
class PreviewFile:
    """The preview image and cue files in a folder, which is created if necessary."""

    folder: Path

    def write_image(self, image: ImageU8) -> Path:
        """Write an (h, w) or (h, w, 3) image and return its path, or raise OSError."""
        return self._write(IMAGE_NAME, encode_raw(image))

    def write_cue(self, cue: Cue) -> Path:
        """Write a cue and return its path, or raise OSError."""
        document = {
            "at": datetime.now(UTC).isoformat(timespec="milliseconds"),
            "due": cue.expected_tag,
            "read": cue.visible_tags,
            "place_mm": cue.position_mm,
            "range_mm": None if cue.range_mm is None else round(cue.range_mm, 1),
            "zone": cue.zone,
            "moved_mm": None if cue.moved_mm is None else round(cue.moved_mm, 1),
            "still": cue.still,
            "flash_ready": cue.flash_ready,
            "ready": cue.ready,
            "problem": cue.problem,
        }
        return self._write(CUE_NAME, json.dumps(document).encode() + b"\n")

    def get_mtime_s(self) -> float | None:
        """Return the cue file's modification time as a Unix timestamp, or None if it is missing."""
        with suppress(OSError):
            return (self.folder / CUE_NAME).stat().st_mtime
        return None

    def load(self) -> Previewed | None:
        """Load the last preview, or return None if it cannot be read."""
        try:
            document = json.loads((self.folder / CUE_NAME).read_bytes())
            image = decode_raw((self.folder / IMAGE_NAME).read_bytes(), IMAGE_NAME)
            return Previewed(image, _parse_cue(document))
        except (OSError, ValueError, KeyError, TypeError, ImageReadError):
            return None

    def remove(self) -> None:
        """Delete both files, or raise OSError."""
        for name in (CUE_NAME, IMAGE_NAME):
            (self.folder / name).unlink(missing_ok=True)

    def _write(self, name: str, content: bytes) -> Path:
        self.folder.mkdir(parents=True, exist_ok=True)
        path, part = self.folder / name, self.folder / f".{name}.part"
        part.write_bytes(content)
        return part.replace(path)


def _parse_cue(document: dict[str, Any]) -> Cue:
    position_mm = document["place_mm"]
    return Cue(
        expected_tag=document["due"],
        visible_tags=tuple(document["read"]),
        position_mm=None if position_mm is None else tuple(position_mm),
        moved_mm=document["moved_mm"],
        flash_ready=document["flash_ready"],
        problem=document["problem"],
    )
