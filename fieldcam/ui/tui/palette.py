"""The entries of the command palette."""

from collections.abc import Callable, Iterator
from functools import partial

from textual.app import App, SystemCommand
from textual.command import Hit, Hits
from textual.screen import Screen
from textual.system_commands import SystemCommandsProvider

from fieldcam.ui.terminal.keys import KeyCommand, list_key_commands

APP_COMMANDS = (
    ("Route", "Go to any cluster, or see the visits", "route"),
    ("Viewfinder", "Show the walk on a phone or in a browser", "viewfinder"),
    ("Pause or resume", "Take no photos for a while", "pause"),
    ("Calipers", "Walk the route without a camera", "calipers"),
    ("Check lists", "Go through the lists that need a check", "check"),
    ("Visits", "The lists of this cluster", "visits"),
    ("Forecast", "Whether to spray again, and why", "forecast"),
    ("Sync", "Copy photos and records to a drive or an office", "sync"),
    ("Report", "Write the block's printable report", "report"),
    ("Device", "Camera, networks, disk, battery, analysis", "device"),
    ("Setup", "Operator, block, trees, sprays, route", "set_up"),
    ("Help", "Keys on this screen", "help"),
    ("Theme: day or night", "Switch colors", "switch_theme"),
    ("Sound: on or off", "Tones and speech", "mute"),
    ("Restart the analysis", "Use this if the analysis has stopped", "restart_analysis"),
    ("Set up a remote shutter button", "Use your own button as the shutter", "learn_key"),
    ("Start", "End the walk, and see what is due", "start"),
)
"""The name, description and action of the commands that every screen has."""


class MenuProvider(SystemCommandsProvider):
    """The palette's search, in which a command's name beats any match inside another's."""

    async def search(self, query: str) -> Hits:
        """Yield the commands that match, first those whose name is or starts with the query."""
        matcher = self.matcher(query)
        typed = query.strip().lower()
        labels = {command.name: command.label for command in list_key_commands(self.screen)}
        for title, description, callback, _ in self.app.get_system_commands(self.screen):
            names = title.partition(":")[0].lower(), labels.get(title, title).lower()
            fuzzy = matcher.match(title)
            if typed in names:
                score = 3.0
            elif begun := [name for name in names if name.startswith(typed)]:
                score = 1 + len(typed) / min(map(len, begun))
            else:
                score = fuzzy / (1 + fuzzy)
            if score:
                yield Hit(score, matcher.highlight(title), callback, help=description)


def iter_palette_commands(
    app: App[None], screen: Screen[object], offers: Callable[[str], bool]
) -> Iterator[SystemCommand]:
    """Yield the current screen's commands, and then those whose action the app `offers`."""
    for command in list_key_commands(screen):
        if command.node is screen and not command.action.startswith("app."):
            yield SystemCommand(command.name, command.key, partial(_run, app, command))
    for name, description, action in APP_COMMANDS:
        if offers(action):
            yield SystemCommand(name, description, getattr(app, f"action_{action}"))
    yield SystemCommand("Quit", "Quit and resume later", app.exit)


def _run(app: App[None], command: KeyCommand) -> None:
    app.call_later(app.run_action, command.action, command.node)
