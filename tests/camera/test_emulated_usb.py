"""The emulated camera behind real libusb and pyusb, in subprocesses."""

import os
import random
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import numpy as np
import pytest
from support.emulated_camera.bus import UsbBus
from support.emulated_camera.descriptors import Speed
from support.emulated_camera.faults import ALWAYS, Fault
from support.emulated_camera.plugged_bus import PluggedBus, find_unsupported_reason
from support.emulated_camera.scenes import gradients
from support.emulated_camera.sensor import Sensor
from support.emulated_camera.shapes import (
    HEAD_SERIAL,
    LEFT_SERIAL,
    RIGHT_SERIAL,
    Shape,
    make_emulated_rig,
)
from support.emulated_camera.uevents import murmur_hash
from support.emulated_camera.usbfs import IN_PIECES, WHOLE
from support.processes import LeakBaseline

pytestmark = pytest.mark.integration

HERE = Path(__file__).parent
SOURCE = gradients(1440, 1080)
PATIENCE_S = 60


class Client:
    """A script running under the preload, which exchanges lines with the test."""

    def __init__(self, served: PluggedBus, script: str) -> None:
        environment = {**served.environment, "PYTHONPATH": f"{HERE}{os.pathsep}{HERE.parent}"}
        self._process = subprocess.Popen(
            [sys.executable, "-u", "-c", PREAMBLE + script],
            env=environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )

    def line(self) -> str:
        """Read the next line of output."""
        assert self._process.stdout
        return self._process.stdout.readline().strip()

    def go_on(self) -> None:
        assert self._process.stdin
        self._process.stdin.write("\n")
        self._process.stdin.flush()

    def ended(self) -> int:
        self._process.communicate(timeout=PATIENCE_S)
        return self._process.returncode

    def kill(self) -> None:
        if self._process.poll() is None:
            self._process.kill()
        self._process.communicate()


PREAMBLE = """
import errno, os, time
import usb.core, usb.util
from minimal_host import cameras

def error_of(act):
    try:
        act()
    except usb.core.USBError as error:
        return errno.errorcode[error.errno]

def await_devices(count):
    until = time.monotonic() + 20
    while len(list(usb.core.find(find_all=True))) != count:
        assert time.monotonic() < until
"""


@contextmanager
def client(served: PluggedBus, script: str) -> Iterator[Client]:
    running = Client(served, script)
    try:
        yield running
    finally:
        running.kill()


def answer(served: PluggedBus, script: str) -> str:
    """Run a script and return its output."""
    with client(served, script) as running:
        lines = iter(running.line, "")
        return "\n".join(lines)


def test_libusb_finds_two_devices_and_reads_their_registers(served_bus: PluggedBus) -> None:
    make_emulated_rig(served_bus.bus, Shape.TWO_DEVICES, SOURCE, Sensor()).plug()
    script = """
for host in cameras():
    special = host.device.get_active_configuration().interfaces()[0].extra_descriptors
    print(host.serial, host.device.speed, bytes(special)[:3].hex(), host.read(0x44, 64)[:9])
"""
    assert answer(served_bus, script).splitlines() == [
        f"{serial} 4 142401 b'Flash Cam'" for serial in (LEFT_SERIAL, RIGHT_SERIAL)
    ]


@pytest.mark.parametrize("capabilities", [WHOLE, IN_PIECES], ids=["whole", "pieces"])
def test_triggered_pair_arrives_intact(capabilities: int, tmp_path: Path) -> None:
    if reason := find_unsupported_reason():
        pytest.skip(reason)
    script = f"""
(host,) = cameras()
host.load_addresses()
host.put("ExposureAuto", 0)
host.put("TriggerMode", 1)
host.put("LineMode", 1, 1)
host.put("LineSource", 1, 1)
host.put("ExposureTime", 300.0)
host.stream()
host.put("AcquisitionStart", 1)
for ordinal in range(3):
    host.put("TriggerSoftware", 1)
    block = host.block()
    print(block.block_id, block.status, block.valid, len(block.payload))
open({str(tmp_path / "payload")!r}, "wb").write(block.payload)
"""
    with PluggedBus(UsbBus(), capabilities) as served:
        make_emulated_rig(served.bus, Shape.SIDE_BY_SIDE, SOURCE, Sensor()).plug()
        lines = answer(served, script).splitlines()
    assert lines == [f"{ordinal} 0 3110400 3110400" for ordinal in range(3)]
    both = np.frombuffer((tmp_path / "payload").read_bytes(), np.uint8).reshape(1080, 2880)
    assert np.abs(both.astype(int) - np.hstack(SOURCE(2))).max() <= 6


