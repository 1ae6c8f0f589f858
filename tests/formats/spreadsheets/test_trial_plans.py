"""The usual plans of a trial, as routes and as caliper tables. No column is dropped silently."""

from pathlib import Path

import pytest
from support.thinning_trials import DAYS, simulate_rows, write_rows

import fieldcam
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.calipers import read_calipers, read_groups
from fieldcam.formats.spreadsheets.routes import read_route

SETS = {"Control": 0.5, "NAA": 0.25}
ROWS = simulate_rows(1, SETS, replicates=4, clusters=3, days=DAYS[:2])
NUMBERS = {"Control": 1, "NAA": 2}


def save(tmp_path: Path, *lines: str) -> Path:
    (path := tmp_path / "plan.csv").write_text("\n".join(lines), encoding="utf-8")
    return path


def compare(tmp_path: Path, rows):
    records = fieldcam.read_calipers(write_rows(tmp_path / "t.csv", rows)).compare("Control")
    return records.to_records()


def name_plot(row) -> int:
    return 100 * row["rep"] + NUMBERS[row["treatment"]]


@pytest.mark.parametrize(
    "change",
    [
        lambda row: {"row": row["rep"] % 2, "plot": name_plot(row), "tree": name_plot(row)},
        lambda row: {"plot_id": f"TH26_{name_plot(row)}", "tree": 1},
        lambda row: {"Plot ID": f"TH26_{name_plot(row)}"},
        lambda row: {"block": "ABCD"[row["rep"] - 1]},
        lambda row: {"Trt No.": NUMBERS[row["treatment"]]},
        lambda row: {"Treatment No.": NUMBERS[row["treatment"]]},
        lambda row: {"trt": f"T{NUMBERS[row['treatment']]}"},
        lambda row: {"Trt Code": " AB"[NUMBERS[row["treatment"]]]},
        lambda row: {"rate": ["7.5 ppm", "7,50ppm"][row["rep"] % 2] * (row["treatment"] == "NAA")},
        lambda row: {"rate": "5" if row["treatment"] == "NAA" else ["0", "-"][row["rep"] % 2]},
        lambda row: {"rate (ppm)": 5 * (row["treatment"] == "NAA")},
        lambda row: {"rep": f"R{row['rep']}" if row["treatment"] == "NAA" else row["rep"]},
        lambda row: {"rep": f"Rep {row['rep']}" if row["fruit"] == 1 else row["rep"]},
    ],
)
def test_the_same_trial_in_another_plan_gives_the_same_differences(tmp_path: Path, change) -> None:
    assert compare(tmp_path, [row | change(row) for row in ROWS]) == compare(tmp_path, ROWS)


def test_row_names_of_r_are_not_unread(tmp_path: Path) -> None:
    rows = [{"": index} | row for index, row in enumerate(ROWS, 1)]
    assert not fieldcam.read_calipers(write_rows(tmp_path / "t.csv", rows)).unread


def test_two_rates_are_two_treatments_in_a_table_and_in_a_route(tmp_path: Path) -> None:
    rates = {"Control": [0, 0], "NAA": [5, 15]}
    rows = [row | {"rate": rates[row["treatment"]][row["rep"] % 2]} for row in ROWS]
    groups = read_groups(write_rows(tmp_path / "t.csv", rows))
    assert [group.treatment for group in groups] == ["Control", "NAA 15", "NAA 5"]
    lines = "1,Control,0,1,1", "2,NAA,15,2,2", ",,,,3", "3,NAA,5,3,4"
    trees = read_route(save(tmp_path, "rep,treatment,rate,tree,tag", *lines)).trees
    assert [tree.treatment for tree in trees.values()] == ["Control", "NAA 15", "NAA 5"]


def test_each_rate_may_have_a_treatment_number_of_its_own(tmp_path: Path) -> None:
    lines = "1,Control,0,1,1", "2,NAA,5,2,2", "3,NAA.,15,3,3", "Total,,,,3"
    trees = read_route(save(tmp_path, "Trt No.,treatment,rate,tree,tag", *lines)).trees
    assert [tree.treatment for tree in trees.values()] == ["Control", "NAA 5", "NAA 15"]


