"""Integration with systemd: status notifications, unit files and unit failure messages.

Each installed systemd or udev file starts with a checksum of its content, so that files that
someone else wrote or changed are recognized and left alone.
"""

import socket
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from enum import StrEnum

PINGS_PER_PERIOD = 3
"""The number of pings per watchdog period."""


class ServiceState(StrEnum):
    """A state message as defined by sd_notify(3)."""

    READY = "READY=1"
    ALIVE = "WATCHDOG=1"
    STOPPING = "STOPPING=1"


@dataclass(frozen=True, slots=True)
class ServiceManager:
    """The service manager that started this process. Without one, notifying does nothing."""

    address: str = ""
    """The socket's path, or its abstract name after `@`."""
    ping_interval_s: float | None = None
    """The interval between watchdog pings, or None if there is no watchdog."""

    def notify(self, state: ServiceState) -> None:
        """Send a notification, ignoring any error."""
        if not self.address:
            return
        address = self.address.replace("@", "\0", 1) if self.address[0] == "@" else self.address
        with suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sender:
            sender.setblocking(False)
            sender.sendto(state.encode(), address)


def get_service_manager(environment: Mapping[str, str]) -> ServiceManager:
    """Build the manager from the environment, ignoring WATCHDOG_PID since the UI is a child."""
    period_us = environment.get("WATCHDOG_USEC", "")
    watches = period_us.isascii() and period_us.isdigit() and int(period_us) > 0
    every_s = int(period_us) / 1e6 / PINGS_PER_PERIOD if watches else None
    return ServiceManager(environment.get("NOTIFY_SOCKET", ""), every_s)
