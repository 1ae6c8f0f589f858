"""The rig over real libusb in a subprocess: unplugging, flash failure and both layouts."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import pytest
from support.emulated_camera.faults import Fault
from support.emulated_camera.shapes import Shape, make_emulated_rig
from support.emulated_camera.uevents import Listeners
from support.emulated_rig import DISPARITY, QUICK, SCENE, SMALL

pytestmark = pytest.mark.integration

if TYPE_CHECKING:
    from support.emulated_camera.plugged_bus import PluggedBus

PATIENCE_S = 30
SCRIPT = f"""
import sys, time
from pathlib import Path
import numpy as np
from fieldcam.camera.discovery import CameraFinder
from fieldcam.errors import DeviceError

finder = CameraFinder(Path(sys.argv[1]))
head = None
for _ in sys.stdin:
    try:
        head = head or finder.open_rig()
        pair = head.capture(2.0)
        paired = np.array_equal(pair.left[:, {DISPARITY}:], pair.right[:, :-{DISPARITY}])
        print("pair", paired, head.preview(2.0) is not None)
    except DeviceError as error:
        print(type(error).__name__)
        if head is not None:
            head.close()
        head = None
head.close()
"""


@contextmanager
def head_process(served: PluggedBus, data: Path) -> Iterator[Callable[[], str]]:
    """Yield a function that captures in a subprocess on the bus and returns the outcome."""
    (data / "camera.toml").write_text(QUICK)
    environment = {**served.environment, "XDG_CACHE_HOME": str(data)}
    with subprocess.Popen(
        [sys.executable, "-u", "-c", SCRIPT, str(data)],
        env=environment,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as process:
        assert process.stdin is not None and process.stdout is not None
        asked, answers = process.stdin, process.stdout

        def shoot() -> str:
            asked.write("\n")
            asked.flush()
            return answers.readline().strip()

        try:
            yield shoot
            asked.close()
            assert process.wait(PATIENCE_S) == 0
        finally:
            process.kill()


@pytest.mark.parametrize(
    "shape", [Shape.TWO_DEVICES, pytest.param(Shape.SIDE_BY_SIDE, marks=pytest.mark.slow)]
)
def test_pairs_arrive_and_errors_are_named(
    served_bus: PluggedBus, shape: Shape, tmp_path: Path
) -> None:
    rig = make_emulated_rig(served_bus.bus, shape, SCENE, SMALL)
    rig.plug()
    with head_process(served_bus, tmp_path) as shoot:
        assert [shoot(), shoot()] == ["pair True True"] * 2
        rig.cameras[0].faults.arm(Fault.DARK)
        assert [shoot(), shoot()] == ["FlashError", "pair True True"]
        rig.unplug()
        assert [shoot(), shoot()] == ["CameraUnpluggedError"] * 2
        rig.plug()
        assert shoot() == "pair True True"


def test_rig_is_found_again_without_a_hotplug_event(
    served_bus: PluggedBus, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    rig = make_emulated_rig(served_bus.bus, Shape.TWO_DEVICES, SCENE, SMALL)
    rig.plug()
    with head_process(served_bus, tmp_path) as shoot:
        assert shoot() == "pair True True"
        monkeypatch.setattr(Listeners, "announce", lambda *message: None)
        rig.unplug()
        assert [shoot(), shoot()] == ["CameraUnpluggedError"] * 2
        rig.plug()
        assert shoot() == "pair True True"


LOOKS = """
import gc, os
from fieldcam.camera.usb3vision.devices import list_cameras, open_attached

def look():
    (camera, *_) = list_cameras()
    open_attached(camera).close()
    return len(os.listdir("/proc/self/fd"))

gc.disable()
print(look(), *{look() for _ in range(5)})
"""


def test_enumeration_leaves_nothing_open(served_bus: PluggedBus) -> None:
    make_emulated_rig(served_bus.bus, Shape.TWO_DEVICES, SCENE, SMALL).plug()
    environment = {**served_bus.environment, "LIBUSB_DEBUG": "2"}
    done = subprocess.run(
        [sys.executable, "-c", LOOKS], env=environment, capture_output=True, text=True
    )
    first, *later = done.stdout.split()
    assert later == [first]
    # libusb warns about devices that outlive it, and older versions crash on them.
    assert "still referenced" not in done.stderr
