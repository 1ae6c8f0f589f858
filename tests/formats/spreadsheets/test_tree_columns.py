"""Treatments, replicates, bloom counts and trunks in routes and caliper tables."""

import math
from pathlib import Path

import pytest
from support.thinning_trials import simulate_rows, write_rows

from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.calipers import read_calipers, read_groups
from fieldcam.formats.spreadsheets.routes import read_route
from fieldcam.types import Setting, Tree

BLOOM, GIRTH = Setting.BLOOM_CLUSTERS_PER_TREE, Setting.TRUNK_GIRTH_MM


def read(tmp_path: Path, *lines: str):
    (path := tmp_path / "route.csv").write_text("\n".join(lines))
    return read_route(path)


def test_route_describes_its_trees(tmp_path: Path) -> None:
    header = "Tree,Tag,Treatment,Rep,Bloom,Trunk"
    route = read(tmp_path, header, "1,0,NAA,A,70,12 cm", ",1,,,,", "2,2,,,,d 4 cm", "3,3,naa,B,NA,")
    assert route.trees == {
        "1": Tree("1", "NAA", "A", {BLOOM: 70, GIRTH: 120}),
        "2": Tree("2", "", "", {GIRTH: 40 * math.pi}),
        "3": Tree("3", "NAA", "B"),
    }


@pytest.mark.parametrize(
    ("heading", "girth_mm"),
    [("trunk (cm)", 120), ("trunk_cm", 120), ("Trunk diameter (in)", 304.8 * math.pi)],
)
def test_heading_may_give_the_trunks_unit(tmp_path: Path, heading: str, girth_mm: float) -> None:
    route = read(tmp_path, f"tree,tag,{heading}", "1,0,12")
    assert route.trees["1"].settings == {GIRTH: pytest.approx(girth_mm)}


def test_tree_numbers_may_restart_in_each_treatment(tmp_path: Path) -> None:
    route = read(tmp_path, "treatment,block,tag", "NAA,1,0", "BA,1,1", "BA,2,2", "NAA,2,3")
    assert [stop.tree for stop in route.stops] == ["NAA-1", "BA-1", "BA-2", "NAA-2"]
    assert route.trees["BA-2"] == Tree("2", "BA", "2")


@pytest.mark.parametrize(
    ("row", "message"),
    [
        ("2,2,NAA,,", "line 4: tree 2 has another treatment"),
        ("2,2,BA,61,", "line 4: tree 2 has another bloom count"),
        ("3,2,BA,many,", "line 4, column bloom: many is not a number"),
        ("3,2,BA,0,", "'0' is not a bloom count"),
        ("3,2,BA,,12", "12 needs a unit"),
    ],
)
def test_bad_route_cell_is_named(tmp_path: Path, row: str, message: str) -> None:
    with pytest.raises(InputError, match=message):
        read(tmp_path, "tree,tag,treatment,bloom,trunk", "1,0,NAA,70,", "2,1,BA,60,", row)


@pytest.mark.parametrize("heading", ["rep", "Replicate", "block"])
def test_replicates_do_not_split_a_treatment(tmp_path: Path, heading: str) -> None:
    path = write_rows(tmp_path / "trial.csv", simulate_rows(1, clusters=2))
    path.write_text(path.read_text().replace("rep", heading, 1))
    groups = read_groups(path)
    assert [group.treatment for group in groups] == ["Control", "6-BA", "NAA"]
    for table in groups.values():
        assert [tree.replicate for tree in table.observed.trees.values()] == list("12345")
        assert not table.summary.unread


