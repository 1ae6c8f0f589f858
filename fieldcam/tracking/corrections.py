"""Correcting and confirming a list without a data folder, for the Python API and for evaluation.

The app stores the same statements as events, and `storage/journal/lists.py` converts those.
"""

from dataclasses import dataclass, replace
from functools import cached_property
from typing import Self

from fieldcam.tracking.listing import list_fruitlets
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import (
    FIRST_OUTLINE_ID,
    AbsenceAnswer,
    Confirmation,
    LinkAnswer,
    ScanInput,
    StoredNumber,
    View,
)
from fieldcam.types import Answer, Detection, DetectionRef
from fieldcam.types.fruitlet_lists import FruitletList, ListedFruitlet


@dataclass(frozen=True, eq=False)
class CorrectedScans:
    """A cluster's scans in date order. Each statement is about the last, and returns a copy."""

    scans: tuple[ScanInput, ...]

    @cached_property
    def listed(self) -> FruitletList:
        """The fruitlet list of the last scan."""
        return list_fruitlets(track_fruitlets(self.scans), self.scans[-1].day)

    def add_view(self, view: View) -> Self:
        """Add a view, which ends the search for a hidden fruitlet."""
        last = self.scans[-1]
        return self._replace_last(replace(last, views=(*last.views, view), sought=frozenset()))

    def include(self, refs: tuple[DetectionRef, ...]) -> Self:
        """List the fruit that has some detections, even if it was removed before."""
        *earlier, last = self._store_numbers()
        views = []
        for view in last.views:
            restored = {ref.detection for ref in refs if ref.view == view.id}
            views.append(view.correct(struck_out=view.struck_out - restored))
        included = last.included.union(refs)
        last = replace(last, views=tuple(views), included=included)
        return replace(self, scans=(*earlier, last))

    def exclude(self, row: ListedFruitlet) -> Self:
        """Remove a row's detections from the list, with whatever was said about it."""
        *earlier, last = self._store_numbers()
        views = []
        for view in last.views:
            removed = {ref.detection for ref in row.refs if ref.view == view.id}
            views.append(view.correct(struck_out=view.struck_out | removed))
        answers = tuple(answered for answered in last.answers if answered.number != row.number)
        added = last.added - {row.number}
        last = replace(last, views=tuple(views), answers=answers, added=added)
        return replace(self, scans=(*earlier, last))

    def add_outline(
        self, view_id: str, outline: Detection, is_circle: bool, number: int | None = None
    ) -> tuple[Self, DetectionRef]:
        """Add a fruit that was measured by hand in a view, and return the scans and its detection.

        Args:
            view_id: The view.
            outline: The fruit, as `Pipeline.measure_at` returns it.
            is_circle: Whether it was measured between its edges.
            number: The listed fruitlet that it is, if that is known.
        """
        *earlier, last = self._store_numbers()
        (view,) = (view for view in last.views if view.id == view_id)
        used_ids = (fruitlet.id + 1 for fruitlet in view.result.fruitlets)
        ref = DetectionRef(view_id, max([FIRST_OUTLINE_ID, *used_ids]))
        outlined = view.add_outline(replace(outline, id=ref.detection), is_circle, is_circle)
        views = tuple(outlined if other is view else other for other in last.views)
        numbers = dict(last.numbers)
        if number is not None:
            numbers[ref] = StoredNumber(number)
        last = replace(last, views=views, numbers=numbers)
        return replace(self, scans=(*earlier, last)), ref

    def add_hidden(self, row: ListedFruitlet | None) -> Self:
        """Say that a missing fruitlet is on the tree or, for None, that one more is."""
        *earlier, last = self._store_numbers()
        if row is None:
            used = {number.value for scan in (*earlier, last) for number in scan.numbers.values()}
            used.update(other.number for other in self.listed.fruitlets)
            number = max(used, default=0) + 1
            last = replace(last, added=last.added | {number})
        else:
            number = row.number
            answer = AbsenceAnswer(Answer.HIDDEN, number, is_present=True)
            last = replace(last, answers=(*last.answers, answer))
        last = replace(last, sought=last.sought | {number})
        return replace(self, scans=(*earlier, last))

    def confirm(self, is_same_cluster: bool | None = None) -> Self:
        """Say at the tree that the list is whole, and perhaps whether the last one is its own."""
        *earlier, last = self._store_numbers()
        rows = self.listed.fruitlets
        members = {row.number: frozenset(row.refs) for row in rows if row.refs}
        link = None
        if is_same_cluster is not None:
            earlier_refs = frozenset(ref for row in rows for ref in row.earlier_refs)
            link = LinkAnswer(is_same_cluster, earlier_refs)
        confirmation = Confirmation(members, is_complete=True, link=link)
        last = replace(last, confirmation=confirmation)
        return replace(self, scans=(*earlier, last))

    def reopen(self) -> Self:
        """Take back the confirmation."""
        return self._replace_last(replace(self.scans[-1], confirmation=None))

    def _store_numbers(self) -> list[ScanInput]:
        """Return the scans with the list's numbers, to which the next statement may refer."""
        scans = []
        for scan in self.scans:
            view_ids = {view.id for view in scan.views}
            numbers = dict(scan.numbers)
            for ref, number in self.listed.numbers.items():
                if ref.view in view_ids:
                    numbers[ref] = StoredNumber(number)
            scans.append(replace(scan, numbers=numbers))
        return scans

    def _replace_last(self, scan: ScanInput) -> Self:
        return replace(self, scans=(*self.scans[:-1], scan))
