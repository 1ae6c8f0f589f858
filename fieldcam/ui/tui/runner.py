"""Running the app's screens over a walk, and closing the walk afterward."""

import gc
import os
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from functools import cache, partial
from pathlib import Path

from fieldcam._util import system
from fieldcam._util.systemd import ServiceState, get_service_manager
from fieldcam.types.state import CameraState
from fieldcam.ui.terminal import appearance, sound
from fieldcam.ui.terminal.appearance import Appearance, choose_appearance
from fieldcam.ui.terminal.awake import stay_awake
from fieldcam.ui.terminal.base_app import exit_on_signals
from fieldcam.ui.terminal.sound import VARIABLE, choose_sound
from fieldcam.ui.tui.app import FieldcamApp
from fieldcam.ui.tui.start_options import StartOptions, StartWalk
from fieldcam.ui.tui.viewfinder.control import Viewfinder
from fieldcam.ui.web.addresses import ListenAddress
from fieldcam.vision.model_registry import PRECISION_VARIABLE, Models, Precision
from fieldcam.workflows.walk.setup import WalkSetup

VARIABLE_CHOICES = {
    sound.VARIABLE: sound.CHOICES,
    appearance.IMAGE_STYLE_VARIABLE: tuple(appearance.ImageStyle),
    PRECISION_VARIABLE: tuple(Precision),
}
SWITCH_INTERVAL_S = 0.001
"""The GIL switch interval.

Saving a capture acquires the GIL a dozen times, and each may wait this long for the screen.
"""
GC_THRESHOLDS = (700, 4, 100)
"""The garbage collector's thresholds.

Each screen has thousands of objects. With the defaults, every second capture triggers a full
collection, which stops the keys and the live picture for 0.2 s, or up to 0.9 s with a farm's data.
With these, about every fourth loop does, and each capture leaves 0.2 MB of cycles until then.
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
    """Ask the terminal what it can show."""
    found = choose_appearance(os.environ)
    if not found.color:
        # Textual reads this when the app is created.
        os.environ["NO_COLOR"] = "1"
    return found


def run_app(
    start: StartWalk,
    lines: Sequence[str] = (),
    models: Models | None = None,
    setup: WalkSetup | None = None,
    start_options: StartOptions | None = None,
    create: Callable[..., FieldcamApp] = FieldcamApp,
    data: Path | None = None,
    viewfinder: ListenAddress | None = None,
) -> bool:
    """Run the app that `create` builds from the other arguments, and close its walk afterward.

    With a `data` folder, the app has a sync and a viewfinder. That is served from the start if
    `viewfinder` gives an address, or if a browser is still paired with that folder.

    Returns:
        Whether the user left it to see the demo.

    Raises:
        InputError: If the viewfinder's port cannot be used.
        SignalInterrupt: If a signal ended it.
    """
    sys.setswitchinterval(SWITCH_INTERVAL_S)
    system.keep_heap_small()
    appearance = load_appearance()
    app = create(
        start,
        lines=(*lines, *iter_variable_warnings(os.environ)),
        models=models,
        appearance=appearance,
        setup=setup,
        start_options=start_options,
        data=data,
    )
    app.manager = get_service_manager(os.environ)
    if data is not None:
        app.viewfinder = Viewfinder(app, data)
        if viewfinder is not None:
            app.viewfinder.open(viewfinder)
            print_notice(f"Viewfinder: {app.viewfinder.link}")
    gc.freeze()  # A full collection would otherwise scan all imported objects while a key waits.
    gc.set_threshold(*GC_THRESHOLDS)
    with exit_on_signals(app), _manage_equipment(app):
        try:
            app.run()
        finally:
            app.manager.notify(ServiceState.STOPPING)
            if app.walk is not None:
                if app.state is not None and app.state.camera is CameraState.EXPOSING:
                    print_notice("Finishing the current photo …")
                app.walk.close()
            if app.viewfinder is not None:
                app.viewfinder.close()
    app.raise_if_crashed()
    return app.wants_demo


@contextmanager
def _manage_equipment(app: FieldcamApp) -> Iterator[None]:
    """Give the app its tones, and keep the computer awake, only while it works with a camera."""
    ring = partial(app.call_later, app.bell)
    get_tones = cache(partial(choose_sound, os.environ.get(VARIABLE, ""), ring, app.warn))
    get_bell = cache(partial(choose_sound, "bell", ring))

    def equip(has_camera: bool) -> None:
        held.close()
        app.sound = get_tones() if has_camera else get_bell()
        if has_camera:
            held.enter_context(stay_awake(app.warn))

    with ExitStack() as held:
        app.equip = equip
        yield


def print_notice(message: str) -> None:
    """Print a message to stderr, outside the screens."""
    with suppress(OSError):  # The terminal may be closed.
        sys.stderr.write(f"{message}\n")
        sys.stderr.flush()
