"""A corrupted result is reported, skipped and analyzed again."""

import json
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from support.factories.results import encoded, make_analysis_result
from support.walks.grown import grown_field
from support.walks.live import make_walk_result, open_walk_harness
from support.walks.stored import StoredWalk, small_store

from fieldcam.cli.main import main
from fieldcam.errors import CorruptResultError, ExitCode
from fieldcam.store.captures import build_result_row, fetch_result, find_corrupt_results
from fieldcam.store.connection import fetch_rows
from fieldcam.store.folder import DATABASE_NAME
from fieldcam.store.queries.walks import list_pending_captures
from fieldcam.store.read_only import open_read_only
from fieldcam.store.recovery.startup import run_startup_check
from fieldcam.store.rows.walk import CHECKSUM_COLUMNS, compute_checksum
from fieldcam.types.commands import FinishScan, GoTo
from fieldcam.types.events import CorruptionFound, Done
from fieldcam.types.state import Stage

Capture = pytest.CaptureFixture[str]


def damage(folder: Path, change: str, which: str = "") -> None:
    """Change columns of the first results directly, as a failing disk would."""
    with closing(sqlite3.connect(folder / DATABASE_NAME)) as database:
        database.execute("DROP TRIGGER IF EXISTS no_update_of_result")
        database.execute("PRAGMA ignore_check_constraints=ON")
        first = "SELECT id FROM entry WHERE kind = 'result' ORDER BY logical_time LIMIT 1"
        database.execute(f"UPDATE result SET {change} WHERE id IN ({which or first})")
        database.commit()


def recompute_checksums(folder: Path) -> None:
    with closing(sqlite3.connect(folder / DATABASE_NAME)) as database:
        database.execute("DROP TRIGGER IF EXISTS no_update_of_result")
        database.execute("UPDATE result SET sha256 = NULL")
        database.commit()


FLIPS = {
    "a digit of a size": """sizes = replace(sizes, '"diameter_mm":9', '"diameter_mm":8')""",
    "a bracket": "sizes = replace(sizes, '[', '{')",
    "no text": "document = CAST(CAST(substr(document, 1, 50) AS BLOB) || x'ff' AS TEXT)",
    "a digit of the document": """document = replace(document, '"score":0', '"score":1')""",
    "the tag": "tag_read = tag_read + 1",
    "the reasons": "reasons = '[\"none\"]'",
}


@pytest.mark.parametrize("change", FLIPS.values(), ids=FLIPS)
def test_corrupt_result_is_skipped_and_reported(
    tmp_path: Path, capsys: Capture, change: str
) -> None:
    folder = grown_field(tmp_path)
    damage(folder, change)
    argv = ["--data", str(folder), "growth", "--block", "North", "--json"]
    assert main(argv) == ExitCode.OK
    document = json.loads(capsys.readouterr().out)
    warnings = {each["code"]: each["text"] for each in document["warnings"]}
    assert "tag 11 on 21 May 2026, view 1" in warnings["corrupt_results"]
    assert "unanalyzed_captures" in warnings
    with small_store(folder) as store:
        report = run_startup_check(store)
        assert any("tag 11 on 21 May 2026, view 1" in each for each in report.messages)
        assert len(list_pending_captures(store.database)) == 1
        assert run_startup_check(store).corrupt_results == ()


def test_intact_database_needs_no_copy(tmp_path: Path) -> None:
    with closing(open_read_only(grown_field(tmp_path))) as store:
        assert store.corrupt == ()
        assert store.database.conn.execute("PRAGMA query_only").fetchone() == (1,)


def test_unparsable_result_without_checksum_is_reported(tmp_path: Path) -> None:
    folder = grown_field(tmp_path)
    recompute_checksums(folder)
    with small_store(folder) as store:
        assert find_corrupt_results(store.database) == ()
        (first, *_) = fetch_rows(store.database, "SELECT id FROM result")
        fetch_result(store.database, first["id"])
    damage(folder, "document = '{}'", f"'{first['id']}'")
    with small_store(folder) as store, pytest.raises(CorruptResultError, match="view 1"):
        fetch_result(store.database, first["id"])


def test_corruption_during_walk_stops_no_screen(tmp_path: Path) -> None:
    with open_walk_harness(tmp_path) as walk:
        walk.start()
        walk.shoot(make_walk_result(11))
        walk.after(FinishScan(), Done)
        walk.shoot(make_walk_result(12))
        damage(tmp_path, "document = '{}'")
        walk.live.submit(GoTo(11))
        state = walk.listener.until(
            lambda state: (
                state.tag_id == 11
                and state.shown is not None
                and state.shown.stage is Stage.ANALYZING
            )
        )
        assert state.waiting == 1
        reported = [
            each.message for each in walk.listener.events if isinstance(each, CorruptionFound)
        ]
        assert reported == [
            "The result for tag 11 on 21 May 2026, view 1 is corrupted. The photo will be"
            " analyzed again."
        ]


@given(st.integers(0, 2**31), st.integers(0, 7))
def test_checksum_detects_every_flipped_bit(place: int, bit: int) -> None:
    row = build_result_row("capture", encoded(make_analysis_result()), 400.0)
    values = [str(getattr(row, name)).encode() for name in CHECKSUM_COLUMNS]
    joined = max(range(len(values)), key=lambda n: len(values[n]))
    changed = bytearray(values[joined])
    changed[place % len(changed)] ^= 1 << bit
    others = [*values[:joined], bytes(changed), *values[joined + 1 :]]
    assert compute_checksum(values) != compute_checksum(others)


def test_checksum_matches_stored_row(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        walk = StoredWalk(store)
        whole_number = build_result_row(
            walk.accept(walk.visit(), 11), encoded(make_analysis_result()), 400
        )
        store.append(whole_number)
        assert find_corrupt_results(store.database) == ()
