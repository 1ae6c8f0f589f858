"""`fieldcam export csv` with its tables of annotations and captures."""

import csv
from pathlib import Path

import pytest
from support.cli import Capture, assert_one_line_error, run
from support.walks.grown import grown_field
from support.walks.stored import StoredWalk, small_store

from fieldcam.errors import ExitCode
from fieldcam.storage.journal.events import VisitNoted


@pytest.fixture
def field(tmp_path: Path) -> Path:
    return grown_field(tmp_path / "field")


def table(path: Path) -> list[dict[str, str]]:
    return list(csv.DictReader(path.read_text().splitlines()))


@pytest.mark.integration
def test_annotations_and_captures_get_separate_tables(
    capsys: Capture, field: Path, tmp_path: Path
) -> None:
    with small_store(field) as store:
        made = StoredWalk(store)
        store.operator = "Ana"
        store.append(VisitNoted(made.visit(), "Hail in the night."), why="seen on the leaves")
    files = [tmp_path / f"{name}.csv" for name in ("all", "marks", "taken")]
    options = "--block", "North", "--annotations", files[1], "--captures", files[2]
    code, _, err = run(capsys, "export", "csv", files[0], "--data", field, *options)
    assert code == ExitCode.OK and all(str(file) in err for file in files)
    results, message, taken = map(table, files)
    assert {row["capture"] for row in taken} == {row["capture"] for row in results}
    assert {row["kind"] for row in message} == {"Kept", "ListStored", "VisitNoted"}
    (note,) = [row for row in message if row["kind"] == "VisitNoted"]
    assert (note["text"], note["operator"], note["reason"]) == (
        "note: Hail in the night.",
        "Ana",
        "seen on the leaves",
    )
    assert note["date"] == taken[0]["date"]


@pytest.mark.integration
def test_existing_table_is_not_overwritten(capsys: Capture, field: Path, tmp_path: Path) -> None:
    there = tmp_path / "annotations.csv"
    there.write_text("precious")
    done = run(
        capsys, "export", "csv", tmp_path / "all.csv", "--data", field, "--annotations", there
    )
    assert_one_line_error(*done, ExitCode.BAD_INPUT)
    assert there.read_text() == "precious" and not (tmp_path / "all.csv").exists()


@pytest.mark.parametrize("option", ["--annotations", "--captures"])
def test_two_tables_cannot_have_same_path(capsys: Capture, tmp_path: Path, option: str) -> None:
    (tmp_path / "sub").mkdir()
    out, same = tmp_path / "n.csv", tmp_path / "sub" / ".." / "n.csv"
    done = run(capsys, "export", "csv", out, option, same)
    assert_one_line_error(*done, ExitCode.BAD_INPUT)
    assert "was specified for two tables" in done[2] and not out.exists()
