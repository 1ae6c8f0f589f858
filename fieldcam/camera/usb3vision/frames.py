"""Stream blocks: leaders, trailers, transfer plans and their assembly into frames.

The little-endian layouts are those on which the aravis, NI and Wireshark sources agree.

A block is split as in NI's kernel driver: equal transfers, and then one for the rest. aravis
instead shrinks the transfer to fit a small image, which can be unaligned and which some cameras
reject with status A003.

The reader asks the assembler for a window, receives one transfer into it and reports the byte
count. An out-of-order transfer ruins the current frame, and everything is then dropped until the
next leader. A frame is delivered only if its trailer agrees with it.
"""

import struct
import weakref
from collections import deque
from dataclasses import dataclass

import numpy as np

from fieldcam.camera.genapi.node_map import Registers
from fieldcam.camera.usb3vision.bootstrap import Sirm, write_u32
from fieldcam.camera.usb3vision.control import GencpStatus, describe_status
from fieldcam.camera.usb3vision.transport import MAX_PACKET_BYTES, Bytes, round_up
from fieldcam.errors import UnsupportedCameraError

LEADER_PREFIX = 0x4C563355
"""The bytes `U3VL`."""
TRAILER_PREFIX = 0x54563355
"""The bytes `U3VT`."""
_LEADER = struct.Struct("<IHHQHHQ")
_IMAGE = struct.Struct("<III8xH2x")
"""The pixel format, width, height and row padding."""
_TRAILER = struct.Struct("<IHHQHHQ")
_HEIGHT = struct.Struct("<I")
LEADER_BYTES = _LEADER.size + _IMAGE.size
"""The size of an image leader."""
TRAILER_BYTES = _TRAILER.size + _HEIGHT.size
"""The size of an image trailer."""
_MAX_TRAILER_BYTES = 64
_IMAGES = (0x0001, 0x4001)
"""The payload types of an image without and with chunk data."""
MAX_TRANSFER_BYTES = 1 << 20
"""Far below the 16 MiB that usbfs allows for all of a machine's transfers."""
MAX_PAYLOAD_BYTES = 256 << 20
_MAX_LEADER_BYTES = 64 << 10
_CONTROL = 0x04
_SIZES = 0x18
_TAIL_BYTES = 64


