"""The corrections of formats 2 and 3, applied to a scan's list as today's edits.

A list that this version stores holds the effects of those that its author had, which then need no
replay.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from msgspec.structs import replace

from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import Entry, Statement
from fieldcam.storage.journal.events import Event
from fieldcam.storage.journal.old_formats import format2, format3
from fieldcam.storage.journal.season import Capture, Cluster, Facts, Scan
from fieldcam.tracking.tracks import ScanInput, View, find_refs
from fieldcam.types import Answer, EntryId, Presence, SizeSource, Status
from fieldcam.types.fruitlet_lists import ListedFruitlet
from fieldcam.types.stored_lists import (
    Author,
    Confirmation,
    Link,
    Outline,
    PixelRef,
    Pixels,
)

if TYPE_CHECKING:
    from fieldcam.tracking.editing import EditableList

FIRST_OLD_OUTLINE_ID = 500
"""The IDs from here on are those of no detection, and of no outline of a stored list."""


@dataclass(frozen=True, slots=True)
class _RowEntry:
    """What a person said about one row of a camera's list."""

    number: int
    pixels: Pixels
    """The row's detections up to its visit, oldest first. Without any, its number names it."""
    is_new: bool = False
    diameter_mm: float | None = None
    is_check: bool = False
    """Whether it is a line of a sheet, which only supplies what the camera's list lacks."""
    has_fallen: bool = False
    is_hidden: bool = False


def restore_view(view: View, capture: Capture) -> View:
    """Return a view with format 2's outlines, and usable if a person kept it despite its flaws."""
    outlines = []
    for index, stated in enumerate(capture.facts.select(format2.Outlined)):
        event = stated.event
        again = view.remeasured.get(stated.entry.id)
        detection = dataclasses.replace(again or event.detection, id=FIRST_OLD_OUTLINE_ID + index)
        correction = event.correction if again is None else view.correction
        outlines.append(Outline(view.id, detection, correction, event.is_circle, event.warp))
    if outlines:  # A stored list must not take them away again.
        view = dataclasses.replace(view.with_outlines(outlines), original=None)
    if view.result.verdict.status is Status.RETAKE and _was_kept_with_flaws(capture):
        verdict = dataclasses.replace(view.result.verdict, status=Status.CONFIRM)
        view = dataclasses.replace(view, result=dataclasses.replace(view.result, verdict=verdict))
    return view


def _was_kept_with_flaws(capture: Capture) -> bool:
    """Return whether a person kept a capture, knowing that its verdict was RETAKE."""
    results = capture.facts.select(events.Analyzed)
    return any(
        keep.entry.has_seen(result.entry) and result.event.status is Status.RETAKE
        for keep in capture.facts.select(events.Kept)
        for result in results
    )


def list_named_pixels(scan: Scan, cluster: Cluster) -> Pixels:
    """Return the detections that a scan's old entries name, which may be in discarded passes."""
    return tuple(at for entry in _iter_row_entries(scan, cluster) for at in entry.pixels)


def list_old_entries(scan: Scan) -> list[EntryId]:
    """Return the IDs of the entries of earlier formats in which a person corrected a scan."""
    facts = scan.facts, *(capture.facts for capture in scan.active)
    old = (stated for k in facts for stated in k.statements if stated.entry.is_old)
    return [stated.entry.id for stated in old if stated.event.describe()]


