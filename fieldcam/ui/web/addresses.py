"""The address on which the viewfinder listens, and the host names that it answers to."""

import socket
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import ip_address
from urllib.parse import urlsplit

from fieldcam._util import system

LOOPBACK = "127.0.0.1"
DEFAULT_PORT, HIGHEST_PORT = 8765, 65_535


@dataclass(frozen=True, slots=True)
class ListenAddress:
    """An IP address and a TCP port, where 0 means any free port. Others raise ValueError."""

    host: str
    port: int

    def __post_init__(self) -> None:
        ip_address(self.host)
        if not 0 <= self.port <= HIGHEST_PORT:
            raise ValueError(f"{self.port} is not a TCP port")

    @property
    def family(self) -> socket.AddressFamily:
        """IPv4 or IPv6."""
        return socket.AF_INET6 if ":" in self.host else socket.AF_INET

    def format_url(self, path: str = "") -> str:
        """Return the URL of a path. A wildcard has one for each network, joined by "or"."""
        hosts = [self.host]
        if ip_address(self.host).is_unspecified:
            networks = system.list_network_addresses()
            hosts = [host for host in networks if self._is_dual_stack or self._is_own_family(host)]
            hosts = hosts or [LOOPBACK if self.family == socket.AF_INET else "::1"]
        names = (f"[{host}]" if ":" in host else host for host in hosts)
        return " or ".join(f"http://{name}:{self.port}/{path}" for name in names)

    def listen(self) -> socket.socket:
        """Open a listening socket, or raise OSError."""
        address = self.host, self.port
        return socket.create_server(address, family=self.family, dualstack_ipv6=self._is_dual_stack)

    @property
    def _is_dual_stack(self) -> bool:
        return self.host == "::" and socket.has_dualstack_ipv6()

    def _is_own_family(self, host: str) -> bool:
        return (":" in host) == (":" in self.host)

    def is_assigned(self) -> bool:
        """Return whether this computer has the IP address now. An open socket does not tell."""
        with suppress(OSError), socket.socket(self.family) as probe:
            probe.bind((self.host, 0))
            return True
        return False


def parse_address(text: str) -> ListenAddress:
    """Parse `[HOST:]PORT`, where the default host is loopback, or raise ValueError."""
    host, _, port = text.rpartition(":")
    if host in ("", "localhost"):
        host = LOOPBACK
    try:
        return ListenAddress(host.strip("[]"), int(port))
    except ValueError as error:
        raise ValueError(
            f"{text!r} is neither a port, such as {DEFAULT_PORT}, nor an IP address with a port,"
            f" such as 192.168.1.20:{DEFAULT_PORT}"
        ) from error


def is_local_host(host: str) -> bool:
    """Return whether a Host header names this computer, which prevents DNS rebinding."""
    with suppress(ValueError):
        name = urlsplit(f"//{host}").hostname or ""
        hostname = socket.gethostname().lower()
        if name in ("localhost", hostname, f"{hostname}.local"):
            return True
        ip_address(name)
        return True
    return False