def test_unplugging_mid_frame_and_replugging(served_bus: PluggedBus) -> None:
    rig = make_emulated_rig(served_bus.bus, Shape.SIDE_BY_SIDE, SOURCE, Sensor())
    rig.plug()
    rig.cameras[0].faults.arm(Fault.UNPLUG_MID_FRAME)
    script = """
(host,) = cameras()
host.stream()
host.load_addresses()
host.put("AcquisitionStart", 1)
print(error_of(host.block))
host.close()
await_devices(0)
print("gone")
input()
await_devices(1)
(again,) = cameras()
print(again.serial, again.device.address - host.device.address)
again.load_addresses()
again.stream()
again.put("AcquisitionStart", 1)
print(again.block().status)
"""
    with client(served_bus, script) as running:
        assert running.line() == "ENODEV"
        assert running.line() == "gone"
        rig.plug()
        running.go_on()
        assert running.line() == f"{HEAD_SERIAL} 1"
        assert running.line() == "0"
        assert running.ended() == 0


def test_every_process_gets_hotplug_events(served_bus: PluggedBus) -> None:
    rig = make_emulated_rig(served_bus.bus, Shape.SIDE_BY_SIDE, SOURCE, Sensor())
    script = """
await_devices(0)
print("listens")
await_devices(1)
print("heard")
"""
    with client(served_bus, script) as first:
        assert first.line() == "listens"
        # Its socket has the same descriptor number, so it takes over the first one's name.
        with client(served_bus, script) as second:
            assert second.line() == "listens"
            rig.plug()
            assert (first.line(), second.line()) == ("heard", "heard")


def test_invalid_requests_fail_as_in_the_kernel(served_bus: PluggedBus) -> None:
    bus = served_bus.bus
    for port, fault in enumerate((Fault.IN_USE, Fault.KERNEL_DRIVER)):
        camera = make_emulated_rig(bus, Shape.SIDE_BY_SIDE, SOURCE, Sensor()).cameras[0]
        camera.faults.arm(fault, ALWAYS)
        assert bus.plug(camera).port == port + 1
    locked = make_emulated_rig(bus, Shape.SIDE_BY_SIDE, SOURCE, Sensor()).cameras[0]
    bus.plug(locked, Speed.HIGH, permitted=False)
    script = """
devices = sorted(usb.core.find(find_all=True), key=lambda device: device.port_numbers)
for device in devices:
    print(device.speed, error_of(lambda: usb.util.claim_interface(device, 0)))
print(devices[1].is_kernel_driver_active(0))
devices[1].detach_kernel_driver(0)
usb.util.claim_interface(devices[1], 0)
"""
    assert answer(served_bus, script).splitlines() == ["4 EBUSY", "4 EBUSY", "3 EACCES", "True"]


def test_claimed_interface_is_exclusive(served_bus: PluggedBus) -> None:
    make_emulated_rig(served_bus.bus, Shape.SIDE_BY_SIDE, SOURCE, Sensor()).plug()
    hold = """
(host,) = cameras()
usb.util.claim_interface(host.device, 0)
print(host.serial)
input()
usb.util.release_interface(host.device, 2)
print("released")
input()
"""
    ask = """
(device,) = usb.core.find(find_all=True)
print(usb.util.get_string(device, device.iSerialNumber))
print(device.is_kernel_driver_active(0))
for number in range(3):
    print(error_of(lambda: usb.util.claim_interface(device, number)))
"""
    held = [HEAD_SERIAL, "False", "EBUSY", "EBUSY"]
    with client(served_bus, hold) as holder:
        assert holder.line() == HEAD_SERIAL
        assert answer(served_bus, ask).splitlines() == [*held, "EBUSY"]
        holder.go_on()
        assert holder.line() == "released"
        assert answer(served_bus, ask).splitlines() == [*held, "None"]
    served_bus.wait_for_clients()
    assert answer(served_bus, ask).splitlines() == [HEAD_SERIAL, "False", *["None"] * 3]


