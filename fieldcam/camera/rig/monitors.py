"""Background threads for the rig's shutter button and idle timeout."""

import logging
import threading
import time
from collections.abc import Callable

from fieldcam.camera.genapi.node_map import NodeMap
from fieldcam.camera.rig.cameras import RigCamera
from fieldcam.camera.rig.features import FeatureSetting, adjust
from fieldcam.errors import CameraRefusedError, DeviceError

EVENT_WAIT_S = 0.1
POLL_EVERY_S = 0.03
"""A button press lasts about 0.1 s."""
BOUNCE_S = 0.3
"""The debounce time. A second press within it is ignored."""
RETRY_S = 1.0
NOTIFICATION = "EventNotification"

log = logging.getLogger(__name__)

Pressed = Callable[[], bool]
"""A function that waits briefly and returns whether the button was pressed."""


class ShutterWatch:
    """A thread that calls `pressed` on each button press until it is closed."""

    def __init__(
        self,
        camera: RigCamera,
        line: str,
        registers: threading.RLock,
        pressed: Callable[[], None],
        failed: Callable[[Exception], None],
    ) -> None:
        """Start watching; `failed` receives an unexpected exception that ended the thread.

        `registers` must be held while the camera's features are used.
        """
        self._pressed = pressed
        self._failed = failed
        self._closing = threading.Event()
        with registers:
            self._went_down = detect_by_event(camera, line) or detect_by_polling(
                camera.features, line, registers, self._closing
            )
        self._thread = threading.Thread(target=self._run, name="shutter", daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Stop the thread and wait for it."""
        self._closing.set()
        self._thread.join()

    def _run(self) -> None:
        """Call the press callback for each debounced button press until closed."""
        last_s = float("-inf")
        failing = False
        while not self._closing.is_set():
            try:
                if self._went_down() and time.monotonic() - last_s > BOUNCE_S:
                    last_s = time.monotonic()
                    self._pressed()
                failing = False
            except DeviceError as error:
                # Captures report a lost camera. One bad transfer must not disable the button.
                if not failing:
                    log.warning("cannot read the shutter button: %s", error.message)
                failing = True
                self._closing.wait(RETRY_S)
            except Exception as error:
                self._failed(error)
                return


def detect_by_event(camera: RigCamera, line: str) -> Pressed | None:
    """Return a function that waits for a button press event on an input line.

    This enables the line's rising-edge event on the camera and disables the others. The result is
    None if the camera has no such event.
    """
    features = camera.features
    name = f"{line}RisingEdge"
    if not _has_event(features, name):
        return None
    others = [event for event in features.list_choices("EventSelector") if event != name]
    # Events left enabled by a crashed program would look like presses.
    wanted = [FeatureSetting(NOTIFICATION, False, ("EventSelector", other)) for other in others]
    wanted.append(FeatureSetting(NOTIFICATION, True, ("EventSelector", name)))
    try:
        channel = camera.usb.events()
        if channel is None or adjust(features, wanted).warnings:
            return None
        channel.enable()
    except CameraRefusedError:
        return None
    return lambda: channel.wait_for_event(EVENT_WAIT_S)


def detect_by_polling(
    features: NodeMap, line: str, registers: threading.RLock, closing: threading.Event
) -> Pressed:
    """Return a function that polls an input line once and reports a new button press.

    Each call waits `POLL_EVERY_S`, or until `closing` is set. `registers` is the lock that guards
    camera access.
    """
    was_high = True

    def went_down() -> bool:
        nonlocal was_high
        closing.wait(POLL_EVERY_S)
        with registers:
            high = is_line_high(features, line)
        rose = high and not was_high
        was_high = high
        return rose

    return went_down


def is_line_high(features: NodeMap, line: str) -> bool:
    """Read a line's level, raising MissingFeatureError if the camera does not report it."""
    features.write("LineSelector", line)
    return bool(features.read_integer("LineStatus"))


def _has_event(features: NodeMap, name: str) -> bool:
    if not features.is_available("EventSelector") or NOTIFICATION not in features.document.nodes:
        return False
    return name in features.list_choices("EventSelector")


class IdleTimer:
    """A timer that calls `on_idle` once after `reset` has not been called for a while."""

    def __init__(
        self, after_s: float, on_idle: Callable[[], None], failed: Callable[[Exception], None]
    ) -> None:
        """Start the timer; `failed` receives any exception that `on_idle` raises."""
        self._after_s = after_s
        self._on_idle = on_idle
        self._failed = failed
        self._activity = threading.Event()
        self._closing = threading.Event()
        self._thread = threading.Thread(target=self._run, name="rest", daemon=True)
        self._thread.start()

    def reset(self) -> None:
        """Restart the countdown."""
        self._activity.set()

    def close(self) -> None:
        """Stop the thread and wait for it."""
        self._closing.set()
        self._activity.set()
        self._thread.join()

    def _run(self) -> None:
        """Call the idle callback once after each period of inactivity, until closed."""
        after_s: float | None = self._after_s
        while not self._closing.is_set():
            if self._activity.wait(after_s):
                self._activity.clear()
                after_s = self._after_s
            else:
                try:
                    self._on_idle()
                except Exception as error:
                    self._failed(error)
                after_s = None
