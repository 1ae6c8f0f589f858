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
"""The passes from the focused widget to the app: the key, its message and a new screen."""
KEY_TIMEOUT_S = 2.0
"""A widget that never responds must not block the keyboard."""


class OrderedKeysApp(App[ReturnType], Generic[ReturnType]):
    """An app in which each key waits until the previous one has taken effect.

    Textual would send a whole burst of keys, as from a slow connection, to the widget that had the
    focus before the first.
    """

    def __init__(self, ansi_color: bool | None = None) -> None:
        super().__init__(ansi_color=ansi_color)
        self._pending_keys: deque[Key | Paste] = deque()
        """The queued keys. The first one is being processed."""

    async def on_event(self, event: Event) -> None:
        if isinstance(event, Key | Paste) and not event.is_forwarded:
            self._pending_keys.append(event)
            if len(self._pending_keys) == 1:
                await self._process_next_key()
        else:
            await super().on_event(event)

    def simulate_key(self, key: str) -> None:
        """Queue a key ahead of the waiting ones, because it replaces the current key."""
        if self._pending_keys:
            self._pending_keys.insert(1, Key(key, None))
        else:
            super().simulate_key(key)

    def intercept_key(self, key: str) -> bool:
        """Return True to keep a key from its widgets and bindings; subclasses override this."""
        return False

    async def _process_next_key(self) -> None:
        key = self._pending_keys[0]
        if not (isinstance(key, Key) and self.intercept_key(key.key)):
            await super().on_event(key)
        self._queue_behind(key, self._iter_focus_path())
        self.set_timer(KEY_TIMEOUT_S, partial(self._finish_key, key))

    def _iter_focus_path(self) -> Iterator[DOMNode]:
        for _ in range(ROUNDS):
            yield from (self.focused or self.screen).ancestors_with_self

    def _queue_behind(self, key: Event, path: Iterator[DOMNode]) -> None:
        """Wait behind each node's pending messages in turn, skipping closed nodes."""
        if not any(node.call_later(self._queue_behind, key, path) for node in path):
            self.call_later(self._finish_key, key)

    async def _finish_key(self, key: Event) -> None:
        if self._pending_keys and self._pending_keys[0] is key:
            self._pending_keys.popleft()
            if self._pending_keys:
                await self._process_next_key()
