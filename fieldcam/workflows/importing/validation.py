"""Validation of an import's passes: each is accepted, already stored, or held back."""

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import date
from functools import cache
from operator import attrgetter

from fieldcam.errors import InputError
from fieldcam.season.commands.blocks import is_out_of_season
from fieldcam.season.commands.foreign_tags import OtherBlocks
from fieldcam.storage.journal.events import Footage
from fieldcam.storage.journal.season import Capture
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.types import TAG_SIZE_MM, Calibration, Status
from fieldcam.vision.calibration.drift import DRIFT_SIZE
from fieldcam.vision.calibration.formats.readers import load_camera
from fieldcam.workflows.importing.candidates import NewPass, StoredPass, locate_footage
from fieldcam.workflows.importing.comparison import find_contradiction, is_copy
from fieldcam.workflows.importing.requests import (
    HoldCode,
    HoldReason,
    ImportConflict,
    ImportRequest,
    Outcome,
)

FORCE_HINT = "To insist, add --force."
EXCLUDED = "It was left out, withdrawn or retaken. To use it after all, add --replace."
REPLACE_HINT = "To withdraw that import and make this one instead, add --replace."


@dataclass(frozen=True, slots=True)
class Decision:
    """The validator's outcome for one pass, with its reason and the passes that it replaces."""

    outcome: Outcome
    note: str = ""
    hold_reason: HoldReason | None = None
    original: NewPass | StoredPass | None = None
    """The stored or earlier pass that it duplicates, if any."""
    replaced: tuple[StoredPass, ...] = ()
    """The stored passes that are withdrawn if it is accepted."""
    warnings: tuple[str, ...] = ()