def restore_scan(
    scan: Scan, cluster: Cluster, inputs: Sequence[ScanInput], follow: Callable[[Pixels], Pixels]
) -> ScanInput:
    """Return the tracker's input for a scan with its old corrections.

    Args:
        scan: The scan.
        cluster: Its cluster.
        inputs: The inputs of the earlier scans, and last this scan's without those corrections.
        follow: Adds a fruit's pixels in the passes that have replaced those that name it.
    """
    current = inputs[-1]
    if not current.views:
        return _tie_sheet(current, scan, cluster)
    stored = scan.stored_list if current.is_touched else None
    holder = None if stored is None or stored.entry.is_old else stored.entry
    taps = [] if stored else _list_taps(scan)
    is_same = stored is None and scan.facts.last(format2.ClusterConfirmed) is not None
    is_unfinished = stored is not None and isinstance(stored.event, format2.ConfirmedList)
    entries = list(_iter_row_entries(scan, cluster, holder))
    is_disowned = holder is None and _is_disowned(scan, cluster)
    numbered = {}
    if is_unfinished or (stored is None and _list_numbered(cluster, [scan])):
        numbered = _list_numbered(cluster, [*_list_earlier(scan, cluster), scan])
    if not (taps or entries or is_same or is_unfinished or is_disowned or numbered):
        return current
    from fieldcam.tracking.editing import EditableList  # This loads SciPy.
    from fieldcam.tracking.tracker import complete_scans

    if is_unfinished:
        current = _tie_hidden_rows(current, scan, cluster)
    editable = EditableList.open(complete_scans(inputs[:-1], [current]), scan.day)
    if not editable.listed.used:
        return current
    if is_disowned:
        return editable.mark_other_cluster().scan
    if is_unfinished:
        editable = editable.store(current.stored)  # This notes the fruit that it left out.
    if current.stored.is_bare:
        return editable.scan
    for tap in taps:
        editable = _relink(_apply_tap(editable, tap))
    if is_same:
        editable = editable.mark_same_cluster()
    for entry in entries:
        entry = dataclasses.replace(entry, pixels=follow(entry.pixels))
        editable = _relink(_apply_entry(editable, entry))
    editable = _keep_stored_links(editable, numbered)

    # An edit ends a confirmation, but an entry did not.
    confirmation = current.stored.confirmation
    if is_same or confirmation is not None:
        is_at_tree = is_unfinished and confirmation is Confirmation.COMPLETE
        editable = editable.confirm(is_at_tree)
    if confirmation is not None and not is_unfinished:
        editable = editable.store(replace(editable.scan.stored, confirmation=confirmation))
    return dataclasses.replace(editable.scan, disagreement=current.disagreement)


def _relink(editable: EditableList) -> EditableList:
    """Propose a list's links again, as the earlier versions did after every correction."""
    if not editable.scan.is_touched:
        return editable
    return editable.store(editable.scan.stored.open_links())


def _is_disowned(scan: Scan, cluster: Cluster) -> bool:
    """Return whether a later confirmation of format 2 took a scan's list for another cluster's."""
    later_lists = (other.stored_list for other in cluster.scans.values() if other.day > scan.day)
    return any(
        view.id in dict(stored.event.other_cluster)
        for stored in later_lists
        if stored is not None and isinstance(stored.event, format2.ConfirmedList)
        for view in scan.views
    )


def _list_numbered(cluster: Cluster, scans: Iterable[Scan]) -> dict[int, Pixels]:
    """Return the detections under each number that format 2 stored in some scans, oldest first."""
    numbers: dict[PixelRef, int] = {}
    for scan in scans:
        for confirmed in scan.facts.all(format2.ConfirmedList):
            rows = confirmed.checked.rows
            numbers |= {at: row.number for row in rows if row.number for at in row.pixels}
        for capture in scan.active:
            stored = capture.facts.all(format2.Numbered)
            numbers |= {
                (k.capture, k.at_px): k.number for k in stored if k.tag_id == cluster.tag_id
            }
    return {
        number: tuple(at for at in numbers if numbers[at] == number)
        for number in set(numbers.values())
    }


def _list_earlier(scan: Scan, cluster: Cluster) -> list[Scan]:
    return [other for other in cluster.scans.values() if other.day < scan.day]


def _tie_sheet(sheet: ScanInput, scan: Scan, cluster: Cluster) -> ScanInput:
    """Give format 2's caliper entries the earlier detections that had their numbers."""
    is_old = (
        isinstance(line, format3.Calipered | format3.Missing) for line in scan.entries.values()
    )
    if not any(is_old):
        return sheet
    numbered = _list_numbered(cluster, _list_earlier(scan, cluster))
    entries = (
        dataclasses.replace(entry, earlier=entry.earlier or numbered.get(entry.number, ()))
        for entry in sheet.entries
    )
    return dataclasses.replace(sheet, entries=tuple(entries))


def _tie_hidden_rows(photos: ScanInput, scan: Scan, cluster: Cluster) -> ScanInput:
    """Give the hidden rows of format 2's list the earlier detections that had their numbers."""
    numbered = _list_numbered(cluster, _list_earlier(scan, cluster))
    rows = []
    for row in photos.stored.rows:
        link = Link(row.number, numbered.get(row.number or 0, ()), 1.0, Author.PERSON)
        rows.append(row if row.pixels else replace(row, link=link, made_by=Author.PERSON))
    return photos.with_list(replace(photos.stored, rows=tuple(rows)))


