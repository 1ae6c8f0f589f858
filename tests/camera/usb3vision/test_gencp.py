"""Access to camera memory over GenCP, including lost and corrupted packets."""

import struct
from collections.abc import Callable

import pytest
from hypothesis import example, given
from hypothesis import strategies as st
from scripted_usb import CommandFault, ScriptedControl

from fieldcam.camera.usb3vision.control import (
    ATTEMPTS,
    Ack,
    ChannelLimits,
    ControlChannel,
    GencpStatus,
    describe_status,
    pack_read,
    pack_write,
    parse_ack,
)
from fieldcam.errors import CameraRefusedError, CameraUnpluggedError, CameraUnresponsiveError

DATA = bytes(range(256)) * 4
BASE = 0x1_0000_0000


def opened(camera: ScriptedControl, limits: ChannelLimits | None = None) -> ControlChannel:
    camera.put(BASE, DATA * 2)
    channel = ControlChannel(camera, camera)
    if limits is not None:
        channel.limits = limits
    return channel


def test_commands_are_packed_per_the_standard() -> None:
    read = bytes.fromhex("55335643 0040 0008 0c00 3412 8877665544332211 0000 4000".replace(" ", ""))
    assert pack_read(0x1234, 0x1122334455667788, 64) == read
    write = bytes.fromhex("55335643 0040 0208 0a00 0100 0400000000000000 aabb".replace(" ", ""))
    assert pack_write(1, 4, b"\xaa\xbb") == write


def test_acknowledgements_are_parsed() -> None:
    ack = parse_ack(struct.pack("<IHHHH", 0x43563355, 0, 0x0801, 4, 7) + b"abcd" + b"beyond")
    assert ack == Ack(0, 7, b"abcd")
    pending = parse_ack(struct.pack("<IHHHHHH", 0x43563355, 0, 0x0805, 4, 7, 0, 1500))
    assert pending is not None and pending.pending_s == 1.5


@given(st.binary(max_size=60))
def test_fuzz_any_bytes_parse_as_an_ack_or_none(packet: bytes) -> None:
    for candidate in (packet, struct.pack("<I", 0x43563355) + packet):
        ack = parse_ack(candidate)
        assert ack is None or ack.payload in candidate


@given(st.integers(0, 900), st.integers(0, 124), st.integers(16, 200), st.integers(24, 200))
def test_memory_round_trips_with_any_chunk_size(
    offset: int, length: int, ack_bytes: int, command_bytes: int
) -> None:
    camera = ScriptedControl()
    channel = opened(camera, ChannelLimits(command_bytes, ack_bytes))
    assert channel.read(BASE + offset, length) == DATA[offset : offset + length]
    assert camera.longest_ack <= ack_bytes
    channel.write(BASE + offset, b"\x5a" * length)
    expected = DATA[:offset] + b"\x5a" * length + DATA[offset + length :]
    assert channel.read(BASE, len(DATA)) == expected[: len(DATA)]
    longest = max((size for command, _, _, size in camera.requests if command == 0x0802), default=0)
    assert longest + 20 <= command_bytes


@pytest.mark.parametrize("ack_bytes", [512, 1024, 1536])
def test_reply_of_full_packets_does_not_time_out(ack_bytes: int) -> None:
    channel = opened(ScriptedControl(), ChannelLimits(1024, 2048))
    assert channel.read(BASE, ack_bytes - 12) == (DATA * 2)[: ack_bytes - 12]


