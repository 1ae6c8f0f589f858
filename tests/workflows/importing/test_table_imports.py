"""A block is the union of its imported files and of what was typed, on any number of laptops."""

import shutil
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import date
from pathlib import Path
from random import Random
from unittest.mock import Mock

import pytest
from support.cli import Capture, run
from support.requests import apply, do
from support.sync import Laptop, Office, give_each_folder_its_disk
from support.thinning_trials import write_rows
from support.walks.stored import raw_pair, select

from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.calipers import read_groups
from fieldcam.formats.spreadsheets.routes import read_route
from fieldcam.season.commands.blocks import import_route
from fieldcam.season.commands.calipers import enter_caliper, finish_calipers
from fieldcam.season.commands.navigation import go_to
from fieldcam.season.commands.teamwork import merge_blocks
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal import events
from fieldcam.storage.store.store import open_store
from fieldcam.storage.store.tables import update_tables
from fieldcam.storage.sync.pull import pull_remote
from fieldcam.storage.sync.remotes import open_remote
from fieldcam.tracking import tracker
from fieldcam.types import Setting
from fieldcam.workflows.importing.tables import import_table, withdraw_table

pytestmark = pytest.mark.integration
DAYS = "2026-05-14", "2026-05-18"
TYPED_ON = "2026-05-22"
SIZES = "SELECT tree, cluster, fruit, date, diameter_mm FROM fruitlets WHERE diameter_mm"
SEASONS = "SELECT season, count(*) FROM fruitlets GROUP BY block_id ORDER BY 1"
TARGET, BLOOM = Setting.TARGET_FRUIT_PER_TREE, Setting.BLOOM_CLUSTERS_PER_TREE
Sizes = dict[tuple[str, int, str, str], float]
"""By tree, cluster, fruit and day."""


@dataclass
class Farm:
    ann: Laptop
    bob: Laptop
    office: Office
    stick: Path

    def sync(self) -> None:
        for laptop in self.ann, self.bob:
            laptop.send(self.stick)
        self.office.ingest(self.stick)
        self.office.send(self.stick)
        for laptop in self.ann, self.bob:
            laptop.pull(self.stick)