def _iter_row_entries(
    scan: Scan, cluster: Cluster, holder: Entry | None = None
) -> Iterator[_RowEntry]:
    """Yield a scan's old matches, sizes and answers, without those that `holder`'s list holds."""

    def select[EventT: Event](facts: Facts, kind: type[EventT]) -> list[EventT]:
        return [k.event for k in facts.select(kind) if not (holder and holder.has_seen(k.entry))]

    numbers = [event for view in scan.views for event in select(view.facts, format2.Numbered)]
    is_format_2 = bool(numbers or scan.facts.last(format2.ConfirmedList))
    earlier_scans = _list_earlier(scan, cluster)
    numbered = _list_numbered(cluster, [*earlier_scans, scan]) if is_format_2 else {}
    own_views = {capture.id for capture in scan.captures}
    linked = {event.number for event in numbers if event.is_confirmed and event.scope == "link"}
    for number in sorted(linked & numbered.keys()):
        pixels = numbered[number]
        was_entered = any(number in other.entries for other in earlier_scans)
        yield _RowEntry(number, pixels, own_views.issuperset(dict(pixels)) and not was_entered)

    for event in select(scan.facts, events.CaliperEntry):
        if isinstance(event, format3.Matched):
            yield _RowEntry(event.number, event.pixels, event.is_new)
        elif isinstance(event, format3.Added):
            yield _RowEntry(event.number, numbered.get(event.number, ()), is_hidden=True)
        elif isinstance(event, format3.Calipered | format3.Missing):
            shown = () if event.seen_at is None else (event.seen_at,)
            is_format_4 = event.pixels is None and not (shown or is_format_2 or event.is_new)
            if not is_format_4:
                pixels = event.pixels or (*numbered.get(event.number, ()), *shown)
                yield _convert_line(event, pixels, scan)


def _convert_line(
    event: format3.Calipered | format3.Missing, pixels: Pixels, scan: Scan
) -> _RowEntry:
    entry = _RowEntry(event.number, pixels, event.is_new, is_check=True)
    if isinstance(event, format3.Missing):
        has_fallen = event.answer is Answer.FALLEN
        return dataclasses.replace(entry, has_fallen=has_fallen, is_hidden=event.is_present)
    is_on_sheet = scan.is_calipered and event.seen_at is None
    is_check = not event.overrides or (is_on_sheet and not isinstance(event, format3.AddedWithSize))
    return dataclasses.replace(entry, diameter_mm=event.diameter_mm, is_check=is_check)


def _list_taps(scan: Scan) -> list[events.CaptureEvent]:
    """Return format 2's corrections on a scan's pictures, oldest first."""
    kinds = format2.Struck, format2.Included, format2.TargetChosen, format2.Outlined
    taps: list[Statement[events.CaptureEvent]] = []
    for view in scan.views:
        statements = view.facts.select(events.CaptureEvent)
        taps += [stated for stated in statements if isinstance(stated.event, kinds)]
    return [stated.event for stated in sorted(taps, key=lambda stated: stated.entry.order)]


def _strike(editable: EditableList, row: ListedFruitlet) -> EditableList:
    """Remove a row as the earlier versions did, which let the tracker infer that it fell."""
    stored = editable.exclude(row).scan.stored
    removed = tuple(replace(other, link=None) for other in stored.removed)
    return editable.store(replace(stored, removed=removed).open_links())


def _apply_tap(editable: EditableList, tap: events.CaptureEvent) -> EditableList:
    """Take the fruit that a person tapped off a list, or put it on."""
    if isinstance(tap, format2.Outlined):
        x, y = tap.warp.invert(tap.detection.center_px)
        at_px = round(x), round(y)
    else:
        assert isinstance(tap, format2.Struck | format2.Included | format2.TargetChosen)
        at_px = tap.at_px
    listed = editable.listed
    tapped = set(find_refs(editable.scan.views, [(tap.capture, at_px)]))
    if isinstance(tap, format2.Struck):
        row = next((row for row in listed.fruitlets if tapped.intersection(row.refs)), None)
        return editable if row is None else _strike(editable, row)
    refs = next((refs for refs in listed.unlisted if tapped.intersection(refs)), None)
    if refs is None:
        return editable
    editable = editable.include(refs)
    return editable.choose_cluster(editable.listed.numbers[refs[0]])


