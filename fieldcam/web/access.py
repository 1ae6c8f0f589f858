"""Access control for the web server: its address, request checks and one-time codes."""

import asyncio
import hmac
import secrets
import socket
from collections.abc import Callable
from contextlib import suppress
from ipaddress import ip_address
from urllib.parse import urlsplit

from aiohttp import web

from fieldcam.errors import InputError

_PROBE_ADDRESS = ("192.0.2.1", 9)
"""An address reserved for documentation. No packet is sent to it."""
DIGITS = 8
MAX_ATTEMPTS = 10_000
"""The number of wrong attempts after which the code changes.

This is too many for an attacker to lock users out, and gives a 1 in 10,000 chance of guessing a
code.
"""
LOCKOUT_S = 1.0
"""The minimum time between attempts from one address. Other addresses are not delayed."""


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
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe, suppress(OSError):
        probe.connect(_PROBE_ADDRESS)
        return str(probe.getsockname()[0])
    return socket.gethostname()


class Gate:
    """Authentication by one-time codes that each admit one browser. `show` displays each code."""

    def __init__(self, show: Callable[[str], None], lockout_s: float = LOCKOUT_S) -> None:
        self._show = show
        self._lockout_s = lockout_s
        self._waiting: set[str] = set()
        """The addresses that are locked out after a wrong code."""
        self._tokens: list[str] = []
        self._renew()

    async def admit(self, typed: str, address: str) -> str | None:
        """Check an access code typed at the IP `address`, and return a session token or None.

        A correct code is replaced by a new one. After a wrong code, that address is locked out
        briefly, and its attempts during that time also return None.
        """
        if address in self._waiting:
            return None
        if _equals_securely("".join(typed.split()), self._code):
            self._tokens.append(secrets.token_urlsafe(32))
            self._renew()
            return self._tokens[-1]
        self._waiting.add(address)
        try:
            await asyncio.sleep(self._lockout_s)
        finally:
            self._waiting.discard(address)
        self._tries += 1
        if self._tries == MAX_ATTEMPTS:
            self._renew()
        return None

    def is_valid_token(self, token: str) -> bool:
        """Return whether a token was issued by this gate."""
        return any([_equals_securely(token, given) for given in self._tokens])

    def _renew(self) -> None:
        self._code = f"{secrets.randbelow(10**DIGITS):0{DIGITS}}"
        self._tries = 0
        self._show(self._code)


def _equals_securely(left: str, right: str) -> bool:
    """Compare two strings in constant time."""
    return hmac.compare_digest(left.encode(errors="replace"), right.encode(errors="replace"))
