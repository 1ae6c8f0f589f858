"""The merge rules hold for every command that two crews can give between two syncs."""

import inspect
import os
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import fields
from datetime import timedelta
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, get_args
from zlib import crc32

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from support.factories.clusters import made_view, ring
from support.sync import Laptop
from support.walks.grown import DAYS, grown_field
from support.walks.stored import StoredWalk

from fieldcam.dataset.teamwork import redate_late_sizes, resolve_conflict
from fieldcam.errors import InputError
from fieldcam.session.actions.dispatch import apply_command
from fieldcam.session.actions.fruit import add_fruitlet
from fieldcam.session.errors import CommandRefusedError
from fieldcam.session.setup import WalkSetup
from fieldcam.session.view import WalkView
from fieldcam.store.connection import fetch_rows
from fieldcam.store.merging import find_conflicts
from fieldcam.store.queries.calipers import list_caliper_entries, list_caliper_visits
from fieldcam.store.schema import build_views
from fieldcam.store.store import Store
from fieldcam.types import Answer, FruitletRef, MatchAnnotation, PlannedRoute, Setting, commands
from fieldcam.types.blocks import PlannedStop

EXAMPLES = int(os.environ.get("MERGE_EXAMPLES", "10"))
MISSED = made_view("", ring((9, 8, 7.5, 8.5, 6.5, 7.7))).result.fruitlets[4:]
Step = tuple[str, int]
"""An action and a small number, from which its arguments are derived."""


class Crew:
    """A laptop on the second visit, with an argument for each parameter name of any action."""

    def __init__(self, store: Store) -> None:
        self.store, self.setup = store, WalkSetup(store, lambda: DAYS[1])
        self.setup.choose_block("North")
        self.setup.open_visit(DAYS[1])
        assert self.setup.visit is not None
        self.view = WalkView(store, self.setup.visit)

    def make_arguments(self, n: int) -> dict[str, Any]:
        sql = "SELECT * FROM current_capture WHERE tag_id = 11 ORDER BY logical_time"
        first, *_, last = fetch_rows(self.store.database, sql) * 2
        state, earlier = self.setup.get_state(), FruitletRef(first["result"], n)
        stops = (PlannedStop(f"tree {tag // 10}", tag) for tag in (11, 12, 30 + n, 41 + 10 * n))
        return {
            "annotation": MatchAnnotation(earlier, None, last["result"]),
            "answer": [*Answer][n % 2],
            "by": 1,
            "capture": last["id"],
            "count": len(state.trees) + n,
            "day": DAYS[0] + timedelta(n),
            "diameter_mm": 9.0 + n,
            "fruit": str(n + 1),
            "fruitlet": n,
            "name": Setting.BLOOM_CLUSTERS_PER_TREE,
            "number": n + 1,
            "route": PlannedRoute(tuple(stops), ()),
            "spray": next((each.id for each in state.sprays), last["id"]),
            "tag_id": 11 + n,
            "tree": state.trees[0].id,
            "value": 20.0 + n,
            **dict.fromkeys(("text", "reason", "product", "rate"), "NAA"),
        }

    def act(self, name: str, n: int) -> None:
        with suppress(CommandRefusedError, InputError):
            if name in OTHER_ACTIONS:
                OTHER_ACTIONS[name](self, n)
                return
            action = COMMANDS.get(name) or getattr(self.setup, name)
            known, wanted = self.make_arguments(n), inspect.signature(action).parameters
            made = action(**{key: known[key] for key in wanted.keys() & known.keys()})
            if name in COMMANDS:
                self.store.transact(apply_command, self.view, made, confirmed=True)

    def list_facts(self) -> Iterator[tuple[object, object]]:
        database, route = self.store.database, self.view.get_route()
        for entry in list_caliper_entries(database, route.block):
            yield (entry.tag_id, entry.day, entry.fruit), entry.sighting
        for stop in route.stops:
            yield ("on the route", stop.tag_id), True
        for sql in (
            "SELECT label || name, value FROM current_block_setting JOIN tree ON tree = tree.id",
            "SELECT 'tree ' || tag_id, label FROM current_cluster JOIN tree ON tree = tree.id",
            "SELECT capture || x_px, diameter_mm FROM current_manual_fruitlet",
            "SELECT result || fruitlet, fruit FROM current_fruitlet_name",
            "SELECT sprayed_on, product FROM current_spray",
            "SELECT id, action FROM current_capture WHERE action IS NOT NULL",
        ):
            yield from database.execute(sql).fetchall()


