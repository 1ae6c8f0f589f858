"""Starting a full-screen app from the command line."""

from collections.abc import Callable

from fieldcam._util import system


def launch(run_ui: Callable[[], None]) -> None:
    """Run the UI, on Linux as `run_guarded` does. Call this before starting any thread."""
    if not system.IS_LINUX:  # Windows cannot fork, and on macOS it is unsafe.
        run_ui()
        return
    from fieldcam.ui.cli.terminal_guard import run_guarded

    run_guarded(run_ui)