@pytest.mark.parametrize(
    ("fault", "expected"),
    [(Fault.STALL, "EPIPE"), (Fault.BABBLE, "EOVERFLOW"), (Fault.LINK_ERROR, "EIO")],
)
def test_faults_become_pyusb_errors(served_bus: PluggedBus, fault: Fault, expected: str) -> None:
    rig = make_emulated_rig(served_bus.bus, Shape.SIDE_BY_SIDE, SOURCE, Sensor())
    rig.plug()
    rig.cameras[0].faults.arm(fault)
    script = """
(host,) = cameras()
host.load_addresses()
host.stream()
host.put("AcquisitionStart", 1)
print(error_of(host.block))
host.put("AcquisitionStop", 1)
host.device.ctrl_transfer(0x02, 0x03, 0, 0x83)
host.device.clear_halt(0x83)
host.put("AcquisitionStart", 1)
print(host.block().status)
"""
    assert answer(served_bus, script).splitlines() == [expected, "0"]


def test_transfers_above_the_usbfs_limit_are_rejected() -> None:
    if reason := find_unsupported_reason():
        pytest.skip(reason)
    script = """
(host,) = cameras()
print(error_of(lambda: host.transfer(1 << 20)), host.number(0x1CC))
"""
    with PluggedBus(UsbBus(), limit_bytes=1 << 19) as served:
        make_emulated_rig(served.bus, Shape.SIDE_BY_SIDE, SOURCE, Sensor()).plug()
        # libusb 1.0.26 reports EIO for every submit error except a lost device.
        assert answer(served, script) in ("EIO 100", "ENOMEM 100")


def test_killed_client_leaks_nothing(served_bus: PluggedBus) -> None:
    make_emulated_rig(served_bus.bus, Shape.SIDE_BY_SIDE, SOURCE, Sensor()).plug()
    before = threading.active_count()
    with client(served_bus, "(host,) = cameras()\nprint(host.serial)\ninput()") as running:
        assert running.line() == HEAD_SERIAL
        assert threading.active_count() == before + 1
    served_bus.wait_for_clients()
    assert threading.active_count() == before
    assert answer(served_bus, "print(cameras()[0].serial)") == HEAD_SERIAL


CYCLES = 20
AGAIN_AND_AGAIN = f"""
for cycle in range({CYCLES}):
    await_devices(1)
    try:
        (host,) = cameras()
        print("open")
        host.load_addresses()
        host.stream()
        host.put("AcquisitionStart", 1)
        while True:
            host.block()
    except usb.core.USBError as error:
        name = errno.errorcode[error.errno]
    host.close()
    await_devices(0)
    print(name)
    input()
print(len(os.listdir("/proc/self/fd")) < 20)
"""


def test_unplugging_at_any_moment_leaks_nothing(served_bus: PluggedBus) -> None:
    rig = make_emulated_rig(served_bus.bus, Shape.SIDE_BY_SIDE, SOURCE, Sensor())
    rig.plug()
    # The server opens a directory every few milliseconds, but only while it holds this lock.
    with served_bus.bus.changed:
        baseline = LeakBaseline()
    rng = random.Random(7)
    with client(served_bus, AGAIN_AND_AGAIN) as running:
        for _ in range(CYCLES):
            assert running.line() == "open"
            pulled = threading.Timer(rng.uniform(0, 0.15), rig.unplug)
            pulled.start()
            assert running.line() == "ENODEV"
            pulled.join()
            rig.plug()
            running.go_on()
        assert running.line() == "True"
        assert running.ended() == 0
        served_bus.wait_for_clients()
    with served_bus.bus.changed:
        assert baseline.find_leaks() == []


@pytest.mark.parametrize(
    ("text", "expected"), [(b"usb", 91735525), (b"usb_device", 670627084), (b"tty", 2331676872)]
)
def test_hash_matches_libudev(text: bytes, expected: int) -> None:
    # Computed with umockdev's own function.
    assert murmur_hash(text) == expected
