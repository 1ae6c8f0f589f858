"""A cluster's fruitlet list on one visit, and the next step of its scan."""

from collections import Counter
from collections.abc import Hashable
from dataclasses import dataclass, replace
from datetime import date
from enum import StrEnum

from fieldcam.types.blocks import Answer, EntryId
from fieldcam.types.fruitlets import Presence, Sighting, SizeSource
from fieldcam.types.images import Ellipse
from fieldcam.types.results import Expectation

FIRST_VISIT_VIEWS = 3
"""The separate angles that a first visit needs, because nobody knows what is hidden."""
PASS_VIEWS = 9
"""The views that a full loop takes."""
MAX_VIEWS = PASS_VIEWS + 1
"""The views of a full loop, and the one that looks for a hidden fruitlet."""
MAX_TURN_DEG = 45
"""The farthest that a scan asks the operator to move for another view."""


class NextStep(StrEnum):
    """What a scan needs next. The directions are as seen from behind the camera."""

    LEFT = "left"
    RIGHT = "right"
    UP = "up"
    DOWN = "down"
    RETAKE = "retake"
    """The last view was unusable, or there is none yet."""
    CONFIRM = "confirm"
    """More views are unlikely to help, and a person should check the list."""
    DONE = "done"
    """Every fruitlet has a size or has clearly fallen, or a person has confirmed the list."""

    @property
    def is_move(self) -> bool:
        """Whether it asks for a view from another direction."""
        return self in MOVES


MOVES = {
    NextStep.RIGHT: (1, 0),
    NextStep.LEFT: (-1, 0),
    NextStep.UP: (0, 1),
    NextStep.DOWN: (0, -1),
}
"""The unit vector of each move, to the right and up."""


class ScanOutcome(StrEnum):
    """What a scan says about its cluster. `tracking.outcomes` decides it."""

    MEASURED = "measured"
    BARE = "bare"
    UNKNOWN = "unknown"

    def leaves_bare(self, was_bare: bool, has_counted_fruit: bool) -> bool:
        """Return whether a cluster is bare after a scan with this outcome.

        A bare cluster stays so through unknown scans, unless a person counted fruit in one.
        """
        if self is ScanOutcome.UNKNOWN:
            return was_bare and not has_counted_fruit
        return self is ScanOutcome.BARE


class Ambiguity(StrEnum):
    """Why a scan may not be of the tag's cluster. The operator settles it."""

    WHICH_CLUSTER = "which_cluster"
    """Another cluster is about as likely to be the tag's. There are no rates meanwhile."""
    UNLIKE_LAST_VISIT = "unlike_last_visit"
    """The fruitlets do not fit those of the visit before. There are no rates meanwhile."""
    MIXED_VIEWS = "mixed_views"
    """A view shows the tag beside other fruitlets, and was left out."""
    AFTER_BARE = "after_bare"
    """It shows fruit, although a person had said that the cluster is bare."""
    OTHER_CLUSTER = "other_cluster"
    """A person has said that its list is not of the tag's cluster."""


class Disagreement(StrEnum):
    """What contradicts a stored list. The list still counts, but needs a check."""

    CONFLICT = "conflict"
    """Two people changed the list or its views without knowing of each other."""
    REPLACED = "replaced"
    """A new pass or import has taken the place of a list that a person had touched."""
    NEW_FRUIT = "new_fruit"
    """A further view or a new analysis shows fruit that the stored list lacks."""
    LOST_FRUIT = "lost_fruit"
    """No view shows one of the stored list's fruitlets any longer."""
    OTHER_VIEWS = "other_views"
    """Later views of the tag show other fruit."""
    NEW_ABSENCE = "new_absence"
    """A fruitlet of an earlier visit is missing, which the confirmed list did not show."""
    GAINED_FRUIT = "gained_fruit"
    """It has fruit that an earlier list ruled out, by a confirmation at the tree or a removal."""
    CALIPERS = "calipers"
    """An entry of its caliper sheet cannot be tied to the fruit of the earlier photos."""
    EARLIER_CHANGED = "earlier_changed"
    """An earlier list has gained a fruitlet since, or has lost one to which a row was linked."""


@dataclass(frozen=True, slots=True, order=True)
class DetectionRef:
    """One detection in a view's current result. A statement names its pixel instead."""

    view: EntryId
    """The capture's ID."""
    detection: int
    """The `Detection.id` in its result."""


