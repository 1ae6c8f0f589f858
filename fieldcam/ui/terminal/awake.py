"""Keeping the computer and its screen awake, since a hands-free walk looks idle to a desktop."""

import os
import subprocess
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress

MAY_SLEEP = "The computer may sleep during the walk. Turn that off in its power settings."
INHIBIT = ("systemd-inhibit", "--what=idle", "--who=fieldcam", "--why=A walk is in progress")
"""The only lock that logind grants to a user without a login session, such as our services'."""
PATIENCE_S = 5.0


@contextmanager
def inhibit_idle() -> Iterator[bool]:
    """Keep the system and the screen on, and yield whether that worked. This may block."""
    from wakepy import keep

    with ExitStack() as stack:
        if stack.enter_context(keep.presenting(on_fail="pass")).active:
            yield True
            return
        is_held = False
        with suppress(OSError):  # The lock lasts until `cat` ends, even if we are killed.
            command = (*INHIBIT, "sh", "-c", "echo; exec cat")
            pipe = subprocess.PIPE
            process = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=subprocess.DEVNULL)
            stack.enter_context(process)
            is_held = process.stdout is not None and bool(process.stdout.readline())
        # A desktop blanks its screen whatever logind says.
        yield is_held and not os.environ.get("XDG_CURRENT_DESKTOP")


@contextmanager
def stay_awake(report: Callable[[str], object]) -> Iterator[None]:
    """Hold `inhibit_idle` in a thread, which calls `report` if that fails or takes too long."""
    ended = threading.Event()
    watchdog = threading.Timer(PATIENCE_S, report, [MAY_SLEEP])

    def hold() -> None:
        with inhibit_idle() as is_held:
            watchdog.cancel()
            if not is_held:
                report(MAY_SLEEP)
            ended.wait()

    watchdog.start()
    threading.Thread(target=hold, name="awake", daemon=True).start()
    try:
        yield
    finally:
        watchdog.cancel()
        ended.set()
