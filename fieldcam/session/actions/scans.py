"""Actions on a scan as a whole: finishing it, and correcting its fruitlet list."""

from collections.abc import Collection
from dataclasses import dataclass
from datetime import date

from fieldcam._util.text import format_count
from fieldcam.session.actions.context import (
    advance,
    check_tag,
    move_to,
    require_capture,
    require_tag,
)
from fieldcam.session.errors import CommandRefusedError, ConfirmationRequiredError
from fieldcam.session.view import WalkView
from fieldcam.store.clusters import build_label_rows, load_fruitlet_list, load_scan_rows
from fieldcam.store.queries.history import find_capture_record, list_cluster_captures
from fieldcam.store.rows.annotations import Decision, FruitletMark
from fieldcam.store.rows.base import EntryReason
from fieldcam.store.rows.fruit import CaliperAbsence, MissingFruitlet
from fieldcam.store.store import Store
from fieldcam.types import (
    Action,
    Answer,
    CaptureRecord,
    ClusterState,
    EntryId,
    MarkKind,
    Presence,
    cluster_name,
)
from fieldcam.types.commands import MarkMissing
from fieldcam.types.events import Alternative
from fieldcam.types.scans import FruitletList, NextStep


@dataclass(frozen=True, slots=True)
class StoredScan:
    """The scan of one cluster on one visit, in an open store."""

    store: Store
    block: EntryId
    visit: EntryId
    day: date
    tag_id: int

    @classmethod
    def at(cls, view: WalkView, tag_id: int) -> "StoredScan":
        """Return a cluster's scan on the view's visit."""
        return cls(view.store, view.get_route().block, view.visit, view.get_day(), tag_id)

    def load_list(self) -> FruitletList:
        """Return its fruitlet list and next step."""
        return load_fruitlet_list(self.store.database, self.block, self.tag_id, self.day)

    def list_undecided(self) -> list[CaptureRecord]:
        """Return the captures that were taken since it was last finished, and not rejected."""
        records = list_cluster_captures(self.store.database, self.block, self.tag_id)
        return [each for each in records if each.day == self.day and each.action is None]

    def finish(self, kept: Collection[EntryId] = (), why: str | None = None) -> bool:
        """Accept the views that count, reject the other analyzed ones, and store the numbers.

        `kept` holds the captures that the operator accepts although they are unusable or not
        analyzed. Returns False, and writes nothing, if the scan would be left without a view.
        """
        database, used = self.store.database, self.load_list().used
        decisions = [
            Decision(each.id, Action.ACCEPT if is_used else Action.RETAKE)
            for each in self.list_undecided()
            if (is_used := each.id in kept or (each.result and each.result.id in used))
            or each.result
        ]
        if not decisions or not (used or kept):
            return False
        rows = load_scan_rows(database, self.block, self.tag_id, self.day)
        self.store.append(*decisions, *build_label_rows(database, rows), why=why)
        return True


def finish_scan(view: WalkView, capture: EntryId | None, confirmed: bool) -> str:
    """Finish the current scan, or that of a capture, and return a status message.

    Fruitlets that are still missing are recorded as not seen.

    Raises:
        CommandRefusedError: If it has no photo, or only one of another tag.
        ConfirmationRequiredError: If that would keep a photo that is not analyzed, or the scan's
            only photo although it is unusable, and `confirmed` is false.
    """
    scan = _find_scan(view, capture)
    undecided, used = scan.list_undecided(), scan.load_list().used
    kept = [each.id for each in undecided if each.result is None and not (used and each.failure)]
    if kept and not confirmed:
        raise ConfirmationRequiredError("This photo has no verdict. Keep it anyway?")
    if not used and not kept:
        if not undecided:
            raise CommandRefusedError("This cluster has no usable photo yet.")
        if capture is None:
            check_tag(require_capture(view))
        if not confirmed:
            raise ConfirmationRequiredError("The verdict is RETAKE. Keep this photo anyway?")
        kept = [undecided[-1].id]
    scan.finish(kept)
    if scan.visit == view.visit:
        advance(view, scan.tag_id)
    listed = scan.load_list()
    sized = f"{listed.count(Presence.SIZED)} of {format_count(listed.on_tree, 'fruitlet')} sized"
    return f"{cluster_name(scan.tag_id).capitalize()} is finished" + (
        f": {sized}." if used else "."
    )


def finish_if_done(view: WalkView) -> None:
    """Finish the current scan if it needs nothing more, and stay so that it can be checked."""
    if (tag_id := view.get_current_tag()) is None:
        return
    scan = StoredScan.at(view, tag_id)
    is_analyzed = all(each.result is not None for each in scan.list_undecided())
    is_done = is_analyzed and scan.load_list().next_step is NextStep.DONE
    if is_done and scan.finish(why=EntryReason.SCAN_DONE):
        move_to(view, tag_id)


def walk_on(view: WalkView, tag_id: int | None) -> None:
    """Finish the open scan of a cluster that the operator has left, once it is all analyzed."""
    stop = None if tag_id is None else view.get_route().find_stop(tag_id)
    if stop is not None and stop.state in (ClusterState.UNDECIDED, ClusterState.RETAKE):
        StoredScan.at(view, stop.tag_id).finish()


def mark_missing(view: WalkView, command: MarkMissing) -> str:
    """Record that one fruitlet has fallen or is hidden, and return a status message.

    Raise CommandRefusedError if there is no such fruitlet, or a photo of that day contradicts it.
    """
    scan, answer = _find_scan(view, command.capture), command.answer
    listed = scan.load_list()
    wanted = (each for each in listed.fruitlets if each.number == command.number)
    row = next(iter(listed.unsettled) if command.number is None else wanted, None)
    if row is None:
        raise CommandRefusedError("No fruitlet is missing.", Alternative.ADD_FRUITLET)
    if row.presence is Presence.SIZED or (row.refs and answer is Answer.FALLEN):
        raise CommandRefusedError(f"Fruitlet {row.number} is in a photo of this visit.")
    if row.answer is answer:
        raise CommandRefusedError(f"Fruitlet {row.number} is already marked as {answer}.")
    where = scan.visit, scan.tag_id
    # A detection identifies the fruitlet even if another crew has given it another number.
    if ref := next(iter((*row.earlier_refs, *row.refs)), None):
        view.store.append(MissingFruitlet(*where, ref.result, ref.fruitlet, answer))
    else:
        view.store.append(CaliperAbsence(*where, str(row.number), answer))
    return f"Fruitlet {row.number} was marked as {answer}."


def strike(view: WalkView, number: int) -> str:
    """Mark a fruitlet's detections of today as not a fruitlet, and return a status message."""
    listed = StoredScan.at(view, require_tag(view)).load_list()
    refs = [ref for each in listed.fruitlets if each.number == number for ref in each.refs]
    if not refs:
        raise CommandRefusedError("Select a fruitlet that is in today's photos first.")
    mark = MarkKind.NOT_A_FRUITLET
    view.store.append(*(FruitletMark.on_fruitlet(mark, ref.result, ref.fruitlet) for ref in refs))
    return "Excluded because it is not a fruitlet."


def _find_scan(view: WalkView, capture: EntryId | None) -> StoredScan:
    if capture is None:
        return StoredScan.at(view, require_tag(view))
    record = find_capture_record(view.store.database, capture)
    if record is None or record.visit is None or record.day is None or record.tag_id is None:
        raise CommandRefusedError("This photo's cluster is not known yet.")
    return StoredScan(view.store, view.get_route().block, record.visit, record.day, record.tag_id)
