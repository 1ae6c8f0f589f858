"""The rows of a scan's photos, and their links to the earlier list (paper, "Growth Rate Tracking").

Whatever the scan's list already has is kept: its members, their sizes and links, and the states of
the missing fruitlets. Geometry decides only what is open.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

import numpy as np
from msgspec import structs
from scipy.optimize import linear_sum_assignment
from scipy.special import expit, logit

from fieldcam.growth.rates import MIN_MATCH_CONFIDENCE
from fieldcam.tracking.alignment import Pose
from fieldcam.tracking.association import (
    BENT_SD_MM,
    ExpectedFruitlet,
    VisitMatching,
    match_visit,
    weigh_neighbors,
)
from fieldcam.tracking.fusion import fuse_views
from fieldcam.tracking.missing import (
    MIN_FALLEN_PROBABILITY,
    PositionEstimate,
    estimate_occlusion_probability,
    update_fall_probability,
)
from fieldcam.tracking.proposal import GUESS_CONFIDENCE, Proposal
from fieldcam.tracking.reconstruction import (
    Landmark,
    Reconstruction,
    build_observations,
    locate_rows,
)
from fieldcam.tracking.sheets import trust_entries
from fieldcam.tracking.tracks import (
    ScanInput,
    SizeRule,
    Track,
    combine_views,
    find_refs,
    locate_refs,
)
from fieldcam.types import Answer, Presence, Sighting, SizeSource
from fieldcam.types.fruitlet_lists import FIRST_VISIT_VIEWS, Disagreement
from fieldcam.types.results import TYPICAL_DIAMETER_MM
from fieldcam.types.stored_lists import Author, Link, StoredRow

MIN_MATCH_PROBABILITY = 0.3
"""A less likely match is not made. One that is not certain keeps the number, but gives no rate."""
MIN_SAME_CLUSTER_PROBABILITY = 0.98
"""If a loop is less surely of the last visit's cluster, the operator is asked.

About 2% of other clusters pass. One or two photos need only as much as a match does, because real
clusters fit themselves badly in those.
"""
CERTAIN_PROBABILITY = 0.9999
"""Fruit that fits the last visit this well needs no evidence from its neighbors."""
SWAP_SCORE = 1e-6
"""The two partners that a person's match leaves over are paired, if neither has a better one."""
MAX_RELATIVE_SD = 0.2
"""A camera's size with a larger standard deviation, relative to itself, is not reported."""


