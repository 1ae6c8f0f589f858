"""The merge rules hold for every command that two crews can give between two syncs."""

import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from datetime import timedelta
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from zlib import crc32

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from msgspec.structs import asdict
from support.crews import describe
from support.factories.clusters import made_view, ring
from support.requests import Request, apply, do, keep_hidden, on, on_list, one_more
from support.sync import Laptop
from support.walks.grown import DAYS, grown_field
from support.walks.stored import FIRST_DAY, StoredWalk

from fieldcam.errors import InputError
from fieldcam.season.commands.caliper_sheet import build_caliper_record
from fieldcam.season.commands.calipers import enter_caliper, finish_calipers, open_cluster
from fieldcam.season.commands.captures import correct_tag, retake, write_note
from fieldcam.season.commands.checks import (
    ShownList,
    add_outline,
    call_bare,
    confirm_list,
    include,
    mark_other_cluster,
    mark_same_cluster,
    match,
    remove,
    reopen,
)
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.navigation import go_to, go_to_next_tree, skip_cluster, step
from fieldcam.season.commands.teamwork import resolve_conflict
from fieldcam.season.commands.undo import redo, undo_in_cluster, undo_last, undo_move_or_edit
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.forecast import load_clusters
from fieldcam.storage.store.store import Store
from fieldcam.types import Answer, PlannedRoute, Setting
from fieldcam.types.blocks import PlannedStop
from fieldcam.types.stored_lists import Outline
from fieldcam.workflows.walk.setup import WalkSetup

EXAMPLES = int(os.environ.get("MERGE_EXAMPLES", "10"))
MISSED = made_view("", ring((9, 8, 7.5, 8.5, 6.5, 7.7))).result.fruitlets[4:]
Step = tuple[str, int]
"""An action and a small number, from which its arguments are derived."""


class Crew:
    """A laptop on the second visit."""

    def __init__(self, store: Store) -> None:
        self.store, self.setup = store, WalkSetup(store, lambda: DAYS[1])
        self.setup.choose_block("North")
        self.setup.open_visit(DAYS[1])
        assert self.setup.visit is not None
        self.visit = OpenVisit(store, self.setup.visit)

    def act(self, name: str, n: int) -> None:
        with suppress(CommandRefusedError, InputError):
            if name in OTHER_ACTIONS:
                OTHER_ACTIONS[name](self, n)
            for request in COMMANDS[name](n) if name in COMMANDS else ():
                apply(self.visit, request, is_approved=True)

    def list_facts(self) -> Iterator[tuple[object, object]]:
        season = self.visit.now.season
        for scan in (scan for visit in season.visits.values() for scan in visit.scans):
            for number, sighting in scan.caliper_sheet.items():
                yield (scan.tag_id, scan.day, number), sighting
            if scan.stored_list is not None:
                yield (scan.tag_id, scan.day, "the list"), len(scan.checked.rows)
        for capture in season.captures.values():
            if capture.is_discarded:
                yield capture.id, True
        yield from ((("on the route", tag_id), True) for tag_id in season.route)
        yield from ((("tree of", tag_id), tree) for tag_id, tree in season.tree_of.items())
        yield from (
            ((tree, name), own[name]) for tree, own in season.settings.items() for name in own
        )
        yield from ((each, True) for each in season.sprays)


def take_photo(crew: Crew, n: int) -> None:
    """Add an undecided photo of tag 11 that shows two clusters, and `n` fruitlets fewer."""
    walk = StoredWalk(crew.store, count(crc32(crew.store.folder.path.name.encode()) + 1000 * n))
    walk.read(walk.take(crew.visit.id, 11).key, 11, 4 - n, other_mm=8.0)


def plan_route(crew: Crew, n: int) -> None:
    stops = (PlannedStop(f"tree {tag // 10}", tag) for tag in (11, 12, 30 + n, 41 + 10 * n))
    crew.setup.plan_route(PlannedRoute(tuple(stops), ()))


def include_gray_ring(visit: OpenVisit, index: int) -> str:
    shown = ShownList(11, visit.now.day, visit.now.load_list(11))
    if not (unlisted := shown.listed.unlisted):
        raise CommandRefusedError("There is no gray ring.")
    return include(visit, shown, unlisted[index % len(unlisted)][0])