def test_a_growth_rate_is_no_part_of_a_treatment(tmp_path: Path) -> None:
    rows = [row | {"rate": row["fruit"] % 3 / 10} for row in ROWS]
    groups = read_groups(write_rows(tmp_path / "t.csv", rows))
    assert [group.treatment for group in groups] == list(SETS)


def test_a_route_keeps_the_name_beside_a_treatments_number(tmp_path: Path) -> None:
    route = read_route(
        save(tmp_path, "Trt No.,Treatment Name,Plot,Tag", "1,UTC,102,0", "2,NAA,7,1")
    )
    assert {k: tree.treatment for k, tree in route.trees.items()} == {"102": "UTC", "7": "NAA"}


@pytest.mark.parametrize("heading", ["variety", "Rootstock", "soil"])
def test_a_route_is_refused_if_another_column_divides_its_trees(
    tmp_path: Path, heading: str
) -> None:
    lines = "a,1,1", ",1,2", "a,2,3", "b,3,4"
    with pytest.raises(InputError, match=f"column {heading} divides the trees"):
        read_route(save(tmp_path, f"{heading},tree,tag", *lines))
    assert len(read_route(save(tmp_path, f"{heading} (not read),tree,tag", *lines)).stops) == 4


@pytest.mark.parametrize(
    "lines",
    [
        (",tree,tag", "Gala,1,1", "Gala,2,2", "Fuji,3,3"),
        ("tree,tag", "1,1,Gala", "2,2,Gala", "3,3,Fuji"),
        ("variety,tree,tag", "Gala,1,1", "Fuji,1,2"),
    ],
)
def test_varieties_are_not_pooled_without_a_heading_or_under_one_tree(
    tmp_path: Path, lines: tuple[str, ...]
) -> None:
    with pytest.raises(InputError, match=r"divides the trees \('Gala', 'Fuji'\)"):
        read_route(save(tmp_path, *lines))


def test_a_route_names_the_other_columns_that_it_does_not_use(tmp_path: Path) -> None:
    route = read_route(save(tmp_path, "variety,tree,tag,height", "Gala,1,1,low", "Gala,1,2,high"))
    assert route.notes == ("Not used: column variety, column height.",)


def test_trees_that_restart_in_each_plot_are_named_after_it(tmp_path: Path) -> None:
    lines = "UTC,101,1,1", "UTC,101,2,2", "NAA,102,1,3", "NAA,102,2,4"
    (note,) = read_route(save(tmp_path, "treatment,plot,tree,tag", *lines)).notes
    assert note.endswith("each plot, so tree 1 of plot 101 was renamed 101-1.")


