"""Chunk data: exposure metadata that a camera appends to an image."""

import struct
from dataclasses import dataclass

from .features import CHUNK_IDS, CHUNKS, SOURCE_CHUNK_ID
from .protocol import CHUNK_TAIL
from .scenes import Image
from .settings import Settings

IMAGE_CHUNK_ID = 0x0001


@dataclass(frozen=True, slots=True, kw_only=True)
class ExposureMetadata:
    """The metadata of one exposure."""

    block_id: int = 0
    timestamp_ns: int = 0
    exposure_us: float = 0.0
    gain_db: float = 0.0
    lines: int = 0
    """One bit for each line that was high."""
    source: int | None = None
    """The source component of the image."""


def with_chunks(image: Image, facts: ExposureMetadata, settings: Settings) -> memoryview:
    """Return a block's payload: the pixels followed by any enabled chunks."""
    pixels = image.reshape(-1).data
    if not settings.integer("ChunkModeActive"):
        return pixels
    values = {
        "FrameID": struct.pack("<Q", facts.block_id),
        "Timestamp": struct.pack("<Q", facts.timestamp_ns),
        "ExposureTime": struct.pack("<d", facts.exposure_us),
        "Gain": struct.pack("<d", facts.gain_db),
        "LineStatusAll": struct.pack("<Q", facts.lines),
    }
    found = bytearray(pixels) + CHUNK_TAIL.pack(IMAGE_CHUNK_ID, len(pixels))
    for name, index in CHUNKS.items():
        if settings.integer("ChunkEnable", index):
            found += values[name] + CHUNK_TAIL.pack(CHUNK_IDS[name], len(values[name]))
    if facts.source is not None:
        found += struct.pack("<Q", facts.source) + CHUNK_TAIL.pack(SOURCE_CHUNK_ID, 8)
    return memoryview(found)
