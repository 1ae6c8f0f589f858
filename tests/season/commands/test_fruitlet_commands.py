"""Commands about one fruitlet: removing and matching it, and undoing that."""

from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.clusters import later, made_view, ring, zigzag
from support.factories.results import encoded
from support.requests import CONFIRM, Request, apply, do, keep_hidden, on, on_list, one_more, pick
from support.scans import TAG_ID, add_views
from support.walks.live import make_walk_result
from support.walks.stored import StoredWalk, small_store

from fieldcam.season.commands.calipers import enter_caliper
from fieldcam.season.commands.captures import retake
from fieldcam.season.commands.checks import Pick, mark_same_cluster, match, remove
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.navigation import go_to
from fieldcam.season.commands.undo import redo, undo_in_cluster, undo_last
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.forecast import build_record, load_clusters
from fieldcam.types import Answer, Presence, ReasonCode, Status
from fieldcam.types.fruitlet_lists import Ambiguity


@pytest.fixture
def made(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path) as store:
        yield StoredWalk(store)


@pytest.fixture
def first(made: StoredWalk) -> OpenVisit:
    """An open scan of fruitlets 1, 2 and 3, which measure 9.0, 8.0 and 7.5 mm."""
    return add_views(made, 0, ring()[:3], 0)


@pytest.fixture
def second(made: StoredWalk) -> OpenVisit:
    """An open scan of six fruitlets that were all there on the visit before."""
    add_views(made, 0, ring())
    return add_views(made, 4, later(ring()), 0)


def get_sizes(visit: OpenVisit) -> dict[int, float | None]:
    return {each.number: each.diameter_mm for each in visit.now.load_list(TAG_ID).fruitlets}


def get_forecast_input(visit: OpenVisit) -> list[list[float | str]]:
    """Return each fruitlet's size, or else its state, on the visits that the forecast uses."""
    season = visit.now.season
    return [
        [seen.diameter_mm or seen.presence for seen in each.sightings.values()]
        for each in build_record(season, load_clusters(season)).fruitlets
    ]


@pytest.mark.parametrize(
    "request_",
    [
        on(9, remove),
        on(1, remove, tag_id=12),
        on(1, match, 9),
        on(1, match, 2),
        on(1, match, None),
    ],
)
def test_invalid_commands_store_nothing(first: OpenVisit, request_: Request) -> None:
    version = first.store.journal.version
    with pytest.raises(CommandRefusedError):
        apply(first, request_)
    assert first.store.journal.version == version


@pytest.mark.integration
def test_match_swaps_two_fruitlets_until_it_is_undone(second: OpenVisit) -> None:
    before = get_sizes(second)
    apply(second, do(go_to, TAG_ID))
    apply(second, on(1, match, 2))
    assert get_sizes(second) == before | {1: before[2], 2: before[1]}
    assert get_forecast_input(second)[:2] == [[9, before[2]], [8.5, before[1]]]
    assert apply(second, do(undo_last)) == "Undone: the correction on tag 11."
    assert get_sizes(second) == before


@pytest.mark.integration
def test_undo_and_redo_name_the_day_of_another_visit(second: OpenVisit) -> None:
    day = min(second.now.season.visits)
    remove(second, Pick.of(TAG_ID, day, second.now.season.load_list(TAG_ID, day).find(4)))
    assert apply(second, do(undo_last)) == "Undone: the correction on tag 11, May 21."
    assert apply(second, do(redo)) == "Redone: the correction on tag 11, May 21."


@pytest.mark.integration
def test_unmatched_fruitlet_is_new_and_the_old_one_is_missing(second: OpenVisit) -> None:
    before = get_sizes(second)
    apply(second, on(1, match, None))
    assert get_sizes(second) == before | {1: None, 7: before[1]}
    assert second.now.load_list(TAG_ID).fruitlets[0].found_as is None


@pytest.mark.integration
def test_undo_on_a_cluster_takes_back_only_its_fruitlets(
    made: StoredWalk, second: OpenVisit
) -> None:
    made.accept(second.id, 12)
    before = second.now.load_list(TAG_ID)
    for request in (
        do(go_to, TAG_ID),
        on(1, match, 2),
        do(enter_caliper, 9.5, 3),
        on(1, remove, tag_id=12),
        on(4, remove),
        one_more(),
    ):
        apply(second, request)
    undone = [apply(second, do(undo_in_cluster, TAG_ID)) for _ in range(4)]
    labels = "the correction", "the correction", "the caliper size", "the correction"
    assert undone == [f"Undone: {label} on tag 11, May 25." for label in labels]
    with pytest.raises(CommandRefusedError, match="no change to undo"):
        apply(second, do(undo_in_cluster, TAG_ID))
    assert second.now.load_list(TAG_ID) == before
    assert second.now.load_list(12).is_changed


