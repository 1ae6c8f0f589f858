"""The conversion of a cluster's stored scans and corrections to its fruitlet lists.

This is pure code. The caller loads the views, because their results are files. Tracking imports
SciPy, so that happens only when a list is computed.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date

import msgspec

from fieldcam.growth.visits import is_same_visit
from fieldcam.storage.journal import events
from fieldcam.storage.journal.attempts import choose_attempt
from fieldcam.storage.journal.entries import Entry, Statement
from fieldcam.storage.journal.events import PixelRef, ViewCorrection
from fieldcam.storage.journal.season import Capture, Cluster, Facts, Scan
from fieldcam.tracking.tracks import (
    FIRST_OUTLINE_ID,
    AbsenceAnswer,
    Association,
    CaliperSize,
    Confirmation,
    LinkAnswer,
    ScanInput,
    SizeRule,
    StoredNumber,
    View,
)
from fieldcam.types import Detection, DetectionRef, EntryId, Flag
from fieldcam.types.fruitlet_lists import FruitletList, ScanOutcome
from fieldcam.types.results import find_detection
from fieldcam.types.warps import PixelWarp


@dataclass(frozen=True, slots=True)
class ClusterLists:
    """A cluster's fruitlet lists, which the screens, the tables and the forecast all use."""

    all_by_day: dict[date, FruitletList]
    """The list of each scan that has begun, whatever its outcome."""
    upcoming: FruitletList
    """The list of a later scan that has not begun."""
    unreadable: tuple[EntryId, ...] = ()
    """The captures that were left out, because their result is missing or corrupted."""
    set_aside: tuple[EntryId, ...] = ()
    """The readable views that are not of their scan's current attempt."""

    @property
    def by_day(self) -> dict[date, FruitletList]:
        """The lists of the measured and bare scans, which alone are in the tables and forecast."""
        lists = self.all_by_day.items()
        return {
            day: fruitlet_list
            for day, fruitlet_list in lists
            if fruitlet_list.outcome is not ScanOutcome.UNKNOWN
        }

    @property
    def unchecked(self) -> list[date]:
        """The days whose lists need a check, unless another scan of their visit replaces them."""
        return [
            day
            for day, fruitlet_list in self.all_by_day.items()
            if fruitlet_list.needs_check and (day in self.by_day or not self.has_outcome_near(day))
        ]

    def has_outcome_near(self, day: date) -> bool:
        """Return whether the cluster is measured or bare on any day of the same visit."""
        return any(is_same_visit(known_on, day) for known_on in self.by_day)


def compute_lists(
    cluster: Cluster,
    views: Mapping[EntryId, View],
    method: Association = Association.GEOMETRY,
    size_rule: SizeRule | None = None,
    after: date = date.max,
) -> ClusterLists:
    """Track a cluster, and return the lists of the scans that `select_scans` gives.

    Args:
        cluster: The cluster.
        views: The loaded `list_needed_captures` of those scans by ID, without unreadable ones.
        method: How to match fruitlets.
        size_rule: Which of a day's sizes to use; by default, the method's own rule.
        after: The day for which the `upcoming` list is made. The default is after all scans.
    """
    if not (scans := select_scans(cluster)):
        return ClusterLists({}, FruitletList())
    from fieldcam.tracking.listing import list_fruitlets
    from fieldcam.tracking.tracker import track_fruitlets

    inputs = build_inputs(cluster, views)
    tracking = track_fruitlets(inputs, Association.GEOMETRY, size_rule, list_used_numbers(cluster))
    if method is not Association.GEOMETRY:  # A baseline reuses the default method's outcomes.
        baseline = track_fruitlets(list(tracking.scans.values()), method, size_rule)
        tracking = replace(
            tracking, tracks=baseline.tracks, reconstructions={}, position_estimates={}
        )
    by_day = {}
    for scan in scans:
        fruitlet_list = list_fruitlets(tracking, scan.day)
        by_day[scan.day] = _add_marks(fruitlet_list, scan, views)
    view_ids = [view.id for scan in scans for view in scan.views]
    unreadable = tuple(key for key in view_ids if key not in views)
    current = {view.id for scan_input in inputs for view in scan_input.views}
    set_aside = tuple(key for key in view_ids if key in views and key not in current)
    return ClusterLists(by_day, list_fruitlets(tracking, after), unreadable, set_aside)


