"""The app's sync, which needs no walk, and its count of what is only on this laptop."""

import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from queue import SimpleQueue
from time import monotonic

from textual.message import Message
from textual.timer import Timer

from fieldcam._util import system
from fieldcam._util.cores import BACKGROUND_NICENESS
from fieldcam._util.crash_log import as_fieldcam_error
from fieldcam.errors import FieldcamError
from fieldcam.storage.store.store import open_read_only
from fieldcam.storage.sync.remotes import normalize_address
from fieldcam.storage.sync.state import list_remotes
from fieldcam.storage.sync.status import Unsynced, count_unsynced
from fieldcam.ui.terminal.base_app import BaseApp
from fieldcam.ui.tui.dialogs.basic import ChoiceDialog
from fieldcam.ui.tui.dialogs.file_picker import FolderDialog
from fieldcam.ui.tui.dialogs.sync import PairingDialog, SyncDialog
from fieldcam.ui.tui.screens.base import FullScreen
from fieldcam.ui.views.band import Tune
from fieldcam.ui.views.notices import Notice
from fieldcam.workflows.syncing import (
    Drive,
    SyncResult,
    find_drives,
    format_sync_result,
    iter_remote_problems,
    sync_to_remote,
)

PROGRESS_INTERVAL_S = 0.2
CLOSE_TIMEOUT_S = 3.0
"""An unresponsive network would otherwise delay quitting by a minute."""
COUNT_DELAY_S = 1.5
"""Longer than the time between a loop's photos, so that a loop is counted once, at its end."""
COUNT_EVERY_S = 60.0
"""Another process, such as the systemd timer, may sync too."""
ADDRESS_QUESTION = "Choose a folder to sync to, or type HOST:FOLDER or s3://BUCKET/FOLDER."


@dataclass
class SyncEnded(Message):
    """The app's sync has ended, and the user has been told how."""

    result: SyncResult | None
    """None if it failed."""


class _CanceledError(Exception):
    """The app is closing."""