@pytest.fixture
def farm(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Farm:
    give_each_folder_its_disk(monkeypatch)
    laptops = Laptop(tmp_path / "ann"), Laptop(tmp_path / "bob")
    office = Office(tmp_path / "office")
    office.admit(*laptops)
    (tmp_path / "stick").mkdir()
    return Farm(*laptops, office, tmp_path / "stick")


@pytest.fixture
def laptop(tmp_path: Path) -> Laptop:
    return Laptop(tmp_path / "laptop")


def make_sizes(seed: object, trees="12", clusters=(1, 2), fruits=("king", "side"), days=DAYS):
    rng = Random(str(seed))
    return {
        (tree, cluster, fruit, day): round(rng.uniform(7, 8) + 2 * DAYS.index(day), 2)
        for tree in trees
        for cluster in clusters
        for fruit in fruits
        for day in days
    }


def store(
    laptop: Laptop, file: str, sizes: Sizes, replaces=False, options=(), block="Gala", **more
):
    keys = "tree", "cluster", "fruit", "date"
    rows = [more | dict(zip(keys, key, strict=True), size=mm) for key, mm in sizes.items()]
    groups = read_groups(write_rows(laptop.path.with_name(file), rows))
    with laptop.opened() as opened:
        return import_table(opened, file, groups, block, dict(options), replaces)[0]


def withdraw(laptop: Laptop, file: str, block: str | None = "Gala") -> None:
    with laptop.opened() as opened:
        withdraw_table(opened, file, block)


def query(laptop: Laptop, sql: str):
    with laptop.opened() as opened:
        update_tables(opened)
        return [tuple(row) for row in select(opened, sql)]


def read_sizes(laptop: Laptop) -> Sizes:
    rows = query(laptop, SIZES)
    sizes = {row[:4]: row[4] for row in rows}
    assert len(sizes) == len(rows)
    return sizes


def type_cluster(laptop: Laptop, tree: str, cluster: int, size_mm: float, block="Gala") -> Sizes:
    """Type a visit of one cluster under the tag and the numbers that the laptop shows."""
    where = f"tree = '{tree}' AND cluster = {cluster} AND block = '{block}'"
    fruits = query(laptop, f"SELECT DISTINCT tag, number, fruit FROM fruitlets WHERE {where}")
    typed = {}
    with laptop.opened() as opened:
        key = opened.choose_season(block).block.id
        visit = OpenVisit(opened, opened.ensure_visit(key, date.fromisoformat(TYPED_ON)))
        for tag_id, number, fruit in fruits:
            typed[tree, cluster, fruit, TYPED_ON] = fruit_mm = round(size_mm + number / 10, 2)
            apply(visit, do(go_to, tag_id), True)
            apply(visit, do(enter_caliper, fruit_mm, number), True)
    return typed


def act(rng: Random, laptop: Laptop, trees: str, history: dict[object, Sizes]) -> None:
    """Do one random step on some trees, and keep what survives in `history`, oldest first."""
    file = f"{laptop.path.name}{rng.randint(1, 2)}.csv"
    step = rng.choice(["import", "import", "withdraw", "type", "type"])
    if step == "withdraw" and history.pop(file, None):
        withdraw(laptop, file)
    elif step == "type" and (known := [key for key in history.get(file, ()) if key[0] in trees]):
        tree, cluster, _, _ = rng.choice(known)
        if (tree, cluster) not in history:
            history[tree, cluster] = type_cluster(laptop, tree, cluster, rng.uniform(11, 12))
    else:
        sizes = make_sizes(
            rng.random(),
            rng.sample(trees, rng.randint(1, 2)),
            rng.sample([1, 2, 3], rng.randint(2, 3)),
            rng.sample(["king", "side", "1"], 3),
            DAYS[: rng.randint(1, 2)],
        )
        store(laptop, file, sizes, replaces=True)
        history.pop(file, None)
        history[file] = sizes


@pytest.mark.parametrize("seed", range(12))
def test_any_history_equals_what_survives_replayed_in_order(farm: Farm, seed: int) -> None:
    rng = Random(seed)
    history: dict[object, Sizes] = {}
    for _ in range(3):
        # Between two syncs, the laptops have no common order, so they take different trees.
        trees = "".join(rng.sample("1234", 4))
        for _ in range(5):
            act(rng, *rng.choice([(farm.ann, trees[:2]), (farm.bob, trees[2:])]), history)
        farm.sync()
        expected = {key: mm for sizes in history.values() for key, mm in sizes.items()}
        assert read_sizes(farm.office) == expected
    assert read_sizes(farm.ann) == read_sizes(farm.bob) == expected


def test_two_laptops_that_import_one_file_agree(farm: Farm) -> None:
    sizes = make_sizes(1)
    for laptop in farm.ann, farm.bob:
        store(laptop, "gala.csv", sizes, options={TARGET: 100})
    farm.sync()
    assert read_sizes(farm.office) == sizes
    with farm.office.opened() as opened:
        assert not opened.choose_season("Gala").conflicts
    withdraw(farm.office, "gala.csv")
    assert not read_sizes(farm.office)


@pytest.mark.parametrize("column", ["treatment", "rep", "row"])
def test_namesakes_on_two_laptops_add_up(farm: Farm, column: str) -> None:
    store(farm.ann, "gala.csv", make_sizes(1), **{column: "A"})
    store(farm.bob, "gala.csv", make_sizes(2), **{column: "B"})
    farm.sync()
    counts = "SELECT count(DISTINCT tag), count(diameter_mm) FROM fruitlets"
    assert query(farm.office, counts) == [(8, 32)]


def plan_route(laptop: Laptop, tree: str, tags=(1, 2), block="Gala", **more) -> None:
    rows = [more | {"tree": tree, "tag": tag_id} for tag_id in tags]
    route = read_route(write_rows(laptop.path.with_name("route.csv"), rows))
    with laptop.opened() as opened:
        import_route(opened, opened.ensure_block(events.BlockCreated(block)), route)


def type_sizes(laptop: Laptop, sizes: Sizes, block="Gala") -> None:
    """Type clusters of one numbered fruit, each under the tag that has its number."""
    with laptop.opened() as opened:
        key = opened.choose_season(block).block.id
        for (_, tag_id, fruit, day), size_mm in sorted(sizes.items(), key=lambda k: k[0][3]):
            visit = OpenVisit(opened, opened.ensure_visit(key, date.fromisoformat(day)))
            apply(visit, do(go_to, tag_id), True)
            apply(visit, do(enter_caliper, size_mm, int(fruit)), True)
            apply(visit, do(go_to, tag_id), True)
            apply(visit, do(finish_calipers), True)


@pytest.mark.parametrize("is_table_later", [False, True])
def test_a_table_and_another_laptops_route_add_up(farm: Farm, is_table_later: bool) -> None:
    table, typed = make_sizes(1, "1"), make_sizes(2, "2", fruits="1")
    for _ in range(20 * is_table_later):  # The logical clocks decide the order.
        with farm.ann.opened() as opened:
            opened.append(events.SignedIn())
    store(farm.ann, "gala.csv", table)
    typed_by_ann = type_cluster(farm.ann, "1", 1, 11)
    plan_route(farm.bob, "2")
    type_sizes(farm.bob, typed)
    farm.sync()
    assert read_sizes(farm.office) == table | typed | typed_by_ann
    with farm.office.opened() as opened:
        season = opened.choose_season("Gala")
    assert not season.conflicts
    assert (season.tree_of[1], season.tree_of[2]) == ("2", "2")  # These tags are printed.

    typed |= typed_by_ann | type_cluster(farm.ann, "1", 2, 12) | type_cluster(farm.bob, "2", 1, 13)
    store(farm.ann, "gala.csv", table := make_sizes(3, "1"), replaces=True)
    farm.sync()
    for computer in farm.office, farm.ann, farm.bob:
        assert read_sizes(computer) == table | typed


def test_a_table_that_gave_way_to_a_route_can_gain_a_cluster(farm: Farm) -> None:
    store(farm.ann, "gala.csv", make_sizes(1, "1", [1]))
    plan_route(farm.bob, "2")
    type_sizes(farm.bob, typed := make_sizes(2, "2", fruits="1"))
    farm.sync()
    store(farm.ann, "gala.csv", table := make_sizes(3, "1"), replaces=True)
    assert read_sizes(farm.ann) == table | typed


def test_a_table_and_another_laptops_route_share_their_clusters(farm: Farm) -> None:
    table = make_sizes(1, "12", fruits="1", days=DAYS[:1])
    typed = make_sizes(2, "2", fruits="1", days=DAYS[1:])
    store(farm.ann, "gala.csv", table)
    plan_route(farm.bob, "2")
    type_sizes(farm.bob, typed)
    farm.sync()
    assert read_sizes(farm.office) == table | typed
    assert query(farm.office, "SELECT count(DISTINCT tag) FROM fruitlets") == [(4,)]


def test_a_table_and_a_route_keep_their_namesakes_apart(farm: Farm) -> None:
    store(farm.ann, "gala.csv", make_sizes(1, "1", fruits="1"), treatment="NAA")
    plan_route(farm.bob, "1", treatment="Control")
    type_sizes(farm.bob, make_sizes(2, "1", fruits="1"))
    farm.sync()
    counts = "SELECT treatment, count(diameter_mm) FROM fruitlets GROUP BY 1 ORDER BY 1"
    assert query(farm.office, counts) == [("Control", 4), ("NAA", 4)]


def test_a_merged_table_and_route_add_up(laptop: Laptop) -> None:
    table, typed = make_sizes(1, "1"), make_sizes(2, "2", fruits="1")
    plan_route(laptop, "2", block="West")
    type_sizes(laptop, typed, "West")
    store(laptop, "gala.csv", table)
    with laptop.opened() as opened:
        merge_blocks(opened, opened.choose_season("West").block, opened.choose_season("Gala").block)
    assert read_sizes(laptop) == table | typed


def photograph(laptop: Laptop, tree: str, tag_id: int) -> None:
    with laptop.opened() as opened:
        block = opened.ensure_block(events.BlockCreated("Gala"))
        visit = opened.ensure_visit(block, date.fromisoformat(TYPED_ON))
        opened.save(raw_pair(), visit, tag_expected=tag_id, tree=tree)


def test_a_table_leaves_a_photographed_tag_to_its_tree(farm: Farm) -> None:
    store(farm.ann, "gala.csv", table := make_sizes(1, "1"))
    photograph(farm.bob, "2", 1)
    farm.sync()
    assert read_sizes(farm.office) == table
    with farm.office.opened() as opened:
        assert opened.choose_season("Gala").get_cluster(1).scans.keys() == {
            date.fromisoformat(TYPED_ON)
        }


@pytest.mark.parametrize("has_route", [False, True])
def test_a_tag_that_hangs_on_two_trees_is_a_conflict(
    farm: Farm, has_route: bool, capsys: Capture
) -> None:
    if has_route:
        plan_route(farm.ann, "1", [1])
    store(farm.ann, "gala.csv", make_sizes(1, "1", [1]))
    if not has_route:
        photograph(farm.ann, "1", 1)
    plan_route(farm.bob, "2", [1])
    farm.sync()
    with farm.office.opened() as opened:
        season = opened.choose_season("Gala")
    assert [conflict.subject for conflict in season.conflicts] == ["the tree of tag 1"]
    assert season.tables[0].event.tag_ids == [1]
    assert "two clusters" in run(capsys, "--data", farm.office.path, "office", "status")[1]
    run(capsys, "--data", farm.office.path, "block", "split", "Gala")
    with farm.office.opened() as opened:
        assert sorted(season.tree_of[1] or "" for season in opened.iter_seasons()) == ["1", "2"]


def test_a_table_that_would_move_a_tag_names_both_remedies(laptop: Laptop) -> None:
    plan_route(laptop, "2")
    type_sizes(laptop, typed := make_sizes(2, "2", fruits="1"))
    with pytest.raises(InputError, match=r"(?s)--replace.*tags 1, 2 on another tree.*numbers"):
        store(laptop, "gala.csv", make_sizes(1, "1"))
    store(laptop, "gala.csv", table := make_sizes(1, "1", (3, 4)))
    assert read_sizes(laptop) == table | typed


def test_a_named_fruit_is_the_same_in_both_laptops_files(farm: Farm) -> None:
    first = make_sizes(1, days=DAYS[:1])
    second = make_sizes(2, fruits=["side"], days=DAYS[1:])
    store(farm.ann, "first.csv", first)
    store(farm.bob, "second.csv", second)
    typed = type_cluster(farm.bob, "2", 1, 11)
    farm.sync()
    assert read_sizes(farm.office) == first | second | typed


def test_one_file_that_is_decoded_in_two_ways_counts_once(
    farm: Farm, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "trial.csv"
    path.write_bytes(b"treatment,tree,cluster,fruit,2026-05-14\n\xf0\xf3\xea\xe0,1,1,1,7.5\n")
    for laptop, code_page in (farm.ann, "cp1251"), (farm.bob, "cp1252"):
        monkeypatch.setattr("locale.getencoding", lambda page=code_page: page)
        with laptop.opened() as opened:
            import_table(opened, path.name, read_groups(path), "Gala", {})
    farm.sync()
    assert query(farm.office, "SELECT diameter_mm FROM fruitlets") == [(7.5,)]


def test_different_files_of_one_name_are_asked_about(farm: Farm) -> None:
    ann, bob = make_sizes(1, "12"), make_sizes(2, "34")
    store(farm.ann, "gala.csv", ann)
    store(farm.bob, "gala.csv", bob)
    farm.sync()
    with pytest.raises(InputError, match="2 different files named gala"):
        withdraw(farm.office, "gala.csv")
    store(farm.office, "gala.csv", corrected := make_sizes(3, "34"), replaces=True)
    assert read_sizes(farm.office) == ann | corrected
    withdraw(farm.office, "gala.csv")
    assert read_sizes(farm.office) == ann


@pytest.mark.parametrize("column", ["treatment", "rep", "row", "date"])
def test_a_file_never_replaces_another_crews_file_of_its_name(farm: Farm, column: str) -> None:
    def store_own(laptop: Laptop, index: int, clusters: tuple[int, ...]) -> None:
        days, more = DAYS[:1], {column: "AB"[index]}
        if column == "date":
            days, more = DAYS[index : index + 1], {}
        store(laptop, "gala.csv", make_sizes(index, "12", clusters, days=days), True, **more)

    count = "SELECT count(diameter_mm) FROM fruitlets"
    store_own(farm.ann, 0, (1, 2))
    store_own(farm.bob, 1, (1, 2))
    farm.sync()
    with pytest.raises(InputError, match="2 different files named gala"):
        withdraw(farm.office, "gala.csv")
    store_own(farm.office, 1, (1, 2, 3))
    assert query(farm.office, count) == [(8 + 12,)]
    withdraw(farm.ann, "gala.csv")
    assert query(farm.ann, count) == [(8,)]


def test_a_file_in_several_blocks_is_asked_about(laptop: Laptop) -> None:
    for block in "Gala", "Fuji":
        store(laptop, "sizes.csv", make_sizes(block), block=block)
    with pytest.raises(InputError, match='--block "Fuji" or --block "Gala"'):
        withdraw(laptop, "sizes.csv", None)


def test_merged_blocks_keep_their_trees_and_typed_visits(laptop: Laptop) -> None:
    east, west = make_sizes(1, "12"), make_sizes(2, "34")
    store(laptop, "east.csv", east)
    store(laptop, "west.csv", west, block="West")
    typed = type_cluster(laptop, "3", 2, 11, "West")
    with laptop.opened() as opened:
        merge_blocks(opened, opened.choose_season("West").block, opened.choose_season("Gala").block)
    typed |= type_cluster(laptop, "4", 1, 11.5)
    assert read_sizes(laptop) == east | west | typed


def test_the_later_file_counts_until_it_is_withdrawn(laptop: Laptop) -> None:
    first = make_sizes(1)
    key = "1", 1, "king", DAYS[0]
    store(laptop, "first.csv", first)
    result = store(laptop, "second.csv", first | {key: 6.5})
    assert [change.partition(", now ")[2] for change in result.overrides] == [
        "6.5 mm (was from first.csv)"
    ]
    assert read_sizes(laptop)[key] == 6.5
    withdraw(laptop, "second.csv")
    assert read_sizes(laptop) == first


def test_a_blank_cell_replaces_no_size(laptop: Laptop) -> None:
    first = make_sizes(1)
    store(laptop, "first.csv", first)
    assert not store(laptop, "second.csv", first | {("1", 1, "king", DAYS[1]): ""}).overrides
    assert read_sizes(laptop) == first


def test_a_renamed_tree_keeps_its_typed_visit_and_its_spray(laptop: Laptop) -> None:
    sizes = make_sizes(1)
    store(laptop, "other.csv", make_sizes(2, "9"), treatment="NAA")
    store(laptop, "gala.csv", sizes, treatment="NAA")
    sizes |= type_cluster(laptop, "2", 1, 11)
    with laptop.opened() as opened:
        block = opened.choose_season("Gala").block.id
        opened.append(events.Sprayed(block, date(2026, 5, 13), "NAA", treatments=("NAA",)))
    renamed = {("B" if tree == "2" else tree, *rest): mm for (tree, *rest), mm in sizes.items()}
    table = {key: mm for key, mm in renamed.items() if key[3] != TYPED_ON}
    store(laptop, "gala.csv", table, replaces=True, treatment="NAA 20 ppm")
    assert read_sizes(laptop) == renamed | make_sizes(2, "9")
    with laptop.opened() as opened:
        assert len(opened.choose_season("Gala").list_sprays("NAA 20 ppm")) == 1


def test_renamed_fruit_keep_their_typed_sizes(laptop: Laptop) -> None:
    store(laptop, "gala.csv", sizes := make_sizes(1))
    sizes |= type_cluster(laptop, "2", 1, 11)
    names = {"king": "2", "side": "1"}
    renamed = {(*key[:2], names[key[2]], key[3]): mm for key, mm in sizes.items()}
    store(laptop, "gala.csv", {k: mm for k, mm in renamed.items() if k[3] != TYPED_ON}, True)
    assert read_sizes(laptop) == renamed


@pytest.mark.parametrize("has_route", [False, True])
def test_renamed_fruit_keep_their_typed_sizes_beside_another_crew(farm: Farm, has_route) -> None:
    others = {} if has_route else make_sizes(2, "3")
    if has_route:
        plan_route(farm.bob, "3")
    else:
        store(farm.bob, "other.csv", others)
    store(farm.ann, "gala.csv", sizes := make_sizes(1))
    sizes |= type_cluster(farm.ann, "2", 1, 11)
    names = {"king": "2", "side": "1"}
    renamed = {(*key[:2], names[key[2]], key[3]): mm for key, mm in sizes.items()}
    store(farm.ann, "gala.csv", {k: mm for k, mm in renamed.items() if k[3] != TYPED_ON}, True)
    farm.sync()
    assert read_sizes(farm.office) == renamed | others


def test_options_and_columns_come_and_go_with_their_file(laptop: Laptop) -> None:
    def read_settings():
        with laptop.opened() as opened:
            season = opened.choose_season("Gala")
        return season.get_settings("1"), season.treatments

    sizes = make_sizes(1)
    store(laptop, "gala.csv", sizes, options={TARGET: 100}, bloom=90, treatment="NAA")
    with pytest.raises(InputError, match="90, now missing"):
        store(laptop, "gala.csv", sizes, options={BLOOM: 35})
    assert read_settings() == ({TARGET: 100, BLOOM: 90}, ["NAA"])
    store(laptop, "gala.csv", sizes, replaces=True, options={BLOOM: 35})
    assert read_settings() == ({TARGET: 100, BLOOM: 35}, [])
    withdraw(laptop, "gala.csv")
    assert read_settings() == ({}, [])


def test_a_file_keeps_no_column_of_another_file(laptop: Laptop) -> None:
    trees = "SELECT DISTINCT treatment, replicate FROM fruitlets"
    store(laptop, "first.csv", make_sizes(1, days=DAYS[:1]), treatment="NAA")
    store(laptop, "second.csv", make_sizes(1, days=DAYS[1:]), rep=1)
    assert query(laptop, trees) == [("NAA", "1")]
    withdraw(laptop, "first.csv")
    assert query(laptop, trees) == [(None, "1")]


def test_the_case_of_a_fruits_or_a_files_name_is_ignored(laptop: Laptop) -> None:
    first, second = make_sizes(1, days=DAYS[:1]), make_sizes(1, days=DAYS[1:])
    store(laptop, "first.csv", make_sizes(1, "123", fruits=("King", "Side"), days=DAYS[:1]))
    store(laptop, "second.csv", second)
    assert query(laptop, "SELECT count(DISTINCT number) FROM fruitlets") == [(2,)]
    store(laptop, "FIRST.csv", first, replaces=True)
    assert read_sizes(laptop) == first | second
    withdraw(laptop, "Second.csv")
    assert read_sizes(laptop) == first


def move_to_year(sizes: Sizes, year: int) -> Sizes:
    return {(*key[:3], key[3].replace("2026", str(year))): mm for key, mm in sizes.items()}


def create_block(laptop: Laptop) -> None:
    """Create a block without a season, as routes, videos and the tables of 0.12.0 do."""
    with laptop.opened() as opened:
        opened.ensure_block(events.BlockCreated("Gala"))


@pytest.mark.parametrize("has_route", [False, True])
def test_two_seasons_of_one_name_stay_apart(farm: Farm, has_route: bool) -> None:
    for laptop, year in (farm.ann, 2026), (farm.bob, 2025):
        if has_route:
            create_block(laptop)
        store(laptop, "gala.csv", move_to_year(make_sizes(1), year))
    farm.sync()
    assert query(farm.office, SEASONS) == [(2025, 16), (2026, 16)]


def test_a_block_without_a_season_joins_that_of_a_table(farm: Farm) -> None:
    create_block(farm.ann)
    store(farm.bob, "gala.csv", move_to_year(make_sizes(1), 2025))
    farm.sync()
    with farm.office.opened() as opened:
        (block,) = opened.load_catalog().blocks
    assert (block.season, len(block.members)) == (2025, 2)


def test_a_corrected_year_corrects_the_season(laptop: Laptop) -> None:
    store(laptop, "gala.csv", move_to_year(make_sizes(1), 2025))
    store(laptop, "gala.csv", make_sizes(1), replaces=True)
    assert query(laptop, SEASONS) == [(2026, 16)]


def iter_old_rows(data: Path) -> Iterator[dict[str, object]]:
    names = "treatment", "replicate", "tree", "cluster", "fruit", "date", "diameter_mm"
    with open_store(data) as opened:
        update_tables(opened)
        sql = f"SELECT {', '.join(names)} FROM fruitlets WHERE treatment > '' ORDER BY 4, 5, 6"
        yield from (dict(zip(names, row, strict=True)) for row in select(opened, sql))


def test_an_import_of_format_5_is_replaced_and_withdrawn(tmp_path: Path) -> None:
    shutil.unpack_archive(Path(__file__).parents[2] / "samples/formats/5.tar.xz", tmp_path)
    data = tmp_path / "data"
    rows = list(iter_old_rows(data))
    rows[0]["diameter_mm"] += 0.5
    groups = read_groups(write_rows(tmp_path / "new.csv", rows))
    with open_store(data) as opened:
        (season,) = (season for season in opened.iter_seasons() if season.tables)
        file, block = season.tables[0].event.file, season.block.name
        (result,) = import_table(opened, file, groups, block, {}, replaces=True)
    assert sum(" mm, now " in change for change in result.changes) == 1 and not result.added
    assert list(iter_old_rows(data)) == rows
    with open_store(data) as opened:
        withdraw_table(opened, file, block)
    assert not list(iter_old_rows(data))


def store_in_format_5(laptop: Laptop, file: str, tree: str, sizes: Sizes) -> None:
    """Store one tree of numbered fruit as 0.12.0 did, under tags from 1001."""
    with laptop.opened() as opened, pytest.MonkeyPatch.context() as patch:
        patch.setattr("fieldcam.storage.journal.entries.FORMAT", 5)
        block = opened.ensure_block(events.BlockCreated("Gala"))
        stated = [events.TableImported(block, file), events.TreeListed(block, tree)]
        for (_, cluster, fruit, day), size_mm in sizes.items():
            scan = opened.ensure_visit(block, date.fromisoformat(day)), 1000 + cluster
            stated += (
                events.TagAssigned(block, scan[1], tree, cluster=cluster),
                events.Calipered(*scan, number=int(fruit), diameter_mm=size_mm),
                events.CalipersFinished(*scan),
            )
        opened.append(*stated)


@pytest.mark.parametrize("is_at_office", [False, True])
def test_importing_again_restores_the_trees_that_format_5_lost(
    farm: Farm, is_at_office: bool
) -> None:
    crews = {"1": farm.ann, "2": farm.bob}
    sizes = {tree: make_sizes(tree, tree, fruits=["1"]) for tree in crews}
    for tree, crew in crews.items():
        store_in_format_5(crew, f"{tree}.csv", tree, sizes[tree])
        crew.send(farm.stick)
    farm.office.ingest(farm.stick)
    assert read_sizes(farm.office) in sizes.values()
    for tree, crew in crews.items():
        store(farm.office if is_at_office else crew, f"{tree}.csv", sizes[tree])
    farm.sync()
    assert read_sizes(farm.office) == sizes["1"] | sizes["2"]


@pytest.mark.parametrize("is_block_from_office", [False, True])
def test_table_replaced_at_the_office_returns_to_its_laptop(
    farm: Farm, is_block_from_office: bool
) -> None:
    def fetch_only_from_office() -> None:
        farm.office.send(farm.stick)
        for crew in crews.values():
            with crew.opened() as opened:
                pull_remote(opened, open_remote(str(farm.stick)), farm.office.device.__eq__)

    crews = {"1": farm.ann, "2": farm.bob}
    if is_block_from_office:
        with farm.office.opened() as opened:
            opened.ensure_block(events.BlockCreated("Gala"))
        fetch_only_from_office()
    for tree, crew in crews.items():
        store(crew, f"{tree}.csv", make_sizes("mistyped", tree, days=DAYS[:1]))
        crew.send(farm.stick)
    farm.office.ingest(farm.stick)
    for attempt in "corrected", "corrected again":
        sizes = {tree: make_sizes(attempt, tree) for tree in crews}
        for tree in crews:
            store(farm.office, f"{tree}.csv", sizes[tree], replaces=True)
        fetch_only_from_office()
        assert read_sizes(farm.office) == sizes["1"] | sizes["2"]
        for tree, crew in crews.items():
            assert sizes[tree].items() <= read_sizes(crew).items()


def test_each_date_is_tracked_once(laptop: Laptop, monkeypatch: pytest.MonkeyPatch) -> None:
    days = [date(2026, 5, day) for day in range(1, 21)]
    store(laptop, "gala.csv", {("1", 1, "1", str(day)): 7 + day.day / 2 for day in days})
    propose = Mock(wraps=tracker.propose_list)
    monkeypatch.setattr(tracker, "propose_list", propose)
    assert len(read_sizes(laptop)) == len(days)
    assert [call.args[0].day for call in propose.call_args_list] == days