@dataclass(frozen=True, slots=True)
class ImageInfo:
    """The geometry and format of a block's image."""

    pixel_format: int
    """A PFNC value."""
    width_px: int
    height_px: int
    padding_x_bytes: int
    """The padding after each row."""

    @property
    def row_bits(self) -> int:
        """The bits in one row. Bits 16 to 23 of a PFNC value hold the bits per pixel."""
        return self.width_px * (self.pixel_format >> 16 & 0xFF)

    @property
    def size_bytes(self) -> int:
        """The image's total size. Without padding, packed pixels continue across rows."""
        if self.padding_x_bytes:
            return self.height_px * (-(-self.row_bits // 8) + self.padding_x_bytes)
        return -(-self.height_px * self.row_bits // 8)


@dataclass(frozen=True, slots=True)
class Leader:
    """The header that precedes a block's data."""

    block_id: int
    payload_type: int
    timestamp_ns: int
    """The time on the camera's own clock."""
    image: ImageInfo | None
    """None if the block is not a plain image."""


@dataclass(frozen=True, slots=True)
class Trailer:
    """The footer that follows a block's data."""

    block_id: int
    status: int
    valid_bytes: int
    """The number of valid data bytes."""
    height_px: int | None
    """The number of rows actually sent, or None if the block is not an image."""


def parse_leader(transfer: bytes) -> Leader | None:
    """Parse a USB transfer as a leader, the header of a frame, or return None."""
    if len(transfer) < _LEADER.size:
        return None
    prefix, _, size, block_id, _, payload_type, timestamp_ns = _LEADER.unpack_from(transfer)
    if prefix != LEADER_PREFIX or not _LEADER.size <= size <= len(transfer):
        return None
    image = None
    if payload_type in _IMAGES:
        if size < LEADER_BYTES:
            return None
        image = ImageInfo(*_IMAGE.unpack_from(transfer, _LEADER.size))
    return Leader(block_id, payload_type, timestamp_ns, image)


def parse_trailer(transfer: bytes) -> Trailer | None:
    """Parse a USB transfer as a trailer, the packet that ends a frame, or return None."""
    if len(transfer) < _TRAILER.size:
        return None
    prefix, _, size, block_id, status, _, valid_bytes = _TRAILER.unpack_from(transfer)
    if prefix != TRAILER_PREFIX or not _TRAILER.size <= size <= len(transfer):
        return None
    height_px = None
    if size >= TRAILER_BYTES:
        (height_px,) = _HEIGHT.unpack_from(transfer, _TRAILER.size)
    return Trailer(block_id, status, valid_bytes, height_px)


def find_trailer_at_end(tail: bytes) -> tuple[Trailer, int] | None:
    """Find a trailer at the end of some bytes, and return it with its offset.

    If the data fills its last packet, nothing separates it from the trailer, and one read returns
    both.
    """
    start = tail.rfind(TRAILER_PREFIX.to_bytes(4, "little"), -_MAX_TRAILER_BYTES)
    trailer = None if start < 0 else parse_trailer(tail[start:])
    return None if trailer is None else (trailer, start)


@dataclass(frozen=True, slots=True, eq=False)
class UsbFrame:
    """A complete block, in the buffer that the kernel filled."""

    leader: Leader
    payload: Bytes
    """The valid bytes according to the trailer."""


class FramePool:
    """A pool of frame buffers, each reused once nothing refers to its frame.

    Fresh memory costs a page fault per 4 KiB, which is about as slow as filling it.
    """

    def __init__(self, capacity: int, count: int) -> None:
        self._count = count
        self._capacity = capacity
        # Touch the memory now, so that no page fault occurs during a transfer.
        self._free = deque(bytearray(b"\1") * capacity for _ in range(count))

    def take(self) -> Bytes:
        """Return a (capacity,) byte array, allocating a new one rather than waiting."""
        block = self._free.popleft() if self._free else bytearray(self._capacity)
        # Every slice refers to this base array, so it lives as long as any of them.
        array = np.frombuffer(block, np.uint8)
        weakref.finalize(array, self._give_back, block).atexit = False
        return array

    def _give_back(self, block: bytearray) -> None:
        if len(self._free) < self._count:
            self._free.append(block)


@dataclass(frozen=True, slots=True)
class TransferPlan:
    """The transfer sizes in bytes that are written to the camera."""

    leader: int
    trailer: int
    payload: int
    """The size of each of the equal transfers."""
    payload_count: int
    final: int
    """The size of the final transfer, or 0 if there is none."""

    @property
    def windows(self) -> tuple[int, ...]:
        """The read size of each data transfer, in whole packets."""
        rest = (round_up(self.final, MAX_PACKET_BYTES),) if self.final else ()
        return (self.payload,) * self.payload_count + rest

    @property
    def capacity(self) -> int:
        """The buffer size for one block's data."""
        return sum(self.windows)


def plan_transfers(sirm: Sirm, largest_transfer: int = MAX_TRANSFER_BYTES) -> TransferPlan:
    """Choose the sizes of the USB transfers that carry one frame.

    `sirm` holds the sizes and alignment that the camera requires.

    Raises:
        UnsupportedCameraError: If those sizes are implausible.
    """
    if not 1 <= sirm.payload_bytes <= MAX_PAYLOAD_BYTES:
        raise UnsupportedCameraError(
            f"The camera reports an unsupported image size of {sirm.payload_bytes} bytes."
        )
    if max(sirm.leader_bytes, sirm.trailer_bytes) > _MAX_LEADER_BYTES:
        raise UnsupportedCameraError("The camera reports an implausibly large leader or trailer.")
    unit = max(sirm.alignment_bytes, MAX_PACKET_BYTES)
    payload = max(unit, largest_transfer - largest_transfer % unit)
    count, rest = divmod(sirm.payload_bytes, payload)
    return TransferPlan(
        round_up(max(sirm.leader_bytes, LEADER_BYTES), sirm.alignment_bytes),
        round_up(max(sirm.trailer_bytes, TRAILER_BYTES), sirm.alignment_bytes),
        payload,
        count,
        round_up(rest, sirm.alignment_bytes),
    )


def write_plan(registers: Registers, sirm_address: int, plan: TransferPlan) -> None:
    """Write the USB transfer sizes to the camera's stream registers at `sirm_address`.

    The stream must be off.
    """
    layout = (plan.leader, plan.payload, plan.payload_count, plan.final, 0, plan.trailer)
    for index, value in enumerate(layout):
        write_u32(registers, sirm_address + _SIZES + 4 * index, value)


def switch_stream(registers: Registers, sirm_address: int, *, on: bool) -> None:
    """Turn the stream on or off. While it is on, blocks follow the written plan."""
    write_u32(registers, sirm_address + _CONTROL, on)


@dataclass(frozen=True, slots=True)
class IncompleteFrame:
    """A block that arrived incomplete."""

    leader: Leader
    reason: str
    """The text that follows `The image`, as in `has no trailer`."""


@dataclass(slots=True)
class StreamCounts:
    """Frame statistics since the stream was armed."""

    frames: int = 0
    incomplete: int = 0
    lost: int = 0
    """The blocks that never arrived, inferred from gaps in the block IDs."""


@dataclass(slots=True)
class _Block:
    """The block being received."""

    leader: Leader
    memory: Bytes
    received: int = 0
    transfers: int = 0
    ended: bool = False
    """Whether all data or a short transfer has arrived, so that the trailer is next."""
    has_empty_end: bool = False


class FrameAssembler:
    """The state machine of one armed stream."""

    def __init__(self, plan: TransferPlan, pool: FramePool) -> None:
        self._windows = plan.windows
        self._pool = pool
        # A larger window could merge a leader of whole packets with the data after it.
        self._header_bytes = round_up(max(plan.leader, plan.trailer), MAX_PACKET_BYTES)
        self._scratch: Bytes = np.empty(max(self._header_bytes, *plan.windows), np.uint8)
        self._block: _Block | None = None
        self._resyncing = False
        """Whether data is being discarded until a short transfer ends the block or a part of it."""
        self._last_id: int | None = None
        self.counts = StreamCounts()

    @property
    def in_block(self) -> bool:
        """Whether a leader has arrived without its trailer yet."""
        return self._block is not None

    def window(self) -> Bytes:
        """Return the nonempty buffer into which the next USB transfer must be read."""
        if self._resyncing:
            return self._scratch
        if self._block is None or self._block.ended:
            return self._scratch[: self._header_bytes]
        start = self._block.received
        return self._block.memory[start : start + self._windows[self._block.transfers]]

    def received(self, count: int) -> UsbFrame | IncompleteFrame | None:
        """Process a transfer of `count` bytes that was read into the buffer from `window`.

        Returns:
            The complete or incomplete frame that the transfer ends, or None if it ends none.
        """
        if self._block is None:
            self._on_leader(count)
            return None
        if self._block.ended:
            return self._on_trailer(self._block, self._scratch[:count].tobytes())
        return self._on_data(self._block, count)

    def abandon(self, reason: str) -> IncompleteFrame | None:
        """Handle a failed transfer, and return the frame that it ruined, if any."""
        block = self._block
        self._block = None
        self._resyncing = False
        if block is None:
            return None
        self.counts.incomplete += 1
        return IncompleteFrame(block.leader, reason)

    def _on_leader(self, count: int) -> None:
        """Start a frame if the `count` bytes received are a frame header, or discard them."""
        ended = count < len(self.window())
        leader = parse_leader(self._scratch[:count].tobytes()) if self._is_header(count) else None
        self._resyncing = leader is None and not ended
        if leader is not None:
            self._begin(leader)

    def _is_header(self, count: int) -> bool:
        """Return whether a transfer is small enough to be just a leader or trailer."""
        return count <= self._header_bytes

    def _begin(self, leader: Leader) -> None:
        """Start assembling the frame that `leader` announces, counting skipped IDs as lost."""
        # Block IDs restart with each acquisition.
        if self._last_id is not None and leader.block_id > self._last_id:
            self.counts.lost += leader.block_id - self._last_id - 1
        self._last_id = leader.block_id
        self._block = _Block(leader, self._pool.take())

    def _on_data(self, block: _Block, count: int) -> UsbFrame | IncompleteFrame | None:
        """Add a payload transfer to the frame, and return the frame if the transfer ends it."""
        start = block.received
        full = count == self._windows[block.transfers]
        block.received += count
        block.transfers += 1
        if full and block.transfers < len(self._windows):
            return None
        block.ended = True
        return None if full else self._on_short_transfer(block, start)

    def _on_short_transfer(self, block: _Block, start: int) -> UsbFrame | IncompleteFrame | None:
        """Inspect a short transfer, which may hold the last data, a trailer or a new leader."""
        transfer = block.memory[start : block.received]
        if self._is_header(len(transfer)):
            leader = parse_leader(transfer.tobytes())
            if leader is not None:
                return self._cut_off(leader)
        tail = transfer[-_TAIL_BYTES:]
        found = find_trailer_at_end(tail.tobytes())
        if found is None or found[0].block_id != block.leader.block_id:
            return None
        trailer, before = found
        block.received -= len(tail) - before
        return self._finish(block, trailer)

    def _on_trailer(self, block: _Block, transfer: bytes) -> UsbFrame | IncompleteFrame | None:
        """Handle the transfer after the payload, finishing the frame if it is its trailer."""
        trailer = parse_trailer(transfer)
        if trailer is not None and trailer.block_id == block.leader.block_id:
            return self._finish(block, trailer)
        if (leader := parse_leader(transfer)) is not None:
            return self._cut_off(leader)
        if not transfer and not block.has_empty_end:
            # A camera may send a zero-length packet after data that fills its last packet.
            block.has_empty_end = True
            return None
        return self.abandon("has no trailer")

    def _cut_off(self, leader: Leader) -> IncompleteFrame | None:
        """Start a new frame, and return the unfinished previous one as incomplete."""
        incomplete = self.abandon("was cut off by the next one")
        self._begin(leader)
        return incomplete

    def _finish(self, block: _Block, trailer: Trailer) -> UsbFrame | IncompleteFrame | None:
        """End the current frame and return it, as an IncompleteFrame if data is missing."""
        if (fault := _check_complete(block, trailer)) is not None:
            return self.abandon(fault)
        self._block = None
        self.counts.frames += 1
        return UsbFrame(block.leader, block.memory[: trailer.valid_bytes])


def _check_complete(block: _Block, trailer: Trailer) -> str | None:
    """Return the reason why a block is incomplete, or None if it is complete."""
    image = block.leader.image
    if trailer.status != GencpStatus.OK:
        return f"was aborted by the camera: {describe_status(trailer.status)}"
    if trailer.valid_bytes > block.received:
        return f"arrived with {block.received} of {trailer.valid_bytes} bytes"
    if image is not None and image.size_bytes > trailer.valid_bytes:
        return f"has only {trailer.valid_bytes} of {image.size_bytes} bytes"
    if image is not None and trailer.height_px is not None and trailer.height_px < image.height_px:
        return f"has only {trailer.height_px} of {image.height_px} rows"
    return None
