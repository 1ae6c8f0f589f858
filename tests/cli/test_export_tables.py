"""`fieldcam export csv` with its tables of annotations and captures."""

import csv
from pathlib import Path

import pytest
from support.cli import Capture, assert_one_line_error, run
from support.walks.grown import grown_field
from support.walks.stored import StoredWalk, small_store
from support.walks.untagged import untagged_field

from fieldcam.errors import ExitCode
from fieldcam.store.rows.annotations import Note


@pytest.fixture
def field(tmp_path: Path) -> Path:
    return grown_field(tmp_path / "field")


def table(path: Path) -> list[dict[str, str]]:
    return list(csv.DictReader(path.read_text().splitlines()))


def test_annotations_and_captures_get_separate_tables(
    capsys: Capture, field: Path, tmp_path: Path
) -> None:
    with small_store(field) as store:
        made = StoredWalk(store)
        store.sign_in("Ana")
        store.append(Note("Hail in the night.", made.visit()), why="seen on the leaves")
    files = [tmp_path / f"{name}.csv" for name in ("all", "marks", "taken")]
    options = "--block", "North", "--annotations", files[1], "--captures", files[2]
    code, _, err = run(capsys, "export", "csv", files[0], "--data", field, *options)
    assert code == ExitCode.OK and all(str(file) in err for file in files)
    results, message, taken = map(table, files)
    assert {row["capture"] for row in taken} == {row["capture"] for row in results}
    assert {row["kind"] for row in message} == {"decision", "fruitlet_name", "note"}
    (note,) = [row for row in message if row["kind"] == "note"]
    assert (note["text"], note["operator"], note["reason"]) == (
        "note: Hail in the night.",
        "Ana",
        "seen on the leaves",
    )
    assert note["date"] == taken[0]["date"] and taken[0]["without_tag"] == "False"


def test_untagged_captures_are_marked(capsys: Capture, tmp_path: Path) -> None:
    field = untagged_field(tmp_path / "free")
    taken = tmp_path / "taken.csv"
    run(capsys, "export", "csv", tmp_path / "all.csv", "--data", field, "--captures", taken)
    for path in (taken, tmp_path / "all.csv"):
        assert {row["without_tag"] for row in table(path) if row["block"] == "Free"} == {"True"}


@pytest.mark.parametrize(("kind", "name"), [("geojson", "a.geojson"), ("wide", "a.csv")])
def test_tracking_export_needs_tags(capsys: Capture, tmp_path: Path, kind: str, name: str) -> None:
    field = untagged_field(tmp_path / "free")
    code, _, err = run(capsys, "export", kind, tmp_path / name, "--data", field, "--block", "Free")
    assert code == ExitCode.BAD_INPUT and "has no tags" in err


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