def test_request_ids_wrap_around_and_skip_zero(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("random.randint", lambda lowest, highest: highest - 1)
    camera = ScriptedControl()
    channel = opened(camera)
    for _ in range(3):
        channel.read(BASE, 4)
    assert [request_id for _, request_id, _, _ in camera.requests] == [0xFFFF, 1, 2]


@pytest.mark.parametrize("mishap", list(CommandFault))
@pytest.mark.parametrize("times", [1, ATTEMPTS - 1])
def test_transient_fault_is_retried(mishap: CommandFault, times: int) -> None:
    camera = ScriptedControl(mishaps=[mishap] * times)
    channel = opened(camera)
    assert channel.read(BASE, 16) == DATA[:16]
    assert channel.read(BASE + 100, 16) == DATA[100:116]
    assert not camera.halted


@example([CommandFault.LATE] * ATTEMPTS)
@given(
    st.lists(
        st.sampled_from([None, CommandFault.LATE, CommandFault.LOST, CommandFault.CUT_OFF]),
        max_size=12,
    )
)
def test_stale_reply_is_ignored(mishaps: list[CommandFault | None]) -> None:
    channel = opened(ScriptedControl(mishaps=mishaps))
    for offset in range(0, 40, 4):
        try:
            assert channel.read(BASE + offset, 4) == DATA[offset : offset + 4]
        except CameraUnresponsiveError:
            assert mishaps.count(None) < len(mishaps)


def test_a_stall_is_cleared_on_both_endpoints() -> None:
    camera = ScriptedControl(mishaps=[CommandFault.STALLED, None, CommandFault.LOST])
    channel = opened(camera)
    channel.read(BASE, 4)
    channel.read(BASE, 4)
    assert camera.clears == 2


@pytest.mark.parametrize(
    "mishap",
    [
        CommandFault.LOST,
        CommandFault.CUT_OFF,
        CommandFault.STALLED,
        CommandFault.BABBLE,
        CommandFault.BROKEN_LINK,
    ],
)
def test_unresponsive_camera_raises(mishap: CommandFault) -> None:
    camera = ScriptedControl(mishaps=[mishap] * 20)
    with pytest.raises(CameraUnresponsiveError) as caught:
        opened(camera).read(BASE, 4)
    assert caught.value.__cause__ is not None
    assert len(camera.requests) == ATTEMPTS


def test_unresponsive_camera_gets_one_attempt_until_it_replies() -> None:
    lost = CommandFault.LOST
    camera = ScriptedControl(mishaps=[*[lost] * (ATTEMPTS + 1), None, lost, lost])
    channel = opened(camera)
    asked = []
    for _ in range(2):
        with pytest.raises(CameraUnresponsiveError):
            channel.read(BASE, 4)
        asked.append(len(camera.requests))
    assert asked == [ATTEMPTS, ATTEMPTS + 1]
    for offset in (0, 4):
        assert channel.read(BASE + offset, 4) == DATA[offset : offset + 4]


def test_persistently_busy_camera_is_reported_as_busy() -> None:
    camera = ScriptedControl(mishaps=[CommandFault.BUSY] * 20)
    with pytest.raises(CameraRefusedError, match="busy"):
        opened(camera).read(BASE, 4)


@pytest.mark.parametrize("mishap", [CommandFault.LOST, CommandFault.CUT_OFF, CommandFault.STALLED])
def test_non_idempotent_write_is_sent_once(mishap: CommandFault) -> None:
    camera = ScriptedControl(mishaps=[mishap])
    channel = opened(camera)
    with (
        channel.without_retries(),
        pytest.raises(CameraUnresponsiveError, match="did not respond after 1 attempt"),
    ):
        channel.write(BASE, b"\x01\0\0\0")
    assert len(camera.requests) == 1
    assert channel.read(BASE, 4) == b"\x01\0\0\0"


def test_reads_and_busy_rejections_are_retried() -> None:
    camera = ScriptedControl(mishaps=[CommandFault.BUSY, None, CommandFault.LOST])
    channel = opened(camera)
    with channel.without_retries():
        channel.write(BASE, b"\x01\0\0\0")
        assert channel.read(BASE, 4) == b"\x01\0\0\0"
    assert len(camera.requests) == 4


def test_an_unplugged_camera_is_reported_at_once() -> None:
    camera = ScriptedControl(gone=CameraUnpluggedError("gone"))
    with pytest.raises(CameraUnpluggedError):
        opened(camera).read(BASE, 4)
    assert not camera.requests


@pytest.mark.parametrize(
    ("act", "phrase"),
    [
        (lambda channel: channel.read(0x10, 4), r"to read 4 bytes at 0x10: invalid address"),
        (lambda channel: channel.write(0x20, b"abc"), r"to write 3 bytes at 0x20: invalid address"),
    ],
)
def test_refusal_names_the_refused_request(
    act: Callable[[ControlChannel], object], phrase: str
) -> None:
    with pytest.raises(CameraRefusedError, match=phrase):
        act(opened(ScriptedControl()))


@pytest.mark.parametrize(("address", "length"), [(-4, 4), (2**64 - 2, 4), (2**70, 4), (0, -1)])
def test_invalid_addresses_are_rejected_without_a_request(address: int, length: int) -> None:
    camera = ScriptedControl()
    with pytest.raises(CameraRefusedError, match="Invalid register range"):
        opened(camera).read(address, length)
    with pytest.raises(CameraRefusedError, match="Invalid register range"):
        opened(camera).write(address if length > 0 else -1, bytes(4))
    assert not camera.requests


def require_alignment(address: int, length: int) -> int:
    return GencpStatus.BAD_ALIGNMENT if address % 4 or length % 4 else 0


@given(st.integers(0, 800), st.integers(0, 200))
def test_unaligned_reads_work_on_an_aligned_only_camera(offset: int, length: int) -> None:
    channel = opened(ScriptedControl(refusal=require_alignment))
    assert channel.read(BASE + offset, length) == DATA[offset : offset + length]


def test_refusal_of_an_aligned_read_is_raised() -> None:
    channel = opened(ScriptedControl(refusal=lambda address, length: GencpStatus.BAD_ALIGNMENT))
    with pytest.raises(CameraRefusedError, match="bad alignment"):
        channel.read(BASE, 4)


def test_vendor_status_is_shown_as_a_number() -> None:
    assert describe_status(0x8006) == "access denied (0x8006)"
    assert describe_status(0xC123) == "unknown status (0xC123)"
