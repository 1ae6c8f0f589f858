"""Actions on individual fruit: adding one, caliper sizes, names, matches and the king fruit."""

from collections.abc import Iterator, Mapping
from itertools import count

from fieldcam._util.text import format_sd
from fieldcam.session.actions.context import check_diameter, require_result
from fieldcam.session.errors import CommandRefusedError, ConfirmationRequiredError
from fieldcam.session.view import WalkView
from fieldcam.store.captures import fetch_packed_result, fetch_result
from fieldcam.store.queries.calipers import list_caliper_sizes
from fieldcam.store.queries.history import find_capture_of_result
from fieldcam.store.queries.measurements import (
    choose_manual_index,
    get_fruit_names,
    list_named_fruitlets,
)
from fieldcam.store.rows.annotations import FruitletMark
from fieldcam.store.rows.base import Row
from fieldcam.store.rows.fruit import CaliperIdentity, CaliperSize, ManualFruitlet, ManualMatch
from fieldcam.types import (
    Action,
    Detection,
    EntryId,
    Flag,
    FruitletSummary,
    MarkKind,
    MatchAnnotation,
    normalize_fruit_name,
)
from fieldcam.types.commands import NameFruit
from fieldcam.types.events import Alternative
from fieldcam.types.plausibility import FRUITLET_DIAMETER_MM

MAX_NAME_CHARS = 20
UNSIZED_REASONS = {
    Flag.CUT_BY_BORDER: "it is at the edge of the measured area",
    Flag.HIDDEN: "too much of it is hidden",
    Flag.NO_DEPTH: "only one of the two cameras sees it",
    Flag.OUTLIER: "the size would be implausible",
    Flag.MANUAL: "its outline is too uncertain",
}
"""Why a fruitlet that was pointed at has no size. The first entry whose flag it has applies."""
MAX_DIFFERENCE_MM = 3.0
MAX_DIFFERENCE_FRACTION = 1 / 3
"""A caliper size needs confirmation if it differs from the camera's by more than both."""


def name_fruit(view: WalkView, requested: NameFruit, confirmed: bool) -> str:
    """Name a fruitlet, optionally record its caliper size, and return a status message.

    Unless `confirmed`, a likely mistake raises ConfirmationRequiredError.
    """
    if requested.diameter_mm is not None:
        check_diameter(requested.diameter_mm)
    record, result = require_result(view, requested.capture)
    living = {seen.id: seen for seen in result.target if seen.living}
    if requested.fruitlet not in living:
        raise CommandRefusedError("Select a fruitlet in the list first.")
    if record.tag_id is None or record.day is None:
        raise CommandRefusedError("This photo's tag is not known yet.")
    names = get_fruit_names(view.store.database, result.id)
    typed = normalize_fruit_name(" ".join(requested.fruit.split()))
    name = (
        typed
        or names.get(requested.fruitlet)
        or str(record.get_number(requested.fruitlet) or _find_free_name(view, record.tag_id))
    )
    if len(name) > MAX_NAME_CHARS or not name.isprintable():
        raise CommandRefusedError(f"A fruit name can have at most {MAX_NAME_CHARS} characters.")
    of_living = {each: names[each] for each in living if each in names}
    warnings = [
        *_iter_name_warnings(of_living, requested.fruitlet, name),
        *_iter_size_warnings(living[requested.fruitlet], requested.diameter_mm),
    ]
    if warnings and not confirmed:
        raise ConfirmationRequiredError(" ".join(warnings))
    written: list[Row] = [CaliperIdentity(result.id, requested.fruitlet, name)]
    measured = ""
    if requested.diameter_mm is not None:
        block, day = view.get_route().block, record.day
        written.append(CaliperSize(block, record.tag_id, day, name, requested.diameter_mm))
        measured = f", {requested.diameter_mm:.2f} mm by caliper"
    view.store.append(*written)
    return f"This is fruitlet {name}{measured}."


def match_fruit(view: WalkView, annotation: MatchAnnotation) -> str:
    """Record the operator's fruitlet match between two photos; return a status message.

    Raise CommandRefusedError unless the photos differ and both results are still current.
    """
    row = ManualMatch.from_annotation(annotation)
    if row.one_result == row.other_result:
        raise CommandRefusedError("A match needs two different photos.")
    _check_current(view, row.one_result, row.one_fruitlet)
    _check_current(view, row.other_result, row.other_fruitlet)
    view.store.append(row)
    return "Matched by hand." if annotation.other is not None else "Unmatched by hand."


def mark_king(view: WalkView, capture: EntryId, fruitlet: int) -> str:
    """Mark a fruitlet as its cluster's king (central) fruit and return a status message.

    Raise CommandRefusedError unless it is in the target cluster and not marked as fallen or as not
    a fruitlet.
    """
    _, result = require_result(view, capture)
    if not any(f.id == fruitlet and f.in_target and f.living for f in result.fruitlets):
        raise CommandRefusedError("Select a fruitlet in the list first.")
    view.store.append(FruitletMark.on_fruitlet(MarkKind.KING, result.id, fruitlet))
    return "Marked as the king fruit."


