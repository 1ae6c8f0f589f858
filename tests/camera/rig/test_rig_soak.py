"""A soak test that unplugs the rig at random moments."""

import gc
import os
import random
import resource
import threading
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from support.emulated_camera.shapes import Shape
from support.emulated_rig import QUICK, Bench
from support.processes import LeakBaseline

from fieldcam.errors import DeviceError

CYCLES = int(os.environ.get("SOAK_CYCLES", "1000"))
WARM_CYCLES = 50
MAX_PULL_S = 1.0
PATIENCE_S = 15.0
GROWTH_BYTES = 8 << 20


def pages() -> int:
    """Return the current memory use of this process in bytes."""
    return int(Path("/proc/self/statm").read_text().split()[1]) * resource.getpagesize()


def one_cycle(bench: Bench, rng: random.Random, *, waits_for_pair: bool) -> int:
    """Capture until the rig is unplugged and return the number of pairs.

    With `waits_for_pair`, the random delay starts at the first pair. Otherwise, a busy machine
    would almost always unplug the rig while it is being opened.
    """
    pairs = 0
    pulled = threading.Timer(rng.uniform(0, MAX_PULL_S), bench.emulated.unplug)
    if not waits_for_pair:
        pulled.start()
    ends_s = time.monotonic() + PATIENCE_S
    try:
        with bench.finder.open_rig() as rig:
            rig.watch_shutter(lambda: None)
            while True:
                rig.capture(2.0)
                pairs += 1
                if waits_for_pair and pairs == 1:
                    pulled.start()
                rig.preview(2.0)
                assert time.monotonic() < ends_s, "the pulled plug was not noticed"
    except DeviceError:
        assert pairs or not waits_for_pair, "the rig did not recover from the last unplugging"
        pulled.join()
        assert time.monotonic() < ends_s, "it hung"
    bench.emulated.plug()
    return pairs


def run_cycles(bench: Bench, rng: random.Random, cycles: int) -> int:
    """Unplug the rig repeatedly and return the number of pairs."""
    pairs = 0
    for cycle in range(1, cycles + 1):
        pairs += one_cycle(bench, rng, waits_for_pair=cycle % 2 == 0)
        if cycle % 10 == 0:
            gc.collect()  # Garbage that waits for a full collection would look like a leak.
    return pairs


@pytest.mark.slow
@pytest.mark.parametrize("shape", [Shape.TWO_DEVICES, Shape.SIDE_BY_SIDE])
def test_random_unplugging_leaks_nothing(
    shape: Shape, tmp_path: Path, note: Callable[[str], None], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    bench, rng = Bench(tmp_path, shape), random.Random(11)
    bench.write(QUICK + 'shutter_line = "Line0"\n')
    pairs = run_cycles(bench, rng, WARM_CYCLES)
    baseline = LeakBaseline()
    memory = pages()
    pairs += run_cycles(bench, rng, CYCLES - WARM_CYCLES)
    grown = pages() - memory
    note(f"{CYCLES} plugs pulled ({shape}): {pairs} pairs, memory grew by {grown >> 10} KiB")
    assert baseline.find_leaks() == []
    assert bench.backend.open_handles == 0
    assert grown < GROWTH_BYTES
