"""Access control for the web server: its address, request checks and one-time codes."""

import socket
from contextlib import suppress
from ipaddress import ip_address
from urllib.parse import urlsplit

from aiohttp import web

from fieldcam.errors import InputError

_PROBE_ADDRESS = ("192.0.2.1", 9)
"""An address reserved for documentation. No packet is sent to it."""


def listen(host: str, port: int) -> socket.socket:
    """Open a listening socket. Port 0 picks a free port."""
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    try:
        return socket.create_server((host, port), family=family)
    except OSError as error:
        raise InputError(
            f"Cannot listen on {host}, port {port}: {error.strerror}.",
            "Choose another --port, or set --host to an address of this machine.",
        ) from error


def is_loopback(listener: socket.socket) -> bool:
    """Return whether only this machine can connect."""
    return ip_address(listener.getsockname()[0]).is_loopback


def get_page_url(listener: socket.socket) -> str:
    """Return the URL to open in a browser."""
    host, port = listener.getsockname()[:2]
    if ip_address(host).is_unspecified:
        host = _find_local_address()
    return f"http://[{host}]:{port}/" if ":" in host else f"http://{host}:{port}/"


def is_local_host(host: str) -> bool:
    """Return whether a Host header names this machine, which prevents DNS rebinding."""
    with suppress(ValueError):
        name = urlsplit(f"//{host}").hostname or ""
        hostname = socket.gethostname().lower()
        if name in ("localhost", hostname, f"{hostname}.local"):
            return True
        ip_address(name)
        return True
    return False


def is_same_origin(request: web.Request) -> bool:
    """Return whether a request's Origin header, which pages cannot forge, is this server."""
    with suppress(ValueError):
        return urlsplit(request.headers.get("Origin", "")).netloc == request.host
    return False


def _find_local_address() -> str:
    """Return this machine's address on the network."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe, suppress(OSError):
        probe.connect(_PROBE_ADDRESS)
        return str(probe.getsockname()[0])
    return socket.gethostname()
