"""The class of this machine's processor: networks run faster on some, and round differently."""

from functools import cache
from pathlib import Path

CLASSES = ("avx512_vnni", "avx_vnni", "avx512f", "avx2")
"""As Linux calls what onnxruntime makes use of; the best first."""
BYTES_ARE_FAST = ("avx512_vnni", "avx_vnni", "avx2")
"""VNNI multiplies and adds 8 bits in one step; with AVX2 alone a pair still takes a fifth less
time. AVX-512 without VNNI was not measured."""


@cache
def processor_class(described: Path = Path("/proc/cpuinfo")) -> str:
    """One of CLASSES; empty for another processor."""
    try:
        flags = described.read_text("utf-8", "replace").split()
    except OSError:
        return ""
    return next((name for name in CLASSES if name in flags), "")
