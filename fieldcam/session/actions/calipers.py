"""Actions of a walk with calipers, which needs no camera."""

from collections.abc import Sequence
from datetime import date

from fieldcam.growth.rates import NOISE, Growth, flag_growth
from fieldcam.session.actions.context import check_diameter, check_tag_id, ensure_tree
from fieldcam.session.actions.navigation import go_to
from fieldcam.session.caliper_sheet import CaliperSheet, SheetRow, load_caliper_sheet
from fieldcam.session.errors import CommandRefusedError, ConfirmationRequiredError
from fieldcam.session.view import WalkView
from fieldcam.store.queries.captures import get_row
from fieldcam.store.queries.measurements import get_fruit_names
from fieldcam.store.rows.base import Row
from fieldcam.store.rows.fruit import CaliperAbsence, CaliperedCluster, CaliperIdentity, CaliperSize
from fieldcam.store.rows.orchard import Cluster
from fieldcam.store.rows.walk import Event, EventKind
from fieldcam.types import Answer, ClusterState, SizeSource, cluster_name
from fieldcam.types.commands import EnterCaliper
from fieldcam.types.plausibility import FRUITLET_DIAMETER_MM

MAX_USUAL_FRUITLETS = 8
CLOSED_MM = 0.1
"""Closed calipers read less than this."""


def enter_caliper(view: WalkView, command: EnterCaliper, confirmed: bool) -> str:
    """Record one fruitlet's caliper size or absence, and return a status message.

    Raises:
        CommandRefusedError: If there is no such fruitlet, or the size is impossible.
        ConfirmationRequiredError: If the size is implausible and `confirmed` is false.
    """
    if view.get_current_tag() is None and command.may_be_tag:
        stop = view.get_route().find_stop(int(command.value))
        if stop is not None and stop.tree != view.get_location()[1] and not confirmed:
            raise ConfirmationRequiredError(
                f"Tag {stop.tag_id} is on tree {stop.tree_label}. Each cluster in the block needs"
                " its own number. Go to that cluster?"
            )
        return open_cluster(view, int(command.value), confirmed)
    sheet, day = _load_sheet(view)
    wanted = command.number or sheet.next_row.number
    row = next((row for row in sheet.rows if row.number == wanted), None)
    if row is None:
        raise CommandRefusedError(f"This cluster has no fruitlet {wanted}.")
    fruit, entry, value = str(row.number), list[Row](), command.value
    if not isinstance(value, Answer) and abs(value) < CLOSED_MM and row.is_known:
        if not confirmed:
            raise ConfirmationRequiredError(f"The size is 0. Has fruitlet {fruit} dropped?")
        value = Answer.FALLEN
    if isinstance(value, Answer):
        if not row.is_known:
            raise CommandRefusedError(f"Fruitlet {fruit} is new, so it cannot be missing.")
        entry.append(CaliperAbsence(view.visit, sheet.tag_id, fruit, value))
        message = f"Fruitlet {fruit}: {'dropped' if value is Answer.FALLEN else 'not found'}."
    else:
        check_diameter(value)
        if not confirmed and (question := _question_size(row, value, day)):
            raise ConfirmationRequiredError(question)
        entry.append(CaliperSize(view.get_route().block, sheet.tag_id, day, fruit, value))
        message = f"Fruitlet {fruit}: {value:.2f} mm."
        message += " The calipers are set to inches." if command.is_from_inches else ""
    # The operator found this fruitlet by its number in the photo, so that number must not change.
    if (ref := row.in_photo) and ref.fruitlet not in get_fruit_names(
        view.store.database, ref.result
    ):
        entry.insert(0, CaliperIdentity(ref.result, ref.fruitlet, fruit))
    if [each for each in sheet.rows if each.is_open] == [row]:
        return f"{message} {_finish(view, sheet.tag_id, entry)}"
    view.store.append(*entry)
    return message


def finish_calipers(view: WalkView) -> str:
    """Finish the current cluster, move on and return a status message.

    Raises:
        CommandRefusedError: If a fruitlet still needs an entry, or the cluster has none at all.
    """
    sheet, _ = _load_sheet(view)
    if sheet.next_row.is_open or len(sheet.rows) == 1:
        raise CommandRefusedError(f"Fruitlet {sheet.next_row.number} has no size yet.")
    return _finish(view, sheet.tag_id, ())


def open_cluster(view: WalkView, tag_id: int, confirmed: bool) -> str:
    """Move to a cluster, adding it to the current tree if it is new; return a status message.

    Raises:
        CommandRefusedError: If there is no such tag.
        ConfirmationRequiredError: If a planned route lacks the tag and `confirmed` is false.
    """
    route = view.get_route()
    check_tag_id(tag_id)
    if route.find_stop(tag_id) is None:
        if route.planned and not confirmed:
            raise ConfirmationRequiredError(f"Tag {tag_id} is not on this route. Add it?")
        tree = ensure_tree(view, view.get_location()[1])
        view.store.append(Cluster(route.block, tag_id, tree))
    return go_to(view, tag_id)


def _load_sheet(view: WalkView) -> tuple[CaliperSheet, date]:
    """Return the current cluster's sheet and the visit's date, or raise CommandRefusedError."""
    route, tag_id, database = view.get_route(), view.get_current_tag(), view.store.database
    if tag_id is None:
        raise CommandRefusedError("Type the number on the tag first.")
    if route.find_stop(tag_id) is None:
        raise CommandRefusedError("Go to a cluster on the route first.")
    day = date.fromisoformat(get_row(database, "current_visit", view.visit)["day"])
    return load_caliper_sheet(database, route.block, tag_id, day), day


def _question_size(row: SheetRow, diameter_mm: float, day: date) -> str:
    """Return a question about a size that is probably a mistake, or an empty string."""
    if not row.is_known and row.number > MAX_USUAL_FRUITLETS:
        return f"Does this cluster really have {row.number} fruitlets?"
    if (last := row.last) is not None:
        growth = Growth(last.diameter_mm, diameter_mm, (day - last.day).days)
        if flag_growth(growth, NOISE[SizeSource.CALIPERS]):
            return (
                f"Fruitlet {row.number} was {last.diameter_mm:.2f} mm on {last.day:%d %b}."
                f" Is it really {diameter_mm:.2f} mm now?"
            )
    warning = FRUITLET_DIAMETER_MM.format_warning(diameter_mm)
    return f"{warning} Keep it?" if warning else ""


def _finish(view: WalkView, tag_id: int, entry: Sequence[Row]) -> str:
    """Store the last entry and the end of a cluster as one command, and move to the next one."""
    tree = view.get_location()[1]
    view.store.append(*entry, CaliperedCluster(view.visit, tag_id))
    route = view.get_route()
    following = route.next_tag(tag_id)
    if following is None:
        # Calipers may be checking the camera, on clusters that already have a photo.
        later = route.stops[[stop.tag_id for stop in route.stops].index(tag_id) :]
        unchecked = (s for s in later if s.state is ClusterState.ACCEPTED and not s.is_calipered)
        following = next((stop.tag_id for stop in unchecked if later[0].captures), None)
    # The tree stays current, so that a new tag that is entered next belongs to it.
    tree = tree if following is None else None
    view.store.append(Event(EventKind.WENT_TO, view.visit, tag_id=following, tree=tree))
    return f"{cluster_name(tag_id).capitalize()} is done."
