"""Running the app's screens over a walk, and closing the walk afterward."""

import gc
import os
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress

from fieldcam.app.ahead import FollowingAhead
from fieldcam.models import Models
from fieldcam.session.live import LiveWalk
from fieldcam.session.set_up.setting_up import SetUp
from fieldcam.tui.app import TOGETHER, FieldcamApp
from fieldcam.tui.ending import ended_by_signals
from fieldcam.tui.environment import not_followed
from fieldcam.tui.looks import chosen_look, in_theme
from fieldcam.tui.own_keys import own_keys
from fieldcam.tui.remembered import remember_theme, remembered_theme
from fieldcam.tui.sound import VARIABLE, chosen_sound
from fieldcam.tui.trick import Trick
from fieldcam.unattended.service_manager import Word, service_manager
from fieldcam.values.events import Listener
from fieldcam.values.state import CameraState

SWITCH_S = 0.001
"""The GIL switch interval.

Saving a capture acquires the GIL a dozen times, and each may wait this long for the screen.
"""
COLLECT_AFTER = (700, 4, 25)
"""The garbage collector's thresholds.

Each screen has thousands of objects. With the defaults, every second capture triggers a full
collection that delays keys by 40 to 80 ms. With these, every thirtieth does, and each capture
leaves 0.2 MB of cycles until then.
"""


def run(
    start: Callable[[Listener], LiveWalk],
    lines: Sequence[str] = (),
    tricks: Sequence[Trick] = (),
    models: Models | None = None,
    setup: SetUp | None = None,
) -> None:
    """Run the app, and close the walk however the app ends.

    Raises:
        SignalInterrupt: If a signal ended it.
    """
    sys.setswitchinterval(SWITCH_S)
    look = chosen_look(os.environ)
    if not look.colour:
        # Textual reads this when the app is created.
        os.environ["NO_COLOR"] = "1"
    look = in_theme(look, remembered_theme())
    ahead, own = FollowingAhead(), own_keys(TOGETHER)
    app = FieldcamApp(
        lambda listener: start(ahead.beside(listener)),
        lines=(*lines, *own.problems, *not_followed(os.environ)),
        tricks=tricks,
        models=models,
        look=look,
        setup=setup,
        remember=remember_theme,
    )
    app.own_keymap = own.keymap
    app.sound = chosen_sound(os.environ.get(VARIABLE, ""), app.bell, app.set_timer)
    app.manager = service_manager(os.environ)
    gc.freeze()  # A full collection would otherwise scan all imported objects while a key waits.
    gc.set_threshold(*COLLECT_AFTER)
    with ahead, ended_by_signals(app):
        try:
            app.run()
        finally:
            app.manager.tell(Word.STOPPING)
            if app.walk is not None:
                if app.state is not None and app.state.camera is CameraState.EXPOSING:
                    say("Finishing the current photo …")
                app.walk.close()
    app.raise_defect()


def say(sentence: str) -> None:
    """Print a message to stderr, outside the screens."""
    with suppress(OSError):  # The terminal may be closed.
        sys.stderr.write(f"{sentence}\n")
        sys.stderr.flush()
