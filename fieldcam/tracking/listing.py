"""A cluster's stored lists as everything else reads them, with growth rates and the next step.

The screens, the phone page, the tables, the forecast and the Python API all use this one result. It
takes no photos and no tracker, and loads no SciPy.
"""

import dataclasses
from collections.abc import Container, Mapping, Sequence
from datetime import date
from typing import Self

from msgspec.structs import replace

from fieldcam.growth.rates import judge_growth
from fieldcam.tracking.tracks import Track
from fieldcam.types import Presence, SizeSource
from fieldcam.types.fruitlet_lists import (
    FIRST_VISIT_VIEWS,
    FruitletList,
    ListedFruitlet,
    NextStep,
    ScanOutcome,
)
from fieldcam.types.stored_lists import UNTOUCHED, Author, Guidance, StoredList, StoredRow

StoredLists = Mapping[date, StoredList]
"""The list of each of a cluster's scans, in date order."""


def apply_revisions(lists: StoredLists) -> dict[date, StoredList]:
    """Return some lists, with the first one as a later one has revised it."""
    revised = dict(lists)
    for revision in filter(None, (stored.revision for stored in lists.values())):
        if revision.applies_to(lists.get(revision.day)):
            revised[revision.day] = revision.stored
    return revised


def select_known(lists: StoredLists) -> dict[date, StoredList]:
    """Return the measured and the bare lists, with a first visit that a later one has settled."""
    settled = {stored.review.settles for stored in lists.values()}
    known = {}
    for day, stored in apply_revisions(lists).items():
        if day in settled:
            review = replace(stored.review, outcome=ScanOutcome.MEASURED, ambiguity=None)
            known[day] = replace(stored, review=review)
        elif stored.is_known:
            known[day] = stored
    return known


def collect_tracks(lists: StoredLists) -> list[Track]:
    """Return each fruitlet of some lists by number. None has fallen before it was last seen."""
    by_number: dict[int, dict[date, StoredRow]] = {}
    for day, stored in lists.items():
        for row in stored.rows:
            if row.number is not None:
                by_number.setdefault(row.number, {})[day] = row
    for visits in by_number.values():
        last_seen = max((day for day, row in visits.items() if row.is_present), default=date.min)
        for day, row in visits.items():
            if day < last_seen and row.presence is Presence.FALLEN:
                visits[day] = replace(row, presence=Presence.NOT_SEEN)
    return [Track(number, visits) for number, visits in sorted(by_number.items())]


def list_visits(lists: StoredLists) -> dict[date, FruitletList]:
    """Return a cluster's fruitlet list on each day that has a stored one."""
    history = _History.collect(lists)
    return {day: _list_day(history, day) for day in lists}


def list_fruitlets(lists: StoredLists, day: date) -> FruitletList:
    """Return a cluster's fruitlet list and next step on a day, whose scan need not have begun.

    The list has a row for each fruitlet that is known by that day. Its `next_step` is what the
    operator should do now, and its `final_step` is the step if no more views are taken.
    """
    return _list_day(_History.collect(lists), day)


@dataclasses.dataclass(frozen=True, slots=True)
class _History:
    """A cluster's lists, with what is the same for all of their days."""

    lists: StoredLists
    known: dict[date, StoredList]
    tracks: list[Track]
    last_number: int

    @classmethod
    def collect(cls, lists: StoredLists) -> Self:
        known = select_known(lists)
        last_number = max((stored.last_number for stored in lists.values()), default=0)
        return cls(lists, known, collect_tracks(known), last_number)


def _list_day(history: _History, day: date) -> FruitletList:
    lists, known, tracks = history.lists, history.known, history.tracks
    shown = known
    if day in lists and day not in known:  # Its rows are provisional, and no list continues them.
        known = select_known({on: stored for on, stored in lists.items() if on < day})
        shown = known | {day: lists[day]}
        tracks = collect_tracks(shown)
    stored = shown.get(day, UNTOUCHED)
    review = stored.review
    guidance = stored.guidance or Guidance()
    found_as = _pair_lost_with_new(tracks, [on for on in known if on <= day])
    rows = [
        _list_fruitlet(track, day, review.source, guidance, found_as.get(track.number))
        for track in tracks
        if min(track.visits) <= day
    ]
    if not stored.is_known and (review.ambiguity or not any(row.refs for row in rows)):
        rows = [_drop_inferences(row) for row in rows]
    elif not stored.is_known and review.is_partial:
        rows = [_drop_inferred_fall(row) for row in rows]
    photographed = (on for on in known if on < day and any(row.pixels for row in known[on].rows))
    listed = FruitletList(
        fruitlets=tuple(rows),
        used=review.used,
        cluster_mm=guidance.cluster_mm,
        place_mm=guidance.place_mm,
        source=review.source,
        ambiguity=review.ambiguity,
        outcome=review.outcome,
        is_interrupted=review.is_partial and not stored.is_known,
        is_partial=review.is_partial,
        unaided=review.unaided,
        unlisted=tuple(row.refs for row in guidance.unlisted),
        best_view=guidance.best_view,
        is_changed=bool(stored.views),
        is_confirmed=stored.confirmation is not None and not review.disagreements,
        disagreements=review.disagreements,
        compared_with=max(photographed, default=None),
        revised_on=next((on for on in lists if _revises(lists[on], stored)), None),
        next_number=max(history.last_number, stored.last_number) + 1,
        is_complete=review.is_complete,
    )
    return _add_steps(listed, guidance)


def _revises(later: StoredList, shown: StoredList) -> bool:
    return later.revision is not None and later.revision.stored is shown


