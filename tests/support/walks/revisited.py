"""A cluster that was accepted on a first visit and is now being visited again."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from fieldcam.dataset.comparison import LastVisit, load_cluster_context
from fieldcam.session.view import VisitView
from fieldcam.store.captures import build_result_row
from fieldcam.store.rows.annotations import Decision
from fieldcam.types import Action, EntryId
from fieldcam.types.state import WalkState
from fieldcam.vision.verdict import combine_findings, judge_count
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
    """The result ID of the first visit."""
    visit: EntryId

    def photograph(
        self, visit: EntryId, spheres: Sequence[Sphere], pose: Pose, view: int = 1
    ) -> EntryId:
        capture = self.made.take(visit, TAG, view).key
        result = made_view("", spheres, pose).result
        assert result.tag is not None
        before = VisitView(self.made.store, visit).get_expectation(TAG).fruitlets
        verdict = combine_findings(judge_count(len(result.target), before))
        read = replace(result, tag=replace(result.tag, id=TAG), verdict=verdict)
        (key,) = self.made.store.append(build_result_row(capture, encoded(read), 400.0))
        if visit != self.visit:
            self.made.store.append(Decision(capture, Action.ACCEPT))
        return key

    @property
    def state(self) -> WalkState:
        view = VisitView(self.made.store, self.visit)
        shown = view.get_displayed(TAG, view.get_route())
        return replace(view.build_state(), tag_id=TAG, shown=shown, free_bytes=72_000_000_000)

    def look_back(self, before: LastVisit | None = None) -> LastVisit:
        found = load_cluster_context(self.made.store.database, self.state, before).last
        assert found is not None
        return found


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
