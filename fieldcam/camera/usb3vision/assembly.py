"""Stream blocks: leaders, trailers, transfer plans and their assembly into frames.

The little-endian layouts are those on which the aravis, NI and Wireshark sources agree.

A block is split as in NI's kernel driver: equal transfers, and then one for the rest. aravis
instead shrinks the transfer to fit a small image, which can be unaligned and which some cameras
reject with status A003.

The reader asks the assembler for a window, receives one transfer into it and reports the byte
count. An out-of-order transfer ruins the current frame, and everything is then dropped until the
next leader. A frame is delivered only if its trailer confirms it.
"""

from dataclasses import dataclass

import numpy as np

from fieldcam.camera.usb3vision.frames import FramePool, UsbFrame
from fieldcam.camera.usb3vision.gencp import GencpStatus, describe_status
from fieldcam.camera.usb3vision.leaders import (
    Leader,
    Trailer,
    find_trailer_at_end,
    parse_leader,
    parse_trailer,
)
from fieldcam.camera.usb3vision.transfer_plan import TransferPlan
from fieldcam.camera.usb3vision.transport import MAX_PACKET_BYTES, Bytes, round_up

_TAIL_BYTES = 64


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
        """Return the nonempty buffer for the next transfer."""
        if self._resyncing:
            return self._scratch
        if self._block is None or self._block.ended:
            return self._scratch[: self._header_bytes]
        start = self._block.received
        return self._block.memory[start : start + self._windows[self._block.transfers]]

    def received(self, count: int) -> UsbFrame | IncompleteFrame | None:
        """Process `count` bytes in the window, and return the frame if they end one."""
        if self._block is None:
            self._on_leader(count)
            return None
        if self._block.ended:
            return self._on_trailer(self._block, self._scratch[:count].tobytes())
        return self._on_data(self._block, count)

    def abandon(self, reason: str) -> IncompleteFrame | None:
        """Handle a failed transfer, and return the frame that it ruined, if any."""
        block, self._block, self._resyncing = self._block, None, False
        if block is None:
            return None
        self.counts.incomplete += 1
        return IncompleteFrame(block.leader, reason)

    def _on_leader(self, count: int) -> None:
        ended = count < len(self.window())
        leader = parse_leader(self._scratch[:count].tobytes()) if self._is_header(count) else None
        self._resyncing = leader is None and not ended
        if leader is not None:
            self._begin(leader)

    def _is_header(self, count: int) -> bool:
        """Return whether a transfer is small enough to be just a leader or trailer."""
        return count <= self._header_bytes

    def _begin(self, leader: Leader) -> None:
        # Block IDs restart with each acquisition.
        if self._last_id is not None and leader.block_id > self._last_id:
            self.counts.lost += leader.block_id - self._last_id - 1
        self._last_id = leader.block_id
        self._block = _Block(leader, self._pool.take())

    def _on_data(self, block: _Block, count: int) -> UsbFrame | IncompleteFrame | None:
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
        incomplete = self.abandon("was cut off by the next one")
        self._begin(leader)
        return incomplete

    def _finish(self, block: _Block, trailer: Trailer) -> UsbFrame | IncompleteFrame | None:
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