COMMANDS: dict[str, Callable[[int], Sequence[Request]]] = {
    "finish_calipers": lambda n: [
        do(open_cluster, 21),
        do(enter_caliper, 9.0 + n),
        do(finish_calipers),
    ],
    "open_cluster": lambda n: [do(open_cluster, 11), do(enter_caliper, Answer.FALLEN, 1)],
    "enter_caliper": lambda n: [do(open_cluster, 11), do(enter_caliper, 12.0 + n, 1)],
    "retake": lambda n: [do(retake)],
    "correct_tag": lambda n: [do(correct_tag, 11 + n)],
    "include": lambda n: [do(include_gray_ring, n)],
    "confirm_list": lambda n: [on_list(confirm_list, bool(n % 2))],
    "call_bare": lambda n: [on_list(call_bare)],
    "mark_same_cluster": lambda n: [on_list(mark_same_cluster)],
    "mark_other_cluster": lambda n: [on_list(mark_other_cluster, FIRST_DAY)],
    "reopen": lambda n: [on_list(reopen)],
    "redo": lambda n: [do(undo_last), do(redo)],
    "write_note": lambda n: [do(write_note, "hail")],
    "add_hidden": lambda n: [on(None, keep_hidden) if n % 2 else one_more()],
    "remove": lambda n: [on(n + 1, remove)],
    "match": lambda n: [on(1, match, n or None)],
    "skip_cluster": lambda n: [do(skip_cluster, 11 + n)],
    "go_to": lambda n: [do(go_to, 11 + n)],
    "step": lambda n: [do(step, 1)],
    "go_to_next_tree": lambda n: [do(go_to_next_tree)],
    "undo_last": lambda n: [do(undo_last)],
    "undo_in_cluster": lambda n: [do(undo_in_cluster, 11)],
    "undo_move_or_edit": lambda n: [do(skip_cluster, 22), do(undo_move_or_edit, 11)],
}
OTHER_ACTIONS: dict[str, Callable[[Crew, int], object]] = {
    "shoot": take_photo,
    "outline": lambda crew, n: add_outline(
        crew.visit, Outline([*crew.visit.now.season.captures][-1], MISSED[n % 2], None)
    ),
    "plan_route": plan_route,
    "set_trees": lambda crew, n: crew.setup.set_trees(len(crew.visit.now.season.trees) + n),
    "set_setting": lambda crew, n: crew.setup.set_setting(
        Setting.BLOOM_CLUSTERS_PER_TREE, 20.0 + n, crew.visit.now.season.trees[0]
    ),
    "add_spray": lambda crew, n: crew.setup.add_spray(DAYS[0] + timedelta(n), "NAA", ""),
    "remove_spray": lambda crew, n: [
        *map(crew.setup.remove_spray, crew.visit.now.season.sprays[:1])
    ],
    "undo_setup": lambda crew, n: crew.setup.undo(),
}
STEPS = st.lists(
    st.tuples(st.sampled_from([*OTHER_ACTIONS, *COMMANDS]), st.integers(0, 2)),
    min_size=3,
    max_size=10,
)


def work(laptop: Laptop, steps: list[Step]) -> dict[object, object]:
    """Apply the steps, and return the facts that they added or changed."""
    with laptop.opened() as store:
        crew = Crew(store)
        before = dict(crew.list_facts())
        for each in steps:
            crew.act(*each)
        return {key: value for key, value in crew.list_facts() if before.get(key) != value}


def exchange(inbox: Path, *laptops: Laptop) -> None:
    for laptop in laptops:
        laptop.send(inbox)
    for laptop in laptops:
        laptop.pull(inbox)


@pytest.mark.integration
@settings(max_examples=EXAMPLES, deadline=None, derandomize=True)
@given(st.lists(st.tuples(STEPS, STEPS), min_size=1, max_size=2))
@example([([("enter_caliper", 0)], [("open_cluster", 0)])])
@example(
    [
        (
            [("shoot", 0), ("shoot", 0), ("open_cluster", 0)],
            [("shoot", 0), ("shoot", 0), ("enter_caliper", 0)],
        )
    ]
)
@example([([("outline", 0)], [("outline", 1)])])
@example([([("plan_route", 0)], [("plan_route", 1)])])
@example([([("plan_route", 0)], [("plan_route", 0)]), ([("set_setting", 0)], [("set_setting", 1)])])
def test_no_change_is_lost_without_a_conflict(rounds: list[tuple[list[Step], list[Step]]]) -> None:
    with TemporaryDirectory() as name:
        inbox = Path(name) / "inbox"
        one, two = Laptop(grown_field(Path(name) / "one")), Laptop(Path(name) / "two")
        work(one, [("go_to", 0), ("reopen", 0), ("shoot", 1)])
        exchange(inbox, one, two)
        for steps in rounds:
            changes = [work(*each) for each in zip((one, two), steps, strict=True)]
            exchange(inbox, one, two)
            assert read_season(one) == read_season(two)
            with one.opened() as store:
                crew = Crew(store)
                facts = dict(crew.list_facts())
                labels = [tree.label for tree in crew.setup.get_state().trees]
                lost = [key for each in changes for key in each if facts.get(key) != each[key]]
                assert not lost or store.choose_season("North").conflicts
                assert len(set(labels)) == len(labels)
                for _ in range(50):
                    for conflict in store.choose_season("North").conflicts[:1]:
                        resolve_conflict(store, conflict.claims[0].entry.id)
                assert not store.choose_season("North").conflicts
            exchange(inbox, one, two)