def add_fruitlet(view: WalkView, capture: EntryId, found: Detection | None) -> str:
    """Add the fruitlet that was measured from a point to a capture; return a status message.

    Raise CommandRefusedError if there was no fruit at the point, or if adding it would not give
    the cluster a new fruitlet or a new size.
    """
    if found is None:
        raise CommandRefusedError("No fruit was found there.", Alternative.MARK_EDGES)
    database, (_, summary) = view.store.database, require_result(view, capture)
    index = choose_manual_index(database, capture, found.center_px)
    row = ManualFruitlet.from_fruitlet(capture, index, found)
    counted = {seen.id for seen in summary.target if seen.living}
    same = [
        each
        for each in fetch_packed_result(database, summary.id).fruitlets
        if each.id in counted and row.is_same_fruit(each.center_px)
    ]
    if any(each.diameter_mm is not None for each in same):
        raise CommandRefusedError("That fruitlet is already measured.")
    if found.diameter_mm is not None:
        view.store.append(row)
        return f"Added a fruitlet of {found.diameter_mm:.2f} mm{format_sd(found.sd_mm)}."
    reason = next(text for flag, text in UNSIZED_REASONS.items() if flag in found.flags)
    if same:
        raise CommandRefusedError(
            f"That fruitlet has no size because {reason}.", Alternative.MARK_EDGES
        )
    view.store.append(row)
    return f"Added a fruitlet without a size, because {reason}."


def add_spanned_fruitlet(view: WalkView, capture: EntryId, found: Detection | None) -> str:
    """Add the fruitlet that was measured between two edges; return a status message.

    It replaces any outline that covers its center, which corrects two fruitlets outlined as one.
    """
    assert found is not None and found.diameter_mm is not None  # A span gives a size or an error.
    database, (_, summary) = view.store.database, require_result(view, capture)
    index = choose_manual_index(database, capture, found.center_px)
    row = ManualFruitlet.from_fruitlet(capture, index, found)
    counted = {seen.id for seen in summary.target if seen.living}
    replaced = [
        each
        for each in fetch_result(database, summary.id).fruitlets
        if each.id in counted
        and (row.is_same_fruit(each.center_px) or each.mask.covers(found.center_px))
    ]
    # The row itself replaces only an outline with nearly the same center.
    struck_out = (
        FruitletMark.on_fruitlet(MarkKind.NOT_A_FRUITLET, summary.id, each.id)
        for each in replaced
        if not row.is_same_fruit(each.center_px)
    )
    view.store.append(row, *struck_out)
    size = f"{found.diameter_mm:.2f} mm{format_sd(found.sd_mm)}"
    if replaced:
        return f"Replaced the outline: {size}. If it held two fruitlets, mark the other too."
    return f"Added a fruitlet of {size}."


def add_by_hand(
    view: WalkView, capture: EntryId, diameter_mm: float | None, confirmed: bool
) -> str:
    """Add a fruitlet that the views so far missed, and return a status message.

    Unless `confirmed`, an implausible caliper diameter raises ConfirmationRequiredError.
    """
    record, result = require_result(view, capture)
    if record.action in (Action.RETAKE, Action.DISCARD):
        raise CommandRefusedError("This photo was rejected. Take another one first.")
    if diameter_mm is not None:
        check_diameter(diameter_mm)
        if not confirmed and (warning := FRUITLET_DIAMETER_MM.format_warning(diameter_mm)):
            raise ConfirmationRequiredError(f"{warning} Continue?")
    view.store.append(
        FruitletMark(MarkKind.ADDED_BY_HAND, result=result.id, diameter_mm=diameter_mm)
    )
    if diameter_mm is None:
        return "Added one more fruitlet, which the next views will look for."
    return f"Added a fruitlet measured by hand ({diameter_mm:.2f} mm)."


def _check_current(view: WalkView, result: EntryId, fruitlet: int | None) -> None:
    """Raise CommandRefusedError if a result was superseded or lacks this fruitlet ID."""
    _, now = require_result(view, find_capture_of_result(view.store.database, result) or "")
    ids = [None, *(seen.id for seen in now.fruitlets)]
    if now.id != result or fruitlet not in ids:
        raise CommandRefusedError("The photo has been reanalyzed. Check it again.")


def _find_free_name(view: WalkView, tag_id: int) -> str:
    """Return the lowest positive number, as text, not used as a fruit name in a cluster."""
    database, block = view.store.database, view.get_route().block
    used = {size.fruit for size in list_caliper_sizes(database, block) if size.tag_id == tag_id}
    used |= {seen.fruit for seen in list_named_fruitlets(database, block) if seen.tag_id == tag_id}
    return next(name for n in count(1) if (name := str(n)) not in used)


def _iter_name_warnings(names: Mapping[int, str], fruitlet: int, name: str) -> Iterator[str]:
    """Yield warnings if a fruitlet already has another name or `name` is already in use.

    `names` maps IDs to names for the fruitlets not marked as fallen or as not a fruitlet.
    """
    if names.get(fruitlet, name) != name:
        yield f"This fruitlet is already named {names[fruitlet]}. Rename it to {name}?"
    if any(given == name and other != fruitlet for other, given in names.items()):
        yield f"Another fruitlet is already named {name}. Move the name to this one?"


def _iter_size_warnings(seen: FruitletSummary, calipers_mm: float | None) -> Iterator[str]:
    """Yield a warning if a caliper size is implausible or far from the camera's size."""
    camera_mm = seen.diameter_mm
    if calipers_mm is None:
        return
    if camera_mm is not None and abs(calipers_mm - camera_mm) > max(
        MAX_DIFFERENCE_MM, MAX_DIFFERENCE_FRACTION * camera_mm
    ):
        yield (
            f"The camera measured {camera_mm:.2f} mm. Is the"
            f" caliper size really {calipers_mm:.2f} mm?"
        )
    elif warning := FRUITLET_DIAMETER_MM.format_warning(calipers_mm):
        yield f"{warning} Continue?"
