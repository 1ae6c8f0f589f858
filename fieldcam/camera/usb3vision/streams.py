"""A camera's image stream, with error recovery, and its event channel.

The call order is as follows, with the owner's feature writes in brackets: [AcquisitionStop in case
a program crashed; settings; TLParamsLocked=1] arm [AcquisitionStart] receive ... [AcquisitionStop]
disarm [TLParamsLocked=0]. Only one thread may read at a time, and nothing is read between calls.
"""

import struct
import time
from contextlib import suppress

import numpy as np

from fieldcam.camera.genapi.node_map import Registers
from fieldcam.camera.usb3vision.bootstrap import read_sirm, read_u32, write_u32
from fieldcam.camera.usb3vision.control import HEADER
from fieldcam.camera.usb3vision.frames import (
    MAX_TRANSFER_BYTES,
    FrameAssembler,
    FramePool,
    IncompleteFrame,
    StreamCounts,
    TransferPlan,
    UsbFrame,
    plan_transfers,
    switch_stream,
    write_plan,
)
from fieldcam.camera.usb3vision.transport import (
    MAX_PACKET_BYTES,
    BulkIn,
    LinkError,
    TransferError,
    TransferOverflowError,
    TransferTimeoutError,
    round_up,
)
from fieldcam.errors import CaptureTimeoutError, IncompleteFrameError, UnsupportedCameraError

POOL_FRAMES = 4
"""One frame being filled, one or two being saved and one being previewed."""
MID_FRAME_S = 0.5
"""The longest allowed gap within a frame, even past the deadline."""
MAX_FAULTS = 6
"""The number of consecutive transfer faults after which the error is raised."""
_QUIET_S = 0.01
_MAX_DRAIN_S = 0.5
_DRAIN_BYTES = 64 << 10
_MIN_TRANSFER_BYTES = 64 << 10
EVENT_PREFIX = 0x45563355
"""The bytes `U3VE`."""
EVENT_COMMAND = 0x0C00
_EVENT = struct.Struct("<HHQ")
"""An event's header: two reserved bytes, its ID and the camera's timestamp."""
_MAX_EVENT_BYTES = 1 << 16


