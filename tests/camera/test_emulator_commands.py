"""The emulator's command line, and the commands that it accepts while running."""

import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from itertools import pairwise
from pathlib import Path

import pytest
from support.emulated_camera import plugged_bus
from support.emulated_camera.bus import UsbBus
from support.emulated_camera.clocks import SteppedClock
from support.emulated_camera.commands import Orders
from support.emulated_camera.descriptors import Speed
from support.emulated_camera.faults import Fault
from support.emulated_camera.scenes import gradients
from support.emulated_camera.sensor import Sensor
from support.emulated_camera.shapes import HEAD_SERIAL, EmulatedRig, Shape, make_emulated_rig

ROOT = Path(__file__).resolve().parents[2]
RUN = (sys.executable, "-m", "tests.support.emulated_camera", "--gradients", "--usb2")
CLIENT = """
import os, time, usb.core, usb.util
devices = lambda: list(usb.core.find(find_all=True))
(device,) = devices()
print(usb.util.get_string(device, device.iSerialNumber), device.speed)
with open(os.environ["EMULATED_CAMERA"], "w") as orders:
    orders.write("unplug\\n")
until = time.monotonic() + 20
while devices():
    assert time.monotonic() < until
raise SystemExit(9)
"""


@pytest.fixture
def head() -> EmulatedRig:
    found = make_emulated_rig(
        UsbBus(SteppedClock()),
        Shape.SIDE_BY_SIDE,
        gradients(64, 48, 8),
        Sensor(width_px=64, height_px=48),
    )
    found.plug()
    return found


@pytest.fixture
def nexts() -> list[str]:
    return []


@pytest.fixture
def orders(head: EmulatedRig, nexts: list[str], tmp_path: Path) -> Iterator[Orders]:
    with closing(Orders(tmp_path / "orders", head, lambda: nexts.append("next"))) as found:
        yield found


def test_commands_plug_devices_and_arm_faults(
    orders: Orders, head: EmulatedRig, nexts: list[str]
) -> None:
    bus, camera = head.head.bus, head.cameras[0]
    orders.execute("unplug")
    assert not bus.plugged
    orders.execute("plug usb2")
    assert [plugged.speed for plugged in bus.plugged] == [Speed.HIGH]
    orders.execute("dark 2")
    assert [camera.faults.strikes(Fault.DARK) for _ in range(3)] == [True, True, False]
    orders.execute("next")
    assert nexts == ["next"]
    with pytest.raises(ValueError, match="bogus"):
        orders.execute("bogus")


def test_addresses_are_unique_and_seven_bits(head: EmulatedRig) -> None:
    bus = head.head.bus
    hub = make_emulated_rig(bus, Shape.SIDE_BY_SIDE, gradients(64, 48, 8), Sensor()).cameras[0]
    (first,) = bus.plugged
    addresses = []
    for _ in range(300):
        addresses.append(bus.plug(hub).address)
        bus.unplug(hub)
    assert addresses[:124] == [*range(3, 127)]
    assert set(addresses) == {*range(2, 128)} - {first.address}
    assert all(one != other for one, other in pairwise(addresses))


def test_missing_preload_gives_installation_instructions(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(plugged_bus, "PRELOAD", Path("/nowhere/preload.so"))
    reason = plugged_bus.find_unsupported_reason()
    assert reason
    assert "apt install umockdev" in reason


@pytest.mark.integration
def test_command_runs_with_the_rig_plugged_in() -> None:
    if reason := plugged_bus.find_unsupported_reason():
        pytest.skip(reason)
    done = subprocess.run(
        [*RUN, "--shape", "side-by-side", "--", sys.executable, "-c", CLIENT],
        cwd=ROOT,
        capture_output=True,
        text=True,
        timeout=60,
    )
    assert (done.stdout, done.returncode) == (f"{HEAD_SERIAL} 3\n", 9), done.stderr


WAITING = "import os, time; print(os.environ['UMOCKDEV_DIR'], flush=True); time.sleep(60)"


@pytest.mark.parametrize("number", [signal.SIGHUP, signal.SIGTERM])
def test_a_closed_terminal_leaves_no_folder_behind(number: signal.Signals) -> None:
    if reason := plugged_bus.find_unsupported_reason():
        pytest.skip(reason)
    with subprocess.Popen(
        [*RUN, "--", sys.executable, "-c", WAITING], cwd=ROOT, stdout=subprocess.PIPE, text=True
    ) as process:
        assert process.stdout is not None
        root = Path(process.stdout.readline().strip())
        assert root.is_dir()
        process.send_signal(number)
        assert process.wait(20) == 128 + number
    assert not root.exists()