class SyncControl:
    """Runs one sync at a time in a thread, and keeps the top bar's count current."""

    def __init__(self, app: BaseApp[None], data: Path, announce: Callable[[Notice], None]) -> None:
        """Prepare to sync the folder `data`. `announce` shows a result whose dialog was closed."""
        self._app = app
        self._data = data
        self._announce = announce
        self.find_drives: Callable[[], Sequence[Drive]] = partial(find_drives, data)
        """Returns the drives to offer. It is called in a thread."""
        self.unsynced = Unsynced(0, 0)
        self._dialog: SyncDialog | None = None
        """The dialog of the running sync, which the user may have closed."""
        self._thread: threading.Thread | None = None
        self._answers: SimpleQueue[bool] = SimpleQueue()
        self._closed = threading.Event()
        self._reported_s = 0.0
        self._count_timer: Timer | None = None

    def start_counting(self) -> None:
        """Count now, and again whenever another screen or process may have changed the data."""
        self.count()
        self._app.set_interval(COUNT_EVERY_S, self.count_later)
        self._app.screen_change_signal.subscribe(self._app, lambda _: self.count_later())

    def count_later(self) -> None:
        """Count once the data has stopped changing."""
        if self._count_timer is not None:
            self._count_timer.stop()
        self._count_timer = self._app.set_timer(COUNT_DELAY_S, self.count)

    def count(self) -> None:
        """Count what is only on this laptop, in a thread."""

        def load() -> None:
            # The walk and the Start screen report a folder that cannot be read.
            with suppress(FieldcamError, OSError), open_read_only(self._data) as store:
                self._app.call_later(self._show_count, count_unsynced(store))

        self._app.run_worker(load, group="sync count", thread=True)

    def _show_count(self, unsynced: Unsynced) -> None:
        self.unsynced = unsynced
        if self._dialog is None:
            self._show_label(f"{unsynced.label} to sync" if unsynced.label else "")

    def _show_label(self, label: str) -> None:
        self._app.sync_label = label
        for screen in self._app.screen_stack:
            if isinstance(screen, FullScreen):
                screen.show_sync(label)

    def offer(self) -> None:
        """Ask where to sync to, and then start."""

        def list_choices() -> None:
            names = {str(drive.folder): f"The drive {drive.name}" for drive in self.find_drives()}
            for target in list_remotes(self._data):
                names.setdefault(target, target)
            self._app.call_later(self._ask_for_remote, names)

        if self._dialog is not None:
            self._announce(Notice("A sync is already running. The top bar shows its progress."))
        else:
            self._app.run_worker(list_choices, group="sync", thread=True)

    def _ask_for_remote(self, names: dict[str, str]) -> None:
        """Offer the remotes, whose `names` are keyed by address, and any other folder."""

        def choose(index: int | None) -> None:
            if index == len(names):
                self._app.push_screen(FolderDialog(ADDRESS_QUESTION, normalize_address), self.start)
            elif index is not None:
                self.start(list(names)[index])

        question = "Where do you want to copy the photos and records?"
        if not names:
            question = "No drive is plugged in. Plug one in and sync again, or choose a folder."
        if isinstance(self._app.screen, FullScreen):
            lines = [*names.values(), "Another folder or address"]
            self._app.push_screen(ChoiceDialog(question, lines), choose)

    def start(self, target: str | None) -> None:
        """Sync to a normalized address, unless it is None or a sync is running."""
        if target is None or self._dialog is not None:
            return
        self._dialog = SyncDialog(target)
        self._app.push_screen(self._dialog)
        self._show_label("Syncing")
        # Textual would wait for one of its own workers when the app quits.
        self._thread = threading.Thread(target=self._run, args=[target], name="sync", daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Cancel a running sync. The next one continues after the files that have arrived."""
        self._closed.set()
        self._answers.put(False)
        if self._thread is not None:
            self._thread.join(CLOSE_TIMEOUT_S)

    def _run(self, target: str) -> None:
        system.lower_priority(BACKGROUND_NICENESS, thread_only=True)
        try:
            with open_read_only(self._data) as store:
                result = sync_to_remote(store, target, self._report_progress, self._ask_to_trust)
        except _CanceledError:
            return
        except Exception as error:  # Otherwise the sync would seem to run forever.
            if isinstance(error, OSError):
                text = f"The sync failed: {error}. Check the drive, and sync again."
            else:
                text = f"The sync failed. {as_fieldcam_error(error)}"
            self._app.call_later(self._finish, None, Notice(text, bad=True, tune=Tune.ERROR))
        else:
            text = "\n".join(format_sync_result(result))
            has_problem = any(iter_remote_problems(result.remote))
            self._app.call_later(self._finish, result, Notice(text, bad=has_problem))

    def _report_progress(self, done: int, total: int) -> None:
        if self._closed.is_set():
            raise _CanceledError
        if monotonic() > self._reported_s + PROGRESS_INTERVAL_S:
            self._reported_s = monotonic()
            self._app.call_later(self._show_progress, done, total)

    def _show_progress(self, done: int, total: int) -> None:
        assert self._dialog is not None
        self._dialog.show_progress(done, total)
        self._show_label(f"Syncing {done:,} of {total:,}")

    def _ask_to_trust(self, question: str) -> bool:
        """Ask the pairing question from the sync's thread, and wait for the answer."""

        def ask() -> None:
            self._app.push_screen(PairingDialog(question, self._answers.put))

        if self._closed.is_set():
            raise _CanceledError
        self._app.call_later(ask)
        return self._answers.get()

    def _finish(self, result: SyncResult | None, notice: Notice) -> None:
        assert self._dialog is not None
        if self._dialog in self._app.screen_stack:
            self._dialog.show_result(notice)
        else:
            self._announce(notice)
        self._dialog = None
        self._show_label("")
        self.count()
        self._app.post_message(SyncEnded(result))
