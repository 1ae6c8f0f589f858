"""A cluster that was accepted on a first visit and is now being visited again."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.types import EntryId
from support.factories.clusters import Pose, Sphere, made_view, ring
from support.factories.results import encoded
from support.walks.stored import StoredWalk, small_store

TAG, GONE, DAYS = 11, 1, 4
TURNED = Pose((0.1, -0.1, 0.1), (6.0, -4.0, 425.0))
LEAF = replace(TURNED, leaf_mm={"from": 8.0, "to": 40.0})


@dataclass
class Revisited:
    """A cluster whose first visit is complete."""

    made: StoredWalk
    first: EntryId
    """The capture of the first visit."""
    visit: EntryId

    def photograph(
        self, visit: EntryId, spheres: Sequence[Sphere], pose: Pose, view: int = 1
    ) -> EntryId:
        capture = self.made.take(visit, TAG, view).key
        result = made_view("", spheres, pose).result
        assert result.tag is not None
        read = replace(result, tag=replace(result.tag, id=TAG))
        self.made.store.save_result(capture, encoded(read), 400.0)
        return capture

    @property
    def state(self) -> WalkState:
        visit = OpenVisit(self.made.store, self.visit)
        visit.move_to(TAG)
        return replace(visit.build_state(), is_at_tree=True, free_bytes=72_000_000_000)


@contextmanager
def revisited(folder: Path) -> Iterator[Revisited]:
    """Yield a revisited cluster in its own data folder."""
    with small_store(folder) as store:
        made = StoredWalk(store)
        cluster = Revisited(made, "", made.visit(DAYS))
        cluster.first = cluster.photograph(made.visit(), ring(), Pose())
        yield cluster


def without(spheres: Sequence[Sphere], fruitlet: int = GONE) -> list[Sphere]:
    """Return all spheres except one."""
    return [each for each in spheres if each.id != fruitlet]
