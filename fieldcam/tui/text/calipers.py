"""The text of the Calipers screen."""

from dataclasses import replace

from rich.text import Text

from fieldcam.session.caliper_sheet import CaliperSheet, SheetRow
from fieldcam.session.view import format_unfinished
from fieldcam.tui.text.walk import Banner, Tone, build_done_banner
from fieldcam.types import Presence, SizeSource
from fieldcam.types.state import WalkState

HEADING = f"{'Fruitlet':9}{'Last size':22}Today, mm"
KEYS_WITHOUT_CAMERA = "G shows the advice. Esc returns to the start."
ABSENCES = {Presence.FALLEN: "dropped", Presence.NOT_SEEN: "not found"}


def build_caliper_banner(
    state: WalkState, row: SheetRow | None, typed: str, has_camera: bool
) -> Banner:
    """Return the banner that names the tag and says what to enter next."""
    if state.tag_id is None and not state.learning:
        done = build_done_banner(state)
        if has_camera:
            return done
        rest = format_unfinished(state.route)
        return replace(done, message=f"{rest} {KEYS_WITHOUT_CAMERA}".strip())
    if state.tag_id is None:
        known = "All known clusters are done. " if state.route.stops else ""
        leave = "Esc returns to the Walk screen." if has_camera else KEYS_WITHOUT_CAMERA
        message = (
            f"{known}To add a cluster to tree {state.tree or 1}, type its tag number and press"
            f" Enter: {typed}_\nW starts the next tree. {leave}"
        )
        return Banner("TAG ?", "none", Tone.PLAIN, message)
    if row is None:
        message = ""
    elif row.is_known or row.entered is not None or row.number == 1:
        message = f"Type the diameter of fruitlet {row.number} and press Enter."
    else:
        message = (
            f"Type the diameter of fruitlet {row.number}, or press Enter if there are no more."
        )
    return Banner(f"TAG {state.tag_id}", "none", Tone.PLAIN, message)


def format_sheet(sheet: CaliperSheet, selected: SheetRow, typed: str, height: int) -> Text:
    """Format as many rows of a sheet as fit in `height` lines, including the selected one."""
    count = max(1, height - 1)
    first = max(0, sheet.rows.index(selected) - count + 1)
    lines = [Text(HEADING, "bold")]
    for row in sheet.rows[first : first + count]:
        is_selected = row == selected
        today = f"{typed}_" if is_selected and (typed or not row.entered) else _format_today(row)
        line = f"{'>' if is_selected else ' '}{row.number:3}     {_format_last(row):22}{today}"
        lines.append(Text(line.ljust(len(HEADING) + 4), "reverse" if is_selected else ""))
    return Text("\n").join(lines)


def _format_last(row: SheetRow) -> str:
    if row.has_fallen:
        return "dropped earlier"
    if row.last is None:
        return "-" if row.is_known else "new"
    instrument = " camera" if row.last.source is SizeSource.CAMERA else ""
    return f"{row.last.diameter_mm:5.2f}  {row.last.day:%d %b}{instrument}"


def _format_today(row: SheetRow) -> str:
    if (entered := row.entered) is None:
        return ""
    if entered.diameter_mm is None:
        return ABSENCES[entered.presence]
    grown = "" if row.last is None else f"  {entered.diameter_mm - row.last.diameter_mm:+.2f}"
    return f"{entered.diameter_mm:5.2f}{grown}"