def build_inputs(cluster: Cluster, views: Mapping[EntryId, View]) -> list[ScanInput]:
    """Return the tracker's input for each of `select_scans`, with only its current attempt.

    A finished caliper sheet takes the place of views that do not measure the cluster. So do sizes
    and answers for every fruitlet, if they came before those views. The arguments are as for
    `compute_lists`.
    """
    inputs: list[ScanInput] = []

    def measures_cluster(trial: ScanInput) -> bool:
        from fieldcam.tracking.tracker import track_fruitlets

        return track_fruitlets([*inputs, trial]).outcomes.get(trial.day) is ScanOutcome.MEASURED

    def is_measured(attempt: Scan) -> bool:
        return measures_cluster(_build_camera_input(attempt, views, cluster.numbers))

    for scan in select_scans(cluster):
        attempt = choose_attempt(scan, views, is_measured)
        scan_input = build_scan_input(attempt, views, cluster.numbers)
        if scan.views and (scan.is_calipered or _was_stated_before_views(attempt)):
            without_views = replace(scan, left_out=frozenset(view.id for view in scan.captures))
            by_hand = build_scan_input(without_views, views, cluster.numbers)
            if (scan.is_calipered or measures_cluster(by_hand)) and not is_measured(attempt):
                scan_input = by_hand
        inputs.append(scan_input)
    return inputs


def _was_stated_before_views(scan: Scan) -> bool:
    """Return whether a scan has statements about fruitlets, and none of them knew its views."""
    entries = [statement.entry for statement in scan.facts.select(events.FruitletEvent)]
    knew_views = any(view.precedes(entry) for view in scan.views for entry in entries)
    return bool(entries) and not knew_views


def select_scans(cluster: Cluster) -> list[Scan]:
    """Return the scans that get a fruitlet list: those that have begun, and were not skipped."""
    selected = []
    for scan in cluster.scans.values():
        has_begun = scan.views or scan.facts.last(events.FruitletEvent) or scan.has_measurements
        if has_begun and not scan.is_skipped:
            selected.append(scan)
    return selected


def list_used_numbers(cluster: Cluster) -> set[int]:
    """Return the fruitlet numbers that a cluster has given out, which no new fruitlet may get.

    The numbers of a discarded pass are free again, unless the operator has referred to them.
    """
    used = set[int]()
    for scan in cluster.scans.values():
        active = {capture.id for capture in scan.active}
        used.update(numbered.number for numbered in cluster.numbers if numbered.capture in active)
        for event in scan.facts.all(events.FruitletEvent):
            is_about_photographed_fruit = event.seen_at is not None
            if is_about_photographed_fruit or isinstance(event, events.Added | events.Retracted):
                used.add(event.number)
    return used


def align_corrections(
    statements: Sequence[Statement[events.Event]], correction: events.Recalibrated | None
) -> list[ViewCorrection]:
    """Return the corrections of a capture's detections in its current result's pixels.

    A fruit that was outlined under another calibration has no size until it is measured again.

    Args:
        statements: The statements about the capture, oldest first.
        correction: Its latest calibration correction, or None if it has its original calibration.
    """
    warp = correction.warp if correction else PixelWarp()
    measured = _find_measured(statements, correction)
    aligned: list[ViewCorrection] = []
    for statement in statements:
        event = statement.event
        if isinstance(event, events.Outlined):
            detection = measured.get(statement.entry.id) or _move_without_size(event, warp)
            aligned.append(msgspec.structs.replace(event, detection=detection))
        elif isinstance(event, events.Included | events.Struck | events.TargetChosen):
            x, y = warp.apply(event.at_px)
            aligned.append(msgspec.structs.replace(event, at_px=(round(x), round(y))))
    return aligned


def list_stale_outlines(
    statements: Sequence[Statement[events.Event]], correction: events.Recalibrated | None
) -> list[Statement[events.Outlined]]:
    """Return the operator's outlines that have not been measured with the current calibration.

    The arguments are as for `align_corrections`.
    """
    measured = _find_measured(statements, correction)
    outlines = Facts(tuple(statements)).select(events.Outlined)
    return [statement for statement in outlines if statement.entry.id not in measured]


def _find_measured(
    statements: Sequence[Statement[events.Event]], correction: events.Recalibrated | None
) -> dict[EntryId, Detection]:
    """Return the outlined fruit that was measured with a capture's current calibration.

    The key is the ID of the entry with the `Outlined` event. The arguments are as for
    `align_corrections`. An event's `correction` names the calibration that it was measured with,
    and is None for the original one.
    """
    correction_name = correction.calibration.name if correction else None
    measured = {}
    for statement in statements:
        event = statement.event
        if isinstance(event, events.Outlined) and event.correction == correction_name:
            measured[statement.entry.id] = event.detection
        elif isinstance(event, events.Remeasured) and event.correction == correction_name:
            measured[event.outline] = event.detection
    return measured


