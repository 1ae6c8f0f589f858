"""The Import screen, which measures a phone's videos and then lists the tags to film again."""

import shutil
from datetime import date
from pathlib import Path
from time import monotonic
from typing import TYPE_CHECKING, ClassVar

from textual import work
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import VerticalScroll
from textual.worker import get_current_worker

from fieldcam._util.crash_log import as_fieldcam_error
from fieldcam._util.text import format_count, format_time_left
from fieldcam.dataset.videos import check_phone_videos
from fieldcam.tui.appearance import Tone
from fieldcam.tui.dialogs.phone import ImportRequest
from fieldcam.tui.screens.base import FullScreen
from fieldcam.tui.start_options import Chosen, Task
from fieldcam.tui.text.walk import Band
from fieldcam.tui.widgets.basic import BandPanel, PlainText, titled
from fieldcam.types import Presence
from fieldcam.types.videos import PHONE_NOTICE

if TYPE_CHECKING:
    from fieldcam.dataset.phone_import import PhoneImport

CHECK_HINT = "On the route, V shows what was measured in a cluster."
WAITING = "Esc stops the import. Choosing the same videos again continues it."


class _StoppedError(Exception):
    """The user has left the screen."""


class ImportScreen(FullScreen):
    """The progress of one import, and then its outcome."""

    TITLE = "Import"
    about = "This screen measures a phone's videos. The files are not changed."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "dismiss", "Back", tooltip="Back to the start"),
        Binding("o", "leave(False)", "Route", tooltip="Check the clusters"),
        Binding("g", "leave(True)", "Advice", tooltip="See the advice"),
    ]

    def __init__(self, data: Path, request: ImportRequest, today: date) -> None:
        super().__init__()
        self._data = data
        self._request = request
        self._today = today
        self._last_day: date | None = None

    def body(self) -> ComposeResult:
        """Yield the band and the report."""
        yield BandPanel()
        with titled(VerticalScroll(id="report"), "Clusters"):
            yield PlainText(WAITING, id="lines")

    def on_mount(self) -> None:
        """Start the import."""
        self.show_bar(self._request.block, self._today, False, shutil.disk_usage(self._data).free)
        self._show_band(Band(Tone.BUSY, "● WORKING", "Opening the videos."))
        self._import()

    @work(thread=True, exit_on_error=False)
    def _import(self) -> None:
        from fieldcam.dataset.phone_import import import_phone_videos  # It loads SciPy.

        request = self._request
        worker = get_current_worker()
        started_s = monotonic()

        def report(done: float) -> None:
            if worker.is_cancelled:
                raise _StoppedError
            left = (
                format_time_left((monotonic() - started_s) * (1 - done) / done)
                if done > 0.05
                else ""
            )
            videos = format_count(len(request.videos), "video")
            self.call_later(
                self._show_band, Band(Tone.BUSY, f"● {done:.0%}", f"Measuring {videos}{left}.")
            )

        try:
            videos, unusable = check_phone_videos(request.videos, request.day, self._data)
            outcome = import_phone_videos(
                self._data, request.block, videos, request.tag_size_mm, report
            )
        except _StoppedError:
            return
        except Exception as error:  # A bad file must not end the app.
            self.call_later(self._show_failure, str(as_fieldcam_error(error)))
        else:
            self.call_later(self._show_outcome, outcome, unusable)

    def _show_band(self, band: Band) -> None:
        self.query_one(BandPanel).show(band)

    def _show_failure(self, text: str) -> None:
        self._show_band(Band(Tone.BAD, "✗ FAILED", "The videos could not be imported."))
        self.query_one("#lines", PlainText).update(text)

    def _show_outcome(self, outcome: "PhoneImport", unusable: list[str]) -> None:
        sizes = [each.fruitlets.count(Presence.SIZED) for each in outcome.scans]
        measured = (
            f"{format_count(sum(sizes), 'size')} in {format_count(sum(map(bool, sizes)), 'scan')}."
        )
        self._last_day = max((each.file.day for each in outcome.scans), default=None)
        if self._last_day is not None:
            measured += " O opens the route, and G the advice."
        lines = []
        if outcome.to_film_again:
            self._show_band(Band(Tone.ASK, f"? {len(outcome.to_film_again)} AGAIN", measured))
            lines += ["Film again:", *(f"  {each.label}" for each in outcome.to_film_again), ""]
        else:
            self._show_band(Band(Tone.GOOD, "✓ DONE", measured))
            lines += ["No cluster needs to be filmed again.", ""]
        if problems := [*unusable, *outcome.problems]:
            lines += ["Problems:", *(f"  {each}" for each in problems), ""]
        self.query_one("#lines", PlainText).update("\n".join([*lines, CHECK_HINT, PHONE_NOTICE]))
        self.refresh_bindings()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer the route and the advice only once there is something to see."""
        is_ready = action != "leave" or self._last_day is not None
        return is_ready and super().check_action(action, parameters)

    def action_leave(self, wants_advice: bool) -> None:
        """Leave for the Growth screen or the Route screen of the last imported visit."""
        if self._last_day is not None:
            task = Task.ADVICE if wants_advice else Task.CHECK
            self.post_message(Chosen(task, self._request.block, self._last_day))
