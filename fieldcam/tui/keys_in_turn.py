"""Keys that arrive in one burst, as over a slow line, do what they would do one by one.

Textual hands all of them to whatever has the focus before the first one has moved it.
"""

from collections import deque
from collections.abc import Iterator
from functools import partial
from typing import Generic

from textual.app import App, ReturnType
from textual.dom import DOMNode
from textual.events import Event, Key, Paste

ROUNDS = 3
"""From the focus up to the app: the key, what its widget says of it, and the screen that opens."""
MAX_TURN_S = 2.0
"""A widget that never answers must not take the keyboard with it."""


class KeysInTurn(App[ReturnType], Generic[ReturnType]):
    """A key waits until the one before it has had its effect."""

    def __init__(self, ansi_color: bool | None = None) -> None:
        super().__init__(ansi_color=ansi_color)
        self._typed: deque[Key | Paste] = deque()
        """The first one is on its way."""

    async def on_event(self, event: Event) -> None:
        if isinstance(event, Key | Paste) and not event.is_forwarded:
            self._typed.append(event)
            if len(self._typed) == 1:
                await self._hand_on()
        else:
            await super().on_event(event)

    def simulate_key(self, key: str) -> None:
        """It stands for the key that is on its way, so it goes before those that wait."""
        if self._typed:
            self._typed.insert(1, Key(key, None))
        else:
            super().simulate_key(key)

    def intercept_key(self, key: str) -> bool:
        """Return True to keep a key from its widgets and bindings; subclasses override this."""
        return False

    async def _hand_on(self) -> None:
        key = self._typed[0]
        if not (isinstance(key, Key) and self.intercept_key(key.key)):
            await super().on_event(key)
        self._queue_behind(key, self._way())
        self.set_timer(MAX_TURN_S, partial(self._end_turn, key))

    def _way(self) -> Iterator[DOMNode]:
        for _ in range(ROUNDS):
            yield from (self.focused or self.screen).ancestors_with_self

    def _queue_behind(self, key: Event, way: Iterator[DOMNode]) -> None:
        """Behind all that each of them has to do; those that are closed are passed over."""
        if not any(node.call_later(self._queue_behind, key, way) for node in way):
            self.call_later(self._end_turn, key)

    async def _end_turn(self, key: Event) -> None:
        if self._typed and self._typed[0] is key:
            self._typed.popleft()
            if self._typed:
                await self._hand_on()
