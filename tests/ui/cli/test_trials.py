"""A thinning trial on the command line: as a table, imported, at an office, and walked."""

import csv
import json
import shutil
import sqlite3
from contextlib import closing
from datetime import date
from pathlib import Path
from statistics import fmean

import pytest
from openpyxl import load_workbook
from support.cli import Capture, assert_one_line_error, run
from support.pdf import read_text
from support.sync import Laptop, Office
from support.thinning_trials import DAYS, simulate_rows, write_rows

import fieldcam
from fieldcam.errors import ExitCode, SeveralGroupsError
from fieldcam.season.queries.forecast import estimate_cutoff
from fieldcam.storage.journal import events
from fieldcam.storage.store.store import open_store
from fieldcam.storage.store.tables import update_tables

pytestmark = pytest.mark.integration
THEN = "--sprayed", "2026-05-09", "--as-of", DAYS[-1]
ROWS = simulate_rows(1)
HOSTILE = "=1+1 <b>$x^$"


@pytest.fixture
def table(tmp_path: Path) -> Path:
    return write_rows(tmp_path / "trial.csv", ROWS)


@pytest.fixture
def data(tmp_path: Path) -> Path:
    return tmp_path / "data"


def succeed(capsys: Capture, *argv: object) -> str:
    code, out, err = run(capsys, *argv)
    assert code == ExitCode.OK, err
    return out


def forecast(capsys: Capture, *options: object):
    return json.loads(succeed(capsys, "forecast", *options, "--json"))


def strip_names(document):
    """Return the groups without what names their source."""
    about_source = "name", "block", "notes", "read"
    groups = document["groups"]
    return [{k: v for k, v in group.items() if k not in about_source} for group in groups]


def query(data: Path, sql: str):
    with closing(sqlite3.connect(data / "fieldcam.db")) as database:
        return database.execute(sql).fetchall()


def read_csv(path: Path):
    return list(csv.DictReader(path.read_text(encoding="utf-8").splitlines()))


def test_one_command_gives_the_comparison_the_trees_and_the_report(
    capsys: Capture, table: Path, tmp_path: Path
) -> None:
    trees, report = tmp_path / "trees.csv", tmp_path / "trial.html"
    options = "--control", "control", "--trees", trees, "--report", report, "--target", 100
    control, _, naa = forecast(capsys, table, *options, *THEN)["groups"]
    assert (control["name"], control["difference"]) == ("Control", None)
    assert control["recommendation"]["code"] == "thin_again"
    rows = read_csv(trees)
    assert (
        ",".join(rows[0])
        == "block,treatment,replicate,tree,clusters,initial,set_pct,fruit_per_tree"
    )
    sets_pct = [float(row["set_pct"]) for row in rows]
    difference = naa["difference"]
    assert difference["set_pct"] == pytest.approx(fmean(sets_pct[10:]) - fmean(sets_pct[:5]), 1e-3)
    assert difference["interval90_pct"][0] < difference["set_pct"] < difference["interval90_pct"][1]
    per_cluster = sets_pct[0] / 100 * int(rows[0]["initial"]) / 8
    assert float(rows[0]["fruit_per_tree"]) == pytest.approx(ROWS[0]["bloom"] * per_cluster, 1e-3)
    page = report.read_text()
    assert page.index("Fruit set by treatment") < page.index("<table") < page.index("Growth curves")

    alone = forecast(capsys, table, "--block", "NAA", "--target", 100, *THEN)
    assert alone.items() <= naa.items()
    assert {(k["tree"], k["tag"]) for k in alone["fruitlets"]} == {
        (str(tree), cluster) for tree in range(1, 6) for cluster in range(1, 9)
    }


