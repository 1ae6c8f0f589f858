"""Packets that the camera sends on its event channel."""

from .protocol import EVENT, EVENT_PREFIX, HEADER, Command


def event(number: int, timestamp_ns: int, data: bytes) -> bytes:
    """Build an event packet that requests no acknowledgment."""
    payload = EVENT.pack(0, number, timestamp_ns) + data
    return HEADER.pack(EVENT_PREFIX, 0, Command.EVENT, len(payload), 0) + payload