@dataclass(eq=False)
class Validator:
    """A checker of an import's passes for duplicates, contradictions and implausible dates."""

    request: ImportRequest
    stored: Sequence[StoredPass]
    seasons: dict[str, StoredSeason]
    """By the label of their block."""
    replaced: set[Capture]
    """The captures of the same files, if their import is to be replaced."""
    load_blocks: Callable[[date], OtherBlocks]
    """Loads the tags of all blocks that are in season on a day."""
    decisions: dict[NewPass, Decision] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self._by_file = defaultdict[str, set[StoredPass]](set)
        for stored in self.stored:
            for taken in (capture.taken for capture in stored.captures):
                self._by_file[taken.left.name].add(stored)
                self._by_file[taken.frame.sha256 if taken.frame else ""].add(stored)
        self._excluded = defaultdict[tuple[str, int], list[Footage]](list)
        for block, season in self.seasons.items():
            for footage in (*season.left_out, *map(locate_footage, season.withdrawn.values())):
                self._excluded[block, footage.tag_id].append(footage)
        self._load_blocks = cache(self.load_blocks)
        self._routed = {block for block, season in self.seasons.items() if season.route}
        self._new_tags: dict[tuple[str, int], bool] = {}
        """Whether another block has a tag, for the tags of blocks that have no route yet."""
        self._is_copy = cache(is_copy)
        self._find_contradiction = cache(find_contradiction)

    def find_stored(self, new: NewPass) -> StoredPass | None:
        """Return the earlier import of the same pass, unless it is being replaced."""
        shots = new.found.shots
        images = {(shot.left, shot.right) for shot in shots}
        candidates = {stored for shot in shots for stored in self._by_file[shot.video or shot.left]}
        for stored in sorted(candidates | self._by_file[shots[0].left], key=attrgetter("key")):
            same_captures = []
            for capture in stored.captures:
                taken = capture.taken
                is_same = new.overlaps(locate_footage(capture))
                # The same images in another video are a copy, which may have another date.
                if is_same or (not taken.frame and (taken.left.name, taken.right.name) in images):
                    same_captures.append(capture)
            if same_captures and self.replaced.isdisjoint(same_captures):
                return StoredPass(stored.season, tuple(same_captures))
        return None

    def is_excluded(self, new: NewPass) -> bool:
        """Return whether a pass was withdrawn or left out, and this request does not restore it."""
        if self.request.replaces or new.key in self.request.user_answers:
            return False
        stored = self.find_stored(new)
        if stored is not None and stored.block == new.block:
            return stored.is_retaken
        return any(map(new.overlaps, self._excluded[new.block, new.tag_id]))

    def needs_analysis(self, new: NewPass) -> bool:
        """Return whether a pass is not stored yet, or must replace its earlier import."""
        if (stored := self.find_stored(new)) is None:
            return True
        if stored.is_retaken:
            return not self.is_excluded(new)
        is_overridden = HoldCode.IMPORTED in self.request.get_answer(new.key).overridden
        return is_overridden and self.describe_difference(new, stored) is not None

    def add(self, new: NewPass) -> None:
        """Validate one more pass, and again the others that it may affect.

        It must be analyzed if it `needs_analysis`. Of two copies, the earlier is the original.
        """
        self.decisions[new] = Decision(Outcome.HELD)
        tags = {new.tag_id}
        had_own_tags = self._has_own_tags(new.block)
        if new.block not in self._routed:
            key = new.block, new.tag_id
            self._new_tags[key] = self._new_tags.get(key) or self._find_owner(new) is not None
        if self._has_own_tags(new.block) != had_own_tags:
            tags.update(new_pass.tag_id for new_pass in self.decisions)
        for tag_id in sorted(tags):
            self._validate_tag(tag_id)

    def _validate_tag(self, tag_id: int) -> None:
        passes = [new_pass for new_pass in self.decisions if new_pass.tag_id == tag_id]
        originals: list[NewPass] = []
        for new_pass in passes:
            decision = self.decisions[new_pass] = self._validate_individually(new_pass, originals)
            if decision.outcome in (Outcome.MEASURED, Outcome.HELD) and decision.original is None:
                originals.append(new_pass)
        distinct = [
            new_pass
            for new_pass in originals
            if self.decisions[new_pass].outcome is Outcome.MEASURED
        ]
        # Only passes that would otherwise be accepted can contradict each other.
        for new_pass in distinct:
            others: list[NewPass | StoredPass] = [*self._list_stored(new_pass), *distinct]
            self.decisions[new_pass] = self._apply_violations(
                new_pass, self.decisions[new_pass], self._list_contradictions(new_pass, others)
            )

    def _validate_individually(self, new: NewPass, earlier: Sequence[NewPass]) -> Decision:
        decision = Decision(Outcome.MEASURED)
        stored = self.find_stored(new)
        if self.request.get_answer(new.key).is_left_out:
            return Decision(Outcome.SKIPPED, EXCLUDED, original=stored)
        if self.is_excluded(new):
            if stored is not None and stored.block != new.block:
                return Decision(
                    Outcome.KNOWN, f"It was moved to block {stored.block}.", original=stored
                )
            return Decision(Outcome.SKIPPED, EXCLUDED, original=stored)
        if stored is not None and stored.is_retaken:
            decision = replace(decision, replaced=(stored,))
        elif stored is not None:
            if (difference := self.describe_difference(new, stored)) is None:
                return Decision(Outcome.KNOWN, original=stored)
            text = f"It was already imported {difference}. {REPLACE_HINT}"
            decision = self._apply_violations(new, decision, [(HoldCode.IMPORTED, text, stored)])
            if decision.outcome is Outcome.HELD:
                return replace(decision, original=stored)

        others: list[NewPass | StoredPass] = [*self._list_stored(new), *earlier]
        for other in others:
            if decision.replaced or not self._is_copy(new, other):
                continue
            if self.request.replaces and isinstance(other, StoredPass):
                decision = replace(decision, replaced=(other,))
            elif (other.block, other.day) == (new.block, new.day):
                return Decision(Outcome.KNOWN, f"It is a copy of {other.name}.", original=other)
            else:
                text = (
                    f"It is a copy of {other.name}, which is for {_format_visit(other)}. A copy"
                    " needs no import."
                )
                if isinstance(other, StoredPass):
                    text += " To use it in place of that one, add --replace."
                decision = self._apply_violations(new, decision, [(HoldCode.COPY, text, other)])
                if decision.outcome is Outcome.HELD:
                    return replace(decision, original=other)
        return self._apply_violations(new, decision, list(self._check_placement(new)))

    def describe_difference(self, new: NewPass, stored_pass: StoredPass) -> str | None:
        """Describe how a pass's earlier import differs in its options, or return None."""
        first = stored_pass.captures[0]
        # Without a given day, one that was given or corrected earlier stands.
        is_day_given = self.request.day or self.request.get_answer(new.key).day or not new.is_filmed
        if stored_pass.block != new.block or (is_day_given and stored_pass.day != new.day):
            return f"as {_format_visit(stored_pass)}"
        if first.taken.tag_expected != new.tag_id:
            return f"as tag {first.taken.tag_expected}"
        size_mm = stored_pass.season.get_tag_size_mm(first) or TAG_SIZE_MM
        if self.request.tag_size_mm and new.tag_size_mm != size_mm:
            return f"with a tag size of {size_mm:g} mm, which can be corrected in Setup"
        stored = stored_pass.season.locate_files(first).calibration
        given = new.files[0].calibration
        if stored is None or given is None or stored.name == given.name:
            return None
        with suppress(InputError):  # It may be the same one in another format.
            camera = load_camera(stored)
            if isinstance(camera, Calibration) and camera == load_camera(given):
                return None
        return "with another calibration"

    def _list_stored(self, new: NewPass) -> list[StoredPass]:
        """Return the other passes of a tag in all blocks, without those that are being replaced."""
        stored = self.find_stored(new)
        gone = self.replaced.union(stored.captures if stored else ())
        return [
            stored
            for stored in self.stored
            if stored.tag_id == new.tag_id and gone.isdisjoint(stored.captures)
        ]

    def _check_placement(self, new: NewPass) -> Iterator[_Violation]:
        """Yield the problems with a pass's date, its block, or replacing its earlier import."""
        if self.request.block is None:
            return
        for other in self.decisions:
            is_same_scan = (other.tag_id, other.day) == (new.tag_id, new.day)
            if is_same_scan and self.is_excluded(other) and self._is_copy(new, other):
                text = (
                    f"It is a copy of {other.name}, which was left out or withdrawn. {FORCE_HINT}"
                )
                yield HoldCode.COPY, text, None
        if new.hold_reason is not None:
            yield new.hold_reason.kind, new.hold_reason.text, None
        # A new block whose tags are all another's has been given the same numbers.
        is_trusted = self.request.get_answer(new.key).block or not self._has_own_tags(new.block)
        owner = None if is_trusted else self._find_owner(new)
        if owner is not None:
            text = (
                f'Tag {new.tag_id} belongs to block {owner}. Import it with --block "{owner}",'
                " unless both blocks have a tag with this number."
            )
            yield HoldCode.OFF_ROUTE, text, None
        if (season := self.seasons.get(new.block)) is not None:
            days = self._list_kept_days(season)
            if is_out_of_season(new.day, days):
                text = (
                    f"{new.day} is outside the season of block {new.block}, which was last walked"
                    f" on {max(days)}. A block covers one season. Correct either date, or use"
                    " another block."
                )
                yield HoldCode.NO_DATE, text, None
            is_off_route = season.is_planned and new.is_filmed and new.tag_id not in season.route
            if is_off_route and owner is None:
                yield HoldCode.OFF_ROUTE, f"Tag {new.tag_id} is not on the block's route.", None
        if (other_mm := self._find_other_tag_size_mm(new)) is not None:
            text = (
                f"Tag {new.tag_id} was {other_mm:g} mm wide in an earlier import, and"
                f" {new.tag_size_mm:g} mm would give its fruit false growth rates. If it is the"
                " same card, enter its size in Setup, and leave out --tag-size-mm."
            )
            yield HoldCode.TAG_SIZE, text, None
        results = (
            capture.result for capture in self.replaced if capture.taken.tag_expected == new.tag_id
        )
        if any(result and result.status is Status.ACCEPT for result in results):
            verdicts = [view.result.verdict for view in new.load_views()]
            if not any(verdict.status is Status.ACCEPT for verdict in verdicts):
                reasons = (reason.text for verdict in verdicts for reason in verdict.reasons)
                text = f"The earlier import has good photos, and this one none. {next(reasons, '')}"
                yield HoldCode.WORSE, text, None

    def _has_own_tags(self, block: str) -> bool:
        """Return whether a block has a route, or this import gives it a tag that no other has."""
        shared = (is_shared for (name, _), is_shared in self._new_tags.items() if name == block)
        return block in self._routed or not all(shared)

    def _find_owner(self, new: NewPass) -> str | None:
        """Return the other block that has a pass's tag, if its own block lacks that tag."""
        foreign = self._load_blocks(new.day).find_tag(new.tag_id, self.seasons.get(new.block))
        if foreign is None:
            return None
        owner = foreign.blocks[0].label
        passes = {k for k in self.stored if (k.block, k.tag_id) == (owner, new.tag_id)}
        # An import into the wrong block, which this one corrects, does not make the tag its own.
        is_moved = passes and passes.isdisjoint(self._list_stored(new))
        return None if is_moved and not self.seasons[owner].is_planned else owner

    def _find_other_tag_size_mm(self, new: NewPass) -> float | None:
        """Return a size from which a phone's stored pass of the same tag has another scale."""
        for stored in self._list_stored(new) if self.request.is_phone else ():
            first = stored.captures[0]
            if stored.block == new.block and first.taken.is_phone:
                size_mm = stored.season.get_tag_size_mm(first) or TAG_SIZE_MM
                if abs(new.tag_size_mm / size_mm - 1) > DRIFT_SIZE:
                    return size_mm
        return None

    def _list_kept_days(self, season: StoredSeason) -> list[date]:
        """Return the days of the visits that keep anything after this import's replacements."""
        emptied = {capture.day for capture in (*self.replaced, *season.withdrawn.values())}
        return [
            day
            for day, visit in season.visits.items()
            if day not in emptied or visit.calipered or not self.replaced.issuperset(visit.captures)
        ]

    def _list_contradictions(
        self, new: NewPass, others: Sequence[NewPass | StoredPass]
    ) -> list[_Violation]:
        violations: list[_Violation] = []
        for other in others:
            is_same_scan = (other.block, other.day) == (new.block, new.day)
            if other is new or not is_same_scan or other in self.decisions[new].replaced:
                continue
            if not (new.found.is_complete and _can_contradict(other, new)):
                continue
            if (contradiction := self._find_contradiction(*sorted((new, other), key=id))) is None:
                continue
            names = " and ".join(sorted((new.name, other.name)))
            both = f"{names} both show tag {new.tag_id} on {new.day}"
            if new.name == other.name:
                both = f"{new.name} shows tag {new.tag_id} twice"
            if contradiction.growth_mm is None:
                text = (
                    f"{both}, but they do not fit each other, as with two clusters or two visits."
                    " Import each one's videos with its own --block or --date."
                )
                violations.append((HoldCode.OTHER_CLUSTER, text, other))
            else:
                text = (
                    f"{both}, but the sizes differ by up to {contradiction.growth_mm:.1f} mm, as on"
                    " two visits or in two blocks. Import each one's videos with its own --date or"
                    " --block."
                )
                violations.append((HoldCode.OTHER_DAY, text, other))
        return violations

    def _apply_violations(
        self, new: NewPass, decision: Decision, violations: Sequence[_Violation]
    ) -> Decision:
        """Hold a pass back for its first violation that the user has not overridden or forced."""
        for kind, text, conflict in violations:
            if decision.outcome is Outcome.HELD:
                break
            is_walked = isinstance(conflict, StoredPass) and not conflict.is_imported
            can_override = kind is not HoldCode.NO_DATE and not is_walked
            can_force = kind not in (HoldCode.NO_DATE, HoldCode.IMPORTED)
            if can_override and kind in self.request.get_answer(new.key).overridden:
                if isinstance(conflict, StoredPass):
                    decision = replace(decision, replaced=(*decision.replaced, conflict))
            elif can_force and self.request.is_forced:
                decision = replace(decision, warnings=(*decision.warnings, text))
            else:
                conflicts = tuple(
                    _build_conflict(compared_pass)
                    for other, _, compared_pass in violations
                    if compared_pass and other is kind
                )
                if can_force and kind is not HoldCode.COPY:
                    text += f" {FORCE_HINT}"
                decision = Decision(
                    Outcome.HELD, text, HoldReason(kind, text, conflicts, can_override)
                )
        return decision


_Violation = tuple[HoldCode, str, NewPass | StoredPass | None]
"""A hold code, its message, and the conflicting pass, if any."""


def _can_contradict(other: NewPass | StoredPass, new: NewPass) -> bool:
    """Return whether another pass is complete and reliable enough to contradict a new one."""
    if isinstance(other, NewPass):
        return other.found.is_complete
    return not (new.is_filmed and other.season.load_state(other.tag_id, other.day).is_due)


def _build_conflict(conflict: NewPass | StoredPass) -> ImportConflict:
    return ImportConflict(conflict.name, conflict.key, conflict.strip)


def _format_visit(placed: NewPass | StoredPass) -> str:
    return f"the visit of {placed.day} in block {placed.block}"
