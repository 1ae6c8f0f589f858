"""The clock and the battery in the bar on top: they end a walk too."""

from collections.abc import Sequence
from datetime import datetime

from textual import work
from textual.app import ComposeResult
from textual.containers import Horizontal

from fieldcam.session.battery import Battery, is_battery_low, read_batteries
from fieldcam.tui.widgets.steady_text import PlainText

STATUS_INTERVAL_S = 10.0


class MachineView(Horizontal):
    """The clock and battery level in the top bar. The battery is hidden if there is none."""

    def compose(self) -> ComposeResult:
        yield PlainText(id="clock")
        yield PlainText(id="battery")

    def on_mount(self) -> None:
        self.set_interval(STATUS_INTERVAL_S, self._poll)
        self._poll()

    # Reading the battery level is slow on some machines.
    @work(thread=True, exclusive=True, group="machine", exit_on_error=False)
    def _poll(self) -> None:
        self.call_later(self._show, *read_machine_status())

    def _show(self, now: datetime, found: Sequence[Battery]) -> None:
        self.query_one("#clock", PlainText).update(f"{now:%H:%M}")
        battery = self.query_one("#battery", PlainText)
        battery.update(" ".join(["bat", *(f"{each.percent} %" for each in found)]))
        battery.display = bool(found)
        battery.set_class(is_battery_low(found), "-bad")


def read_machine_status() -> tuple[datetime, tuple[Battery, ...]]:
    """Return the current time and the batteries."""
    return datetime.now(), read_batteries()