def make_crews(folder: Path, *routes: range) -> list[Laptop]:
    """Let each crew create block North with its own route, and sync them."""
    laptops = [Laptop(folder / f"crew {n}") for n in range(len(routes))]
    for n, (laptop, tags) in enumerate(zip(laptops, routes, strict=True)):
        with laptop.opened() as store:
            setup = WalkSetup(store)
            setup.create_block("North")
            setup.plan_route(PlannedRoute(tuple(PlannedStop(str(t // 2), t) for t in tags), ()))
            setup.set_setting(Setting.BLOOM_CLUSTERS_PER_TREE, 60, setup.get_state().trees[0].label)
            visit = Crew(store).visit
            for command in (do(open_cluster, tags[n]), do(enter_caliper, 9.0)):
                apply(visit, command)
            apply(visit, do(finish_calipers))
    exchange(folder / "inbox", *laptops)
    return laptops


@pytest.mark.integration
@pytest.mark.parametrize("routes", [(range(8), range(8)), (range(4), range(4, 8))])
def test_routes_combine_and_each_crew_keeps_its_place(
    tmp_path: Path, routes: tuple[range, range]
) -> None:
    for n, laptop in enumerate(make_crews(tmp_path, *routes)):
        with laptop.opened() as store:
            crew = Crew(store)
            route, trees = crew.visit.now.route, crew.setup.get_state().trees
            assert [stop.tag_id for stop in route.stops] == list(range(8))
            assert [s.tag_id for s in route.stops if s.is_calipered] == [0, routes[1][1]]
            assert sorted(tree.label for tree in trees) == list("0123")
            assert {stop.tree for stop in route.stops} == {tree.label for tree in trees}
            assert crew.visit.now.tag_id == routes[n][n + 1]
            assert not store.choose_season("North").conflicts


@pytest.mark.integration
def test_corrected_date_moves_the_work_of_both_crews_and_sizes_that_arrive_late(
    tmp_path: Path,
) -> None:
    one, other = make_crews(tmp_path, range(4), range(4, 8))
    corrected = DAYS[1] + timedelta(1)
    with other.opened() as store:
        visit = Crew(store).visit
        for command in do(open_cluster, 6), do(enter_caliper, 7.5):
            apply(visit, command)
        apply(visit, do(finish_calipers))
    with one.opened() as store:
        setup = Crew(store).setup
        setup.correct_day(DAYS[1], corrected)
    exchange(tmp_path / "inbox", one, other)
    with one.opened() as store:
        season = store.choose_season("North")
    assert not season.conflicts
    assert build_caliper_record(season).visited == {corrected: {0, 5, 6}}


def test_new_route_keeps_the_clusters_that_have_caliper_sizes(tmp_path: Path) -> None:
    (laptop,) = make_crews(tmp_path, range(4))
    with laptop.opened() as store:
        crew = Crew(store)
        crew.setup.plan_route(PlannedRoute((PlannedStop("9", 20),), ()))
        trees = {tree.label for tree in crew.setup.get_state().trees}
    assert trees == {"0", "9"}


def read_season(laptop: Laptop) -> object:
    with laptop.opened() as store:
        season = store.choose_season("North")
        return describe(season), {tag: k.all_by_day for tag, k in load_clusters(season).items()}


@pytest.mark.integration
def test_different_sizes_for_one_fruitlet_are_a_conflict(tmp_path: Path) -> None:
    one, other = Laptop(grown_field(tmp_path / "one")), Laptop(tmp_path / "other")
    exchange(tmp_path / "inbox", one, other)
    for n, laptop in enumerate((one, other)):
        work(laptop, [("enter_caliper", n)])
    exchange(tmp_path / "inbox", one, other)
    with one.opened() as store:
        (conflict,) = store.choose_season("North").conflicts
    assert sorted(asdict(claim.event)["diameter_mm"] for claim in conflict.claims) == [12, 13]
