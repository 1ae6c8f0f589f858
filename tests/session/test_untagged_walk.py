"""An untagged block can be walked, stored and forecast from sizes alone."""

import json
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest
from support.cli import Capture, assert_one_line_error, run
from support.html import extract_page_text
from support.screens import SMALL, AppDriver, drive
from support.walks.live import WalkHarness, make_walk_result
from support.walks.stored import FIRST_DAY, StoredWalk, small_store
from support.walks.untagged import CLUSTERS, NAME, untagged_block, untagged_field
from textual.widgets import OptionList

from fieldcam.errors import ExitCode
from fieldcam.session.errors import CommandRefusedError
from fieldcam.session.setup import WalkSetup
from fieldcam.session.view import VisitView
from fieldcam.store.queries.blocks import find_block, list_visits
from fieldcam.store.read_only import open_read_only
from fieldcam.store.rows.orchard import Spray
from fieldcam.tui.text.setup import Subject
from fieldcam.tui.text.walk import build_banner, format_progress
from fieldcam.types import FIRST_UNTAGGED_ID, AnalysisResult, Status
from fieldcam.types.commands import Accept, CorrectTag, SecondView, UndoLast
from fieldcam.types.events import Done, Refused


@pytest.fixture
def free(tmp_path: Path) -> Iterator[WalkHarness]:
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        block = untagged_block(store)
        found = WalkHarness(made, store.ensure_visit(block, FIRST_DAY))
        try:
            yield found
        finally:
            found.live.close()


@pytest.fixture(scope="module")
def field(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return untagged_field(tmp_path_factory.mktemp("free"))


def without_tag(status: Status = Status.ACCEPT) -> AnalysisResult:
    return replace(make_walk_result(17, status=status), tag=None, tags_seen=())


def test_each_capture_is_a_new_cluster(free: WalkHarness) -> None:
    state = free.start()
    assert state.route.without_tags and "Pick any cluster" in build_banner(state).message
    first = free.shoot(without_tag())
    assert (build_banner(first).headline, format_progress(first).split("  ")[:2]) == (
        "ACCEPT",
        ["cluster 1", "1 cluster taken"],
    )
    _, state = free.after(Accept(), Done)
    assert state.tag_id is None and state.shown is None
    assert "119 more clusters" in build_banner(state).message
    second = free.shoot(without_tag())
    assert second.tag_id == (first.tag_id or 0) + 1
    expected = [expectation for _, expectation in free.analysis.asked]
    assert all(each.untagged and each.fruitlets is None for each in expected)


def test_capture_can_be_retaken_and_decision_undone(free: WalkHarness) -> None:
    free.start()
    first = free.shoot(without_tag(Status.RETAKE))
    assert build_banner(first).headline == "RETAKE"
    again = free.shoot(without_tag())
    assert again.tag_id == first.tag_id and len(again.route.stops) == 1
    free.after(Accept(), Done)
    done, undone = free.after(UndoLast(), Done)
    assert done.message == "Undone: the decision on cluster 1."
    assert undone.tag_id == first.tag_id


def test_commands_that_need_tag_are_rejected(free: WalkHarness) -> None:
    free.start()
    refused, _ = free.after(SecondView(), Refused)
    assert refused.message == "This cluster has no photo yet."
    free.shoot(without_tag())
    refused, _ = free.after(CorrectTag(17), Refused)
    assert refused.message == "This block has no tags."


def test_setup_shows_block_as_untagged(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        made, setup = StoredWalk(store), WalkSetup(store, lambda: FIRST_DAY)
        setup.block = made.block
        with pytest.raises(CommandRefusedError, match="This block has tags"):
            setup.set_untagged(True)
        setup.sign_in("Ana")
        setup.create_block("Free")
        setup.open_visit(FIRST_DAY)

        async def script(driven: AppDriver) -> None:
            await driven.press("e")
            lines = driven.app.screen.query_one(OptionList)
            lines.highlighted = lines.get_option_index(Subject.TAGGED.name)
            await driven.press("enter", "down", "enter")
            assert "no (the forecast uses sizes alone)" in driven.text

        drive(SMALL, script, setup=setup)


def test_growth_reports_fruit_set_with_warnings(capsys: Capture, field: Path) -> None:
    code, out, _ = run(capsys, "growth", "--data", field, "--block", NAME, "--json")
    found = json.loads(out)
    assert code == ExitCode.OK
    assert (found["block"], found["days"], found["fruitlets"]) == (NAME, 9, [])
    assert found["by_sizes"]["clusters"] == [CLUSTERS, CLUSTERS]
    assert found["warnings"][0]["code"] == "too_few_clusters"
    low, high = found["interval90_pct"]
    assert 0 < low < found["set_pct_of_initial"] < high < 100


def test_recent_spray_and_unanalyzed_captures_give_warnings(
    capsys: Capture, tmp_path: Path
) -> None:
    field = untagged_field(tmp_path)
    with small_store(field) as store:
        block = untagged_block(store)
        last = list_visits(store.database, block)[-1]
        store.append(Spray(block, last.day, "6-BA"))
        StoredWalk(store, range(900, 910)).take(last.id, 2 * FIRST_UNTAGGED_ID + 99)
    _, out, _ = run(capsys, "growth", "--data", field, "--block", NAME, "--json")
    codes = [each["code"] for each in json.loads(out)["warnings"]]
    assert codes == ["unanalyzed_captures", "too_few_clusters", "spray_pending"]


def test_text_and_html_report_agree(capsys: Capture, field: Path, tmp_path: Path) -> None:
    page = tmp_path / "free.html"
    _, out, _ = run(capsys, "growth", "--data", field, "--block", NAME, "--report", page)
    sentence = next(line for line in out.splitlines() if line.startswith("Predicted fruit set"))
    assert "90% CI" in sentence and sentence.replace(":", "") in extract_page_text(page.read_text())


def test_tracking_needs_tags(capsys: Capture, field: Path) -> None:
    refused = run(capsys, "growth", "--data", field, "--block", NAME, "--associate", "paper")
    assert_one_line_error(*refused, ExitCode.BAD_INPUT)


def test_growth_screen_shows_untagged_report(field: Path) -> None:
    with closing(open_read_only(field)) as store:
        block = find_block(store.database, NAME)
        assert block is not None
        state = VisitView(store, list_visits(store.database, block.id)[-1].id).build_state()

    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        await driven.press("b", "g")
        assert "Too few clusters were measured" in driven.text and "without tags" in driven.text

    drive(SMALL, script)