@dataclass(frozen=True, slots=True)
class ListedFruitlet:
    """One fruitlet that a cluster has had, as it is on the list's day."""

    number: int
    presence: Presence
    diameter_mm: float | None = None
    """The weighted mean of today's views, or the size of a fitted circle or on a caliper sheet."""
    sd_mm: float | None = None
    before: Presence | None = None
    """Its state on the previous visit, or None if it is new."""
    last_mm: float | None = None
    """Its latest diameter on an earlier visit."""
    rate_mm_per_day: float | None = None
    """Its growth since then. None if a size is missing or the match is uncertain."""
    is_uncertain: bool = False
    """Whether it has both sizes, but they may not be those of one fruitlet."""
    answer: Answer | None = None
    """What the operator said about it today."""
    refs: tuple[DetectionRef, ...] = ()
    """Its detections in today's views."""
    earlier_refs: tuple[DetectionRef, ...] = ()
    """Its detections on earlier visits, oldest first."""
    expected: tuple[tuple[EntryId, Ellipse], ...] = ()
    """Where it should be in each of today's usable views that does not show it."""
    place_mm: tuple[float, float, float] | None = None
    """Its center in the camera frame of the last usable view, where its live ring starts."""
    confidence: float = 1.0
    """The probability that it is the fruitlet that had this number before."""
    entry_number: int | None = None
    """The number of its entry, if the list is a caliper sheet.

    It differs from `number` only if an earlier list has been renumbered since.
    """
    is_added: bool = False
    """Whether a person put it on the list."""
    is_gained: bool = False
    """Whether it is there although an earlier list ruled it out."""
    is_fall_stated: bool = False
    """Whether a person who confirmed the list said that it fell."""
    found_as: int | None = None
    """The number of a fruitlet that was new when this one was lost, and is taken to be this one.

    The two count once, until the operator says what became of this one.
    """
    is_circled: bool = False
    """As in `Sighting`."""
    source: SizeSource | None = None
    """The instrument that gave its size, if it has one."""

    @property
    def sighting(self) -> Sighting:
        """Its state and size, as input for the growth model."""
        return Sighting(
            self.presence, self.diameter_mm, self.confidence, self.sd_mm, is_circled=self.is_circled
        )

    @property
    def is_listed(self) -> bool:
        """Whether it had not already fallen by the previous visit."""
        return self.presence is not Presence.FALLEN or self.before is not Presence.FALLEN

    @property
    def is_present(self) -> bool:
        """Whether it was seen on the tree, with or without a size."""
        return self.presence in (Presence.SIZED, Presence.SEEN)

    @property
    def is_settled(self) -> bool:
        """Whether the scan needs to find out nothing more about it."""
        return self.presence in (Presence.SIZED, Presence.FALLEN) or self.answer is not None


