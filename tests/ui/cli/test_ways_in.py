"""The same sizes give the same forecast as a file, stored, exported and at an office."""

import csv
import json
from operator import itemgetter
from pathlib import Path
from random import Random

import pytest
from support.cli import Capture, run
from support.sync import Laptop, Office
from support.thinning_trials import DAYS, simulate_rows, write_rows

pytestmark = pytest.mark.integration
THEN = "--sprayed", "2026-05-09", "--as-of", DAYS[-1], "--json"
FIGURES = "initial", "persist", "fallen", "not_seen", "set_pct_of_initial", "interval90_pct", "crop"


def simulate_table(seed: int) -> list[dict[str, object]]:
    """Return a table with random habits for losses, gaps, skipped clusters and fruit names."""
    rng = Random(seed)
    sets = rng.choice([{"": 0.35}, {"Control": 0.5, "NAA": 0.2}])
    marks = rng.choice([[""], ["fallen"], ["", "", "x"], ["", "fallen", "fallen"]])
    skipped = {(rng.randint(1, 5), rng.randint(1, 7)): rng.choice(["", "?"]) for _ in range(4)}
    is_numbered = rng.random() < 0.7
    rows = []
    for row in simulate_rows(seed, sets, clusters=7):
        place = row["rep"], row["cluster"]
        if place in skipped and row["date"] == DAYS[-1]:
            row["diameter_mm"] = skipped[place]
        elif place == (2, 2):
            row["diameter_mm"] = "x" if seed % 2 else ""
        elif row["diameter_mm"] == "fallen":
            row["diameter_mm"] = rng.choice(marks)
        elif is_numbered and rng.random() < 0.01:
            row["diameter_mm"] = rng.choice(["", "hidden"])
        fruit = row.pop("fruit")
        rows.append(row | {"fruit": "king" if fruit == 1 else fruit - 1} if is_numbered else row)
    if not is_numbered:
        rng.shuffle(rows)
        rows.sort(key=itemgetter("treatment", "rep", "cluster", "date"))
    return rows


def succeed(capsys: Capture, *argv: object) -> str:
    code, out, err = run(capsys, *argv)
    assert code == 0, err
    return out


def forecast(capsys: Capture, *options: object):
    document = json.loads(succeed(capsys, "forecast", *options, *THEN))
    groups = document.get("groups", [document])
    return [[group[key] for key in (*FIGURES, "recommendation")] for group in groups]


@pytest.mark.parametrize("seed", range(8))
def test_every_way_in_gives_the_same_figures_and_advice(
    capsys: Capture, tmp_path: Path, seed: int
) -> None:
    table = write_rows(tmp_path / "gala.csv", simulate_table(seed))
    plan = "--target", Random(seed).randint(70, 150)
    expected = forecast(capsys, table, *plan)
    laptop, office = Laptop(tmp_path / "laptop"), Office(tmp_path / "office")
    office.admit(laptop)
    succeed(capsys, "import", table, "--block", "Gala", *plan, "--data", laptop.path)
    assert forecast(capsys, "--data", laptop.path) == expected
    (tmp_path / "drive").mkdir()
    laptop.send(tmp_path / "drive")
    office.ingest(tmp_path / "drive")
    assert forecast(capsys, "--data", office.path) == expected
    for kind, name in ("wide", "wide.csv"), ("fruitlets", "long.csv"), ("fruitlets", "long.xlsx"):
        succeed(capsys, "export", kind, tmp_path / name, "--data", office.path)
        assert forecast(capsys, tmp_path / name, *plan) == expected, name


def test_an_import_stores_the_answer_about_blanks(capsys: Capture, tmp_path: Path) -> None:
    rows = simulate_rows(1, {"": 0.35})
    blanked = [row | {"diameter_mm": ""} if row["diameter_mm"] == "fallen" else row for row in rows]
    table, data = write_rows(tmp_path / "gala.csv", blanked), tmp_path / "data"
    answer = "--blank", "unmeasured"
    _, _, err = run(capsys, "import", table, "--block", "Gala", *answer, "--data", data)
    assert "the fruit was not measured" in err
    succeed(capsys, "export", "wide", tmp_path / "wide.csv", "--data", data)
    sources = [table, *answer], ["--data", data], [tmp_path / "wide.csv"], [table]
    answered, stored, exported, guessed = (forecast(capsys, *k)[0][:-1] for k in sources)
    assert answered == stored == exported != guessed


def test_an_imported_table_is_continued_in_its_export(capsys: Capture, tmp_path: Path) -> None:
    rows = simulate_rows(1, {"": 0.35})
    blanked = [row | {"diameter_mm": ""} if row["diameter_mm"] == "fallen" else row for row in rows]
    for row in blanked:  # A skipped cluster makes the export need states.
        if (row["rep"], row["cluster"]) == (1, 1) and row["date"] == DAYS[1]:
            row["diameter_mm"] = ""
    early = write_rows(tmp_path / "early.csv", [k for k in blanked if k["date"] != DAYS[-1]])
    data, wide = tmp_path / "data", tmp_path / "wide.csv"
    succeed(capsys, "import", early, "--block", "Gala", "--data", data)
    succeed(capsys, "export", "wide", wide, "--data", data)
    exported = csv.DictReader(wide.read_text("utf-8-sig").splitlines())
    last = [row["diameter_mm"] for row in blanked if row["date"] == DAYS[-1]]
    write_rows(wide, [k | {f"diam.{DAYS[-1]}": mm} for k, mm in zip(exported, last, strict=True)])
    assert forecast(capsys, wide) == forecast(capsys, write_rows(tmp_path / "all.csv", blanked))
