"""How a block is cut into transfers, and the stream's registers that tell the camera so.

The rule is that of NI's kernel driver: transfers of one size, then one for the rest.
aravis makes the transfer as small as a small image, which need not be aligned and which
some cameras then refuse (status A003).
"""

from dataclasses import dataclass

from fieldcam.camera.genapi.registers import Registers
from fieldcam.camera.usb3vision.bootstrap import Sirm, write_u32
from fieldcam.camera.usb3vision.leaders import LEADER_BYTES, TRAILER_BYTES
from fieldcam.camera.usb3vision.transport import MAX_PACKET_BYTES, round_up
from fieldcam.errors import UnsupportedCameraError

MAX_TRANSFER_BYTES = 1 << 20
"""Far below the 16 MiB that usbfs allows for all of a machine's transfers."""
MAX_PAYLOAD_BYTES = 256 << 20
_MAX_LEADER_BYTES = 64 << 10

_CONTROL = 0x04
_SIZES = 0x18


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
    """Plan a block's transfers, raising UnsupportedCameraError for implausible sizes."""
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
    """Write a plan to the camera. The stream must be off."""
    layout = (plan.leader, plan.payload, plan.payload_count, plan.final, 0, plan.trailer)
    for index, value in enumerate(layout):
        write_u32(registers, sirm_address + _SIZES + 4 * index, value)


def switch_stream(registers: Registers, sirm_address: int, *, on: bool) -> None:
    """Turn the stream on or off. While it is on, blocks follow the written plan."""
    write_u32(registers, sirm_address + _CONTROL, on)
