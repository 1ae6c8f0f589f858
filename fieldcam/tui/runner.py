"""Running the app's screens over a walk, and closing the walk afterward."""

import gc
import os
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import nullcontext, suppress
from functools import partial

from fieldcam._util.systemd import ServiceState, get_service_manager
from fieldcam.session.messages import Listener
from fieldcam.session.setup import WalkSetup
from fieldcam.session.walk import LiveWalk
from fieldcam.tui import appearance, sound
from fieldcam.tui.app import WALK_BINDINGS, FieldcamApp
from fieldcam.tui.appearance import Appearance, choose_appearance
from fieldcam.tui.awake import stay_awake
from fieldcam.tui.base_app import exit_on_signals
from fieldcam.tui.caliper_app import CaliperApp
from fieldcam.tui.keys import load_custom_keys
from fieldcam.tui.palette import ExtraCommand
from fieldcam.tui.sound import VARIABLE, choose_sound
from fieldcam.tui.start_app import Task
from fieldcam.types.state import CameraState
from fieldcam.vision.model_registry import PRECISION_VARIABLE, Models, Precision

VARIABLE_CHOICES = {
    sound.VARIABLE: sound.CHOICES,
    appearance.IMAGE_STYLE_VARIABLE: tuple(appearance.ImageStyle),
    PRECISION_VARIABLE: tuple(Precision),
}
SWITCH_INTERVAL_S = 0.001
"""The GIL switch interval.

Saving a capture acquires the GIL a dozen times, and each may wait this long for the screen.
"""
GC_THRESHOLDS = (700, 4, 25)
"""The garbage collector's thresholds.

Each screen has thousands of objects. With the defaults, every second capture triggers a full
collection that delays keys by 40 to 80 ms. With these, every thirtieth does, and each capture
leaves 0.2 MB of cycles until then.
"""


def iter_variable_warnings(environ: Mapping[str, str]) -> Iterator[str]:
    """Yield a warning for each environment variable whose value is not one of its choices."""
    for variable, choices in VARIABLE_CHOICES.items():
        value = environ.get(variable, "")
        if value and value not in choices:
            yield (
                f"{variable} has the unknown value {value!a}. Valid values: {', '.join(choices)}."
            )


def load_appearance() -> Appearance:
    """Ask the terminal what it can show. Call this before each app."""
    found = choose_appearance(os.environ)
    if not found.color:
        # Textual reads this when the app is created.
        os.environ["NO_COLOR"] = "1"
    return found


def run_app(
    start: Callable[[Listener], LiveWalk],
    lines: Sequence[str] = (),
    extra_commands: Sequence[ExtraCommand] = (),
    models: Models | None = None,
    setup: WalkSetup | None = None,
    task: Task | None = None,
    create: Callable[..., FieldcamApp] = FieldcamApp,
) -> None:
    """Run the app, and close the walk however the app ends.

    With a `task` from the start screen, the app has no camera. Otherwise `create` builds it.

    Raises:
        SignalInterrupt: If a signal ended it.
    """
    sys.setswitchinterval(SWITCH_INTERVAL_S)
    appearance = load_appearance()
    custom_keys = load_custom_keys(WALK_BINDINGS)
    app = (create if task is None else CaliperApp)(
        start,
        lines=(*lines, *custom_keys.problems, *iter_variable_warnings(os.environ)),
        extra_commands=extra_commands,
        models=models,
        appearance=appearance,
        setup=setup,
    )
    app.opens_on_setup, app.opens_on_advice = task is Task.SET_UP, task is Task.ADVICE
    app.custom_keymap = custom_keys.keymap
    # Only a walk with a real camera depends on sound and on staying awake.
    report = app.warn if type(app) is FieldcamApp else lambda _: None
    ring = partial(app.call_later, app.bell)
    app.sound = choose_sound(os.environ.get(VARIABLE, "") if task is None else "bell", ring, report)
    app.manager = get_service_manager(os.environ)
    gc.freeze()  # A full collection would otherwise scan all imported objects while a key waits.
    gc.set_threshold(*GC_THRESHOLDS)
    with exit_on_signals(app), stay_awake(report) if task is None else nullcontext():
        try:
            app.run()
        finally:
            app.manager.notify(ServiceState.STOPPING)
            if app.walk is not None:
                if app.state is not None and app.state.camera is CameraState.EXPOSING:
                    print_notice("Finishing the current photo …")
                app.walk.close()
    app.raise_if_crashed()


def print_notice(message: str) -> None:
    """Print a message to stderr, outside the screens."""
    with suppress(OSError):  # The terminal may be closed.
        sys.stderr.write(f"{message}\n")
        sys.stderr.flush()
