"""The app's sync, which needs no walk, and its count of what is only on this computer.

A sync opens nothing by itself, because that would take a key that was meant for the screen. Its
progress, result and questions are in the top bar, and wait there until the user presses S.
"""

import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from time import monotonic

from textual.message import Message
from textual.timer import Timer

from fieldcam._util import system
from fieldcam._util.atomic import UNPLUGGED_HINT
from fieldcam._util.cores import BACKGROUND_NICENESS
from fieldcam._util.crash_log import as_fieldcam_error
from fieldcam._util.text import escape_surrogates, format_count
from fieldcam.errors import FieldcamError
from fieldcam.storage.store.store import StoreReader, open_read_only
from fieldcam.storage.sync.drives import locate_remotes, resolve_drive
from fieldcam.storage.sync.remotes import normalize_address
from fieldcam.storage.sync.status import Unsynced, count_unsynced
from fieldcam.ui.terminal.base_app import BaseApp
from fieldcam.ui.tui.dialogs.basic import YesNoDialog
from fieldcam.ui.tui.dialogs.file_picker import FolderDialog
from fieldcam.ui.tui.dialogs.sync import Choice, PairingDialog, SyncDialog
from fieldcam.ui.tui.screens.base import FullScreen, list_mounted_screens
from fieldcam.ui.tui.text import sync as text
from fieldcam.ui.views.band import Tune
from fieldcam.ui.views.notices import Notice
from fieldcam.workflows.syncing import (
    Drive,
    SyncResult,
    accept_office,
    find_drives,
    format_office_question,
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
    """The app's sync has ended."""

    result: SyncResult | None
    """None if it failed."""


class _CanceledError(Exception):
    """The app is closing."""


class SyncControl:
    """Runs one sync at a time in a thread, and keeps the top bar current."""

    def __init__(self, app: BaseApp[None], data: Path, play: Callable[[Tune], None]) -> None:
        """Prepare to sync the folder `data`. `play` sounds a failure."""
        self._app = app
        self._data = data
        self._play = play
        self.find_drives: Callable[[], Sequence[Drive]] = partial(find_drives, data)
        """Returns the drives to offer. It is called in a thread."""
        self.count_unsynced: Callable[[StoreReader], Unsynced] = count_unsynced
        self.unsynced = Unsynced(0, 0)
        self.report = Notice("")
        """The progress of the running sync, or else the result of the last."""
        self._progress = ""
        """The label of the running sync, or "" if none is running."""
        self._result: SyncResult | None = None
        self._is_unread = False
        self._unknown_offices: list[str] = []
        """The fingerprints of the offices about which the user has yet to answer."""
        self._thread: threading.Thread | None = None
        self._closed = threading.Event()
        self._reported_s = 0.0
        self._count_timer: Timer | None = None

    @property
    def is_running(self) -> bool:
        """Whether a sync is under way."""
        return bool(self._progress)

    # The top bar.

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
        """Count what is only on this computer, in a thread."""

        def load() -> None:
            # The walk and the Start screen report a folder that cannot be read.
            with suppress(FieldcamError, OSError), open_read_only(self._data) as store:
                self._app.call_later(self._show_count, self.count_unsynced(store))

        self._app.run_worker(load, group="sync count", thread=True)

    def _show_count(self, unsynced: Unsynced) -> None:
        self.unsynced = unsynced
        self._show()

    def _show(self) -> None:
        """Update the top bars, and the dialog if the user has opened it."""
        if (dialog := self._find_dialog()) is not None:
            dialog.show_report(self.report)
            self._is_unread = False
        self._app.sync_label = self._choose_label()
        self._app.is_sync_waiting = not self.is_running and (
            bool(self._unknown_offices) or (self._is_unread and self.report.bad)
        )
        for screen in list_mounted_screens(self._app):
            screen.show_status()

    def _choose_label(self) -> str:
        if self.is_running:
            return self._progress
        if self._is_unread and self._result is None:
            return text.FAILED_LABEL
        if self._unknown_offices:
            return text.QUESTION_LABEL
        if self._is_unread and self._result is not None:
            return text.format_result_label(self._result, self.unsynced)
        return text.format_count_label(self.unsynced)

    # The dialog.

    def offer(self) -> None:
        """Show the progress or the result of the last sync, and ask where to sync to."""
        if isinstance(self._app.screen, FullScreen):
            dialog = SyncDialog()
            self._app.push_screen(dialog, lambda choice: choice and choice.action())
            self._show()
            self._fill(dialog)

    def _find_dialog(self) -> SyncDialog | None:
        screens = self._app.screen_stack
        return next((screen for screen in screens if isinstance(screen, SyncDialog)), None)

    def _fill(self, dialog: SyncDialog) -> None:
        """List the drives and the other remotes in a thread, and then offer them."""

        def load() -> None:
            try:
                drives = self.find_drives()
                remotes, _ = locate_remotes(self._data)
            except Exception as error:  # A folder can still be chosen by hand.
                self._app.call_later(show, _explain(error), (), ())
            else:
                question = text.format_remote_question(drives, bool(remotes))
                self._app.call_later(show, question, drives, remotes)

        def show(question: str, drives: Sequence[Drive], remotes: Sequence[str]) -> None:
            if dialog in self._app.screen_stack:
                dialog.show_choices(question, self._list_choices(drives, remotes))

        if self.is_running:
            dialog.show_choices("The sync goes on if you close this.")
        else:
            dialog.show_choices("Looking for drives …")
            self._app.run_worker(load, group="sync", thread=True)

    def _list_choices(self, drives: Sequence[Drive], remotes: Sequence[str]) -> list[Choice]:
        """Return what was used before, and then what is new. Enter alone takes the first."""
        known = []
        new = []
        for drive in drives:
            if drive.problem:
                continue
            if drive.is_known:
                known.append(
                    Choice(f"The drive {drive.name}", partial(self.start, str(drive.folder)))
                )
            else:
                new.append(
                    Choice(f"The drive {drive.name} (new)", partial(self._ask_to_use, drive))
                )
        on_drives = {str(drive.folder) for drive in drives}
        for target in remotes:
            if target not in on_drives:
                known.append(Choice(escape_surrogates(target), partial(self.start, target)))
        questions = [
            Choice(
                f"Decide whether to trust the office {office}", partial(self._ask_to_trust, office)
            )
            for office in self._unknown_offices
        ]
        first = [*known, *questions] if self.unsynced.label else [*questions, *known]
        return [*first, *new, Choice("Another folder or address", self._ask_for_address)]

    def _ask_to_use(self, drive: Drive) -> None:
        question = YesNoDialog(text.format_new_drive_question(drive))
        self._app.push_screen(question, lambda yes: self.start(str(drive.folder) if yes else None))

    def _ask_for_address(self) -> None:
        self._app.push_screen(FolderDialog(ADDRESS_QUESTION, normalize_address), self.start)

    def _ask_to_trust(self, fingerprint: str) -> None:
        def answered(yes: bool | None) -> None:
            if yes:
                self.trust(fingerprint)
            elif fingerprint in self._unknown_offices:  # The next sync asks again.
                self._unknown_offices.remove(fingerprint)
                self._show()

        self._app.push_screen(PairingDialog(format_office_question(fingerprint)), answered)

    # The sync's thread.

    def start(self, target: str | None) -> None:
        """Sync to a normalized address, unless it is None or a sync is running."""

        def sync(store: StoreReader) -> SyncResult:
            assert target is not None
            address = resolve_drive(self._data, target)
            return sync_to_remote(store, address, self._report_progress, ask=lambda _: False)

        if target is not None:
            self._launch(sync, f"Syncing to {escape_surrogates(target)}")

    def trust(self, fingerprint: str) -> None:
        """Trust an office that the last sync came across, unless another sync is running."""
        if self._result is not None:
            accept = partial(accept_office, result=self._result, fingerprint=fingerprint)
            self._launch(accept, "Reading the office's receipt")

    def close(self) -> None:
        """Cancel a running sync. The next one continues after the files that have arrived."""
        self._closed.set()
        if self._thread is not None:
            self._thread.join(CLOSE_TIMEOUT_S)

    def _launch(self, job: Callable[[StoreReader], SyncResult], description: str) -> None:
        if self.is_running:
            return
        self._show_progress("Syncing", description)
        # Textual would wait for one of its own workers when the app quits.
        self._thread = threading.Thread(target=self._run, args=[job], name="sync", daemon=True)
        self._thread.start()

    def _run(self, job: Callable[[StoreReader], SyncResult]) -> None:
        system.lower_priority(BACKGROUND_NICENESS, thread_only=True)
        try:
            with open_read_only(self._data) as store:
                result = job(store)
                unsynced = self.count_unsynced(store)
        except _CanceledError:
            return
        except Exception as error:  # Otherwise the sync would seem to run forever.
            report = Notice(f"The sync failed. {_explain(error)}", bad=True)
            self._app.call_later(self._finish, None, report, self.unsynced)
        else:
            self._app.call_later(self._finish, result, text.build_report(result), unsynced)

    def _report_progress(self, done: int, total: int) -> None:
        if self._closed.is_set():
            raise _CanceledError
        if monotonic() > self._reported_s + PROGRESS_INTERVAL_S:
            self._reported_s = monotonic()
            description = f"Copied {done:,} of {format_count(total, 'photo')}"
            self._app.call_later(self._show_progress, f"Syncing {done:,} of {total:,}", description)

    def _show_progress(self, label: str, description: str) -> None:
        self._progress = label
        self.report = Notice(description)
        self._show()

    def _finish(self, result: SyncResult | None, report: Notice, unsynced: Unsynced) -> None:
        self._progress = ""
        self._result = result
        self._is_unread = True
        self._unknown_offices = [] if result is None else list(result.remote.unknown_offices)
        self.report = replace(report, text=escape_surrogates(report.text))
        self._show_count(unsynced)
        if result is None:
            self._play(Tune.ERROR)
            self.count()
        if (dialog := self._find_dialog()) is not None:
            self._fill(dialog)
        self._app.post_message(SyncEnded(result))


def _explain(error: Exception) -> str:
    if isinstance(error, OSError):
        return f"{error}. {UNPLUGGED_HINT}"
    return str(as_fieldcam_error(error))