def test_varieties_are_compared_separately_and_a_problem_hides_nothing(
    capsys: Capture, tmp_path: Path
) -> None:
    rows = [{"variety": "Gala"} | row for row in ROWS]
    fuji = [{"variety": "Fuji"} | row for row in simulate_rows(2)]
    next(row for row in fuji if row["treatment"] == "6-BA")["diameter_mm"] = "oops"
    rows += [row for row in fuji if row["treatment"] != "NAA" or row["date"] != DAYS[-1]]
    path = write_rows(tmp_path / "both.csv", rows)
    groups = {k["name"]: k for k in forecast(capsys, path, "--control", "Control")["groups"]}
    gala = forecast(capsys, path, "--control", "Control", "--block", "Gala")["groups"]
    assert groups["Gala / NAA"]["difference"] == gala[2]["difference"] is not None
    assert "'oops' is not a diameter" in groups["Fuji / 6-BA"]["problem"]
    assert groups["Fuji / NAA"]["difference"] is None
    assert "last measured on 2026-05-18" in groups["Fuji / NAA"]["problem"]
    assert "NO FORECAST" in succeed(capsys, "forecast", path)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (("--control", "UTC"), 'Choose one of "Control", "6-BA", "NAA"'),
        (("--all", "--block", "NAA"), "exclude each other"),
        (("--as-of", "2026-05-01"), "no visits"),
        (("--trees", "trial.csv"), "would overwrite"),
    ],
)
def test_bad_options_are_explained(
    capsys: Capture, table: Path, monkeypatch: pytest.MonkeyPatch, options, message: str
) -> None:
    monkeypatch.chdir(table.parent)
    code, out, err = run(capsys, "forecast", table, *options)
    assert_one_line_error(code, out, err, ExitCode.BAD_INPUT)
    assert message in err


def test_the_rows_name_what_was_not_read(capsys: Capture, tmp_path: Path) -> None:
    table = write_rows(tmp_path / "t.csv", [row | {"soil": "ab"[row["rep"] % 2]} for row in ROWS])
    assert "Unread column soil" in succeed(capsys, "forecast", table)


def make_messy(rows):
    """Name the kings, leave most losses blank, skip a tree, and forget one size."""
    messy = []
    for index, row in enumerate(rows):
        is_skipped = (row["treatment"], row["rep"], row["date"]) == ("NAA", 2, DAYS[-1])
        is_lost = row["diameter_mm"] == "fallen" and index % 5
        is_bare = (row["treatment"], row["rep"], row["cluster"]) == ("6-BA", 1, 1)
        size = "" if is_skipped or is_lost or index == 4 else row["diameter_mm"]
        fruit = "king" if row["fruit"] == 1 else row["fruit"] - 1
        messy.append(row | {"fruit": fruit, "diameter_mm": "x" if is_bare else size})
    return messy


def drop_names(rows):
    return [{key: value for key, value in row.items() if key != "fruit"} for row in rows]


@pytest.mark.parametrize("change", [list, make_messy, drop_names])
def test_table_import_and_office_agree(capsys: Capture, tmp_path: Path, change) -> None:
    table = write_rows(tmp_path / "trial.csv", change(ROWS))
    laptop, office = Laptop(tmp_path / "laptop"), Office(tmp_path / "office")
    office.admit(laptop)
    succeed(capsys, "import", table, "--block", "Trial", "--target", 100, "--data", laptop.path)
    (tmp_path / "drive").mkdir()
    laptop.send(tmp_path / "drive")
    office.ingest(tmp_path / "drive")
    for day in DAYS[1:]:
        options = "--control", "Control", "--sprayed", "2026-05-09", "--as-of", day
        expected = strip_names(forecast(capsys, table, "--target", 100, *options))
        for folder in laptop.path, office.path:
            assert strip_names(forecast(capsys, "--all", "--data", folder, *options)) == expected


def test_as_of_gives_the_advice_of_that_evening(
    capsys: Capture, table: Path, tmp_path: Path
) -> None:
    then = write_rows(tmp_path / "then.csv", [row for row in ROWS if row["date"] <= DAYS[1]])
    options = "--block", "Control", "--target", 100, "--as-of", DAYS[1], "--sprayed", "2026-05-08"
    old = forecast(capsys, table, *options, "--sprayed", "2026-05-19")
    assert old | {"read": None} == forecast(capsys, then, *options) | {"read": None}
    assert (old["to"], old["recommendation"]["code"]) == (DAYS[1], "thin_again")


def test_import_names_the_treatment_that_a_note_is_about(
    capsys: Capture, table: Path, data: Path
) -> None:
    unsized = "NAA", DAYS[-1]
    rows = [k | {"diameter_mm": ""} if (k["treatment"], k["date"]) == unsized else k for k in ROWS]
    code, _, err = run(capsys, "import", write_rows(table, rows), "--block", "T", "--data", data)
    assert code == ExitCode.OK
    assert f"NAA: These dates have no sizes and were skipped: {DAYS[-1]}." in err
    assert "A bloom count or trunk size in the table is used for its tree." in err.splitlines()


