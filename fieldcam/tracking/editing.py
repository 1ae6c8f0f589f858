"""The edits of a fruitlet list, as pure functions from a list and an action to the next list.

The app, `fieldcam.Scan` and the simulated operators all use these. An edit changes only the rows
that it names, and the tracker fills in what it leaves open in those. Any edit ends a confirmation.
"""

import dataclasses
from collections.abc import Iterable, Sequence
from datetime import date
from typing import Self

from msgspec.structs import replace

from fieldcam.growth.rates import is_uncertain_match
from fieldcam.tracking.fusion import fuse_views, is_usable
from fieldcam.tracking.listing import apply_revisions, list_fruitlets
from fieldcam.tracking.reconstruction import locate_rows
from fieldcam.tracking.tracker import complete_scans
from fieldcam.tracking.tracks import FIRST_OUTLINE_ID, ScanInput, View, find_refs, locate_refs
from fieldcam.types import DetectionRef, Presence
from fieldcam.types.fruitlet_lists import Ambiguity, Disagreement, FruitletList, ListedFruitlet
from fieldcam.types.stored_lists import (
    Author,
    Confirmation,
    Link,
    Outline,
    Pixels,
    StoredList,
    StoredRow,
)


@dataclasses.dataclass(frozen=True, slots=True, eq=False)
class EditableList:
    """The list of one of a cluster's scans. Every method returns a new value."""

    scans: tuple[ScanInput, ...]
    """All of the cluster's scans in date order, each with its complete list."""
    day: date
    listed: FruitletList

    @classmethod
    def open(cls, scans: Sequence[ScanInput], day: date) -> Self:
        """Return the list of a day, given scans whose lists are complete."""
        return cls(tuple(scans), day, list_fruitlets({k.day: k.stored for k in scans}, day))

    @classmethod
    def track(cls, scans: Sequence[ScanInput], day: date) -> Self:
        """Complete the lists of a cluster's scans, and return that of a day."""
        return cls.open(complete_scans([], scans), day)

    @property
    def scan(self) -> ScanInput:
        """The list's scan, whose `stored` is the result of the edits."""
        scan = next(scan for scan in self.scans if scan.day == self.day)
        stored = apply_revisions({other.day: other.stored for other in self.scans})[self.day]
        return dataclasses.replace(scan, stored=stored)

    def select(self, day: date) -> Self:
        """Return the list of another of the cluster's scans."""
        return self.open(self.scans, day)

    def add_views(self, *views: View) -> Self:
        """Add views to the scan, which is no edit."""
        return self._with_scan(dataclasses.replace(self.scan, views=(*self.scan.views, *views)))

    def include(self, refs: Sequence[DetectionRef], number: int | None = None) -> Self:
        """Add the fruit that has some unlisted detections, as any row `number` that has no photo.

        A list that shows no fruit, or that a person has called another cluster's, gets that fruit's
        whole cluster.
        """
        edited = self._add_row(StoredRow(pixels=self._locate(refs)), refs[0], number)
        if self.scan.stored.is_other_cluster or not any(row.refs for row in self.listed.fruitlets):
            return edited.choose_cluster(edited.listed.numbers[refs[0]])
        return edited

    def choose_cluster(self, number: int) -> Self:
        """Say that a photographed row is the cluster's, and let the tracker choose the others anew.

        The fruit that a person has added or matched stays, and so does the hidden fruit.
        """
        draft = self.draft
        scan = self.scan.with_list(draft)
        reconstruction, members = locate_rows(fuse_views(scan.views), scan)
        stated = {k for k, kept in members.items() if kept.stated_link or kept.number == number}
        reconstruction = dataclasses.replace(reconstruction, stated=reconstruction.stated | stated)
        rows = [other for other in draft.rows if not other.pixels]
        for landmark in reconstruction.target:
            rows.append(members.get(landmark) or StoredRow(pixels=self._locate(landmark.refs)))
        return self.store(replace(draft, rows=tuple(rows)).open_links())

    def add_outline(self, outline: Outline, number: int | None = None) -> tuple[Self, int | None]:
        """Give a row an outline in place of its last one, or add the outlined fruit.

        Args:
            outline: The fruit, in one of the list's views.
            number: The row that it is, if the person said so.

        Returns:
            The list and the fruit's number, or the unchanged list and None if the outline is of
            another fruit than `number`, or would take a row's only detection away.
        """
        draft = self.draft
        used_ids = (other.detection.id + 1 for other in draft.outlines)
        ref = DetectionRef(outline.capture, max(used_ids, default=FIRST_OUTLINE_ID))
        (view,) = (view for view in self.scan.views if view.id == outline.capture)
        detection = dataclasses.replace(outline.detection, id=ref.detection)
        outline = replace(outline, detection=detection, warp=view.warp)

        # The other views decide which fruit the outline shows.
        trial = replace(draft, rows=(*draft.rows, StoredRow(outline=outline)))
        views = self.scan.with_list(trial).views
        if (landmark := fuse_views(views).find_landmark({ref})) is None:
            return self, None
        pixels = locate_refs(views, landmark.refs)
        owners = []
        for row in draft.members:
            refs = find_refs(views, row.pixels)
            is_covered = bool(row.pixels) and not refs
            if row.number == number or is_covered or not set(refs).isdisjoint(landmark.refs):
                owners.append(row)
        if len(owners) > 1 or (owners and number not in (None, owners[0].number)):
            return self, None
        if owners:
            (owner,) = owners
            both = {*find_refs(views, owner.pixels), *landmark.refs} - {ref}
            if len(both) > len({other.view for other in both}):  # One photo shows them apart.
                return self, None
            pixels = (*(pixel for pixel in owner.pixels if pixel[0] != view.id), *pixels)
            outlined = replace(owner, pixels=pixels, outline=outline, detections=(), source=None)
            edited = self.store(replace_rows(draft, {owner.number: outlined}))
        else:
            edited = self._add_row(StoredRow(pixels=pixels, outline=outline), ref, number)
        return edited, edited.listed.numbers.get(ref)

    def exclude(self, row: ListedFruitlet) -> Self:
        """Take a row off the list. An earlier fruitlet is then not seen, and never fallen."""
        draft = self._free(self.draft, row.number)
        link = None if row.before is None else self.build_link(row)
        removed = (*draft.removed, StoredRow(row.number, self._locate(row.refs), link=link))
        return self.store(replace(draft, removed=removed))

    def match(self, row: ListedFruitlet, earlier: ListedFruitlet | None) -> Self:
        """Say which earlier fruitlet a photographed row is or, for None, that it is new.

        Whatever else the list said about the earlier fruitlet is taken back.
        """
        draft = self.draft
        by_number = {other.number: other for other in draft.rows}
        link = Link(confidence=1.0, made_by=Author.PERSON)
        number = row.number if row.before is None else self.listed.next_number
        if earlier is not None:
            link = self.build_link(earlier)
            number = earlier.number
        matched = replace(by_number[row.number], number=number, link=link)
        if earlier is None:  # Calling it new already contradicts any list that had ruled it out.
            matched = replace(matched, is_accepted=True)
        rows = [other for other in self._free(draft, row.number).rows if other.number != number]
        if number != row.number and number in by_number and by_number[number].pixels:
            rows.append(replace(by_number[number], number=row.number, link=None))
        return self.store(replace(draft, rows=(*rows, matched)))

    def add_hidden(self, missing: ListedFruitlet | None) -> Self:
        """Say that a missing fruitlet is on the tree or, for None, that one more is."""
        row = missing or ListedFruitlet(self.listed.next_number, Presence.SEEN)
        hidden = StoredRow(row.number, link=self.build_link(row), made_by=Author.PERSON)
        return self.store(replace_rows(self.draft, {row.number: hidden}))

    def confirm(self, is_at_tree: bool) -> Self:
        """Say that the rows are the cluster's and, at the tree, that the missing ones fell.

        The list of an interrupted pass says nothing about its missing fruitlets. Any warning of an
        imported view counts as seen. An uncertain link is rated again, given the members.
        """
        listed = self.listed
        is_whole = is_at_tree and not listed.is_partial
        is_gain_shown = Disagreement.GAINED_FRUIT in listed.disagreements
        draft = self.draft
        rows = []
        for row, shown in zip(draft.rows, listed.fruitlets, strict=True):
            if row.is_present:
                is_open = row.link is not None and is_uncertain_match(row.sighting)
                link = replace(row.link, confidence=None) if row.link and is_open else row.link
                is_accepted = row.is_accepted or (is_gain_shown and row.is_gained)
                rows.append(replace(row, link=link, is_accepted=is_accepted))
            elif listed.ambiguity is not Ambiguity.UNLIKE_LAST_VISIT:
                has_fallen = shown.is_fall_stated or (is_whole and shown.is_listed)
                made_by = Author.PERSON if has_fallen else Author.TRACKER
                link = self.build_link(shown)
                rows.append(replace(row, link=link, made_by=made_by, presence=shown.presence))
        counted = listed.present if is_whole else draft.counted
        is_complete = counted == listed.present or self.scan.stored.is_bare
        confirmation = Confirmation.COMPLETE if is_complete else Confirmation.MEMBERS
        draft = replace(draft, rows=tuple(rows), counted=counted, confirmation=confirmation)
        return self.store(draft, dataclasses.replace(self.scan, is_ready=True))

    def confirm_none(self, is_bare: bool) -> Self:
        """Say that none of the fruit in the views is the cluster's, and whether it has none."""
        draft = replace(self.draft.open_links(), rows=(), is_other_cluster=False)
        confirmation = Confirmation.COMPLETE if is_bare else Confirmation.MEMBERS
        return self.store(replace(draft, confirmation=confirmation))

    def reopen(self) -> Self:
        """Take back the confirmation, and any answer about which cluster this is."""
        draft = self.draft.open_links() if self.draft.same_cluster else self.draft
        rows = tuple(replace(row, membership=0.0) for row in draft.rows)
        return self.store(replace(draft, rows=rows, same_cluster=(), is_other_cluster=False))

    def mark_same_cluster(self) -> Self:
        """Say that the list shows the same cluster as that of the day `listed.compared_with`."""
        draft = self.scan.stored if self.listed.is_confirmed else self.draft
        draft = replace(draft, same_cluster=self._locate(self.listed.numbers))
        if self.listed.ambiguity is Ambiguity.AFTER_BARE:
            rows = tuple(replace(row, is_accepted=row.is_present) for row in draft.rows)
            draft = replace(draft, rows=rows)
        return self.store(draft)

    def mark_other_cluster(self) -> Self:
        """Say that the list is not of the tag's cluster, which makes its scan unknown."""
        draft = replace(self.draft, counted=None, same_cluster=(), is_other_cluster=True)
        rows = tuple(
            replace(row, made_by=Author.TRACKER, link=None) if row.pixels else row
            for row in draft.members
        )
        return self.store(replace(draft, rows=rows).open_links())

    @property
    def draft(self) -> StoredList:
        """The list as an edit starts from it: unconfirmed, and with nothing that disagrees."""
        stored = self.scan.stored
        rows = []
        for row, shown in zip(stored.rows, self.listed.fruitlets, strict=True):
            if row.pixels and not row.detections:  # No view shows it any longer.
                link = self.build_link(shown)
                rows.append(replace(row, pixels=(), outline=None, link=link, made_by=Author.PERSON))
            elif row.stated_link and not row.is_present and row.made_by is Author.TRACKER:
                rows.append(replace(row, link=replace(row.stated_link, made_by=Author.TRACKER)))
            else:
                rows.append(row)
        return replace(
            stored,
            views=tuple(view.id for view in self.scan.views if is_usable(view)),
            rows=tuple(rows),
            confirmation=None,
            review=replace(stored.review, disagreements=()),
        )

    def build_link(self, earlier: ListedFruitlet) -> Link:
        """Return the link by which a person names the earlier fruitlet of a row."""
        return Link(earlier.number, self._locate(earlier.earlier_refs), 1.0, Author.PERSON)

    def store(self, draft: StoredList, scan: ScanInput | None = None) -> Self:
        """Give the scan, or a changed copy of it, a new list that knows all of its detections."""
        scan = (scan or self.scan).with_list(draft)
        members = {ref for row in draft.rows for ref in find_refs(scan.views, row.pixels)}
        detections = (ref for landmark in fuse_views(scan.views).landmarks for ref in landmark.refs)
        unlisted = locate_refs(scan.views, (ref for ref in detections if ref not in members))
        draft = replace(draft, unlisted=unlisted)
        scan = dataclasses.replace(scan, stored=draft, disagreement=None, contradicting_views=0)
        return self._with_scan(scan)

    def _free(self, draft: StoredList, number: int | None) -> StoredList:
        """Return a list on which an earlier fruitlet is missing, or without a new one's row."""
        rows = [row for row in draft.rows if row.number != number]
        if (shown := self.listed.find(number or 0)) is not None and shown.before is not None:
            link = replace(self.build_link(shown), made_by=Author.TRACKER)
            rows.append(StoredRow(number, link=link, presence=Presence.NOT_SEEN))
        return replace(draft, rows=tuple(rows))

    def _add_row(self, added: StoredRow, ref: DetectionRef, number: int | None) -> Self:
        """Add a fruit that has the detection `ref`.

        It becomes the row `number`, or else any hidden row that it explains. Rows that a person
        has called another cluster's make way for it.
        """
        draft = self.draft
        if draft.is_other_cluster:
            draft = replace(draft.open_links(), rows=(), is_other_cluster=False)
        removed = tuple(row for row in draft.removed if set(row.pixels).isdisjoint(added.pixels))
        # A fruit that comes back keeps its number, which may be written on it.
        returned = {row.number for row in draft.removed if row not in removed}
        numbers = filter(None, returned - {row.number for row in draft.members})
        draft = replace(draft, removed=removed)
        added = replace(added, made_by=Author.PERSON)
        if (sought := self.listed.find(number or 0)) is not None:
            link = None if sought.before is None else self.build_link(sought)
            found = replace(added, number=number, link=link)
            return self.store(replace_rows(draft, {number: found}))
        hidden = [row for row in self.listed.fruitlets if row.is_present and not row.refs]
        for row in sorted(hidden, key=lambda row: not row.earlier_refs):
            rows = *self._free(draft, row.number).rows, replace(added, number=row.number)
            edited = self.store(replace(draft, rows=rows))
            if edited.listed.numbers.get(ref) == row.number:
                return edited
        added = replace(added, number=min(numbers, default=self.listed.next_number))
        return self.store(replace(draft, rows=(*draft.rows, added)))

    def _with_scan(self, scan: ScanInput) -> Self:
        earlier = [other for other in self.scans if other.day < self.day]
        later = [other for other in self.scans if other.day > self.day]
        return self.open(complete_scans(earlier, [scan, *later]), self.day)

    def _locate(self, refs: Iterable[DetectionRef]) -> Pixels:
        return locate_refs((view for scan in self.scans for view in scan.views), refs)


def replace_rows(stored: StoredList, rows: dict[int | None, StoredRow]) -> StoredList:
    """Return a list that has some rows by their numbers, in place of any that had those."""
    by_number = {row.number: row for row in stored.rows} | rows
    return replace(stored, rows=tuple(by_number.values()))
