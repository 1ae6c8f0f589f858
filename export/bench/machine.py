"""The machine that figures depend on, and the classes of processor that it can play."""

import os
import shutil
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from fieldcam._util.processes import CPU_CLASSES

LABELS = {"AVX-512": "avx512f", "AVX-512 VNNI": "avx512_vnni", "AVX-VNNI": "avx_vnni",
          "AMX": "amx_tile"}  # fmt: skip
HIDDEN = {"avx_vnni": "avx512", "avx512f": "vnni", "avx2": "avx512 vnni"}
"""What `cpuid_mask.c` has to hide so that a better processor is taken for one of the class."""
MASK_SOURCE = Path(__file__).with_name("cpuid_mask.c")
MASK = Path("export/.cache/cpuid_mask.so")


@dataclass(frozen=True, slots=True)
class Played:
    """A class of processor, and what makes this machine one."""

    name: str
    """Empty for a processor older than all of the classes."""
    environment: Mapping[str, str] = field(default_factory=dict)


def machine() -> dict[str, Any]:
    """What the figures depend on."""
    words = Path("/proc/cpuinfo").read_text().splitlines()
    names = [line.split(":", 1)[1].strip() for line in words if line.startswith("model name")]
    return {
        "cpu": names[0] if names else "unknown",
        "cores": len(os.sched_getaffinity(0)),
        **{label: flag in _flags() for label, flag in LABELS.items()},
        "load_before": os.getloadavg()[0],
        "at": datetime.now(UTC).isoformat(timespec="seconds"),
    }


def playable(flags: frozenset[str] | None = None) -> tuple[list[Played], dict[str, str]]:
    """The classes that can be timed here, its own first, and why the others cannot."""
    flags = _flags() if flags is None else flags
    known = [name for name in CPU_CLASSES if name in flags]
    left_out = {name: f"this processor has no {name}" for name in CPU_CLASSES if name not in flags}
    played = [Played(name) for name in known[:1] or ("",)]
    for name in known[1:]:
        if why := _why_not_hidden(flags):
            left_out[name] = why
        else:
            hiding = {"LD_PRELOAD": str(MASK.resolve()), "CPUID_HIDE": HIDDEN[name]}
            played.append(Played(name, hiding))
    return played, left_out


def _why_not_hidden(flags: frozenset[str]) -> str:
    """Empty where `MASK` is there and works."""
    if "cpuid_fault" not in flags:
        return "this processor cannot hide what it has more (no cpuid_fault)"
    compiler = shutil.which("cc")
    if compiler is None:
        return "there is no C compiler to build what hides the rest (cc)"
    build_mask(compiler, MASK)
    return ""


def build_mask(compiler: str, path: Path) -> None:
    """Compiles `cpuid_mask.c`."""
    path.parent.mkdir(parents=True, exist_ok=True)
    subprocess.run([compiler, "-shared", "-fPIC", "-O2", "-o", path, MASK_SOURCE], check=True)


def _flags() -> frozenset[str]:
    words = Path("/proc/cpuinfo").read_text().splitlines()
    return frozenset(next((line.split() for line in words if line.startswith("flags")), []))