def _move_without_size(outlined: events.Outlined, warp: PixelWarp) -> Detection:
    """Return a fruit that was outlined under another calibration, moved to its current pixels.

    Its size and depth came from that calibration, so they are removed. `outlined.warp` is inverted
    to get the original pixel, and `warp` leads from there to the current one.
    """
    old = outlined.detection
    x, y = warp.apply(outlined.warp.invert(old.center_px))
    dx, dy = round(x - old.center_px[0]), round(y - old.center_px[1])
    x0, y0, x1, y1 = old.box_px
    return replace(
        old.strip_depth(),
        in_target=True,
        flags=(Flag.MANUAL, Flag.NO_DEPTH),
        center_px=(x, y),
        box_px=(x0 + dx, y0 + dy, x1 + dx, y1 + dy),
        mask=replace(old.mask, x0=old.mask.x0 + dx, y0=old.mask.y0 + dy),
        outline=None,
    )


def apply_corrections(view: View, stated: Iterable[ViewCorrection]) -> View:
    """Return a view with the operator's outlines, removals and target choices applied in order.

    `stated` comes from `align_corrections`. A statement about a pixel is ignored if the current
    result has no detection there.
    """
    for index, event in enumerate(stated):
        if isinstance(event, events.Outlined):
            outline = replace(event.detection, id=FIRST_OUTLINE_ID + index)
            view = view.add_outline(outline, event.is_span, event.is_circle)
        elif (detection := find_detection(view.result.fruitlets, event.at_px)) is None:
            continue
        elif isinstance(event, events.Struck):
            view = view.correct(struck_out=view.struck_out | {detection.id})
        elif isinstance(event, events.Included):
            view = view.correct(struck_out=view.struck_out - {detection.id})
        else:
            view = view.correct(cluster=detection.cluster)
    return view


def _build_camera_input(
    scan: Scan, views: Mapping[EntryId, View], stored: Sequence[events.Numbered]
) -> ScanInput:
    """Return the tracker's input without the sizes and answers that a person gave by number."""
    own_views = {view.id: views[view.id] for view in scan.views if view.id in views}
    numbers: dict[DetectionRef, StoredNumber] = {}
    for numbered in stored:
        ref = _find_ref(own_views, (numbered.capture, numbered.at_px))
        if ref is not None:
            numbers.pop(ref, None)  # This keeps them in the order of their latest statements.
            numbers[ref] = StoredNumber(numbered.number, numbered.is_confirmed, numbered.scope)
    inclusions = (event for view in scan.views for event in view.facts.all(events.Included))
    return ScanInput(
        scan.day,
        tuple(own_views.values()),
        numbers,
        included=_find_refs(own_views, ((event.capture, event.at_px) for event in inclusions)),
        confirmation=_build_confirmation(scan, views, stored),
        is_identified=scan.is_identified,
        is_ready=scan.is_ready,
        is_called_bare=scan.called_bare is not None,
        has_counted_fruit=scan.has_counted_fruit,
        interrupted_views=frozenset(own_views) - {view.id for view in scan.conclusive},
        contradicting_views=scan.contradicting_views,
    )


def _build_confirmation(
    scan: Scan, views: Mapping[EntryId, View], stored: Iterable[events.Numbered]
) -> Confirmation | None:
    """Resolve a confirmed list's pixels to detections, with arguments as for the scan's input."""
    if (event := scan.confirmation) is None:
        return None
    # A match by hand may have changed a number since.
    numbers = {(numbered.capture, numbered.at_px): numbered.number for numbered in stored}
    members: dict[int, frozenset[DetectionRef]] = {}
    for fruitlet in event.fruitlets:
        if fruitlet.pixels:
            number = numbers.get(fruitlet.pixels[0], fruitlet.number)
            if number in members:
                number = max(*members, *numbers.values()) + 1
            members[number] = _find_refs(views, fruitlet.pixels)
    link = None
    if event.is_same_cluster is not None:
        link = LinkAnswer(event.is_same_cluster, _find_refs(views, event.earlier))
    is_disputed = any(conflict.subject == event.fact for conflict in scan.facts.conflicts)
    return Confirmation(members, event.is_complete, link, is_disputed)