def test_import_adds_what_is_new_shows_changes_and_is_taken_back(
    capsys: Capture, table: Path, data: Path
) -> None:
    command = "import", table, "--block", "Trial", "--data", data
    sizes = "SELECT count(diameter_mm) FROM fruitlets"
    early = [row for row in ROWS if row["date"] != DAYS[-1]]
    write_rows(table, early)
    assert f"added {len(early):,} sizes; 0 were" in succeed(capsys, *command)
    write_rows(table, ROWS)
    assert f"; {len(early):,} were there already" in succeed(capsys, *command)
    journal = (data / "journal.jsonl").read_bytes()
    assert "added 0 sizes" in succeed(capsys, *command)

    write_rows(table, [ROWS[0] | {"diameter_mm": 6.25}, *ROWS[1:]])
    code, _, err = run(capsys, *command)
    assert code == ExitCode.BAD_INPUT and "--replace" in err
    assert f"cluster 1, fruit 1: {ROWS[0]['diameter_mm']:g} mm, now 6.25 mm" in err
    assert (data / "journal.jsonl").read_bytes() == journal
    succeed(capsys, *command, "--replace")
    labels = "SELECT treatment, replicate, tree, cluster, fruit FROM fruitlets"
    assert query(data, f"{labels} WHERE diameter_mm = 6.25") == [("Control", "1", "1", 1, "1")]
    assert query(data, sizes) == [(sum(row["diameter_mm"] != "fallen" for row in ROWS),)]

    succeed(capsys, *command, "--withdraw")
    assert query(data, sizes) == query(data, "SELECT count(*) FROM visits") == [(0,)]
    assert run(capsys, *command, "--withdraw")[0] == ExitCode.BAD_INPUT


def list_stored_groups(capsys: Capture, data: Path):
    return {
        k["name"]: (len(k["trees"]), k["to"])
        for k in forecast(capsys, "--all", "--data", data)["groups"]
    }


def make_variety(name: str, days=DAYS):
    return [
        {"variety": name} | row
        for row in simulate_rows(len(name), {"NAA": 0.3, "BA": 0.4}, 2, days=days)
    ]


@pytest.mark.parametrize("is_same_file", [False, True])
def test_a_later_variety_gets_its_own_block(
    capsys: Capture, tmp_path: Path, data: Path, is_same_file: bool
) -> None:
    options = "--block", "Trial", "--data", data
    gala, honeycrisp = make_variety("Gala"), make_variety("Honeycrisp")
    early = [row for row in gala if row["date"] != DAYS[-1]]
    succeed(capsys, "import", write_rows(tmp_path / "a.csv", early), *options)
    files = {"a.csv": gala + honeycrisp} if is_same_file else {"b.csv": honeycrisp, "a.csv": gala}
    for name, rows in files.items():
        succeed(capsys, "import", write_rows(tmp_path / name, rows), *options)
    names = "Trial / NAA", "Trial / BA", "Trial / Honeycrisp / NAA", "Trial / Honeycrisp / BA"
    assert list_stored_groups(capsys, data) == dict.fromkeys(names, (2, DAYS[-1]))


def test_a_table_that_gains_its_varieties_leaves_no_copy(
    capsys: Capture, tmp_path: Path, data: Path
) -> None:
    rows = make_variety("Gala")
    table = write_rows(tmp_path / "a.csv", [row | {"variety": ""} for row in rows])
    command = "import", table, "--block", "Trial", "--data", data
    succeed(capsys, *command)
    write_rows(table, rows := rows + make_variety("Honeycrisp"))
    code, _, err = run(capsys, *command)
    assert code == ExitCode.BAD_INPUT and "--replace" in err
    succeed(capsys, *command, "--replace")
    sizes = sum(row["diameter_mm"] != "fallen" for row in rows)
    assert query(data, "SELECT count(diameter_mm) FROM fruitlets") == [(sizes,)]


def test_a_spray_and_a_correction_reach_only_their_treatment(
    capsys: Capture, table: Path, data: Path
) -> None:
    succeed(capsys, "import", table, "--block", "Trial", "--target", 100, "--data", data)
    with open_store(data) as store:
        block = store.choose_season("Trial").block.id
        store.append(events.Sprayed(block, date(2026, 5, 20), "6-BA", treatments=("6-BA",)))
        store.append(events.TreeTreated(block, "NAA-5", "Carbaryl", "5", "5"))
        update_tables(store)
    groups = forecast(capsys, "--data", data, "--as-of", DAYS[-1])["groups"]
    assert [(k["treatment"], len(k["trees"]), len(k["sprays"])) for k in groups] == [
        ("Control", 5, 0), ("6-BA", 5, 1), ("NAA", 4, 0), ("Carbaryl", 1, 0),
    ]  # fmt: skip
    assert groups[1]["recommendation"]["cause"] == "spray_pending"
    assert query(data, "SELECT DISTINCT tree FROM fruitlets WHERE treatment = 'Carbaryl'") == [
        ("5",)
    ]
    earlier = forecast(capsys, "--data", data, "--block", "Trial/6-ba", "--as-of", DAYS[1])
    assert (earlier["block"], earlier["sprays"]) == ("Trial / 6-BA", [])
    with fieldcam.open(data) as folder, pytest.raises(SeveralGroupsError):
        folder.block("Trial").forecast()