def test_the_plot_is_the_unit_of_a_difference(tmp_path: Path) -> None:
    plots, trees = [], []
    for row in simulate_rows(1, SETS, replicates=6, clusters=3, days=DAYS[:2]):
        tree = row.pop("rep") + 6 * NUMBERS[row["treatment"]]
        trees.append(row | {"tree": tree})
        plots.append(row | {"tree": tree, "plot": (tree - 1) // 3})
    by_plot, by_tree = compare(tmp_path, plots)[1], compare(tmp_path, trees)[1]
    assert by_plot["difference_pct"] == pytest.approx(by_tree["difference_pct"])
    assert by_plot["difference_low_pct"] != by_tree["difference_low_pct"]
    one_plot = [row | {"plot": NUMBERS[row["treatment"]]} for row in trees]
    assert compare(tmp_path, one_plot)[1]["difference_low_pct"] is None


def test_sets_from_different_baselines_are_not_compared(tmp_path: Path) -> None:
    rows = simulate_rows(1, SETS, replicates=2, clusters=3)
    late = [row for row in rows if (row["treatment"], row["date"]) != ("NAA", DAYS[0])]
    treated = compare(tmp_path, late)[1]
    assert treated["difference_pct"] is None and DAYS[0] in treated["problem"]


@pytest.mark.parametrize("counts", [(20, 10, 10), (40, 5), (2, 1), (1, 1, 1), (9, 1, 1)])
def test_trees_may_have_unequal_numbers_of_clusters(tmp_path: Path, counts) -> None:
    lines = (f"{tree},{k + 1},1,7,9" for tree, count in enumerate(counts) for k in range(count))
    table = read_calipers(save(tmp_path, f"tree,cluster,fruit,{DAYS[0]},{DAYS[1]}", *lines))
    assert table.summary.days[0].clusters == sum(counts)


@pytest.mark.parametrize("later", ["1,4 1,2 1,3 2,1 2,5", "1,1 1,2 1,3 2,1 2,5"])
def test_a_tag_that_turns_up_on_another_tree_is_refused(tmp_path: Path, later: str) -> None:
    places = {DAYS[0]: "1,1 1,2 1,3 2,4 2,5", DAYS[1]: later}
    lines = (f"{place},1,{day},8" for day in places for place in places[day].split())
    with pytest.raises(InputError, match="Were tags swapped"):
        read_calipers(save(tmp_path, "tree,cluster,fruit,date,size", *lines))


def test_repeated_fruit_names_the_columns_that_were_not_read(tmp_path: Path) -> None:
    path = save(tmp_path, f"SUB_PLOT,cluster,fruit,{DAYS[0]}", "a,1,1,7.5", "b,1,1,7.1")
    with pytest.raises(InputError, match="not read: column SUB_PLOT"):
        read_calipers(path)


def test_a_treatment_without_sizes_is_named(tmp_path: Path) -> None:
    rows = [row | {"diameter_mm": ""} if row["treatment"] == "NAA" else row for row in ROWS]
    assert "no sizes for NAA" in compare(tmp_path, rows)[1]["problem"]


@pytest.mark.parametrize(
    "start", ["<html><table>", '<?xml version="1.0"?>', "\n<TABLE>", "MIME-Version: 1.0"]
)
def test_markup_is_refused_with_a_remedy(tmp_path: Path, start: str) -> None:
    with pytest.raises(InputError, match="web page or XML"):
        read_calipers(save(tmp_path, start, "<tr><td>cluster</td></tr>"))


def test_full_width_digits_are_numbers(tmp_path: Path) -> None:
    path = save(tmp_path, f"tree,tag,fruit,{DAYS[0]}", "1,1,1,\uff17\uff0e5", "\uff11,\uff12,1,8")
    assert read_calipers(path).summary.days[0].mean_mm == 7.75
    assert list(read_route(path).trees) == ["1"]


@pytest.mark.parametrize(
    ("code_page", "name"), [("cp1250", "Bez środków"), ("cp1251", "Контроль"), ("cp932", "試験区")]
)
def test_the_computers_own_code_page_is_used_and_named(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, code_page: str, name: str
) -> None:
    monkeypatch.setattr("locale.getencoding", lambda: code_page)
    path = tmp_path / "t.csv"
    path.write_bytes(f"treatment,tree,tag,fruit,{DAYS[0]}\n{name},1,1,1,7.5".encode(code_page))
    ((group, table),) = read_groups(path).items()
    assert group.treatment == name
    for notes in table.notes, read_route(path).notes:
        assert any(code_page in note and "CSV UTF-8" in note for note in notes)
    path.write_text(path.read_text(code_page), encoding="utf-8")
    assert not read_calipers(path).notes


def test_an_export_survives_a_spreadsheet_program(tmp_path: Path) -> None:
    header = f"cluster;fruit;diam.{DAYS[0]};state.{DAYS[0]};sure.{DAYS[0]}"
    (fruitlet,) = read_calipers(save(tmp_path, header, "1;1;7,5;Sized;0,45")).record.fruitlets
    assert [(seen.diameter_mm, seen.confidence) for _, seen in fruitlet.seen_on] == [(7.5, 0.45)]
