"""Who may look: whoever typed the code that the laptop shows; each code lets one browser in."""

import asyncio
import hmac
import secrets
from collections.abc import Callable

DIGITS = 8
MAX_ATTEMPTS = 10_000
"""The number of wrong attempts after which the code changes.

This is too many for an attacker to lock users out, and gives a 1 in 10,000 chance of guessing a
code.
"""
LOCKOUT_S = 1.0
"""The minimum time between attempts from one address. Other addresses are not delayed."""


class Gate:
    """Authentication by one-time codes that each admit one browser. `show` displays each code."""

    def __init__(self, show: Callable[[str], None], lockout_s: float = LOCKOUT_S) -> None:
        self._show, self._lockout_s = show, lockout_s
        self._waiting: set[str] = set()
        """The addresses that are locked out after a wrong code."""
        self._tokens: list[str] = []
        self._renew()

    async def admit(self, typed: str, address: str) -> str | None:
        """Return a token for this browser, or None if the code is wrong or came too soon."""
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
        self._code, self._tries = f"{secrets.randbelow(10**DIGITS):0{DIGITS}}", 0
        self._show(self._code)


def _equals_securely(left: str, right: str) -> bool:
    """Compare two strings in constant time."""
    return hmac.compare_digest(left.encode(errors="replace"), right.encode(errors="replace"))