def test_exports_keep_the_users_text(capsys: Capture, tmp_path: Path, data: Path) -> None:
    table = write_rows(tmp_path / "trial.csv", simulate_rows(1, {"Control": 0.5, HOSTILE: 0.3}))
    succeed(capsys, "import", table, "--block", "Trial", "--data", data)
    for kind, name in ("fruitlets", "a.csv"), ("fruitlets", "a.xlsx"), ("wide", "wide.csv"):
        succeed(capsys, "export", kind, tmp_path / name, "--data", data)
    rows = read_csv(tmp_path / "a.csv")
    assert {row["treatment"] for row in rows} == {"Control", f"'{HOSTILE}"}
    cells = [cell for row in load_workbook(tmp_path / "a.xlsx").active for cell in row]
    assert {cell.data_type for cell in cells if cell.value == HOSTILE} == {"s"}

    comparison = fieldcam.read_calipers(table).compare("Control")
    persisting = [k for k in rows if (k["date"], k["predicted_fate"]) == (DAYS[0], "persist")]
    assert len(persisting) == sum(k["persist"] for k in comparison.to_dict()["groups"])
    again = fieldcam.read_calipers(tmp_path / "wide.csv").compare("Control").to_records()[1]
    assert again["difference_low_pct"] == comparison.to_records()[1]["difference_low_pct"] < 0
    assert "<b>$" not in (page := comparison.to_html()) and "&lt;b&gt;$x^$" in page


def test_all_leaves_out_an_earlier_season(capsys: Capture, tmp_path: Path, data: Path) -> None:
    for name, year in ("Old", "2025"), ("East", "2026"), ("West", "2026"):
        rows = simulate_rows(1, {"": 0.4}, 2, days=[day.replace("2026", year) for day in DAYS])
        succeed(
            capsys, "import", write_rows(tmp_path / "a.csv", rows), "--block", name, "--data", data
        )
    assert [k["name"] for k in forecast(capsys, "--all", "--data", data)["groups"]] == [
        "East",
        "West",
    ]
    then = forecast(capsys, "--all", "--data", data, "--as-of", "2025-05-18")
    assert [k["name"] for k in then["groups"]] == ["Old"]


def test_tags_show_their_block_and_tree(capsys: Capture, tmp_path: Path, data: Path) -> None:
    route = write_rows(tmp_path / "r.csv", [{"tree": "A(1)", "tag": 7}, {"tree": 2, "tag": 90}])
    succeed(capsys, "route", "import", route, "--block", "Süd", "--data", data)
    out = succeed(capsys, "tags-print", tmp_path / "t.pdf", "--block", "Süd", "--data", data)
    assert "tags 7-90 (1 page)" in out
    assert "Süd, tree A(1)" in read_text((tmp_path / "t.pdf").read_bytes())


def test_one_walk_of_two_treatments_gives_two_forecasts(
    capsys: Capture, sketched_season: Path, data: Path
) -> None:
    shutil.copytree(sketched_season, data)
    pooled = forecast(capsys, "--data", data)
    with open_store(data) as store:
        season = store.choose_season(None)
        for index, label in enumerate(season.trees):
            treatment = "NAA" if index % 2 else "Control"
            store.append(events.TreeTreated(season.block.id, label, treatment, str(index // 2)))
        season = store.choose_season(None)
    control, naa = groups = forecast(capsys, "--data", data, "--control", "Control")["groups"]
    assert control["initial"] + naa["initial"] == pooled["initial"]
    assert naa["difference"]["pairs"] == 5
    cutoffs = [estimate_cutoff(season, max(season.visits), k["treatment"]) for k in groups]
    assert cutoffs == [k["cutoff_mm_per_day"] for k in groups]
    assert len({*cutoffs, pooled["cutoff_mm_per_day"]}) == 3
