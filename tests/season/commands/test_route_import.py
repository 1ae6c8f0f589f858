"""An imported route defines the block's trees, in whatever order things are entered."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from support.cli import Capture, run
from support.walks.stored import FIRST_DAY, StoredWalk, small_store

from fieldcam.errors import ExitCode, InputError
from fieldcam.season.commands.errors import SetupApprovalError
from fieldcam.season.commands.navigation import go_to_next_tree
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.store.store import Store
from fieldcam.types import PlannedRoute, PlannedStop, Setting
from fieldcam.workflows.walk.setup import WalkSetup

FIVE_COUNTS = {"1": 60, "2": 61, "3": 62, "4": 63, "5": 64}


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Store]:
    with small_store(tmp_path / "data") as opened:
        yield opened


@pytest.fixture
def setup(store: Store) -> WalkSetup:
    made = WalkSetup(store, lambda: FIRST_DAY)
    made.create_block("North")
    return made


def make_route(labels: str, first_tag: int = 0) -> PlannedRoute:
    """Return a route with one tag for each character of `labels`."""
    stops = (PlannedStop(label, tag) for tag, label in enumerate(labels, first_tag))
    return PlannedRoute(tuple(stops), ())


def enter_bloom_counts(setup: WalkSetup) -> None:
    for count, tree in enumerate(setup.get_state().trees, 60):
        setup.set_setting(Setting.BLOOM_CLUSTERS_PER_TREE, count, tree.label)


def get_bloom_counts(setup: WalkSetup) -> dict[str, float | None]:
    return {tree.label: tree.bloom_clusters for tree in setup.get_state().trees}


def import_with_approval(setup: WalkSetup, route: PlannedRoute) -> None:
    before = get_bloom_counts(setup)
    with pytest.raises(SetupApprovalError) as pending:
        setup.plan_route(route)
    assert get_bloom_counts(setup) == before
    pending.value.apply()


@pytest.mark.parametrize("labels", ["ABC", "123", "456", "ABCDEFG"])
def test_trees_without_values_are_replaced_without_confirmation(
    setup: WalkSetup, labels: str
) -> None:
    setup.set_trees(5)
    setup.set_setting(Setting.BLOOM_CLUSTERS_PER_TREE, 70)
    setup.plan_route(make_route(labels))
    assert get_bloom_counts(setup) == dict.fromkeys(labels, 70)


@pytest.mark.parametrize(
    ("labels", "expected"),
    [
        ("ABC", {"A": 60, "B": 61, "C": 62}),
        ("321", {"1": 60, "2": 61, "3": 62}),
        ("456", {"4": 63, "5": 64, "6": None}),
    ],
)
def test_counts_move_to_the_route_and_undo_restores_them(
    setup: WalkSetup, labels: str, expected: dict[str, float | None]
) -> None:
    setup.set_trees(5)
    enter_bloom_counts(setup)
    import_with_approval(setup, make_route(labels))
    assert get_bloom_counts(setup) == expected
    setup.undo()
    assert get_bloom_counts(setup) == FIVE_COUNTS


@pytest.mark.parametrize(
    ("labels", "first_tag", "expected"),
    [
        ("YZ", 2, {"Y": 61, "Z": 62}),
        ("WXBC", 0, {"W": None, "X": None, "B": 61, "C": 62}),
        ("XXXC", 0, {"X": None, "C": 62}),
        ("XY", 50, {"X": None, "Y": None}),
    ],
    ids=["renamed", "split", "merged", "other tags"],
)
def test_counts_move_with_tags_only_if_unambiguous(
    setup: WalkSetup, labels: str, first_tag: int, expected: dict[str, float | None]
) -> None:
    setup.plan_route(make_route("AABC"))
    enter_bloom_counts(setup)
    import_with_approval(setup, make_route(labels, first_tag))
    assert get_bloom_counts(setup) == expected


def test_a_shorter_route_removes_tags_and_a_longer_one_restores_counts(setup: WalkSetup) -> None:
    setup.plan_route(make_route("ABC"))
    enter_bloom_counts(setup)
    setup.plan_route(make_route("ABC"))
    import_with_approval(setup, make_route("AB"))
    state = setup.get_state()
    assert (len(state.trees), state.clusters) == (2, 2)
    setup.plan_route(make_route("ABC"))
    assert get_bloom_counts(setup) == {"A": 60, "B": 61, "C": 62}


def test_photographed_tags_keep_their_trees(store: Store, setup: WalkSetup) -> None:
    made = StoredWalk(store)
    made.accept(made.visit(), 21)
    setup.plan_route(make_route("A"))
    assert store.load_season(made.block).tree_of == {0: "A", 21: "tree 2"}
    assert set(get_bloom_counts(setup)) == {"A", "tree 2"}


def test_trees_cannot_be_added_outside_a_route(setup: WalkSetup) -> None:
    setup.plan_route(make_route("ABC"))
    with pytest.raises(InputError):
        setup.set_trees(5)
    assert list(get_bloom_counts(setup)) == ["A", "B", "C"]


@pytest.mark.parametrize(("at_tree", "next_tag"), [(1, 1), (3, 0)], ids=["renamed", "removed"])
def test_the_walk_continues_after_its_tree_was_replaced(
    store: Store, setup: WalkSetup, at_tree: int, next_tag: int
) -> None:
    setup.set_trees(3)
    setup.open_visit(FIRST_DAY)
    assert setup.visit is not None
    visit = OpenVisit(store, setup.visit)
    for _ in range(at_tree):
        go_to_next_tree(visit)
    setup.plan_route(make_route("AB"))
    go_to_next_tree(visit)
    assert visit.now.tag_id == next_tag


def test_the_command_needs_a_flag_to_move_counts(
    capsys: Capture, tmp_path: Path, setup: WalkSetup
) -> None:
    setup.set_trees(5)
    enter_bloom_counts(setup)
    table = tmp_path / "route.csv"
    table.write_text("tree,tag\nA,1\nB,2\nC,3\n")
    command = ("route", "import", table, "--block", "North", "--data", tmp_path / "data")
    code, _, err = run(capsys, *command)
    assert code == ExitCode.BAD_INPUT and "--replace-trees" in err
    assert get_bloom_counts(setup) == FIVE_COUNTS
    assert run(capsys, *command, "--replace-trees")[0] == ExitCode.OK
    assert get_bloom_counts(setup) == {"A": 60, "B": 61, "C": 62}
