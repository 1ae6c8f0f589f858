"""Commands of a walk with calipers, which needs no camera."""

from collections.abc import Sequence
from datetime import date

from fieldcam._util.text import format_day
from fieldcam.growth.rates import NOISE, Growth, flag_growth
from fieldcam.season.commands import check_diameter, check_tag_id
from fieldcam.season.commands.caliper_sheet import CaliperRow, CaliperSheet, load_caliper_sheet
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.navigation import go_to
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal import events
from fieldcam.types import Answer, ScanState, SizeSource, WalkRoute, cluster_name
from fieldcam.types.plausibility import FRUITLET_DIAMETER_MM

MAX_USUAL_FRUITLETS = 8
ONLY_A_CHECK = "The camera's list counts. These sizes only check it."
NOT_YET = "The cluster stays skipped until you finish its sheet."
CLOSED_MM = 0.1
"""Closed calipers read less than this."""


def enter_caliper(
    visit: OpenVisit,
    value: float | Answer,
    number: int | None = None,
    may_be_tag: bool = False,
    is_from_inches: bool = False,
) -> str:
    """Record a caliper size in the current cluster, or that a fruitlet fell or was not found.

    The walk moves on once every fruitlet that is known from earlier has an entry.

    Args:
        visit: The visit.
        value: The diameter in mm, or the reason why there is none.
        number: The fruitlet. None means the next one without an entry, or else a new one, so that
            the operator can type ahead of the screen.
        may_be_tag: Whether the value was typed as an integer, which between clusters is a tag.
        is_from_inches: Whether the size was converted.
    """
    now = visit.now
    if now.tag_id is None and may_be_tag:
        return _open_typed_tag(visit, int(value))
    sheet = _load_sheet(visit)
    number = number or sheet.next_row.number
    rows = {row.number: row for row in sheet.rows}
    if number not in rows:
        raise CommandRefusedError(f"This cluster has no fruitlet {number}.")
    row = rows[number]
    # A reading of closed calipers for a known fruitlet is offered as a drop.
    if not isinstance(value, Answer) and abs(value) < CLOSED_MM and row.is_known:
        visit.require_approval(f"The size is 0. Has fruitlet {number} dropped?")
        value = Answer.FALLEN

    entry, message = _plan_entry(visit, sheet, row, value)
    if is_from_inches and not isinstance(value, Answer):
        message += " The calipers are set to inches."
    if [other for other in sheet.rows if other.is_open] == [row]:
        return f"{message} {_finish(visit, sheet, [entry])}"
    visit.store.append(entry)
    if now.season.get_scan(sheet.tag_id, now.day).is_skipped:
        return f"{message} {NOT_YET}"
    return f"{message} {ONLY_A_CHECK}" if sheet.is_beside_photos else message


def finish_calipers(visit: OpenVisit) -> str:
    """State that the current cluster has no more fruitlets to measure, and move on."""
    sheet = _load_sheet(visit)
    is_empty = len(sheet.rows) == 1  # The last row is always a blank one for a new fruitlet.
    if sheet.next_row.is_open or is_empty:
        raise CommandRefusedError(f"Fruitlet {sheet.next_row.number} has no size yet.")
    return _finish(visit, sheet, ())


def open_cluster(visit: OpenVisit, tag_id: int) -> str:
    """Move to a cluster, first adding it to the current tree if it is not on the route."""
    now = visit.now
    check_tag_id(tag_id)
    visit.check_not_foreign(tag_id)
    if now.route.find_stop(tag_id) is None:
        if now.route.planned:
            visit.require_approval(f"Tag {tag_id} is not on this route. Add it?")
        visit.store.append(events.TagAssigned(now.season.block.id, tag_id, now.tree_for_new_tag))
    return go_to(visit, tag_id)


def _open_typed_tag(visit: OpenVisit, tag_id: int) -> str:
    """Move to the cluster whose tag was typed, asking first if it is on another tree."""
    now = visit.now
    stop = now.route.find_stop(tag_id)
    if stop is not None and stop.tree != now.location.tree:
        visit.require_approval(
            f"Tag {stop.tag_id} is on tree {stop.tree}. Each cluster in the block needs its own"
            " number. Go to that cluster?"
        )
    return open_cluster(visit, tag_id)