@dataclass(frozen=True, slots=True)
class FruitletList:
    """The fruitlets of one cluster on one visit, by number."""

    fruitlets: tuple[ListedFruitlet, ...] = ()
    next_step: NextStep = NextStep.RETAKE
    turn_deg: int = 0
    """How far to move around the cluster from the last view, if the next step is a move."""
    used: tuple[EntryId, ...] = ()
    """Today's usable views, in the order in which they were taken."""
    cluster_mm: tuple[float, float, float] | None = None
    """The cluster's center in its tag's frame, if the next view need search only there."""
    final_step: NextStep = NextStep.RETAKE
    """The next step if no more views are taken: DONE, CONFIRM, or RETAKE if no view counts."""
    source: SizeSource = SizeSource.CAMERA
    ambiguity: Ambiguity | None = None
    outcome: ScanOutcome = ScanOutcome.UNKNOWN
    is_interrupted: bool = False
    """Whether the outcome is unknown, and all of its views are from incomplete passes."""
    is_partial: bool = False
    """Whether all of its views are from incomplete passes, which cannot show that a fruit fell."""
    unaided: int | None = None
    """The fruitlets that the camera listed before any correction. None for a caliper sheet."""
    unlisted: tuple[tuple[DetectionRef, ...], ...] = ()
    """The detections of each other fruit near the cluster or its tag, also of removed ones."""
    best_view: EntryId | None = None
    """The usable view that shows most of the cluster, or None if there is none."""
    is_changed: bool = False
    """Whether a person has edited it."""
    is_confirmed: bool = False
    """Whether a person has confirmed its members and nothing disagrees, which locks them."""
    is_complete: bool = False
    """Whether a person has said that the cluster has no other fruit."""
    place_mm: tuple[float, float, float] | None = None
    """The cluster's center in the last usable view's camera frame, if `cluster_mm` is known."""
    disagreements: tuple[Disagreement, ...] = ()
    compared_with: date | None = None
    """The last earlier day whose list counts and has photographed fruit."""
    revised_on: date | None = None
    """The day of the later visit that led the tracker to revise its members, if any."""
    next_number: int = 1
    """A number that none of the cluster's fruitlets has had on any visit."""
    counted: int | None = None
    """A count by eye that differs from it, unless a person has confirmed the list since."""

    def with_count(self, count: int | None) -> FruitletList:
        """Return the list given a count that no confirmation has answered, if there is one."""
        if not (count and self.used) or count == self.present:
            return self
        step, final_step = (
            NextStep.CONFIRM if step is NextStep.DONE else step
            for step in (self.next_step, self.final_step)
        )
        return replace(self, counted=count, next_step=step, final_step=final_step)

    def build_expectation(self, tag_id: int | None, is_followed: bool) -> Expectation:
        """Return where to search the scan's next view.

        The cluster's last position counts only if the preview has followed it since.
        """
        place_mm = self.place_mm if is_followed else None
        return Expectation(
            tag_id, cluster_mm=self.cluster_mm, is_followed=is_followed, place_mm=place_mm
        )

    def conclude(self) -> FruitletList:
        """Return the list of a scan that gets no more views."""
        return replace(self, next_step=self.final_step, turn_deg=0)

    @property
    def fingerprint(self) -> Hashable:
        """A value that changes with anything that a statement about the list depends on."""
        rows = tuple(
            (row.number, row.presence, row.refs, row.earlier_refs) for row in self.fruitlets
        )
        return rows, self.is_confirmed, self.ambiguity, self.disagreements

    @property
    def unsettled(self) -> tuple[ListedFruitlet, ...]:
        """The fruitlets that the scan still looks for."""
        return tuple(row for row in self.fruitlets if not row.is_settled)

    @property
    def missing(self) -> tuple[ListedFruitlet, ...]:
        """The fruitlets that were on the tree at the last visit, and have not been seen today."""
        return tuple(row for row in self.fruitlets if row.is_listed and not row.is_present)

    @property
    def numbers(self) -> dict[DetectionRef, int]:
        """The number of each detection of today and of earlier visits."""
        return {ref: row.number for row in self.fruitlets for ref in (*row.earlier_refs, *row.refs)}

    @property
    def fullest_view(self) -> EntryId | None:
        """The view that shows most of its fruitlets. `best_view` also weighs unlisted fruit."""
        shown = Counter(ref.view for row in self.fruitlets for ref in row.refs)
        return max(filter(None, (self.best_view, *shown)), key=shown.__getitem__, default=None)

    @property
    def is_mostly_unsized(self) -> bool:
        """Whether fewer than half of the fruitlets that were seen have a size or an answer."""
        return 2 * sum(row.presence is Presence.SEEN for row in self.unsettled) > self.present

    @property
    def needs_check(self) -> bool:
        """Whether a camera's list is ambiguous, incomplete or changed, and is not confirmed."""
        if self.is_interrupted or not self.used:
            return False
        if self.disagreements or self.counted is not None:
            return True
        if self.is_confirmed:
            return self.is_link_in_doubt
        if self.outcome is ScanOutcome.BARE:
            return False
        is_incomplete = bool(self.unsettled) or self.is_empty
        return self.ambiguity is not None or is_incomplete or self.is_changed

    @property
    def doubtful(self) -> tuple[ListedFruitlet, ...]:
        """The uncertain matches and the inferred falls of a camera's list that nobody confirmed."""
        if self.is_confirmed or not self.used:
            return ()
        fallen = [row for row in self.missing if row.presence is Presence.FALLEN]
        return *(row for row in self.fruitlets if row.is_uncertain), *fallen

    @property
    def is_link_in_doubt(self) -> bool:
        """Whether it does not fit the last visit, so that a person must compare the two."""
        return self.ambiguity in (Ambiguity.UNLIKE_LAST_VISIT, Ambiguity.AFTER_BARE)

    @property
    def is_empty(self) -> bool:
        """Whether its views found no fruit, so that a person must say if the cluster is bare."""
        has_other_cause = self.is_interrupted or self.ambiguity is not None or self.present > 0
        return self.outcome is ScanOutcome.UNKNOWN and bool(self.used) and not has_other_cause

    @property
    def may_be_bare(self) -> bool:
        """Whether it is unknown, and its views show no fruit that is surely the cluster's.

        Such scans are not missing at random: the scan of a stripped cluster is empty, or shows a
        neighbor and is ambiguous. A confirmation that leaves the doubt open changes nothing.
        """
        shows_own_fruit = self.present > 0 and self.ambiguity is None
        return self.outcome is ScanOutcome.UNKNOWN and bool(self.used) and not shows_own_fruit

    def find(self, number: int) -> ListedFruitlet | None:
        """Return the fruitlet with a number, or None if there is none."""
        return next((row for row in self.fruitlets if row.number == number), None)

    def count(self, *presences: Presence) -> int:
        """Count the fruitlets that are in any of these states."""
        return sum(row.presence in presences for row in self.fruitlets)

    @property
    def present(self) -> int:
        """The number of fruitlets that were seen on the tree. Only these count in the crop load."""
        return self.count(Presence.SIZED, Presence.SEEN)

    @property
    def count_before(self) -> int | None:
        """The number of fruitlets on the tree at the last visit, or None if there was none."""
        earlier = [row.before for row in self.fruitlets if row.before is not None]
        numbers = {row.number for row in self.fruitlets if row.before is not None}
        twice = sum(row.found_as in numbers for row in self.fruitlets)
        return len(earlier) - earlier.count(Presence.FALLEN) - twice if earlier else None

    @property
    def on_tree(self) -> int:
        """The number of fruitlets that are not known to have fallen."""
        twice = sum(row.found_as is not None for row in self.fruitlets)
        return len(self.fruitlets) - self.count(Presence.FALLEN) - twice