def test_trees_may_restart_in_each_replicate(tmp_path: Path) -> None:
    rows = simulate_rows(1, {"NAA": 0.3}, replicates=4, clusters=2)
    rows = [row | {"rep": "AB"[row["rep"] // 3], "tree": row["rep"] % 2 + 1} for row in rows]
    trees = read_calipers(write_rows(tmp_path / "trial.csv", rows)).observed.trees
    assert sorted(trees) == ["A-1", "A-2", "B-1", "B-2"]
    assert (trees["B-1"].name, trees["B-1"].replicate) == ("1", "B")


def test_date_of_bloom_is_not_a_bloom_count(tmp_path: Path) -> None:
    rows = [row | {"bloom": "2026-05-01"} for row in simulate_rows(1, {"NAA": 0.3}, clusters=2)]
    trees = read_calipers(write_rows(tmp_path / "trial.csv", rows)).observed.trees
    assert [tree.settings for tree in trees.values()] == [{}] * 5


@pytest.mark.parametrize(("heading", "is_count"), [("bloom", False), ("bloom count", True)])
def test_bloom_rating_is_not_a_bloom_count(tmp_path: Path, heading: str, is_count: bool) -> None:
    ratings = {1: 3, 2: 5, 3: 3, 4: 4, 5: 2}
    rows = simulate_rows(1, {"NAA": 0.3}, clusters=2)
    rows = [row | {"bloom": ratings[row["rep"]]} for row in rows]
    path = write_rows(tmp_path / "trial.csv", rows)
    path.write_text(path.read_text().replace("bloom", heading, 1))
    table = read_calipers(path)
    assert table.observed.trees["4"].settings == ({BLOOM: 4} if is_count else {})
    assert bool(table.summary.unread) != is_count


def test_route_refuses_a_bloom_rating(tmp_path: Path) -> None:
    with pytest.raises(InputError, match="may be a rating"):
        read(tmp_path, "tree,tag,bloom", "1,0,3", "2,1,5")


def count_trees(tmp_path: Path, rows):
    groups = read_groups(write_rows(tmp_path / "trial.csv", rows))
    return {group.name: len(table.observed.trees) for group, table in groups.items()}


def test_trees_without_a_treatment_do_not_join_the_one_above(tmp_path: Path) -> None:
    rows = simulate_rows(1, {"NAA": 0.3, "": 0.5}, clusters=2)
    assert count_trees(tmp_path, rows) == {"NAA": 5, "(blank)": 5}


def test_merged_or_forgotten_treatment_is_the_one_above(tmp_path: Path) -> None:
    rows = simulate_rows(1, {"NAA": 0.3, "BA": 0.5}, clusters=2)
    second_tree = next(index for index, row in enumerate(rows) if row["rep"] == 2)
    first_ba = next(index for index, row in enumerate(rows) if row["treatment"] == "BA")
    for index in 3, 4, second_tree, *range(first_ba + 1, len(rows)):
        rows[index]["treatment"] = ""
    assert count_trees(tmp_path, rows) == {"NAA": 5, "BA": 5}


def test_second_treatment_column_is_not_dropped(tmp_path: Path) -> None:
    rows = [row | {"ppm": row["rep"] % 2} for row in simulate_rows(1, {"NAA": 0.3}, clusters=2)]
    with pytest.raises(InputError, match="treatment"):
        read_groups(write_rows(tmp_path / "t.csv", rows), roles={"column ppm": "treatment"})


def test_heading_may_be_plural(tmp_path: Path) -> None:
    rows = [{"Treatments": row.pop("treatment")} | row for row in simulate_rows(1, clusters=2)]
    assert count_trees(tmp_path, rows) == {"Control": 5, "6-BA": 5, "NAA": 5}


def write_named_table(tmp_path: Path, *last_lines: str) -> Path:
    lines = ["treatment,rep,row,tree,cluster,fruit,2026-05-18,2026-05-22"]
    lines += ["NAA,1,1,1,1,1,7.1,9.9", "NAA,1,1,1,1,2,6.4,6.6", *last_lines]
    (path := tmp_path / "sizes.csv").write_text("\n".join(lines))
    return path


@pytest.mark.parametrize(
    ("column", "line"),
    [
        ("treatment", "#N/A,2,1,2,1,1,7.0,9.0"),
        ("treatment", "#NV,2,1,2,1,1,7.0,9.0"),
        ("rep", "NAA,#REF!,1,2,1,1,7.0,9.0"),
        ("row", "NAA,2,#DIV/0!,2,1,1,7.0,9.0"),
        ("tree", "NAA,2,1,#NAME?,1,1,7.0,9.0"),
        ("tree", "NAA,2,1,Err:502,1,1,7.0,9.0"),
        ("fruit", "NAA,2,1,2,1,#VALUE!,7.0,9.0"),
    ],
)
def test_a_failed_formula_is_no_name(tmp_path: Path, column: str, line: str) -> None:
    with pytest.raises(InputError, match=f"line 4, column {column}: the formula has no value"):
        read_calipers(write_named_table(tmp_path, line), block="NAA")


def test_a_failed_formula_is_no_treatment_in_a_route(tmp_path: Path) -> None:
    with pytest.raises(InputError, match="line 3, column treatment: the formula has no value"):
        read(tmp_path, "tree,tag,treatment", "1,0,NAA", "2,1,#N/A")


def test_names_may_begin_with_a_number_sign(tmp_path: Path) -> None:
    route = read(tmp_path, "tree,tag,treatment,row", "#1,0,#A,#N/A", "#2,1,#B,#N/A")
    assert [tree.treatment for tree in route.trees.values()] == ["#A", "#B"]


def test_formulas_that_are_filled_down_past_the_sizes_add_no_group(tmp_path: Path) -> None:
    clean = read_calipers(write_named_table(tmp_path))
    filled = read_calipers(write_named_table(tmp_path, "#N/A,#N/A,,,,,,", "#N/A,,,#REF!,,,,"))
    assert filled.observed == clean.observed


@pytest.mark.parametrize("spelling", ["naa", "NAA.", "\uff2e\uff21\uff21"])
def test_a_treatment_that_is_typed_another_way_is_the_same(tmp_path: Path, spelling: str) -> None:
    path = write_named_table(tmp_path, f"{spelling},2,1,2,2,1,7.0,9.0")
    assert read_calipers(path, block="NAA").summary.days[0].sizes == 3
    route = read(tmp_path, "tree,tag,treatment", "1,0,NAA", f"2,1,{spelling}")
    assert [tree.treatment for tree in route.trees.values()] == ["NAA", "NAA"]