class Linker:
    """The filling in of a proposal's rows from its scan's views."""

    def __init__(self, proposal: Proposal, rule: SizeRule) -> None:
        """Find the rows of the scan's list among its landmarks and the earlier fruitlets."""
        self._proposal = proposal
        self._rule = rule
        self._scan = proposal.scan
        self._draft = proposal.scan.stored
        self.reconstruction, self._members = locate_rows(fuse_views(self._scan.views), self._scan)
        self.same_cluster = 0.0
        """The probability that the views show the earlier visits' fruit, by geometry alone."""
        self.fits = True
        """Whether they are taken to do so. They are if there is nothing to compare with."""
        self._placed = [track for track, row in proposal.rows.items() if row.place]
        self._links: dict[Landmark, Track | None] = {}
        """The links that are not open. None stands for a fruitlet that a person called new."""
        self._unseen: dict[Track, StoredRow] = {}
        """The list's rows of hidden and missing fruitlets."""
        self._recognized: dict[Landmark, StoredRow] = {}
        """As from `_recognize_unlisted`, if the links are open."""
        self._find_links()
        self._find_unseen()

    def add_views(self) -> None:
        """Give each member a row, linked to an earlier fruitlet or new, and judge the absences."""
        by_views = self.reconstruction
        if self._scan.is_touched:
            self._fill_hidden_rows()
            members = frozenset(self._members)
            self.reconstruction = replace(by_views, stated=members, has_only_stated=True)
        # An edit alone does not say which cluster this is, so until a person has confirmed the
        # list or its link to the last visit, the views decide which landmarks can be matched.
        is_identified = self._draft.confirmation is not None or self._is_called_same()
        membership = (self.reconstruction if is_identified else by_views).membership
        stated = (landmark for landmark, row in self._members.items() if row.stated_link)
        membership = membership | {landmark: 1.0 for landmark in stated if landmark in self._links}
        matched = self._match_tracks(membership) if self._placed else []

        cluster = list(self._members)
        if not self._has_members:
            cluster = by_views.expand_target(matched) if matched else by_views.target
            cluster = [landmark for landmark in cluster if not self._stays_out(landmark)]
        new = [landmark for landmark in cluster if landmark not in matched]
        self._add_new_landmarks(sorted(new, key=self._get_numbering_order), membership)
        self._add_unseen_members()
        for track, row in self._proposal.rows.items():
            if not row.is_present:
                self._proposal.rows[track] = self._judge_absence(track, row)

    @property
    def _has_members(self) -> bool:
        """Whether the list already says which landmarks are the cluster's."""
        return self._scan.is_touched or self._draft.measured_on is not None

    def _stays_out(self, landmark: Landmark) -> bool:
        """Return whether the last visit left a landmark's fruit out, and that should stand.

        It does if a person removed it, or if today's views are not sure of it either.
        """
        if not self.fits or landmark not in self._recognized:
            return False
        removed = find_refs(self._last_photos.views, self._last_photos.stored.removed_pixels)
        is_removed = not set(removed).isdisjoint(self._recognized[landmark].refs)
        return is_removed or self.reconstruction.membership[landmark] < MIN_MATCH_CONFIDENCE

    # Finding what the list's rows are about.

    def _find_links(self) -> None:
        members = sorted(self._members.items(), key=lambda member: member[1].stated_link is None)
        for landmark, row in members:
            if row.link is None or (row.link.number is None and not row.stated_link):
                continue
            track = self._proposal.find_linked(row.link)
            if row.link.number is None or (track and track not in self._links.values()):
                self._links[landmark] = track
            elif self._draft.linked_to is not None:
                self._proposal.disagreements.add(Disagreement.EARLIER_CHANGED)

    def _find_unseen(self) -> None:
        proposal = self._proposal
        for row in sorted(self._draft.rows, key=lambda row: not row.is_present):
            if row.pixels or row.link is None:
                continue
            track = proposal.find_linked(row.link)
            if track in self._unseen or track in self._links.values():
                track = None
            if track is None and row.is_present:
                track = proposal.start_track(row.number)
                proposal.update(track, entered_as=row.number)
            if track is not None:
                self._unseen[track] = row
        lost = (row for row in self._draft.rows if row.pixels and row not in self._members.values())
        named = {
            *self._unseen,
            *self._links.values(),
            *(proposal.get_track(k.number) for k in lost),
        }
        unnamed = (row for track, row in proposal.rows.items() if track not in named)
        if self._draft.linked_to and any(row.presence is not Presence.FALLEN for row in unnamed):
            proposal.disagreements.add(Disagreement.EARLIER_CHANGED)

    def _is_hidden(self, track: Track) -> bool:
        return track in self._unseen and self._unseen[track].is_present

    def _is_free(self, track: Track, landmark: Landmark) -> bool:
        """Return whether the tracker may link a landmark to an earlier fruitlet."""
        if track in self._links.values() or landmark in self._links or self._is_hidden(track):
            return False
        if landmark not in self._members:
            return not self._has_members
        if (missing := self._unseen.get(track)) is None:
            return True
        # While the list is open, adding a fruit takes back its fall.
        has_fallen = self._draft.confirmation is not None and missing.made_by is Author.PERSON
        return self._members[landmark].link is None and not has_fallen

    def _is_called_same(self) -> bool:
        """Return whether a person said that most of this list and of the last are one cluster."""
        views = [*self._proposal.earlier_views, *self._scan.views]
        shown = set(find_refs(views, self._draft.same_cluster))
        lists = [[landmark.refs for landmark in self._members]]
        for scan in reversed(self._proposal.earlier):
            if earlier := [row.refs for row in scan.stored.rows if row.refs]:
                lists.append(earlier)
                break
        return all(2 * sum(map(shown.isdisjoint, rows)) < len(rows) for rows in lists)

    def _fill_hidden_rows(self) -> None:
        """Give a hidden row the one new fruit that fits it, and report any other new fruit."""
        landmarks = self.reconstruction.landmarks
        if self._scan.contradicting_views:
            self._proposal.disagreements.add(Disagreement.OTHER_VIEWS)
        known = set(find_refs(self._scan.views, self._draft.unlisted))
        unlisted = (landmark for landmark in landmarks if landmark not in self._members)
        changed = [landmark for landmark in unlisted if not known.issuperset(landmark.refs)]
        if not changed:
            return
        likely: dict[Landmark, Track] = {}
        if self._placed:
            probabilities = self._match_visit({}).probabilities
            for row, column in np.argwhere(probabilities >= MIN_MATCH_CONFIDENCE):
                likely[landmarks[column]] = self._placed[row]
        cluster = self.reconstruction.expand_target(self._members)
        candidates = [landmark for landmark in changed if landmark in cluster or landmark in likely]
        for track in list(filter(self._is_hidden, self._unseen)):
            wanted = track if track in self._placed else None
            fitting = [landmark for landmark in candidates if likely.get(landmark) is wanted]
            if len(fitting) == 1:
                self._members[fitting[0]] = StoredRow(track.number, made_by=Author.PERSON)
                self._links[fitting[0]] = track
                del self._unseen[track]
                candidates.remove(fitting[0])
        if any(known.isdisjoint(landmark.refs) for landmark in candidates):
            self._proposal.disagreements.add(Disagreement.NEW_FRUIT)

    # Matching the views.

    def _predict(self, track: Track) -> ExpectedFruitlet:
        """Return the last position, size and appearance of a fruitlet that a view has shown."""
        last = track.last
        assert last is not None and last.place is not None
        position = PositionEstimate.from_place(last.place)
        sized = (
            (on, row.sighting) for on, row in reversed(track.visits.items()) if row.diameter_mm
        )
        sized_on, size = next(sized, (self._scan.day, Sighting(Presence.SEEN)))
        refs = next((row.refs for row in reversed(track.visits.values()) if row.refs), ())
        views = (
            view for view in self._proposal.earlier_views if any(k.view == view.id for k in refs)
        )
        observations = (seen for view in views for seen in build_observations(view))
        return ExpectedFruitlet(
            center_mm=position.center_mm,
            covariance_mm2=position.covariance_mm2,
            size=size,
            days=(self._scan.day - sized_on).days,
            fall_probability=last.fall_probability,
            was_present=last.is_present,
            embeddings=tuple(
                k for seen in observations if seen.ref in refs for k in seen.embeddings
            ),
        )

    def _match_visit(
        self, stated: Mapping[int, int | None], others: Sequence[Track] = ()
    ) -> VisitMatching:
        """Match the placed fruitlets, and then any `others`, as in `match_visit`."""
        reconstruction = self.reconstruction
        last = self._last_photos
        constraints = dict(stated)
        for column, landmark in enumerate(reconstruction.landmarks):
            if reconstruction.has_only_stated and landmark not in reconstruction.stated:
                constraints[column] = None
        predicted = [self._predict(track) for track in (*self._placed, *others)]
        days = (self._scan.day - last.day).days
        hidden_count = sum(
            row.is_present and not row.place for row in self._proposal.earlier[-1].stored.rows
        )
        return match_visit(
            predicted, last.stored.review.tag, reconstruction, days, constraints, hidden_count
        )

    @property
    def _last_photos(self) -> ScanInput:
        return next(scan for scan in reversed(self._proposal.earlier) if scan.stored.review.used)

    @property
    def _unlisted(self) -> tuple[StoredRow, ...]:
        """The fruit which the last visit saw, but did not list."""
        guidance = self._last_photos.stored.guidance
        return guidance.unlisted if guidance else ()

    def _add_neighbors(self, same_cluster: float) -> float:
        """Return the probability that the views show the same cluster, given its neighbors too."""
        last = self._last_photos
        sized = [Track(0, {last.day: row}) for row in self._unlisted if row.diameter_mm]
        if not sized or same_cluster > CERTAIN_PROBABILITY:
            return same_cluster
        members, neighbors = (list(map(self._predict, each)) for each in (self._placed, sized))
        days = (self._scan.day - last.day).days
        unedited = fuse_views(self._scan.views)  # An edit hides the neighbors.
        log_odds = weigh_neighbors(members, neighbors, last.stored.review.tag, unedited, days)
        return float(expit(logit(same_cluster) + log_odds))

    def _recognize_unlisted(self) -> dict[Landmark, StoredRow]:
        """Return the landmarks that are fruit which the last visit saw, but did not list."""
        last = self._last_photos
        if not (unlisted := self._unlisted):
            return {}
        matching = self._match_visit({}, [Track(0, {last.day: row}) for row in unlisted])
        is_recognized = matching.probabilities[len(self._placed) :] >= MIN_MATCH_CONFIDENCE
        landmarks = self.reconstruction.landmarks
        return {landmarks[column]: unlisted[row] for row, column in np.argwhere(is_recognized)}

    def _match_tracks(self, membership: Mapping[Landmark, float]) -> list[Landmark]:
        """Give each placed fruitlet its landmark or an absence, and return the matched landmarks.

        `membership` is the probability that each landmark is the cluster's, by this visit alone.
        """
        matching = self._match_visit({})
        self.same_cluster = matching.same_cluster if self.reconstruction.target else 0.0
        # A statement about one row says nothing about the whole cluster. Nor does it raise a doubt
        # about a list that did fit, while any of its links remain.
        same_cluster = 1.0 if self._is_called_same() else self._add_neighbors(matching.same_cluster)
        view_count = min(len(self.reconstruction.poses), len(self._last_photos.stored.review.used))
        is_loop = view_count >= FIRST_VISIT_VIEWS
        needed = MIN_SAME_CLUSTER_PROBABILITY if is_loop else MIN_MATCH_CONFIDENCE
        if self._draft.linked_to is not None and any(self._links.values()):
            needed = MIN_MATCH_CONFIDENCE
            same_cluster = max(same_cluster, needed)
        elif not self._is_called_same():
            # A neighbor fits by chance now and then, but it fits its own last place far better.
            self._recognized = self._recognize_unlisted()
            linked = matching.probabilities.sum(axis=0)
            was_unlisted = [k in self._recognized for k in self.reconstruction.landmarks]
            if 2 * linked @ was_unlisted > linked.sum():
                same_cluster = 0.0
        self.fits = same_cluster >= needed

        matches, matching = self._assign(matching)
        landmarks = self.reconstruction.landmarks
        matched = [landmarks[column] for column in matches.values()]
        # An earlier visit may have missed the tagged cluster, and listed a neighbor. If today's
        # views point to other fruit, their evidence therefore counts against that list.
        likely = {landmark for landmark, probability in membership.items() if probability > 0.5}
        is_disputed = bool(likely) and likely.isdisjoint(matched)
        for row, track in enumerate(self._placed):
            probabilities = matching.probabilities[row]
            if row in matches:
                landmark = landmarks[matches[row]]
                if is_disputed and (before := self._proposal.rows[track].membership) < 1:
                    log_odds = logit(before) + logit(membership[landmark])
                    self._proposal.update(track, membership=float(expit(log_odds)))
                confidence = same_cluster * min(float(probabilities[matches[row]]), 1.0)
                self._record(
                    track, landmark, membership[landmark], confidence * trust_entries(track)
                )
            else:
                self._move_unmatched(track, matching.pose, float(probabilities.sum()))
        return matched

    def _assign(self, matching: VisitMatching) -> tuple[dict[int, int], VisitMatching]:
        """Apply the list's links to a matching, and assign the rest by the Hungarian algorithm.

        Returns:
            The column of each matched row, and the matching given a person's links.
        """
        landmarks = self.reconstruction.landmarks
        is_likely = matching.probabilities > MIN_MATCH_PROBABILITY
        is_swap = np.zeros_like(is_likely)
        matches = {}
        constraints: dict[int, int | None] = {}
        for landmark, linked in self._links.items():
            column = landmarks.index(landmark)
            row = self._placed.index(linked) if linked in self._placed else None
            if row is not None:
                matches[row] = column
            if self._members[landmark].stated_link is None:
                continue  # The tracker's own link is no evidence.
            if row is not None:
                is_swap |= np.outer(is_likely[:, column], is_likely[row])
                if self.fits and not (is_likely[row].any() or is_likely[:, column].any()):
                    continue  # This one fruit has moved far, and must not drag the others along.
            # Stating a match that is already certain changes neither the others nor the falls.
            if row is None or matching.probabilities[row, column] < MIN_MATCH_CONFIDENCE:
                constraints[column] = row
                matching = self._match_visit(constraints)

        scores = np.maximum(matching.probabilities - MIN_MATCH_PROBABILITY, SWAP_SCORE * is_swap)
        for row, column in np.argwhere(scores):
            scores[row, column] *= self._is_free(self._placed[row], landmarks[column])
        for row, column in np.transpose(linear_sum_assignment(scores, maximize=True)).tolist():
            # If the views may show another cluster, a chance match must not decide what is listed.
            may_join = self.fits or landmarks[column] in self.reconstruction.target
            if scores[row, column] and may_join:
                matches[row] = column
        return matches, matching

    def _add_new_landmarks(
        self, new: Sequence[Landmark], membership: Mapping[Landmark, float]
    ) -> None:
        """Give each unmatched landmark to a fruitlet that has no place yet, or to a new one.

        A fruitlet that no view has shown comes from calipers, or was called hidden. Unless a person
        has matched it, it is paired with a landmark by size rank, which is only a guess.
        """
        proposal = self._proposal
        unplaced = [
            track
            for track, row in proposal.rows.items()
            if not (row.place or row.fall_probability or self._unseen.get(track, row).stated_link)
        ]
        unplaced.sort(key=_get_last_size_mm, reverse=True)
        for landmark in new:
            guesses = (track for track in unplaced if self._is_free(track, landmark))
            track = self._links.get(landmark) or next(guesses, None)
            if track is None:
                member = self._members.get(landmark, StoredRow())
                track = proposal.start_track(member.number)
                if member.made_by is Author.PERSON:
                    proposal.update(track, entered_as=member.number)
            elif track in unplaced:
                unplaced.remove(track)
            self._record(track, landmark, membership[landmark], None)

    def _record(
        self, track: Track, landmark: Landmark, membership: float, match_probability: float | None
    ) -> None:
        """Give a fruitlet's row the landmark that shows it, with any size and link that it had.

        Args:
            track: The fruitlet.
            landmark: Today's landmark.
            membership: The probability that the landmark is the cluster's, by this visit alone.
            match_probability: The probability that it is this fruitlet if it is the cluster's, or
                None if the fruitlet has no place to compare with.
        """
        row = self._proposal.rows[track]
        member = self._members.get(landmark, StoredRow())
        membership = min(max(membership, row.membership, member.membership), 1.0)
        link = (member.link if landmark in self._links else None) or row.link or Link()
        if link.confidence is None and match_probability is not None:
            link = structs.replace(link, confidence=match_probability * membership)
        elif link.confidence is None and track.visits:
            link = structs.replace(link, confidence=GUESS_CONFIDENCE)
        # The stored sizes are means, so another rule needs the views.
        has_size = bool(member.detections) and self._rule is SizeRule.MEAN
        is_kept = has_size or member.source is SizeSource.CALIPERS
        size = member.sighting if is_kept else _measure(landmark, self.reconstruction, self._rule)
        size_mm = size.diameter_mm or (row.place.diameter_mm if row.place else TYPICAL_DIAMETER_MM)
        self._proposal.rows[track] = structs.replace(
            row.with_size(size),
            pixels=locate_refs(self._scan.views, landmark.refs),
            detections=tuple(ref.detection for ref in landmark.refs),
            outline=member.outline,
            link=link,
            made_by=member.made_by,
            is_accepted=member.is_accepted,
            place=PositionEstimate(landmark.center_mm, landmark.covariance_mm2, size_mm).to_place(),
            fall_probability=0.0,
            membership=membership,
        )

    def _move_unmatched(self, track: Track, pose: Pose, match_probability: float) -> None:
        """Move an unmatched fruitlet into today's frame, and infer whether it has fallen.

        Args:
            track: A fruitlet with a place, which no landmark was matched to.
            pose: The transform from the last reconstruction's frame to today's.
            match_probability: The probability that one of today's landmarks is it after all.
        """
        row = self._proposal.rows[track]
        assert row.place is not None
        before = PositionEstimate.from_place(row.place)
        covariance = pose.rotation @ before.covariance_mm2 @ pose.rotation.T
        covariance += BENT_SD_MM**2 * np.eye(3) + pose.compute_error_mm2(before.center_mm)
        position = PositionEstimate(pose.apply(before.center_mm), covariance, before.diameter_mm)
        miss_probability = estimate_occlusion_probability(position, self.reconstruction)
        fall_probability = update_fall_probability(row.fall_probability, miss_probability)
        fall_probability *= max(1 - match_probability, 0.0)
        self._proposal.update(track, place=position.to_place(), fall_probability=fall_probability)
        if fall_probability >= MIN_FALLEN_PROBABILITY:
            self._proposal.update(track, presence=Presence.FALLEN)

    def _get_numbering_order(self, landmark: Landmark) -> tuple[int, bool, float]:
        """Return the sort key that gives new landmarks their order of numbering.

        They are ordered by the view that first showed them. Within a view, its target fruitlets
        come first, and then the larger ones.
        """
        first = landmark.observations[0]
        views = list(self.reconstruction.poses)
        if landmark.is_manual and first.fruitlet.cluster is None:
            # A fruit that only the operator found comes after those of all views.
            return len(views), False, self.reconstruction.landmarks.index(landmark)
        is_outside_target = all(fruitlet.id != first.fruitlet.id for fruitlet in first.view.target)
        size_mm = first.fruitlet.diameter_mm or 0.0
        return views.index(first.view), is_outside_target, -size_mm

    # The fruitlets that no view shows.

    def _add_unseen_members(self) -> None:
        """List the hidden fruitlets, and those whose detections are gone."""
        proposal = self._proposal
        unseen = {track: row for track, row in self._unseen.items() if row.is_present}
        for row in self._draft.members:
            if row.pixels and row not in self._members.values():
                proposal.disagreements.add(Disagreement.LOST_FRUIT)
                track = proposal.get_track(row.number)
                if track is None or track in unseen or proposal.rows[track].is_present:
                    track = proposal.start_track(row.number)
                unseen[track] = structs.replace(row, link=proposal.rows[track].link)
        for track, row in unseen.items():
            size = row.sighting if row.source is SizeSource.CALIPERS else Sighting(Presence.SEEN)
            is_answer = bool(track.visits) and not (row.pixels or size.diameter_mm)
            proposal.rows[track] = structs.replace(
                proposal.rows[track].with_size(size),
                pixels=row.pixels,
                outline=row.outline,
                link=row.link,
                made_by=row.made_by,
                answer=Answer.HIDDEN if is_answer else None,
                is_accepted=row.is_accepted,
                fall_probability=0.0,
            )

    def _judge_absence(self, track: Track, inferred: StoredRow) -> StoredRow:
        """Return a missing fruitlet's row. A confirmed list has no fall that it did not show."""
        assert track.last is not None
        before = track.last.presence
        if self._scan.is_bare:
            return inferred
        row = structs.replace(inferred, judged_after=before)
        said = self._unseen.get(track, StoredRow())
        if said.stated_link:
            row = structs.replace(row, link=said.link, made_by=said.made_by)
        if said.made_by is Author.PERSON:
            return structs.replace(row, presence=Presence.FALLEN, fall_probability=1.0)
        if before is Presence.FALLEN:
            return row
        if self._draft.confirmation is not None and said.stated_link is None:
            if self.fits and self._draft.members:
                self._proposal.disagreements.add(Disagreement.NEW_ABSENCE)
            return structs.replace(row, presence=Presence.NOT_SEEN)
        removed = (other.link for other in self._draft.removed if other.link)
        if track in map(self._proposal.find_linked, removed):  # "Not this fruit" is no fall.
            return structs.replace(row, presence=Presence.NOT_SEEN)
        is_shown_missing = said.stated_link is not None and said.presence is Presence.NOT_SEEN
        if said.judged_after is before or is_shown_missing:
            return structs.replace(row, presence=said.presence)
        return row


def _measure(landmark: Landmark, reconstruction: Reconstruction, rule: SizeRule) -> Sighting:
    """Return a landmark's size, unless that is too imprecise and no person has asked for it."""
    size = combine_views(landmark.measurements, rule, reconstruction.count_misses(landmark))
    is_imprecise = (size.sd_mm or 0) > MAX_RELATIVE_SD * (size.diameter_mm or 0)
    if is_imprecise and not landmark.is_manual:
        return Sighting(Presence.SEEN)
    return replace(size, is_circled=landmark.is_circled)


def _get_last_size_mm(track: Track) -> float:
    """Return a fruitlet's latest size, or 0 so that one without any is sorted as the smallest."""
    sizes_mm = (row.diameter_mm for row in reversed(track.visits.values()))
    return next(filter(None, sizes_mm), 0.0)
