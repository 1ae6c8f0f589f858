"""Detection of the CPU features that decide which networks run fastest."""

from functools import cache
from pathlib import Path

CPU_CLASSES = ("avx512_vnni", "avx_vnni", "avx512f", "avx2")
"""The Linux CPU flags that onnxruntime uses, best first."""
FAST_INT8_CPU_CLASSES = ("avx512_vnni", "avx_vnni", "avx2")
"""VNNI does an 8-bit multiply-add in one instruction.

With AVX2 alone, a pair still takes 20% less time. AVX-512 without VNNI was not measured.
"""


@cache
def detect_cpu_class(cpuinfo: Path = Path("/proc/cpuinfo")) -> str:
    """Return the best of `CPU_CLASSES` that this CPU supports, or an empty string."""
    try:
        flags = cpuinfo.read_text("utf-8", "replace").split()
    except OSError:
        return ""
    return next((name for name in CPU_CLASSES if name in flags), "")
