"""Who may look: whoever typed the code that the laptop shows; each code lets one browser in."""

import asyncio
import hmac
import secrets
from collections.abc import Callable

DIGITS = 8
TRIES = 10_000
"""The number of wrong attempts after which the code changes.

This is too many for an attacker to lock users out, and gives a 1 in 10,000 chance of guessing a
code.
"""
WRONG_S = 1.0
"""The minimum time between attempts from one address. Other addresses are not delayed."""


class Gate:
    """Authentication by one-time codes that each admit one browser. `show` displays each code."""

    def __init__(self, show: Callable[[str], None], wrong_s: float = WRONG_S) -> None:
        self._show, self._wrong_s = show, wrong_s
        self._waiting: set[str] = set()
        """The addresses that are locked out after a wrong code."""
        self._passes: list[str] = []
        self._renew()

    async def admit(self, typed: str, address: str) -> str | None:
        """Return a token for this browser, or None if the code is wrong or came too soon."""
        if address in self._waiting:
            return None
        if _same("".join(typed.split()), self._code):
            self._passes.append(secrets.token_urlsafe(32))
            self._renew()
            return self._passes[-1]
        self._waiting.add(address)
        try:
            await asyncio.sleep(self._wrong_s)
        finally:
            self._waiting.discard(address)
        self._tries += 1
        if self._tries == TRIES:
            self._renew()
        return None

    def knows(self, shown: str) -> bool:
        """Return whether a token was issued by this gate."""
        return any([_same(shown, given) for given in self._passes])

    def _renew(self) -> None:
        self._code, self._tries = f"{secrets.randbelow(10**DIGITS):0{DIGITS}}", 0
        self._show(self._code)


def _same(left: str, right: str) -> bool:
    """Compare two strings in constant time."""
    return hmac.compare_digest(left.encode(errors="replace"), right.encode(errors="replace"))
