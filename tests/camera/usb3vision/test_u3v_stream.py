"""The stream: setup, receiving frames, fault recovery and stopping."""

import itertools
import struct
from collections.abc import Sequence
from types import SimpleNamespace

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st
from scripted_usb import ScriptedControl, ScriptedStream, leader, trailer

from fieldcam.camera.usb3vision import streams
from fieldcam.camera.usb3vision.control import ControlChannel
from fieldcam.camera.usb3vision.streams import MAX_FAULTS, EventChannel, ImageStream, is_event
from fieldcam.camera.usb3vision.transport import (
    EndpointStalledError,
    LinkError,
    TransferError,
    TransferOverflowError,
)
from fieldcam.errors import (
    CameraUnpluggedError,
    CaptureTimeoutError,
    DeviceError,
    IncompleteFrameError,
    UnsupportedCameraError,
)

WIDTH, HEIGHT = 100, 130
PAYLOAD = np.random.default_rng(4).integers(0, 255, WIDTH * HEIGHT, np.uint8).tobytes()
SIRM_ADDRESS = 0x62000


def whole(block_id: int) -> list[bytes]:
    """Return a block split according to the transfer plan of `Setup`."""
    return [leader(block_id, WIDTH, HEIGHT), PAYLOAD, trailer(block_id, len(PAYLOAD), HEIGHT)]


class Setup:
    """A stream over a scripted camera."""

    def __init__(self, *transfers: bytes | TransferError) -> None:
        self.control = ScriptedControl()
        self.control.put(SIRM_ADDRESS, struct.pack("<IIQII24x", 10 << 24, 1, len(PAYLOAD), 52, 32))
        self.pipe = ScriptedStream([*whole(77), b"old"])
        registers = ControlChannel(self.control, self.control)
        self.stream = ImageStream(self.pipe, registers, SIRM_ADDRESS)
        self.stream.arm()
        self.pipe.send(*transfers)

    def written(self) -> list[int]:
        """Return the offsets of the written registers, in order."""
        return [
            address - SIRM_ADDRESS
            for command, _, address, _ in self.control.requests
            if command == 0x0802
        ]

    def enabled(self) -> int:
        return self.control.memory[SIRM_ADDRESS + 4]


def test_arming_stops_sets_up_resets_and_starts() -> None:
    setup = Setup()
    assert setup.written() == [0x04, 0x18, 0x1C, 0x20, 0x24, 0x28, 0x2C, 0x04]
    assert setup.pipe.acts == ["halt", "clear"]
    assert setup.enabled() == 1
    places = range(SIRM_ADDRESS + 0x18, SIRM_ADDRESS + 0x30)
    values = struct.unpack("<6I", bytes(setup.control.memory[place] for place in places))
    assert values == (1024, 1 << 20, 0, 13_312, 0, 1024)


def test_stale_frame_from_a_crashed_session_is_discarded() -> None:
    setup = Setup(leader(0, WIDTH, HEIGHT), PAYLOAD, trailer(0, len(PAYLOAD), HEIGHT))
    assert setup.stream.receive(1.0).leader.block_id == 0


def test_no_frame_before_the_deadline_is_a_timeout() -> None:
    with pytest.raises(CaptureTimeoutError, match=r"within 0\.01 s"):
        Setup().stream.receive(0.01)


def test_frame_that_starts_before_the_deadline_is_completed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    setup = Setup(*whole(0))
    ticks = itertools.count(0.0, 0.4)
    clock = SimpleNamespace(monotonic=lambda: next(ticks), monotonic_ns=lambda: 0)
    monkeypatch.setattr(streams, "time", clock)
    assert setup.stream.receive(0.5).leader.block_id == 0


@pytest.mark.parametrize(
    "transfers",
    [whole(0)[:1], whole(0)[:2], [whole(0)[0], LinkError("x")], [whole(0)[0], whole(0)[2]]],
    ids=["leader", "no trailer", "link", "no data"],
)
def test_corrupt_frame_is_reported_and_the_next_follows(
    transfers: Sequence[bytes | TransferError],
) -> None:
    setup = Setup(*transfers)
    with pytest.raises(IncompleteFrameError, match="The image"):
        setup.stream.receive(1.0)
    setup.pipe.send(*whole(1))
    assert setup.stream.receive(1.0).leader.block_id == 1
    assert setup.stream.counts.incomplete == 1