class ImageStream:
    """The image stream of an open camera."""

    def __init__(self, pipe: BulkIn, registers: Registers, address: int) -> None:
        """Use the SIRM at `address`, which is 0 if the camera has none."""
        if not address:
            raise UnsupportedCameraError("The camera has no image stream.")
        self._pipe = pipe
        self._registers = registers
        self._address = address
        self._largest_transfer = MAX_TRANSFER_BYTES
        self._assembler: FrameAssembler | None = None
        self._faults = 0

    @property
    def counts(self) -> StreamCounts:
        """The frame statistics since the stream was last armed."""
        return StreamCounts() if self._assembler is None else self._assembler.counts

    def arm(self) -> TransferPlan:
        """Prepare for frames of the currently configured size.

        Any stream left running by a crashed program is stopped and drained.
        """
        switch_stream(self._registers, self._address, on=False)
        sirm = read_sirm(self._registers, self._address)
        plan = plan_transfers(sirm, self._largest_transfer)
        write_plan(self._registers, self._address, plan)
        self._reset_endpoint()
        self._assembler = FrameAssembler(plan, FramePool(plan.capacity, POOL_FRAMES))
        switch_stream(self._registers, self._address, on=True)
        return plan

    def receive(self, timeout_s: float) -> UsbFrame:
        """Return the next complete frame.

        Raises:
            IncompleteFrameError: As soon as a frame is ruined.
            CaptureTimeoutError: If no frame starts in time.
            CameraUnpluggedError: If the camera is disconnected.
            TransferError: If transfers keep failing even after the stream is rearmed.
        """
        deadline_s = time.monotonic() + timeout_s
        while True:
            assembler = self._require_assembler()
            left_s = deadline_s - time.monotonic()
            if assembler.in_block:
                left_s = max(left_s, MID_FRAME_S)
            elif left_s <= 0:
                raise CaptureTimeoutError(f"The camera sent no image within {timeout_s:g} s.")
            outcome = self._step(assembler, left_s)
            if isinstance(outcome, UsbFrame):
                self._faults = 0
                return outcome
            if outcome is not None:
                raise IncompleteFrameError(f"The image {outcome.reason}.", "Retake the photo.")

    def flush(self) -> int:
        """Discard the frames that have already arrived, and return their number.

        Call this before a trigger, so that a late frame is not mistaken for the new one. It stops
        after half a second if the camera is free-running.
        """
        deadline_s = time.monotonic() + _MAX_DRAIN_S
        count = 0
        with suppress(CaptureTimeoutError):
            while time.monotonic() < deadline_s:
                with suppress(IncompleteFrameError):
                    self.receive(_QUIET_S)
                count += 1
        return count

    def disarm(self) -> None:
        """Stop the stream and drain it. It can be armed again."""
        self._assembler = None
        self._drain()
        switch_stream(self._registers, self._address, on=False)

    def _require_assembler(self) -> FrameAssembler:
        """Return the frame assembler, raising CaptureTimeoutError if the stream is off."""
        if self._assembler is None:
            raise CaptureTimeoutError("The camera's stream is off.")
        return self._assembler

    def _step(
        self, assembler: FrameAssembler, timeout_s: float
    ) -> UsbFrame | IncompleteFrame | None:
        """Read one USB transfer and return the complete or ruined frame that it ends, if any.

        A transfer error abandons the current frame and triggers recovery.
        """
        try:
            count = self._pipe.read(assembler.window(), timeout_s)
        except TransferTimeoutError:
            return assembler.abandon("stopped partway")
        except TransferError as fault:
            incomplete = assembler.abandon(f"was cut off. {fault.message.rstrip('.')}")
            self._recover(fault)
            return incomplete
        return assembler.received(count)

    def _recover(self, fault: TransferError) -> None:
        """Restore the stream after a transfer error, or raise it after `MAX_FAULTS` of them.

        A bus error only prompts a check that the camera responds, because clearing a halt can then
        hang (aravis issue 301). Otherwise the first fault clears the halt, and later ones rearm the
        stream.
        """
        self._faults += 1
        if self._faults > MAX_FAULTS:
            raise fault
        if isinstance(fault, LinkError):
            # An unplugged camera first appears as a bus error. A register read reveals it.
            read_u32(self._registers, self._address)
        elif self._faults == 1:
            self._pipe.clear_halt()
        else:
            self._rearm(fault)

    def _rearm(self, fault: TransferError) -> None:
        """Restart the stream, keeping its counts and halving the transfer size on overflow."""
        if isinstance(fault, TransferOverflowError):
            halved = self._largest_transfer // 2
            self._largest_transfer = max(halved, _MIN_TRANSFER_BYTES)
        counts = self.counts
        self.arm()
        self._require_assembler().counts = counts

    def _reset_endpoint(self) -> None:
        """Reset the camera's stream by setting and clearing a halt."""
        with suppress(TransferError):
            self._pipe.halt()
        self._pipe.clear_halt()
        self._drain()

    def _drain(self) -> None:
        """Read until no data is left, so that an old image is not mistaken for a new one."""
        scratch = np.empty(_DRAIN_BYTES, np.uint8)
        deadline_s = time.monotonic() + _MAX_DRAIN_S
        with suppress(TransferError):
            while time.monotonic() < deadline_s:
                self._pipe.read(scratch, _QUIET_S)


def is_event(packet: bytes) -> bool:
    """Return whether a transfer is an event of any kind."""
    if len(packet) < HEADER.size:
        return False
    prefix, _, command, length, _ = HEADER.unpack_from(packet)
    fits = _EVENT.size <= length <= len(packet) - HEADER.size
    return fits and (prefix, command) == (EVENT_PREFIX, EVENT_COMMAND)


class EventChannel:
    """The event channel of an open camera, for one waiting thread at a time."""

    def __init__(self, pipe: BulkIn, registers: Registers, address: int) -> None:
        """Use the EIRM at `address`."""
        self._pipe = pipe
        self._registers = registers
        self._address = address
        longest = min(max(read_u32(registers, address + 0x04), 1), _MAX_EVENT_BYTES)
        self._buffer = np.empty(round_up(longest, MAX_PACKET_BYTES), np.uint8)

    def enable(self) -> None:
        """Enable the channel. The camera's features select which events are sent."""
        write_u32(self._registers, self._address, 1)

    def wait_for_event(self, timeout_s: float) -> bool:
        """Wait for a transfer, and return whether a valid event arrived in time."""
        try:
            count = self._pipe.read(self._buffer, timeout_s)
        except TransferTimeoutError:
            return False
        return is_event(self._buffer[:count].tobytes())
