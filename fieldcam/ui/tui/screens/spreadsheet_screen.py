"""The Forecast screen for a spreadsheet."""

import asyncio
import shutil
from datetime import date
from pathlib import Path
from typing import ClassVar

from textual import work
from textual.binding import Binding, BindingType

from fieldcam._util.crash_log import as_fieldcam_error
from fieldcam.errors import InputError, StorageError
from fieldcam.growth.assumptions import Assumptions
from fieldcam.report.summary import ForecastSummary
from fieldcam.season.queries.spreadsheets import (
    Spreadsheet,
    forecast_spreadsheet,
    save_spreadsheet,
    write_spreadsheet_report,
)
from fieldcam.ui.tui.dialogs.spreadsheets import review_spreadsheet
from fieldcam.ui.tui.screens.forecast_screen import BaseForecastScreen
from fieldcam.ui.tui.screens.reports import publish_report
from fieldcam.ui.tui.text.setup import Subject
from fieldcam.ui.views.notices import Notice


class SpreadsheetScreen(BaseForecastScreen):
    """The forecast of a spreadsheet, which asks at once if the advice depends on a question."""

    about = "This screen shows whether to spray again, and why. The spreadsheet is never changed."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("e", "crop", "Setup", tooltip="Change the target, spray, dates or columns"),
        Binding("f5", "crop", "Reload", tooltip="Read the spreadsheet again"),
        Binding("ctrl+s", "report", "Report", tooltip="Open the printable report"),
    ]

    def __init__(self, data: Path, sheet: Spreadsheet, today: date) -> None:
        super().__init__()
        self._data = data
        self._sheet = sheet
        self._today = today

    def on_mount(self) -> None:
        """Start computing the forecast."""
        self.show_bar(self._sheet.name, self._today, False, shutil.disk_usage(self._data).free)
        self.call_later(self.show_progress, f"Reading {self._sheet.name}.")
        self._forecast()

    @work(exclusive=True, group="forecast")
    async def _forecast(self) -> None:
        """Read the spreadsheet and show its forecast, or the reason why there is none."""
        try:
            forecast = await asyncio.to_thread(forecast_spreadsheet, self._sheet, self._today)
        except Exception as error:  # Otherwise the screen would wait forever.
            self.call_later(self.show_forecast, None, str(as_fieldcam_error(error)))
        else:
            self.call_later(self._show_loaded, forecast)  # A closing screen drops this call.

    def _show_loaded(self, forecast: ForecastSummary) -> None:
        self.notes = forecast.reading_lines + forecast.notes
        self.assumptions = self._sheet.load_assumptions()
        self.show_forecast(forecast)
        if forecast.advice.question is not None and self.is_active:
            self.action_answer()

    def assume(self, assumptions: Assumptions) -> None:
        self._change(self._sheet.with_assumptions(assumptions))

    def enter(self, subject: Subject) -> None:
        self.action_crop()

    @work
    async def action_crop(self) -> None:
        """Read the file again, show what was read, and ask for the target and the last spray."""
        try:
            if sheet := await review_spreadsheet(self.app, self._sheet, (), self._today):
                self._change(sheet)
        except InputError as error:
            self.show_forecast(None, str(error))

    def _change(self, sheet: Spreadsheet) -> None:
        self._sheet = sheet
        self._forecast()
        try:
            save_spreadsheet(self._data, sheet)
        except StorageError as error:
            self.show_notice(Notice(str(error), bad=True))

    @work(thread=True, group="report")
    def action_report(self) -> None:
        """Write the report and open it in the browser."""
        self.call_later(self.show_notice, Notice("Writing the report …"))
        given = self._sheet, self._today
        self.call_later(self.show_notice, publish_report(write_spreadsheet_report, *given))