def _find_rows(
    editable: EditableList, entry: _RowEntry
) -> tuple[ListedFruitlet | None, ListedFruitlet | None]:
    """Return the row whose photos show an entry's fruit, and the earlier one that it names."""
    listed = editable.listed
    named = find_refs((view for scan in editable.scans for view in scan.views), entry.pixels)
    shown = next((row for row in listed.fruitlets if set(row.refs).intersection(named)), None)
    owners = {ref: row for row in listed.fruitlets for ref in row.earlier_refs}
    earlier = next((owners[ref] for ref in reversed(named) if ref in owners), None)
    namesake = None if entry.is_new else listed.find(entry.number)
    if earlier is None and namesake is not None:
        was_only_calipered = namesake.before is not None and not namesake.earlier_refs
        earlier = namesake if shown is None or was_only_calipered else None
    return shown, earlier


def _apply_entry(editable: EditableList, entry: _RowEntry) -> EditableList:
    """Give the row that an entry names its match, and its size or answer."""
    listed = editable.listed
    shown, earlier = _find_rows(editable, entry)
    if shown is not None:
        editable = _apply_match(editable, entry, shown, earlier)
        row = editable.listed.find(editable.listed.numbers[shown.refs[0]])
    else:
        row = earlier or next((k for k in listed.fruitlets if _is_added(k, entry.number)), None)
    if row is not None and not row.is_present and entry.has_fallen:
        link = editable.build_link(row)
        return _change(editable, row.number, link=link, made_by=Author.PERSON)

    is_on_tree = entry.diameter_mm is not None or entry.is_hidden
    if row is not None:
        number = row.number
        editable = editable.add_hidden(row) if is_on_tree and not row.is_present else editable
    elif is_on_tree:
        number = listed.next_number if listed.find(entry.number) else entry.number
        editable = editable.add_hidden(ListedFruitlet(number, Presence.SEEN))
    has_size = row is not None and row.diameter_mm is not None
    if entry.diameter_mm is None or (entry.is_check and has_size):
        return editable
    size = {"presence": Presence.SIZED, "diameter_mm": entry.diameter_mm, "sd_mm": None}
    return _change(editable, number, **size, source=SizeSource.CALIPERS, is_circled=False)


def _keep_stored_links(editable: EditableList, numbered: dict[int, Pixels]) -> EditableList:
    """Give rows the earlier fruitlets that format 2 stored for them, where the tracker differs."""
    guesses = {}
    for number, pixels in numbered.items():
        shown, earlier = _find_rows(editable, _RowEntry(number, pixels))
        if shown is not None and earlier is not None and earlier is not shown:
            guesses[earlier.number] = editable.build_link(earlier)
            editable = _relink(editable.match(shown, earlier))
    for number, link in guesses.items():  # No person made them, so they give no growth rate.
        guess = replace(link, confidence=0.0, made_by=Author.TRACKER)
        editable = _change(editable, number, link=guess)
    return editable


def _is_added(row: ListedFruitlet, number: int) -> bool:
    return row.number == number and row.before is None and not row.refs


def _apply_match(
    editable: EditableList,
    entry: _RowEntry,
    shown: ListedFruitlet,
    earlier: ListedFruitlet | None,
) -> EditableList:
    """Link a photographed row to an earlier fruitlet, or give a new one its number."""
    if earlier is not None:
        is_settled = earlier is shown and not shown.is_uncertain
        return editable if entry.is_check and is_settled else editable.match(shown, earlier)
    if entry.is_new and shown.before is not None:
        editable = editable.match(shown, None)
    elif shown.before is not None:
        return editable
    number = editable.listed.numbers[shown.refs[0]]
    namesake = editable.listed.find(entry.number)
    if number == entry.number or (namesake is not None and namesake.before is not None):
        return editable
    swap = {number: entry.number, entry.number: number}
    draft = editable.draft
    swapped = (replace(row, number=swap.get(row.number or 0, row.number)) for row in draft.rows)
    return editable.store(replace(draft, rows=tuple(swapped)))


def _change(editable: EditableList, number: int, **fields: object) -> EditableList:
    draft = editable.draft
    rows = (replace(row, **fields) if row.number == number else row for row in draft.rows)
    return editable.store(replace(draft, rows=tuple(rows)))