def test_one_stall_is_cleared_and_a_second_rearms_the_stream() -> None:
    setup = Setup(EndpointStalledError("first"), *whole(0))
    setup.pipe.acts.clear()
    setup.control.requests.clear()
    assert setup.stream.receive(1.0).leader.block_id == 0
    assert (setup.pipe.acts, setup.written()) == (["clear"], [])
    setup.pipe.send(EndpointStalledError("first"), EndpointStalledError("second"))
    with pytest.raises(CaptureTimeoutError):
        setup.stream.receive(0.01)
    assert setup.written()[-1] == 0x04
    assert setup.pipe.acts == ["clear", "clear", "halt", "clear"]
    assert setup.enabled() == 1
    assert setup.stream.counts.frames == 1


def test_repeated_overflow_makes_the_transfers_smaller() -> None:
    setup = Setup()
    setup.pipe.send(TransferOverflowError("first"), TransferOverflowError("second"))
    with pytest.raises(CaptureTimeoutError):
        setup.stream.receive(0.01)
    place = SIRM_ADDRESS + 0x1C
    assert bytes(setup.control.memory[place + i] for i in range(4)) == struct.pack("<I", 1 << 19)


def test_bus_error_after_unplugging_is_reported_as_unplugged() -> None:
    setup = Setup(leader(0, WIDTH, HEIGHT), LinkError("first sign"))
    setup.control.gone = CameraUnpluggedError("gone")
    with pytest.raises(CameraUnpluggedError):
        setup.stream.receive(1.0)


def test_persistent_faults_raise() -> None:
    setup = Setup(*[LinkError("bad cable")] * (MAX_FAULTS + 1))
    with pytest.raises(LinkError, match="bad cable"):
        setup.stream.receive(1.0)


def test_late_frames_are_flushed_before_a_trigger() -> None:
    setup = Setup(*whole(0), whole(1)[0], *whole(2))
    assert setup.stream.flush() == 3
    setup.pipe.send(*whole(3))
    assert setup.stream.receive(1.0).leader.block_id == 3
    assert setup.stream.flush() == 0


def test_disarming_flushes_and_stops() -> None:
    setup = Setup(*whole(0), *whole(1))
    setup.stream.receive(1.0)
    setup.stream.disarm()
    assert not setup.pipe.packets
    assert setup.enabled() == 0
    with pytest.raises(DeviceError, match="off"):
        setup.stream.receive(1.0)


def test_a_camera_without_a_stream_is_rejected() -> None:
    control = ScriptedControl()
    with pytest.raises(UnsupportedCameraError):
        ImageStream(ScriptedStream(), ControlChannel(control, control), 0)


def event(number: int, data: bytes = b"") -> bytes:
    payload = struct.pack("<HHQ", 0, number, 5) + data
    return struct.pack("<IHHHH", 0x45563355, 0, 0x0C00, len(payload), 0) + payload


@given(st.integers(0, 0xFFFF), st.binary(max_size=40))
def test_events_are_recognized_with_any_payload(number: int, data: bytes) -> None:
    packet = event(number, data)
    assert is_event(packet + b"behind")
    assert not is_event(packet[:-1]) and not is_event(b"\0" + packet) and not is_event(data)


def test_events_are_received_one_by_one() -> None:
    control = ScriptedControl()
    control.put(0x63000, struct.pack("<III", 0, 1024, 0))
    pipe = ScriptedStream([event(0x9001, b"line"), b"noise", event(1)])
    channel = EventChannel(pipe, ControlChannel(control, control), 0x63000)
    channel.enable()
    assert control.memory[0x63000] == 1
    assert [channel.wait_for_event(0.1) for _ in range(4)] == [True, False, True, False]
