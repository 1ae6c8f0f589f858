"""Properties that hold because a scan's list is derived from its passes, and is never finished."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from datetime import date
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest.mock import Mock

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from seasons.checks import Row, read_lists
from support.checking import open_check
from support.exchange import send_all
from support.factories.clusters import Pose, Sphere, later, made_view, ring, zigzag
from support.factories.results import encoded
from support.outcomes import read_counted
from support.requests import Request, apply, do, on, on_list, one_more
from support.scans import TAG_ID, add_views
from support.walks.stored import StoredWalk, forget_caches, raw_pair, small_store

from fieldcam.season.commands.calipers import enter_caliper, finish_calipers
from fieldcam.season.commands.checks import call_bare, match, remove
from fieldcam.season.commands.counts import enter_count
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.navigation import go_to, skip_cluster
from fieldcam.season.commands.undo import undo_last
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.history import load_last_scan
from fieldcam.storage.journal import events
from fieldcam.storage.journal.fold import fold
from fieldcam.storage.store.captures import get_exposure, save_images
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.types import EntryId, Presence, Reason, ReasonCode, ScanState, Status, Verdict
from fieldcam.ui.views.check.view import Control
from fieldcam.workflows.evaluation.comparison import compare_block
from fieldcam.workflows.evaluation.documents import comparison_document

pytestmark = pytest.mark.integration
DAY = 4
BLURRED = Verdict(Status.RETAKE, (Reason(ReasonCode.BLURRED, ""),))
DRIFTED = Verdict(Status.CONFIRM, (Reason(ReasonCode.CALIBRATION_DRIFT, ""),))
SCENES: dict[str, Sequence[Sphere]] = {
    "all": later(ring()),
    "one hidden": later(ring(without=2)),
    "other": zigzag(),
    "nothing": [],
}
ANGLES_DEG = {"loop": (-30, 0, 30), "glance": (10,), "photo": (-15,)}


@dataclass(frozen=True)
class Attempt:
    """A key of `SCENES`, and how it is photographed, which is a key of `ANGLES_DEG`."""

    scene: str
    gesture: str = "loop"
    is_blurred: bool = False
    has_warning: bool = False
    """Whether it is imported, with a verdict that a person must accept."""


ATTEMPTS = st.builds(Attempt, st.sampled_from(list(SCENES)), st.sampled_from(list(ANGLES_DEG)))
HISTORIES = st.lists(ATTEMPTS, max_size=3)
FEW_EXAMPLES = settings(max_examples=max(settings().max_examples // 3, 1))


def store_attempt(walk: StoredWalk, attempt: Attempt, day: int = DAY) -> tuple[EntryId, ...]:
    visit = walk.visit(day)
    count = len(walk.season.captures) + len(walk.season.withdrawn)
    pass_id = None if attempt.gesture == "photo" else count + 1
    keys = []
    for index, angle_deg in enumerate(ANGLES_DEG[attempt.gesture], count):
        pose = Pose(orbit_deg=angle_deg + index / 2)
        result = made_view("", SCENES[attempt.scene], pose, has_depth_map=False).result
        assert result.tag is not None
        result = replace(result, tag=replace(result.tag, id=TAG_ID))
        if attempt.is_blurred:
            result = replace(result, verdict=BLURRED)
        elif attempt.has_warning:
            result = replace(result, verdict=DRIFTED)
        raw = raw_pair(1000 * (angle_deg + 90) + index)
        taken = events.Captured(
            visit,
            *save_images(walk.store.objects, raw),
            get_exposure(raw),
            tag_expected=TAG_ID,
            pass_id=pass_id,
            is_followed=pass_id is not None,
            source="clip.mov" if attempt.has_warning else None,
        )
        saved = walk.store.add_capture(taken)
        walk.store.save_result(saved.key, encoded(result), 1.0)
        keys.append(saved.key)
    if pass_id is not None:
        walk.store.append(events.PassRecorded(walk.block, tuple(keys), attempt.gesture == "loop"))
    return tuple(keys)


@contextmanager
def revisit(history: Sequence[Attempt]) -> Iterator[StoredWalk]:
    """Yield a block whose cluster was measured once, and has these attempts on its second visit."""
    with TemporaryDirectory() as folder, small_store(Path(folder)) as store:
        walk = StoredWalk(store)
        add_views(walk, 0, ring())
        walk.visit(DAY)
        for attempt in history:
            store_attempt(walk, attempt)
        yield walk


def walk_on(walk: StoredWalk) -> None:
    visit = OpenVisit(walk.store, walk.visit(DAY))
    for tag_id in TAG_ID, 12:
        apply(visit, do(go_to, tag_id))


def read(walk: StoredWalk) -> dict[date, tuple[str, list[Row]]]:
    return read_lists(walk.season, TAG_ID)


@FEW_EXAMPLES
@given(HISTORIES)
def test_walking_on_a_restart_and_an_unrelated_sync_change_nothing(history: list[Attempt]) -> None:
    with revisit(history) as walk, TemporaryDirectory() as folder:
        before = read(walk)
        walk_on(walk)
        assert read(walk) == before
        with small_store(Path(folder)) as other:
            send_all(walk.store, other)
            other_walk = StoredWalk(other, range(500, 600))
            other_walk.accept(other_walk.visit(DAY), 12)
            send_all(other, walk.store)
        forget_caches()
        assert read(walk) == before


def test_leaving_a_numbered_scan_does_not_load_its_views(monkeypatch: pytest.MonkeyPatch) -> None:
    """Loading them fuses each scan of several passes again, which delays the move by a second."""
    with revisit([Attempt("all")]) as walk:
        walk_on(walk)
        before = read(walk)
        monkeypatch.delattr(StoredSeason, "load_scans")
        walk_on(walk)
        assert read(walk) == before


def test_move_folds_the_season_once(monkeypatch: pytest.MonkeyPatch) -> None:
    with revisit([Attempt("all")]) as walk:
        walk_on(walk)
        visit = OpenVisit(walk.store, walk.visit(DAY))
        assert visit.now.tag_id == 12
        counted_fold = Mock(wraps=fold)
        monkeypatch.setattr("fieldcam.storage.store.store.fold", counted_fold)
        walk.store.transact(go_to, visit, TAG_ID)
        assert visit.now.tag_id == TAG_ID
        assert counted_fold.call_count == 1


@FEW_EXAMPLES
@given(HISTORIES, ATTEMPTS, st.integers(0, 3))
@example([Attempt("other"), Attempt("all")], Attempt("other"), 1)
def test_withdrawn_pass_leaves_no_trace(history: list[Attempt], added: Attempt, at: int) -> None:
    """The pass comes before the attempt with the index `at`."""
    with revisit(history[:at]) as walk:
        keys = store_attempt(walk, added)
        walk_on(walk)
        for attempt in history[at:]:
            store_attempt(walk, attempt)
        walk.store.append(events.PassExcluded(walk.block, keys, events.Exclusion.WITHDRAWN))
        after = read(walk)
    with revisit(history[:at]) as walk:
        # The same views must follow, and their angles depend on the number of captures.
        walk.discard(*store_attempt(walk, replace(added, scene="nothing", is_blurred=True)))
        for attempt in history[at:]:
            store_attempt(walk, attempt)
        assert after == read(walk)


CORRECTIONS = {
    "match": [on(1, match, 1)],
    "added": [one_more()],
    "added and removed": [one_more(), on(7, remove)],
}


@pytest.mark.parametrize("requests", CORRECTIONS.values(), ids=list(CORRECTIONS))
@pytest.mark.parametrize("is_failure_first", [True, False])
def test_corrections_are_withdrawn_only_with_the_pass_that_was_shown(
    requests: list[Request], is_failure_first: bool
) -> None:
    scenes = ["other", "all"] if is_failure_first else ["all", "other"]
    with revisit([]) as walk:
        passes = {scene: store_attempt(walk, Attempt(scene)) for scene in scenes}
        visit = OpenVisit(walk.store, walk.visit(DAY))
        apply(visit, do(go_to, TAG_ID))
        for request in requests:
            apply(visit, request, is_approved=True)

        has_corrections = {}
        for scene, keys in passes.items():
            withdrawal = events.PassExcluded(walk.block, keys, events.Exclusion.WITHDRAWN)
            entry_id = walk.store.append(withdrawal)
            scan = walk.season.get_scan(TAG_ID, visit.now.day)
            has_corrections[scene] = bool(scan.facts.all(events.ListStored))
            walk.store.append(events.Undone(entry_id))
    assert has_corrections == {"other": True, "all": False}


@FEW_EXAMPLES
@given(HISTORIES, ATTEMPTS)
@example([Attempt("other")], Attempt("all", "photo"))
def test_unusable_photos_change_nothing(history: list[Attempt], added: Attempt) -> None:
    with revisit(history) as walk:
        before = read(walk)
        store_attempt(walk, replace(added, is_blurred=True))
        walk_on(walk)
        assert read(walk) == before


def test_later_pass_adds_only_fitting_views_to_a_measured_scan() -> None:
    with revisit([Attempt("one hidden")]) as walk:
        day = max(walk.season.visits)
        used = walk.season.load_list(TAG_ID, day).used
        store_attempt(walk, Attempt("other"))
        assert walk.season.load_lists(TAG_ID).by_day[day].used == used
        used += store_attempt(walk, Attempt("all"))
        listed = walk.season.load_lists(TAG_ID).by_day[day]
        assert (listed.used, listed.present) == (used, 6)


def test_imported_pass_with_a_warning_joins_a_measured_scan_only_once_it_is_kept() -> None:
    with revisit([Attempt("one hidden")]) as walk:
        visit = OpenVisit(walk.store, walk.visit(DAY))
        before = read(walk)
        store_attempt(walk, Attempt("all", has_warning=True))
        assert read(walk) == before
        views = walk.season.get_scan(TAG_ID, visit.now.day).views
        walk.store.append(*(events.Kept(view.id) for view in views if view.has_unseen_warning))
        assert visit.now.load_list(TAG_ID).present == 6


@pytest.mark.parametrize("history", [[], [Attempt("nothing")]])
@pytest.mark.parametrize("gesture", ["glance", "loop"])
def test_caliper_sheet_outlasts_a_view_of_other_fruit(history: list[Attempt], gesture: str) -> None:
    with revisit(history) as walk:
        visit = OpenVisit(walk.store, walk.visit(DAY))
        apply(visit, do(go_to, TAG_ID))
        for row in visit.now.load_list(TAG_ID).fruitlets:
            size_mm = (row.last_mm or 0) + 1
            apply(visit, do(enter_caliper, size_mm), is_approved=True)
        before = read_counted(visit)
        store_attempt(walk, Attempt("other", gesture))
        assert read_counted(visit) == before != {}


@pytest.mark.parametrize("added", [Attempt("all", "photo", True), Attempt("all", "glance")])
def test_corrected_count_of_zero_restores_the_loop_despite_a_useless_photo(added: Attempt) -> None:
    with revisit([Attempt("all")]) as walk:
        visit = OpenVisit(walk.store, walk.visit(DAY))
        before = read_counted(visit)
        apply(visit, do(enter_count, TAG_ID, visit.now.day, 0), is_approved=True)
        store_attempt(walk, added)
        apply(visit, do(enter_count, TAG_ID, visit.now.day, 6), is_approved=True)
        assert read_counted(visit).keys() == before.keys() != set()


def test_unusable_photo_does_not_lift_a_skip() -> None:
    with revisit([]) as walk:
        visit = OpenVisit(walk.store, walk.visit(DAY))
        apply(visit, do(go_to, TAG_ID))
        apply(visit, do(skip_cluster, TAG_ID))
        store_attempt(walk, Attempt("all", "photo", is_blurred=True))
        assert walk.season.load_state(TAG_ID, visit.now.day) is ScanState.SKIPPED


def test_glance_never_lists_another_crews_added_fruitlet_twice(tmp_path: Path) -> None:
    with small_store(tmp_path / "one") as store, small_store(tmp_path / "two") as other:
        walk = StoredWalk(store)
        visit = OpenVisit(store, walk.visit(DAY))
        send_all(store, other)
        store_attempt(walk, Attempt("one hidden"))
        apply(visit, do(go_to, TAG_ID))
        apply(visit, one_more())
        store_attempt(StoredWalk(other, range(500, 600)), Attempt("all", "glance"))
        send_all(other, store)
        listed = visit.now.load_list(TAG_ID)
    assert listed.present == 6


@pytest.mark.parametrize(
    "attempt",
    [
        Attempt("all"),
        Attempt("all", "photo"),
        Attempt("nothing"),
    ],
)
def test_trial_does_not_depend_on_whether_the_calipers_came_first(
    tmp_path: Path, attempt: Attempt
) -> None:
    def use_calipers(walk: StoredWalk) -> None:
        visit = OpenVisit(walk.store, walk.visit(DAY))
        for size_mm in sorted((sphere.diameter_mm or 0 for sphere in SCENES["all"]), reverse=True):
            apply(visit, do(go_to, TAG_ID))
            apply(visit, do(enter_caliper, size_mm), is_approved=True)
        apply(visit, do(go_to, TAG_ID))
        apply(visit, do(finish_calipers), is_approved=True)

    def use_camera(walk: StoredWalk) -> None:
        store_attempt(walk, attempt)
        walk_on(walk)

    figures = []
    for first, second in (use_camera, use_calipers), (use_calipers, use_camera):
        with small_store(tmp_path / first.__name__) as store:
            walk = StoredWalk(store)
            first(walk)
            second(walk)
            document = comparison_document(compare_block(walk.season))
        figures.append((document["counts"], document["sizes"]))
    assert figures[0] == figures[1]
    assert document["sizes"]["pairs"] == len(SCENES[attempt.scene])


def test_confirming_an_imported_list_accepts_its_warning() -> None:
    with revisit([Attempt("all", has_warning=True)]) as walk:
        visit = OpenVisit(walk.store, walk.visit(DAY))
        open_check(visit, is_at_tree=False).press(Control.CONFIRM)
        assert visit.now.route.get_state(TAG_ID) is ScanState.MEASURED
        apply(visit, do(undo_last))
        assert visit.now.route.get_state(TAG_ID) is ScanState.TODO


def test_missing_fruitlet_of_an_interrupted_loop_stays_not_seen() -> None:
    with revisit([Attempt("one hidden", "glance")]) as walk:
        visit = OpenVisit(walk.store, walk.visit(DAY))
        check = open_check(visit)
        for _ in range(2):
            assert [row.presence for row in check.listed.missing] == [Presence.NOT_SEEN]
            assert "fell" not in check.labels[0] and not check.press(Control.DENY).find_action(
                Control.BARE
            )
            check.press(Control.BACK)
            check.press(Control.CONFIRM)
            assert visit.now.route.get_state(TAG_ID) is ScanState.MEASURED
            assert [row.presence for row in check.listed.missing] == [Presence.NOT_SEEN]
            assert not check.listed.is_complete and visit.now.visit.scanned == 1
            check.reopen()


def test_empty_interrupted_loop_is_never_bare() -> None:
    with revisit([Attempt("nothing", "glance")]) as walk:
        visit = OpenVisit(walk.store, walk.visit(DAY))
        check = open_check(visit)
        assert "bare" not in check.labels[0]
        with pytest.raises(CommandRefusedError):
            apply(visit, on_list(call_bare))
        check.press(Control.CONFIRM)
        assert visit.now.route.get_state(TAG_ID) is ScanState.TODO
        assert not check.listed.count(Presence.FALLEN)


def test_cluster_is_shown_on_its_best_view() -> None:
    with revisit([Attempt("all"), Attempt("one hidden", "photo")]) as walk:
        state = OpenVisit(walk.store, walk.visit(DAY)).build_state()
        shown = load_last_scan(state.season, TAG_ID, state.day).shown
        assert shown is not None and len(shown.numbers) == 6
