"""The mix-ups of days and blocks: a clock that has stood still, and tags that two blocks share."""

from collections.abc import Sequence
from enum import Enum, auto
from random import Random

from fieldcam.season.commands.foreign_tags import ForeignTag
from fieldcam.storage.journal.events import BlockConfirmed, BlockCreated, TagAssigned
from fieldcam.storage.store.store import Store
from seasons.crews import WalkingCrew
from seasons.equipment import Scene
from seasons.orchard import OTHER_CLUSTER, Equipment, Orchard


class Mixup(Enum):
    """A fault that a seed can switch on."""

    STOPPED_CLOCK = auto()
    """The second visit begins under the first one's date, with a retake of a cluster."""
    LEFT_OPEN = auto()
    """The app has then been running since the first visit."""
    SHARED_TAGS = auto()
    """Another block has the same tags, and a crew may begin its day there."""


class Mixups:
    """The mix-ups of one season. Only a walk has any."""

    def __init__(self, orchard: Orchard) -> None:
        self._orchard = orchard
        # With a generator of their own, these faults leave the rest of each seed's story as it is.
        self._rng = Random(f"mixups {orchard.seed}")
        is_walked = orchard.equipment is Equipment.WALK
        self.faults = {fault for fault in Mixup if is_walked and self._rng.random() < 0.5}

    def prepare(self, store: Store) -> None:
        """Give a laptop the block that shares the tags, if there is one."""
        if Mixup.SHARED_TAGS in self.faults:
            block = store.ensure_block(BlockCreated("West"))
            store.append(*(TagAssigned(block, tag_id) for tag_id in self._orchard.clusters))

    def begin_day(self, crew: WalkingCrew, tags: Sequence[int]) -> None:
        """Make the mistakes with which a crew's day begins."""
        if Mixup.SHARED_TAGS in self.faults and self._rng.random() < 0.5:
            self._begin_in_other_block(crew, self._rng.choice(list(self._orchard.clusters)))
        if Mixup.STOPPED_CLOCK in self.faults and crew.day == self._orchard.visits[1]:
            for tag_id in self._rng.sample(tags, len(tags)):
                if crew.can_show_growth(tag_id):
                    crew.retake_under_stopped_clock(tag_id, Mixup.LEFT_OPEN in self.faults)
                    break

    def _begin_in_other_block(self, crew: WalkingCrew, tag_id: int) -> None:
        crew.tell(tag_id, "circles the cluster that has this tag in West")
        walk = crew.walk
        walk.is_in_own_block = False
        known = walk.state.season.captures.keys()
        crew.circle(Scene(tag_id, crew.day, OTHER_CLUSTER, is_mixup=True))
        assert walk.state.season.captures.keys() == known, "2: West's cluster was filed in North"
        assert isinstance(walk.state.question, ForeignTag), "2: nobody was asked about the block"
        crew.quit()

    def check(self, store: Store) -> None:
        """Check that no laptop was asked about the block twice in a visit, or without a reason."""
        for visit in store.choose_season("North").visits.values():
            devices = [answer.entry.device for answer in visit.facts.select(BlockConfirmed)]
            most = len(set(devices)) if Mixup.SHARED_TAGS in self.faults else 0
            assert len(devices) <= most, f"3: the block was questioned again on {visit.day}"