@pytest.mark.parametrize("is_rejected", [False, True])
def test_hidden_fruitlet_outlives_an_unusable_last_photo(
    made: StoredWalk, first: OpenVisit, is_rejected: bool
) -> None:
    blurred = make_walk_result(TAG_ID, 3, Status.RETAKE, ReasonCode.BLURRED)
    made.store.save_result(made.take(first.id, TAG_ID).key, encoded(blurred), 1.0)
    for request in (one_more(), *[do(retake)] * is_rejected):
        apply(first, request)
    assert get_forecast_input(first) == [[9], [8], [7.5], [Presence.SEEN]]


@pytest.mark.parametrize(("answer", "on_tree"), [(None, 5), (Answer.HIDDEN, 6), (Answer.FALLEN, 5)])
def test_forecast_and_list_agree_on_a_lost_and_a_new_fruitlet(
    made: StoredWalk, answer: Answer | None, on_tree: int
) -> None:
    """Only without an answer is the new fruitlet taken to be the lost one."""
    add_views(made, 0, ring()[:5])
    visit = OpenVisit(made.store, made.visit(4))
    result = made_view(
        "", [*later(ring(without=1)[:4]), replace(ring()[5], diameter_mm=5.0)]
    ).result
    assert result.tag is not None
    result = replace(result, tag=replace(result.tag, id=TAG_ID), window=None)
    made.store.save_result(made.take(visit.id, TAG_ID).key, encoded(result), 1.0)
    if answer is not None:
        apply(visit, on(3, keep_hidden) if answer is Answer.HIDDEN else CONFIRM)
    present = [each for each in get_forecast_input(visit) if each[-1] is not Presence.FALLEN]
    listed = visit.now.load_list(TAG_ID)
    assert listed.on_tree == len(present) == on_tree
    assert listed.fruitlets[2].found_as == (None if answer else 6)


@pytest.mark.integration
def test_repeated_answer_changes_nothing_more(made: StoredWalk) -> None:
    add_views(made, 0, ring())
    visit = add_views(made, 4, later(ring()[:4]), 0)
    check_repeat(visit, do(keep_hidden, pick(visit, 6)))


@pytest.mark.integration
@pytest.mark.parametrize(("command", "arguments"), [(remove, []), (match, [2]), (match, [None])])
def test_repeated_correction_changes_nothing_more(
    second: OpenVisit, command: Callable[..., str], arguments: list[object]
) -> None:
    check_repeat(second, do(command, pick(second, 1), *arguments))


def test_repeated_key_on_a_first_visit_changes_nothing_more(first: OpenVisit) -> None:
    check_repeat(first, do(remove, pick(first, 2)))
    assert get_sizes(first) == {1: 9, 3: 7.5}


def test_match_of_a_confirmed_list_is_refused(second: OpenVisit) -> None:
    apply(second, CONFIRM)
    with pytest.raises(CommandRefusedError):
        apply(second, on(1, match, 2))


def test_later_match_takes_an_earlier_fruitlet_from_another_row(second: OpenVisit) -> None:
    before = get_sizes(second)
    for request in on(1, match, 1), on(2, match, 1):
        apply(second, request)
    assert get_sizes(second) == before | {1: before[2], 2: before[1]}


def test_match_takes_the_place_of_a_hidden_row(second: OpenVisit) -> None:
    before = get_sizes(second)
    for request in on(1, match, None), on(1, keep_hidden), on(7, match, 1):
        apply(second, request)
    assert get_sizes(second) == before


def check_repeat(visit: OpenVisit, request: Request) -> None:
    before = visit.now.load_list(TAG_ID)
    apply(visit, request)
    once = visit.now.load_list(TAG_ID)
    with suppress(CommandRefusedError):
        apply(visit, request)
    assert visit.now.load_list(TAG_ID) == once != before


@pytest.mark.integration
def test_ambiguous_cluster_counts_once_it_is_confirmed_and_that_can_be_undone(
    made: StoredWalk,
) -> None:
    add_views(made, 0, ring())
    other = zigzag()
    visit = add_views(made, 4, other)
    assert visit.now.load_list(TAG_ID).ambiguity is Ambiguity.UNLIKE_LAST_VISIT
    with pytest.raises(CommandRefusedError):
        apply(visit, CONFIRM)
    apply(visit, on_list(mark_same_cluster))
    apply(visit, CONFIRM)
    assert visit.now.load_list(TAG_ID).count(Presence.SIZED) == 4
    with pytest.raises(CommandRefusedError):
        apply(visit, CONFIRM)
    apply(visit, do(undo_in_cluster, TAG_ID))
    assert visit.now.load_list(TAG_ID).needs_check
