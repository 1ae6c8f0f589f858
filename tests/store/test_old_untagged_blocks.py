"""Untagged blocks from versions 0.2.0 and 0.3.0 stay readable, but have no route or forecast."""

from contextlib import closing
from pathlib import Path

import pytest
from support.cli import Capture, assert_one_line_error, run
from support.walks.untagged import untagged_field

from fieldcam.dataset.history import load_block_days
from fieldcam.errors import ExitCode
from fieldcam.session.view import VisitView
from fieldcam.store.clusters import load_block_rows
from fieldcam.store.queries.blocks import choose_block, list_visits
from fieldcam.store.read_only import open_read_only


@pytest.fixture
def field(tmp_path: Path) -> Path:
    return untagged_field(tmp_path / "field")


def test_forecast_is_refused_with_a_remedy(capsys: Capture, field: Path) -> None:
    code, out, err = run(capsys, "growth", "--data", field, "--block", "Free")
    assert_one_line_error(code, out, err, ExitCode.BAD_INPUT)
    assert "never revisited" in err and "0.3.0" in err


def test_captures_are_neither_stops_nor_tracked(field: Path) -> None:
    with closing(open_read_only(field)) as store:
        block = choose_block(store.database, "Free").id
        state = VisitView(store, list_visits(store.database, block)[-1].id).build_state()
        assert (state.route.stops, state.tag_id) == ((), None)
        assert load_block_rows(store.database, block) == ()
        assert len(load_block_days(store.database, block)) == 2


def test_folder_verifies_and_backs_up(capsys: Capture, field: Path, tmp_path: Path) -> None:
    assert run(capsys, "verify", "--data", field)[0] == ExitCode.OK
    assert run(capsys, "backup", tmp_path / "copy", "--data", field)[0] == ExitCode.OK