def build_scan_input(
    scan: Scan,
    views: Mapping[EntryId, View],
    stored: Sequence[events.Numbered],
) -> ScanInput:
    """Convert a scan to the tracker's input, resolving the pixels in its events to detections.

    Args:
        scan: The scan.
        views: The loaded `list_needed_captures` of all of the cluster's scans, by ID. A statement
            may identify its fruitlet by a view of an earlier visit, or by a discarded one.
        stored: The cluster's stored numbers, oldest first.
    """
    camera_input = _build_camera_input(scan, views, stored)
    own_views = {view.id: view for view in camera_input.views}
    numbers = dict(camera_input.numbers)
    has_stored_numbers = bool(numbers)

    refs = {}
    unmatched = set()
    for event in scan.facts.all(events.FruitletEvent):
        if (pixel_ref := _find_discarded_pixel(scan, event)) is None:
            refs[event] = _find_ref(views, event.seen_at)
            continue
        # The fruit of a discarded pass keeps its number, unless it already has another.
        refs[event] = ref = _match_discarded_pixel(scan, views, pixel_ref)
        same_number = [number for number in numbers.values() if number.value == event.number]
        if ref is not None and not same_number:
            numbers.setdefault(ref, StoredNumber(event.number))
        elif ref is None and not any(number.is_by_hand for number in same_number):
            unmatched.add(event)
    answers = [
        AbsenceAnswer(event.answer, event.number, refs[event], event.is_present)
        for event in scan.facts.all(events.Missing)
    ]

    # A scan by calipers passes its sizes as a whole sheet, in `calipers`.
    is_by_calipers = scan.is_calipered and not own_views
    added = {event.number for event in scan.facts.all(events.Added)}
    sizes = []
    caliper_sizes = [] if is_by_calipers else _list_caliper_sizes(scan)
    for statement, diameter_mm in caliper_sizes:
        event = statement.event
        others = _list_other_fruit(scan, own_views, statement)
        overrides_camera = _overrides_camera(scan, event)
        sizes.append(
            CaliperSize(
                diameter_mm, event.number, refs[event], overrides_camera, others, event in unmatched
            )
        )
        # If the size was typed while views were on the screen and no numbers are stored, its number
        # refers to a fruitlet that the tracker lists anyway.
        had_views = any(_has_seen_result(statement.entry, view) for view in scan.views)
        if refs[event] is None and (has_stored_numbers or not had_views):
            added.add(event.number)
    return replace(
        camera_input,
        numbers=numbers,
        answers=tuple(answers),
        added=frozenset(added),
        sought=frozenset(_iter_sought(scan)),
        sizes=tuple(sizes),
        calipers=scan.caliper_sheet if is_by_calipers else None,
    )


def _iter_sought(scan: Scan) -> Iterator[int]:
    """Yield the numbers of the fruitlets that were called hidden since the last view."""
    for statement in scan.facts.select(events.FruitletEvent):
        event = statement.event
        is_hidden = isinstance(event, events.Missing) and event.is_present
        is_added = isinstance(event, events.Added) and event.diameter_mm is None
        if (is_hidden or is_added) and all(view.precedes(statement.entry) for view in scan.views):
            yield event.number


def list_needed_captures(scan: Scan) -> list[Capture]:
    """Return a scan's views, and the discarded passes in which the operator named a fruit."""
    needed = list(scan.views)
    for event in scan.facts.all(events.FruitletEvent):
        if (pixel_ref := _find_discarded_pixel(scan, event)) is not None:
            needed += _list_discarded_pass(scan, pixel_ref)
    return list(dict.fromkeys(needed))


def _find_discarded_pixel(scan: Scan, event: events.FruitletEvent) -> PixelRef | None:
    """Return where a statement's fruit is, if that is in a photo that the scan has discarded."""
    pixel_ref = event.seen_at
    if pixel_ref is None and isinstance(event, events.Calipered):
        # An entry on a caliper sheet names no photo, but confirms its number in the photos.
        for capture in scan.captures:
            for numbered in capture.facts.all(events.Numbered):
                if numbered.is_confirmed and numbered.number == event.number:
                    pixel_ref = capture.id, numbered.at_px
    if pixel_ref is None or not scan.views:
        return None
    capture_id, _ = pixel_ref
    is_discarded = any(
        capture.id == capture_id and capture not in scan.views for capture in scan.captures
    )
    return pixel_ref if is_discarded else None


def _list_discarded_pass(scan: Scan, pixel_ref: PixelRef) -> list[Capture]:
    capture_id, _ = pixel_ref
    (capture,) = (capture for capture in scan.captures if capture.id == capture_id)
    return [view for view in scan.list_pass(capture) if view.result and view not in scan.views]