def drop_first(crew: Crew, n: int) -> None:
    for command in (commands.OpenCluster(11), commands.EnterCaliper(Answer.FALLEN, 1)):
        apply_command(crew.view, command, confirmed=True)


def measure_first(crew: Crew, n: int) -> None:
    for command in (commands.OpenCluster(11), commands.EnterCaliper(12.0 + n, 1)):
        apply_command(crew.view, command, confirmed=True)


def finish_new(crew: Crew, n: int) -> None:
    for command in commands.OpenCluster(21), commands.EnterCaliper(9.0 + n):
        apply_command(crew.view, command, confirmed=True)
    apply_command(crew.view, commands.FinishCalipers())


def take_photo(crew: Crew, n: int) -> None:
    """Add an undecided photo of tag 11 that shows two clusters, and `n` fruitlets fewer."""
    walk = StoredWalk(crew.store, count(crc32(crew.store.folder.path.name.encode()) + 1000 * n))
    walk.read(walk.take(crew.view.visit, 11).key, 11, 4 - n, other_mm=8.0)


COMMANDS = {each.__name__: each for each in get_args(commands.WriteCommand)}
SETUP = ("set_trees", "set_setting", "add_spray", "remove_spray", "plan_route", "undo")
OTHER_ACTIONS: dict[str, Callable[[Crew, int], object]] = {
    "finish": finish_new,
    "drop": drop_first,
    "measure": measure_first,
    "Shoot": take_photo,
    "MeasureAt": lambda crew, n: add_fruitlet(
        crew.view, crew.make_arguments(n)["capture"], MISSED[n % 2]
    ),
}
STEPS = st.lists(
    st.tuples(st.sampled_from([*OTHER_ACTIONS, *SETUP, *COMMANDS]), st.integers(0, 2)),
    min_size=3,
    max_size=10,
)


def work(laptop: Laptop, steps: list[Step]) -> dict[object, object]:
    """Apply the steps, and return the facts that they added or changed."""
    with laptop.opened() as store:
        crew = Crew(store)
        before = dict(crew.list_facts())
        for step in steps:
            crew.act(*step)
        return {key: value for key, value in crew.list_facts() if before.get(key) != value}


def exchange(inbox: Path, *laptops: Laptop) -> None:
    for laptop in laptops:
        laptop.send(inbox)
    for laptop in laptops:
        laptop.pull(inbox)


def dump_views(laptop: Laptop) -> dict[str, list[str]]:
    with laptop.opened() as store:
        return {
            view: sorted(map(repr, store.database.execute(f"SELECT * FROM {view}").fetchall()))
            for view in build_views()
        }


def test_the_actions_have_an_argument_for_every_command(tmp_path: Path) -> None:
    with Laptop(grown_field(tmp_path)).opened() as store:
        known = Crew(store).make_arguments(0)
    for command in COMMANDS.values():
        command(**{each.name: known[each.name] for each in fields(command) if each.name in known})


@pytest.mark.integration
@settings(max_examples=EXAMPLES, deadline=None, derandomize=True)
@given(st.lists(st.tuples(STEPS, STEPS), min_size=1, max_size=2))
@example([([("measure", 0)], [("drop", 0)])])
@example([([("MeasureAt", 0)], [("MeasureAt", 1)])])
@example([([("plan_route", 0)], [("plan_route", 1)])])
@example([([("plan_route", 0)], [("plan_route", 0)]), ([("set_setting", 0)], [("set_setting", 1)])])
def test_no_change_is_lost_without_a_conflict(rounds: list[tuple[list[Step], list[Step]]]) -> None:
    with TemporaryDirectory() as name:
        inbox = Path(name) / "inbox"
        one, two = Laptop(grown_field(Path(name) / "one")), Laptop(Path(name) / "two")
        work(one, [("Shoot", 1)])
        exchange(inbox, one, two)
        for steps in rounds:
            changes = [work(*each) for each in zip((one, two), steps, strict=True)]
            exchange(inbox, one, two)
            assert dump_views(one) == dump_views(two)
            with one.opened() as store:
                crew = Crew(store)
                facts = dict(crew.list_facts())
                labels = [tree.label for tree in crew.setup.get_state().trees]
                lost = [key for each in changes for key in each if facts.get(key) != each[key]]
                assert not lost or find_conflicts(store.database)
                assert len(set(labels)) == len(labels)
                for _ in range(50):
                    for conflict in find_conflicts(store.database)[:1]:
                        resolve_conflict(store, conflict.claims[0].id)
                assert not find_conflicts(store.database)
            exchange(inbox, one, two)


