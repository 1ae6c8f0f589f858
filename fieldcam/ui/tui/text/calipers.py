"""The text of the Calipers screen."""

from dataclasses import replace

from fieldcam._util.text import format_day
from fieldcam.season.commands.caliper_sheet import CaliperRow
from fieldcam.season.commands.route_text import format_unfinished
from fieldcam.season.commands.state import WalkState
from fieldcam.types import Presence
from fieldcam.ui.tui.widgets.table import Cell
from fieldcam.ui.views.band import Band, Tone
from fieldcam.ui.views.walk_text import build_end_band

HEADINGS = ("<#", "before", "<", "  today", "change")
KEYS_WITHOUT_CAMERA = "G shows the forecast. Esc returns to the start."
ABSENCES = {Presence.FALLEN: "fallen", Presence.NOT_SEEN: "not found"}


def build_caliper_band(state: WalkState, row: CaliperRow | None, has_camera: bool) -> Band:
    """Return the band that names the tag and says what to enter next."""
    if state.tag_id is None and not state.learning:
        done = build_end_band(state)
        rest = format_unfinished(state.route)
        return (
            done if has_camera else replace(done, sentence=f"{rest} {KEYS_WITHOUT_CAMERA}".strip())
        )
    if state.tag_id is None:
        known = "All known clusters are done. " if state.route.stops else ""
        sentence = f"{known}Type a tag number to add its cluster to tree {state.tree or 1}."
        return Band(Tone.PLAIN, "○ NEW TAG", sentence)
    sentence = ""
    if row is not None:
        is_expected = row.is_known or row.entered is not None or row.number == 1
        ending = " and press Enter." if is_expected else ", or press Enter if there are no more."
        sentence = f"Type the diameter of fruitlet {row.number}{ending}"
    return Band(Tone.BUSY, f"● TAG {state.tag_id}", sentence)


def format_sheet_row(row: CaliperRow) -> list[Cell]:
    """Return a fruitlet's cells under `HEADINGS`."""
    before = ""
    when = "" if row.is_known else "new"
    today = ""
    change = ""
    if row.has_fallen:
        when = "fell earlier"
    elif row.last is not None:
        before = f"{row.last.diameter_mm:.2f}"
        when = format_day(row.last.day)
        if row.last.source.is_camera:
            when += f" {row.last.source}"
    if (entered := row.entered) is not None and entered.diameter_mm is None:
        today = ABSENCES[entered.presence]
    elif entered is not None and entered.diameter_mm is not None:
        today = f"{entered.diameter_mm:.2f}"
        change = "" if row.last is None else f"{entered.diameter_mm - row.last.diameter_mm:+.2f}"
    return [(str(row.number), "bold"), before, (when, "$secondary"), (today, "bold"), change]
