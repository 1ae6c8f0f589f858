"""The fold's rules: undo, the latest wins, merging, conflicts and waiting."""

from collections.abc import Sequence
from datetime import timedelta
from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st
from support.crews import Crew, describe
from support.walks.stored import FIRST_DAY

from fieldcam.storage.journal import events as e
from fieldcam.storage.journal.fold import fold
from fieldcam.types import Answer, EntryId, Setting

RETAKEN = e.Exclusion.RETAKEN
TARGET = Setting.TARGET_FRUIT_PER_TREE
KINDS = "pull take decide tag undo set plan redate refile answer number rename skip".split()  # noqa: SIM905
STEPS = st.lists(
    st.tuples(st.integers(0, 2), st.sampled_from(KINDS), st.integers(0, 5), st.integers(0, 2)),
    min_size=10,
    max_size=40,
)


def act(crews: Sequence[Crew], who: int, kind: str, one: int, other: int) -> None:
    """Do one step of a generated history. `one` and `other` choose its subject and value."""
    crew, tag_id = crews[who], one % 3
    if kind == "pull":
        crew.pull(crews[other])
        return
    captures, block = list(crew.season.captures), crew.block
    if kind == "take" or not captures:
        crew.take(tag_id, other)
        return
    capture, visit = captures[one % len(captures)], crew.visit(other)
    undoable = [each.id for each in crew.entries if each.events[0].undo] or [capture]
    stated = {
        "decide": (e.Kept(capture), e.PassExcluded(block, (capture,), RETAKEN))[other % 2],
        "tag": e.TagCorrected(capture, other),
        "undo": e.Undone(undoable[-1 - one % len(undoable)]),
        "set": e.SettingChanged(block, TARGET, one or None),
        "plan": e.RoutePlanned(block, (tag_id, 3 + other)),
        "redate": e.VisitRedated(visit, FIRST_DAY + timedelta(one)),
        "refile": e.Refiled(visit, (capture,), tuple(undoable[-1:] * (one % 2))),
        "answer": e.Missing(visit, tag_id, number=1, answer=list(Answer)[one % 2]),
        "number": e.Calipered(visit, tag_id, number=one + 1, diameter_mm=9.0 + other),
        "rename": e.BlockRenamed(block, ("North", "South")[one % 2]),
        "skip": e.Skipped(visit, tag_id),
    }
    crew.write(stated[kind])


@pytest.mark.integration
@given(STEPS, st.randoms())
def test_result_depends_neither_on_order_nor_on_repetition(
    steps: list[tuple[int, str, int, int]], rng: Random
) -> None:
    crews = [Crew(name) for name in "abc"]
    for each in steps:
        act(crews, *each)
    # Any part of the history may be all that has arrived.
    entries = [
        each for crew in crews for each in crew.entries if each.seq == 1 or rng.random() < 0.9
    ]
    expected = describe(fold(entries, crews[0].block))
    entries += rng.sample(entries, 3)
    rng.shuffle(entries)
    assert describe(fold(entries, crews[0].block)) == expected


@given(st.lists(st.one_of(st.sampled_from(["12", "13"]), st.integers(0, 7)), max_size=8))
def test_latest_statement_that_was_not_undone_counts(steps: list[str | int]) -> None:
    """A step is a tag to correct a capture to, or the index of a correction to undo."""
    crew, made = Crew("a"), dict[EntryId, int]()
    capture = crew.take(11)
    for each in steps:
        if isinstance(each, str):
            made[crew.write(e.TagCorrected(capture, int(each)))] = int(each)
        elif made:
            crew.write(e.Undone(key := list(made)[each % len(made)]))
            del made[key]
    assert crew.season.captures[capture].tag_id == next(reversed(made.values()), 11)
    assert crew.season.conflicts == ()


def test_work_of_two_crews_adds_up_by_natural_keys() -> None:
    one, two = Crew("a"), Crew("b")
    captures = {one.take(11), two.take(11)}
    two.take(12, 4)
    one.pull(two)
    season = one.season
    assert (len(season.catalog.blocks), season.trees, season.route) == (1, ("1",), (11, 12))
    assert [len(each.ids) for each in season.visits.values()] == [2, 1]
    assert {each.id for each in season.get_scan(11, FIRST_DAY).captures} == captures


@pytest.mark.parametrize(("value", "conflicts"), [(80, 0), (90, 1)])
def test_concurrent_statements_conflict_until_one_is_repeated(value: int, conflicts: int) -> None:
    one, two = Crew("a"), Crew("b")
    one.write(e.SettingChanged(one.block, TARGET, 80))
    two.visit()
    two.write(e.SettingChanged(two.block, TARGET, value))
    one.pull(two)
    assert (len(one.season.conflicts), one.season.get_settings()) == (conflicts, {TARGET: value})
    one.write(e.SettingChanged(one.block, TARGET, 80))
    assert (one.season.conflicts, one.season.get_settings()) == ((), {TARGET: 80})


def test_a_size_and_an_answer_about_one_fruitlet_replace_each_other() -> None:
    crew = Crew("a")
    size = e.Calipered(crew.visit(), 11, number=1, diameter_mm=9.0)
    fallen = e.Missing(crew.visit(), 11, number=1, answer=Answer.FALLEN)
    for event in (size, fallen, size):
        crew.write(event)
        assert crew.season.get_scan(11, FIRST_DAY).facts.all(e.CaliperEntry) == [event]


@pytest.mark.parametrize(("lost", "waiting"), [(e.VisitStarted, 4), (e.Captured, 2)])
def test_events_wait_for_their_subject(lost: type[e.Event], waiting: int) -> None:
    crew = Crew("a")
    crew.write(e.Kept(crew.take(11)))
    crew.write(e.Skipped(crew.visit(), 12))
    season = fold((each for each in crew.entries if type(each.events[0]) is not lost), crew.block)
    assert (season.captures, season.waiting, crew.season.waiting) == ({}, waiting, 0)


def test_refiled_work_counts_on_the_other_visit_until_that_is_undone() -> None:
    crew = Crew("a")
    first = crew.take(11)
    retake = crew.write(e.PassExcluded(crew.block, (first,), RETAKEN))
    second, skip = crew.take(11), crew.write(e.Skipped(crew.visit(), 12))
    later = crew.visit(4)
    before = describe(crew.season)
    refiled = crew.write(e.Refiled(later, (second, skip), (retake,)))
    season = crew.season
    scans = season.get_cluster(11).scans.values()
    assert [[photo.id for photo in scan.active] for scan in scans] == [[first], [second]]
    assert list(season.get_cluster(12).scans) == [season.days[later]]
    crew.write(e.Undone(refiled))
    assert describe(crew.season) == before


def test_undo_that_arrives_first_still_counts() -> None:
    crew = Crew("a")
    crew.write(e.Undone(crew.write(e.Skipped(crew.visit(), 12))))
    assert fold(reversed(crew.entries), crew.block).clusters == {}


def test_another_blocks_entries_are_ignored() -> None:
    crew = Crew("a")
    crew.write(e.VisitStarted(crew.write(e.BlockCreated("South")), FIRST_DAY))
    assert (crew.season.visits, crew.season.waiting) == ({}, 0)
    with pytest.raises(KeyError):
        fold(crew.entries, "unknown")