def make_crews(folder: Path, *routes: range) -> list[Laptop]:
    """Let each crew create block North with its own route, and sync them."""
    laptops = [Laptop(folder / f"crew {n}") for n in range(len(routes))]
    for n, (laptop, tags) in enumerate(zip(laptops, routes, strict=True)):
        with laptop.opened() as store:
            setup = WalkSetup(store)
            setup.create_block("North")
            setup.plan_route(PlannedRoute(tuple(PlannedStop(str(t // 2), t) for t in tags), ()))
            setup.set_setting(Setting.BLOOM_CLUSTERS_PER_TREE, 60, setup.get_state().trees[0].id)
            view = Crew(store).view
            for command in (commands.OpenCluster(tags[n]), commands.EnterCaliper(9.0)):
                apply_command(view, command)
            apply_command(view, commands.FinishCalipers())
    exchange(folder / "inbox", *laptops)
    return laptops


@pytest.mark.parametrize("routes", [(range(8), range(8)), (range(4), range(4, 8))])
def test_routes_combine_and_each_crew_keeps_its_place(
    tmp_path: Path, routes: tuple[range, range]
) -> None:
    for n, laptop in enumerate(make_crews(tmp_path, *routes)):
        with laptop.opened() as store:
            crew = Crew(store)
            route, trees = crew.view.get_route(), crew.setup.get_state().trees
            assert [stop.tag_id for stop in route.stops] == list(range(8))
            assert [s.tag_id for s in route.stops if s.is_calipered] == [0, routes[1][1]]
            assert sorted(tree.label for tree in trees) == list("0123")
            assert {stop.tree for stop in route.stops} == {tree.id for tree in trees}
            assert crew.view.get_current_tag() == routes[n][n + 1]
            assert not find_conflicts(store.database)


def test_corrected_date_moves_the_work_of_both_crews_and_sizes_that_arrive_late(
    tmp_path: Path,
) -> None:
    one, other = make_crews(tmp_path, range(4), range(4, 8))
    corrected = DAYS[1] + timedelta(1)
    with other.opened() as store:
        view = Crew(store).view
        for command in commands.OpenCluster(6), commands.EnterCaliper(7.5):
            apply_command(view, command)
        apply_command(view, commands.FinishCalipers())
    with one.opened() as store:
        setup = Crew(store).setup
        setup.correct_day(str(setup.visit), corrected)
        block = str(setup.block)
    exchange(tmp_path / "inbox", one, other)
    with one.opened() as store:
        assert [redate_late_sizes(store) for _ in range(2)] == [1, 0]
        found = list_caliper_visits(store.database, block)
        assert not find_conflicts(store.database)
    assert sorted(found) == [0, 5, 6]
    assert all(visit.day == corrected and visit.sightings for (visit,) in found.values())


def test_new_route_keeps_the_clusters_that_have_caliper_sizes(tmp_path: Path) -> None:
    (laptop,) = make_crews(tmp_path, range(4))
    with laptop.opened() as store:
        crew = Crew(store)
        crew.setup.plan_route(PlannedRoute((PlannedStop("9", 20),), ()))
        trees = {tree.label for tree in crew.setup.get_state().trees}
    assert trees == {"0", "9"}


def test_different_fruitlets_added_by_hand_are_both_kept(tmp_path: Path) -> None:
    one, other = Laptop(tmp_path / "one"), Laptop(tmp_path / "other")
    grown_field(one.path)
    exchange(tmp_path / "inbox", one)
    other.pull(tmp_path / "inbox")
    for n, laptop in enumerate((one, other)):
        with laptop.opened() as store:
            Crew(store).act("AddByHand", n)
    exchange(tmp_path / "inbox", one, other)
    with one.opened() as store:
        sql = "SELECT diameter_mm FROM current_fruitlet_mark WHERE diameter_mm IS NOT NULL"
        assert sorted(store.database.execute(sql)) == [(9.0,), (10.0,)]