def _match_discarded_pixel(
    scan: Scan, views: Mapping[EntryId, View], pixel_ref: PixelRef
) -> DetectionRef | None:
    """Find the current detection of a fruit from a discarded photo, if the match is certain."""
    from fieldcam.tracking.retakes import match_discarded_pass

    if (ref := _find_ref(views, pixel_ref)) is None:
        return None
    discarded, kept = (
        tuple(views[capture.id] for capture in captures if capture.id in views)
        for captures in (_list_discarded_pass(scan, pixel_ref), scan.views)
    )
    return match_discarded_pass(discarded, kept).get(ref)


def _list_caliper_sizes(scan: Scan) -> list[tuple[Statement[events.FruitletEvent], float]]:
    """Return each fruitlet's latest caliper size in mm, unless it was marked as missing since."""
    sizes: dict[int, tuple[Statement[events.FruitletEvent], float]] = {}
    for statement in scan.facts.select(events.FruitletEvent):
        event = statement.event
        if isinstance(event, events.Missing):
            sizes.pop(event.number, None)
        elif isinstance(event, events.Added | events.Calipered) and event.diameter_mm:
            sizes[event.number] = statement, event.diameter_mm
    return list(sizes.values())


def _overrides_camera(scan: Scan, size: events.FruitletEvent) -> bool:
    """Return whether a caliper size replaces the camera's.

    It does if the fruitlet was added by hand, or if the size was entered to override the camera. A
    size on a finished caliper sheet, which names no photo, is only a check of the camera.
    """
    if not isinstance(size, events.Calipered):
        return True
    return size.overrides and not (scan.is_calipered and size.seen_at is None)


def _list_other_fruit(
    scan: Scan, views: Mapping[EntryId, View], size: Statement[events.FruitletEvent]
) -> frozenset[DetectionRef]:
    """Return the detections that were already numbered when a caliper size was entered.

    The operator could see their rows, so a fruitlet that was added by hand is none of them.
    """
    entries = [size.entry]
    for statement in scan.facts.select(events.Unphotographed):
        if statement.event.number == size.event.number:
            entries.append(statement.entry)
    pixel_refs = []
    for view in scan.views:
        for stored in view.facts.select(events.Numbered):
            if any(entry is stored.entry or entry.has_seen(stored.entry) for entry in entries):
                pixel_refs.append((view.id, stored.event.at_px))
    return _find_refs(views, pixel_refs)


def _has_seen_result(entry: Entry, view: Capture) -> bool:
    """Return whether an entry's author had an analysis result of a view."""
    return any(entry.has_seen(statement.entry) for statement in view.facts.select(events.Analyzed))


def _find_ref(views: Mapping[EntryId, View], pixel_ref: PixelRef | None) -> DetectionRef | None:
    """Return the detection at a pixel of a capture.

    Returns None if there is no pixel, if the capture is not among `views`, or if its current result
    has no detection there.
    """
    if pixel_ref is None:
        return None
    capture_id, at_px = pixel_ref
    if (view := views.get(capture_id)) is None:
        return None
    detection = find_detection(view.result.fruitlets, view.warp.apply(at_px))
    return None if detection is None else DetectionRef(view.id, detection.id)


def _find_refs(
    views: Mapping[EntryId, View], pixel_refs: Iterable[PixelRef]
) -> frozenset[DetectionRef]:
    refs = (_find_ref(views, pixel_ref) for pixel_ref in pixel_refs)
    return frozenset(ref for ref in refs if ref is not None)


def _add_marks(
    fruitlet_list: FruitletList, scan: Scan, views: Mapping[EntryId, View]
) -> FruitletList:
    """Return a list whose rows have the marks, such as "king", that the operator gave in a scan.

    A mark goes to the row that now has the detection that was marked, because its number may have
    changed. Without such a detection, the number in the event is used.
    """
    marks: dict[int, list[str]] = {}
    for event in scan.facts.all(events.FruitletEvent):
        if not event.mark:
            continue
        ref = _find_ref(views, event.seen_at)
        number = fruitlet_list.numbers.get(ref, event.number) if ref else event.number
        own_marks = marks.setdefault(number, [])
        if event.mark not in own_marks:
            own_marks.append(event.mark)
    rows = [replace(row, marks=tuple(marks.get(row.number, ()))) for row in fruitlet_list.fruitlets]
    return replace(fruitlet_list, fruitlets=tuple(rows))
