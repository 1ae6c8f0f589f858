"""A description of the benchmark machine, and the CPU classes that it can emulate."""

import os
import shutil
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from fieldcam._util.cpu import CPU_CLASSES

LABELS = {"AVX-512": "avx512f", "AVX-512 VNNI": "avx512_vnni", "AVX-VNNI": "avx_vnni",
          "AMX": "amx_tile"}  # fmt: skip
MASKED_FEATURES = {"avx_vnni": "avx512", "avx512f": "vnni", "avx2": "avx512 vnni"}
"""The features that `cpuid_mask.c` must hide for a newer CPU to pass as each class."""
MASK_SOURCE = Path(__file__).with_name("cpuid_mask.c")
MASK = Path("export/.cache/cpuid_mask.so")


@dataclass(frozen=True, slots=True)
class CpuClass:
    """A CPU class and the environment variables that emulate it on this machine."""

    name: str
    """Empty for a CPU that is older than every class."""
    environment: Mapping[str, str] = field(default_factory=dict)


def describe_machine() -> dict[str, Any]:
    """Return the CPU model, core count, instruction sets and load of this machine."""
    lines = Path("/proc/cpuinfo").read_text().splitlines()
    names = [line.split(":", 1)[1].strip() for line in lines if line.startswith("model name")]
    return {
        "cpu": names[0] if names else "unknown",
        "cores": len(os.sched_getaffinity(0)),
        **{label: flag in _read_cpu_flags() for label, flag in LABELS.items()},
        "load_before": os.getloadavg()[0],
        "at": datetime.now(UTC).isoformat(timespec="seconds"),
    }


def find_cpu_classes(flags: frozenset[str] | None = None) -> tuple[list[CpuClass], dict[str, str]]:
    """Return the CPU classes that can be timed, native first, and why others cannot."""
    flags = _read_cpu_flags() if flags is None else flags
    known = [name for name in CPU_CLASSES if name in flags]
    skipped = {name: f"this processor has no {name}" for name in CPU_CLASSES if name not in flags}
    available = [CpuClass(name) for name in known[:1] or ("",)]
    for name in known[1:]:
        if reason := _prepare_mask(flags):
            skipped[name] = reason
        else:
            masking = {"LD_PRELOAD": str(MASK.resolve()), "CPUID_HIDE": MASKED_FEATURES[name]}
            available.append(CpuClass(name, masking))
    return available, skipped


def _prepare_mask(flags: frozenset[str]) -> str:
    """Build the CPUID mask library; return the reason if it is unusable, else ""."""
    if "cpuid_fault" not in flags:
        return "this processor cannot mask its features (no cpuid_fault)"
    compiler = shutil.which("cc")
    if compiler is None:
        return "no C compiler (cc) is available to build the CPUID mask"
    build_mask(compiler, MASK)
    return ""


def build_mask(compiler: str, path: Path) -> None:
    """Compile `cpuid_mask.c` into a shared library."""
    path.parent.mkdir(parents=True, exist_ok=True)
    subprocess.run([compiler, "-shared", "-fPIC", "-O2", "-o", path, MASK_SOURCE], check=True)


def _read_cpu_flags() -> frozenset[str]:
    lines = Path("/proc/cpuinfo").read_text().splitlines()
    return frozenset(next((line.split() for line in lines if line.startswith("flags")), []))
