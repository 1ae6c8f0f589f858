"""The edits of a fruitlet list, as pure functions from a list and an action to a list.

The app, `fieldcam.Scan` and the simulated operators all use these. Each edit starts from the rows
that the person saw, and gives a whole `CheckedList`. Any change of members ends a confirmation.
"""

import dataclasses
from collections.abc import Iterable, Sequence
from datetime import date
from typing import Self

from msgspec.structs import replace

from fieldcam.tracking.fusion import fuse_views, is_usable
from fieldcam.tracking.listing import list_fruitlets
from fieldcam.tracking.reconstruction import locate_rows
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import FIRST_OUTLINE_ID, ScanInput, View, find_refs, locate_refs
from fieldcam.types import DetectionRef, Presence
from fieldcam.types.checked_lists import (
    Absence,
    CheckedList,
    CheckedRow,
    Confirmation,
    Match,
    MissingRow,
    Outline,
    Pixels,
)
from fieldcam.types.fruitlet_lists import Ambiguity, Disagreement, FruitletList, ListedFruitlet


@dataclasses.dataclass(frozen=True, slots=True, eq=False)
class EditableList:
    """The list of one of a cluster's scans. Every method returns a new value."""

    scans: tuple[ScanInput, ...]
    """All of the cluster's scans, in date order."""
    day: date
    listed: FruitletList

    @classmethod
    def track(cls, scans: Sequence[ScanInput], day: date) -> Self:
        """Track a cluster's scans, and return the list of the one on a day."""
        return cls(tuple(scans), day, list_fruitlets(track_fruitlets(scans), day))

    @property
    def scan(self) -> ScanInput:
        """The list's scan, whose `checked` is the result of the edits."""
        return next(scan for scan in self.scans if scan.day == self.day)

    def select(self, day: date) -> Self:
        """Return the list of another of the cluster's scans."""
        return self.track(self.scans, day)

    def add_views(self, *views: View) -> Self:
        """Add views to the scan, which is no edit."""
        return self._with_scan(dataclasses.replace(self.scan, views=(*self.scan.views, *views)))

    def include(self, refs: Sequence[DetectionRef]) -> Self:
        """Add the fruit that has some unlisted detections, and judge the untouched fruit again."""
        checked = self._add_row(self._snapshot(), self._locate(refs))
        scan = self.scan.with_list(checked)
        reconstruction, rows = locate_rows(fuse_views(scan.views), scan)
        stated = {landmark for landmark, row in rows.items() if row.match is not None}
        reconstruction = dataclasses.replace(reconstruction, stated=reconstruction.stated | stated)

        kept = [landmark for landmark in rows if landmark in reconstruction.candidates]
        judged = [row for row in checked.rows if not row.pixels]
        for landmark in reconstruction.expand_target(kept):
            judged.append(rows.get(landmark) or CheckedRow(pixels=self._locate(landmark.refs)))
        return self._store_addition(replace(checked, rows=tuple(judged)), refs[0])

    def add_outline(self, outline: Outline, number: int | None = None) -> tuple[Self, int | None]:
        """Give a row an outline in place of its last one, or add the outlined fruit.

        Args:
            outline: The fruit, in one of the list's views.
            number: The photographed row that it is, if the person said so.

        Returns:
            The list and the fruit's number, or the unchanged list and None if the outline is of
            another fruit than `number`, or would take a row's only detection away.
        """
        checked = self._snapshot()
        used_ids = (other.detection.id + 1 for other in checked.outlines)
        ref = DetectionRef(outline.capture, max(used_ids, default=FIRST_OUTLINE_ID))
        (view,) = (view for view in self.scan.views if view.id == outline.capture)
        detection = dataclasses.replace(outline.detection, id=ref.detection)
        outline = replace(outline, detection=detection, warp=view.warp)

        # The other views decide which fruit the outline shows.
        trial = replace(checked, rows=(*checked.rows, CheckedRow(outline=outline)))
        views = self.scan.with_list(trial).views
        if (landmark := fuse_views(views).find_landmark({ref})) is None:
            return self, None
        pixels = locate_refs(views, landmark.refs)
        owners = []
        for row in checked.rows:
            refs = find_refs(views, row.pixels)
            is_covered = bool(row.pixels) and not refs
            if row.number == number or is_covered or not set(refs).isdisjoint(landmark.refs):
                owners.append(row)
        if len(owners) > 1:
            return self, None
        if owners:
            (owner,) = owners
            both = {*find_refs(views, owner.pixels), *landmark.refs} - {ref}
            if len(both) > len({other.view for other in both}):  # One photo shows them apart.
                return self, None
            elsewhere = (pixel for pixel in owner.pixels if pixel[0] != view.id)
            outlined = replace(
                owner, pixels=(*elsewhere, *pixels), outline=outline, caliper_mm=None
            )
            rows = tuple(outlined if row is owner else row for row in checked.rows)
            edited = self.store(replace(checked, rows=rows))
        else:
            edited = self._store_addition(self._add_row(checked, pixels, outline), ref)
        return edited, edited.listed.numbers.get(ref)

    def exclude(self, row: ListedFruitlet) -> Self:
        """Take a row off the list. An earlier fruitlet is then missing."""
        checked = self._snapshot()
        rows = tuple(other for other in checked.rows if other.number != row.number)
        removed = (*checked.removed, CheckedRow(row.number, self._locate(row.refs)))
        return self.store(replace(checked, rows=rows, removed=removed))

    def match(self, row: ListedFruitlet, earlier: ListedFruitlet | None) -> Self:
        """Say which earlier fruitlet a photographed row is or, for None, that it is new.

        Whatever else the list said about the earlier fruitlet is taken back.
        """
        if earlier is not None:
            match = Match(earlier.number, self._locate(earlier.earlier_refs))
            number = earlier.number
        else:
            match = Match()
            number = row.number if row.before is None else self.listed.next_number
        checked = self._snapshot()
        rows = []
        for other in checked.rows:
            if other.number == row.number:
                rows.append(replace(other, number=number, match=match))
            elif other.number != number:
                rows.append(other)
            elif other.pixels:
                rows.append(replace(other, number=row.number, match=None))
        missing = tuple(fallen for fallen in checked.missing if fallen.number != number)
        return self.store(replace(checked, rows=tuple(rows), missing=missing))

    def add_hidden(self, missing: ListedFruitlet | None) -> Self:
        """Say that a missing fruitlet is on the tree or, for None, that one more is."""
        checked = self._snapshot()
        row = CheckedRow(self.listed.next_number, is_added=True)
        if missing is not None:
            row = replace(row, number=missing.number, earlier=self._locate(missing.earlier_refs))
        return self.store(replace(checked, rows=(*checked.rows, row)))

    def confirm(self, is_at_tree: bool) -> Self:
        """Say that the rows are the cluster's and, at the tree, that the missing ones fell.

        The list of an interrupted pass says nothing about its missing fruitlets. Any warning of an
        imported view counts as seen.
        """
        is_whole = is_at_tree and not self.listed.is_partial
        checked = self._snapshot()
        missing = []
        for row in self.listed.fruitlets:
            if row.is_present or self.listed.ambiguity is Ambiguity.UNLIKE_LAST_VISIT:
                continue
            absence = Absence.NOT_SEEN
            if row.is_fall_stated or (is_whole and row.is_listed):
                absence = Absence.STATED_FALL
            elif row.presence is Presence.FALLEN:
                absence = Absence.INFERRED_FALL
            missing.append(MissingRow(row.number, absence, self._locate(row.earlier_refs)))
        present = self.listed.present
        if is_whole:
            checked = replace(checked, counted=present)
        if Disagreement.GAINED_FRUIT in self.listed.disagreements:
            checked = _accept(checked, [row for row in self.listed.fruitlets if row.is_gained])
        is_complete = checked.counted == present or self.scan.checked.is_bare
        confirmation = Confirmation.COMPLETE if is_complete else Confirmation.MEMBERS
        checked = replace(checked, confirmation=confirmation, missing=tuple(missing))
        return self.store(checked, dataclasses.replace(self.scan, is_ready=True))

    def confirm_none(self, is_bare: bool) -> Self:
        """Say that none of the fruit in the views is the cluster's, and whether it has none."""
        checked = replace(self._snapshot(), rows=(), missing=(), is_other_cluster=False)
        confirmation = Confirmation.COMPLETE if is_bare else Confirmation.MEMBERS
        return self.store(replace(checked, confirmation=confirmation))

    def reopen(self) -> Self:
        """Take back the confirmation, and any answer about which cluster this is."""
        return self.store(replace(self._snapshot(), same_cluster=(), is_other_cluster=False))

    def mark_same_cluster(self) -> Self:
        """Say that the list shows the same cluster as that of the day `listed.compared_with`."""
        checked = replace(self._snapshot(), same_cluster=self._locate(self.listed.numbers))
        if self.listed.is_confirmed:
            stored = self.scan.checked
            checked = replace(checked, confirmation=stored.confirmation, missing=stored.missing)
        if self.listed.ambiguity is Ambiguity.AFTER_BARE:
            checked = _accept(checked, self.listed.fruitlets)
        return self.store(checked)

    def mark_other_cluster(self) -> Self:
        """Say that the list is not of the tag's cluster, which makes its scan unknown."""
        checked = replace(self._snapshot(), missing=(), counted=None)
        rows = tuple(replace(row, is_added=False, match=None) for row in checked.rows)
        return self.store(replace(checked, rows=rows, same_cluster=(), is_other_cluster=True))

    def snapshot(self) -> Self:
        """Store the list as it is shown, but unconfirmed."""
        return self.store(self._snapshot())

    def _snapshot(self) -> CheckedList:
        """Return the list as it is shown, but unconfirmed."""
        scan = self.scan
        _, stored = locate_rows(fuse_views(scan.views), scan)
        by_refs = {landmark.refs: row for landmark, row in stored.items()}
        accepted = {row.number for row in scan.checked.rows if row.is_accepted}
        rows = []
        falls = []
        for row in self.listed.fruitlets:
            earlier = self._locate(row.earlier_refs)
            if row.refs:
                before = by_refs.get(row.refs, CheckedRow(is_added=scan.is_touched))
                rows.append(replace(before, number=row.number, pixels=self._locate(row.refs)))
            elif row.is_present:
                hidden = CheckedRow(
                    row.number, is_added=True, earlier=earlier, caliper_mm=row.diameter_mm
                )
                rows.append(replace(hidden, is_accepted=row.number in accepted))
            elif row.is_fall_stated and not scan.is_bare:
                falls.append(MissingRow(row.number, Absence.STATED_FALL, earlier))
        return replace(
            scan.checked,
            views=tuple(view.id for view in scan.views if is_usable(view)),
            rows=tuple(rows),
            confirmation=None,
            missing=tuple(falls),
        )

    def _add_row(
        self, checked: CheckedList, pixels: Pixels, outline: Outline | None = None
    ) -> CheckedList:
        """Return a list with one more row. Rows that are of another cluster make way for it."""
        rows = () if checked.is_other_cluster else checked.rows
        removed = tuple(row for row in checked.removed if set(row.pixels).isdisjoint(pixels))
        # A fruit that comes back keeps its number, which may be written on it.
        taken = {row.number for row in rows}
        returned = (row for row in checked.removed if row not in removed)
        number = next((row.number for row in returned if row.number not in taken), None)
        added = CheckedRow(number, pixels, outline=outline, is_added=True)
        return replace(checked, rows=(*rows, added), removed=removed, is_other_cluster=False)

    def _store_addition(self, checked: CheckedList, ref: DetectionRef) -> Self:
        """Store a list, without the hidden row that the fruit with a new detection explains."""
        hidden_rows = [row for row in checked.rows if not row.pixels]
        for hidden in sorted(hidden_rows, key=lambda row: not row.earlier):
            rows = [row for row in checked.rows if row is not hidden]
            for index, row in enumerate(rows):
                if row.number is None and row.is_added:
                    rows[index] = replace(row, number=hidden.number)
            edited = self.store(replace(checked, rows=tuple(rows)))
            if edited.listed.numbers.get(ref) == hidden.number:
                return edited
        return self.store(checked)

    def store(self, checked: CheckedList, scan: ScanInput | None = None) -> Self:
        """Give the scan, or a changed copy of it, a new list that knows all of its detections."""
        scan = (scan or self.scan).with_list(checked)
        members = {ref for row in checked.rows for ref in find_refs(scan.views, row.pixels)}
        detections = (ref for landmark in fuse_views(scan.views).landmarks for ref in landmark.refs)
        unlisted = locate_refs(scan.views, (ref for ref in detections if ref not in members))
        checked = replace(checked, unlisted=unlisted)
        scan = dataclasses.replace(scan, checked=checked, disagreement=None, contradicting_views=0)
        return self._with_scan(scan)

    def _with_scan(self, scan: ScanInput) -> Self:
        scans = [scan if other.day == self.day else other for other in self.scans]
        return self.track(scans, self.day)

    def _locate(self, refs: Iterable[DetectionRef]) -> Pixels:
        return locate_refs((view for scan in self.scans for view in scan.views), refs)


def _accept(checked: CheckedList, gained: Iterable[ListedFruitlet]) -> CheckedList:
    numbers = {row.number for row in gained}
    rows = (
        replace(row, is_accepted=True) if row.number in numbers else row for row in checked.rows
    )
    return replace(checked, rows=tuple(rows))
