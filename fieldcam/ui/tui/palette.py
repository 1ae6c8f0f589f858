"""The menu, which is Textual's command palette. It lists the commands that have no key."""

from collections.abc import Callable
from functools import partial

from textual.command import DiscoveryHit, Hit, Hits, Provider

from fieldcam.ui.terminal.keys import KeyCommand, list_key_commands


class MenuProvider(Provider):
    """The commands of the screen below the menu."""

    async def discover(self) -> Hits:
        """Yield the commands that have no key on that screen."""
        for command in list_key_commands(self.screen):
            if not command.key:
                yield DiscoveryHit(command.name, self._bind(command), help=command.description)

    async def search(self, query: str) -> Hits:
        """Yield the commands that match, best first by name and then by description.

        A command with a key is found too, because otherwise its name would run another command.
        """
        typed = query.strip().lower()
        for command in list_key_commands(self.screen):
            name = command.name.lower()
            if name.startswith(typed):
                score = 1 + len(typed) / len(name)
            elif not command.key and typed in f"{name} {command.description.lower()}":
                score = 1
            else:
                continue
            title = f"{command.name} ({command.key})" if command.key else command.name
            yield Hit(score, title, self._bind(command), help=command.description)

    def _bind(self, command: KeyCommand) -> Callable[[], object]:
        return partial(self.app.call_later, self.app.run_action, command.action, command.node)