def is_finished(listed: FruitletList, angles: int) -> bool:
    """Return whether views from a number of separate `angles` leave nothing to find out.

    If any fruitlet is new, as all are on a first visit, others may still be hidden. The cluster
    must then have been seen from several angles.
    """
    has_new_fruitlet = any(row.before is None for row in listed.fruitlets)
    is_settled = bool(listed.fruitlets) and not listed.unsettled
    return is_settled and (angles >= FIRST_VISIT_VIEWS or not has_new_fruitlet)


def _add_steps(listed: FruitletList, guidance: Guidance) -> FruitletList:
    """Return a list with its next and its final step."""
    is_closed = listed.is_confirmed or listed.outcome is ScanOutcome.BARE
    if listed.is_interrupted:
        step = NextStep.RETAKE
    elif listed.needs_check:
        step = NextStep.CONFIRM
    elif is_closed:
        step = NextStep.DONE
    elif listed.used:
        step = NextStep.DONE if is_finished(listed, guidance.angles) else NextStep.CONFIRM
    else:
        # The operator's answers can finish a scan without a photo, as when all fruitlets fell.
        is_answered = any(row.answer for row in listed.fruitlets) and not listed.unsettled
        step = NextStep.DONE if is_answered else NextStep.RETAKE
    if guidance.wanted is None or is_closed or listed.is_interrupted:
        return dataclasses.replace(listed, next_step=step, final_step=step)
    return dataclasses.replace(
        listed, next_step=guidance.wanted, turn_deg=guidance.turn_deg, final_step=step
    )


def _drop_inferences(row: ListedFruitlet) -> ListedFruitlet:
    """Clear a row's growth rate and inferred fall, for a scan that may be of another cluster."""
    if row.refs and row.before is not None:
        has_both_sizes = bool(row.diameter_mm and row.last_mm)
        return dataclasses.replace(
            row, rate_mm_per_day=None, is_uncertain=has_both_sizes, confidence=0.0
        )
    return _drop_inferred_fall(row)


def _drop_inferred_fall(row: ListedFruitlet) -> ListedFruitlet:
    if row.presence is Presence.FALLEN and row.is_listed and row.answer is None:
        return dataclasses.replace(row, presence=Presence.NOT_SEEN)
    return row


def _pair_lost_with_new(tracks: Sequence[Track], days: Container[date]) -> dict[int, int]:
    """Map the number of each lost fruitlet to that of a fruitlet that was new on the same day.

    The two may be one fruitlet, and counting both would inflate the crop load. Only the scans of
    `days` give pairs. There is no pair if the operator answered for the lost fruitlet, or said
    that the other is new.
    """
    lost_by_day: dict[date, list[int]] = {}
    for track in tracks:
        if (lost_on := _find_day_lost(track)) is not None:
            lost_by_day.setdefault(lost_on, []).append(track.number)
    pairs = {}
    for track in tracks:
        first_day = min(track.visits)
        first_visit = track.visits[first_day]
        may_be_lost_one = first_visit.pixels and first_visit.stated_link is None
        if first_day in days and may_be_lost_one and lost_by_day.get(first_day):
            lost_number = lost_by_day[first_day].pop(0)
            pairs[lost_number] = track.number
    return pairs


def _find_day_lost(track: Track) -> date | None:
    """Return the first day of a fruitlet's unexplained absence, which lasts to the latest visit.

    Returns None if the latest visit saw it, or if a fall or an operator's answer explains why it is
    missing.
    """
    lost_on = None
    for day, visit in reversed(track.visits.items()):
        if visit.is_present:
            break
        if visit.presence is not Presence.NOT_SEEN or visit.answer:
            return None
        lost_on = day
    return lost_on


def _list_fruitlet(
    track: Track, day: date, source: SizeSource, guidance: Guidance, found_as: int | None
) -> ListedFruitlet:
    """Build a fruitlet's row in the list of a day, whose instrument is `source`.

    If that day's scan has not begun, the fruitlet is not seen, or fallen if it had already fallen.
    """
    earlier = {on: row for on, row in track.visits.items() if on < day}
    before = earlier[max(earlier)].presence if earlier else None
    absence = Presence.FALLEN if before is Presence.FALLEN else Presence.NOT_SEEN
    today = track.visits.get(day) or StoredRow(presence=absence)
    sized_on = max((on for on, row in earlier.items() if row.diameter_mm), default=day)
    sightings = {on: row.sighting for on, row in track.visits.items() if sized_on <= on <= day}
    judged = judge_growth(sightings, sized_on, day, source)
    ring = next((ring for ring in guidance.rings if ring.number == track.number), None)
    return ListedFruitlet(
        number=track.number,
        presence=today.presence,
        diameter_mm=today.diameter_mm,
        sd_mm=today.sd_mm,
        before=before,
        last_mm=earlier[sized_on].diameter_mm if sized_on < day else None,
        rate_mm_per_day=None if judged.growth is None else judged.growth.rate_mm_per_day,
        is_uncertain=judged.growth is None and bool(judged.flags),
        answer=today.answer,
        refs=today.refs,
        earlier_refs=tuple(ref for row in earlier.values() for ref in row.refs),
        expected=ring.expected if ring else (),
        place_mm=ring.place_mm if ring else None,
        confidence=today.sighting.confidence,
        entry_number=today.entry_number,
        is_added=today.made_by is Author.PERSON and today.is_present,
        is_gained=today.is_gained,
        is_fall_stated=today.made_by is Author.PERSON and not (today.is_present or today.answer),
        found_as=found_as,
        is_circled=today.is_circled,
        source=(today.source or source) if today.diameter_mm else None,
    )