def _load_sheet(visit: OpenVisit) -> CaliperSheet:
    """Load today's sheet of the current cluster, or raise CommandRefusedError if there is none."""
    now = visit.now
    if now.tag_id is None:
        raise CommandRefusedError("Type the number on the tag first.")
    if now.route.find_stop(now.tag_id) is None:
        raise CommandRefusedError("Go to a cluster on the route first.")
    return load_caliper_sheet(now.season, now.tag_id, now.day)


def _plan_entry(
    visit: OpenVisit, sheet: CaliperSheet, row: CaliperRow, value: float | Answer
) -> tuple[events.CaliperEntry, str]:
    """Return the event and the message for a row's value. A likely mistake needs approval."""
    now = visit.now
    taken = now.season.get_scan(sheet.tag_id, now.day).entries
    number = row.entry_number or row.number
    if row.entry_number is None and number in taken:
        number = max(*taken, sheet.rows[-1].number) + 1
    # Beside today's photos, the tracker chose the earlier fruit, and nobody has compared them.
    earlier = () if sheet.is_beside_photos else now.season.locate_refs(row.refs)
    scan = visit.id, sheet.tag_id
    if isinstance(value, Answer):
        if not row.is_known:
            raise CommandRefusedError(f"Fruitlet {row.number} is new, so it cannot be missing.")
        reason = "fallen" if value is Answer.FALLEN else "not found"
        missing = events.Missing(*scan, number=number, earlier=earlier, answer=value)
        return missing, f"Fruitlet {row.number}: {reason}."
    check_diameter(value)
    visit.require_approval(_question_size(row, value, now.day))
    sized = events.Calipered(*scan, number=number, earlier=earlier, diameter_mm=value)
    return sized, f"Fruitlet {row.number}: {value:.2f} mm."


def _question_size(row: CaliperRow, diameter_mm: float, day: date) -> str:
    """Return a question about a size that is probably a mistake, or an empty string.

    It probably is if it adds a fruitlet to an unusually large cluster, implies implausible growth
    between the row's last size and `day`, or is outside the range of fruitlet diameters.
    """
    if not row.is_known and row.number > MAX_USUAL_FRUITLETS:
        return f"Does this cluster really have {row.number} fruitlets?"
    if (last := row.last) is not None:
        growth = Growth(last.diameter_mm, diameter_mm, (day - last.day).days)
        if flag_growth(growth, NOISE[SizeSource.CALIPERS]):
            return (
                f"Fruitlet {row.number} was {last.diameter_mm:.2f} mm on {format_day(last.day)}."
                f" Is it really {diameter_mm:.2f} mm now?"
            )
    warning = FRUITLET_DIAMETER_MM.format_warning(diameter_mm)
    return f"{warning} Keep it?" if warning else ""


def _finish(visit: OpenVisit, sheet: CaliperSheet, last: Sequence[events.Event]) -> str:
    """Finish a cluster's caliper sheet, move to the next cluster and return a status message.

    `last` holds the events of the caliper entry that completed the sheet, if one did. They are
    stored together with the finish, so that one undo reverts both.
    """
    tag_id = sheet.tag_id
    tree = visit.now.location.tree
    visit.store.append(*last, events.CalipersFinished(visit.id, tag_id, sheet.is_beside_photos))
    route = visit.now.route
    following = route.next_tag(tag_id)
    if following is None:
        following = _find_next_unchecked(route, tag_id)
    # The tree stays current, so that a new tag that is entered next belongs to it.
    visit.store.append(events.Moved(visit.id, following, tree if following is None else None))
    message = f"{cluster_name(tag_id).capitalize()} is done."
    return f"{message} {ONLY_A_CHECK}" if sheet.is_beside_photos else message


def _find_next_unchecked(route: WalkRoute, tag_id: int) -> int | None:
    """Return the next cluster that only the camera has measured, if this one has photos too.

    The calipers are then checking the camera, so the walk goes on although no cluster is due.
    """
    index = [stop.tag_id for stop in route.stops].index(tag_id)
    if not route.stops[index].has_photos:
        return None
    for stop in route.stops[index:]:
        if stop.state is ScanState.MEASURED and stop.has_photos and not stop.is_calipered:
            return stop.tag_id
    return None
