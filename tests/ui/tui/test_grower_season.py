"""A grower without a camera gets from the first start to a report, using only the app."""

import asyncio
import os
import re
import shlex
from collections.abc import Callable
from datetime import date, timedelta
from pathlib import Path

import numpy as np
import pytest
from msgspec.structs import replace as replace_fields
from openpyxl import load_workbook
from support.growers import Grower, open_app, use
from support.screens import SMALL, settled, text_of

from fieldcam._util import system
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.blank_sheet import HEADER_ROW
from fieldcam.season.commands.answers import parse_day, parse_path
from fieldcam.season.commands.errors import SetupApprovalError
from fieldcam.season.queries.progress import BlockProgress, load_stored_progress
from fieldcam.season.queries.spreadsheets import load_spreadsheets
from fieldcam.storage.store.store import open_store
from fieldcam.storage.sync.status import Unsynced
from fieldcam.types import DataKind, Setting
from fieldcam.ui.tui.app import FieldcamApp
from fieldcam.ui.tui.screens.walk_screen import WalkScreen
from fieldcam.ui.tui.text.start import Step, choose_step, find_due
from fieldcam.workflows.walk.setup import WalkSetup

pytestmark = pytest.mark.integration
FIRST, SECOND = date(2026, 5, 18), date(2026, 5, 22)
OPENED: list[Path] = []
"""The pages that a browser would have shown."""


@pytest.fixture
def data(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr("fieldcam._util.paths.get_user_folder", lambda _: tmp_path)
    monkeypatch.setattr("fieldcam._util.system.open_in_browser", OPENED.append)
    with open_store(tmp_path / "Zoë's data", DataKind.FIELD) as store:
        return store.folder.path


def measure(path: Path, visit: int, heading: date | None) -> None:
    """Fill in a visit, on which two of each cluster's five fruitlets are growing."""
    book, rng = load_workbook(path), np.random.default_rng(visit)
    sheet = book.worksheets[0]
    sheet.cell(HEADER_ROW, 4 + visit, heading)
    for row in range(HEADER_ROW + 1, sheet.max_row + 1):
        if (fruit := (row - HEADER_ROW - 1) % 6) < 5:
            size_mm = 9 - 0.5 * fruit + visit * (3.2 if fruit < 2 else 0.4) + rng.normal(0, 0.1)
            sheet.cell(row, 4 + visit, round(size_mm, 1))
    book.save(path)


@pytest.mark.parametrize("has_dates", [True, False])
def test_blank_spreadsheet_leads_to_advice_and_a_report(
    data: Path, tmp_path: Path, has_dates: bool
) -> None:
    path = tmp_path / "Äpfel.xlsx"

    async def first_visit(grower: Grower) -> None:
        await grower.press("Calipers", "M", "end", "enter")  # Caps Lock is on.
        await grower.fill_in("Sampled trees", "5", "8")
        await grower.fill_in("File name", "Äpfel")
        await grower.see("Fill it in")
        measure(path, 0, FIRST if has_dates else None)
        await grower.press("open a spreadsheet", "m", "down", "enter")
        await grower.fill_in("Which spreadsheet", f'"{path}"')
        if not has_dates:
            await grower.fill_in("sizes for 1 visit", "May 18, 2026")
        await grower.fill_in("Bloom per tree", "100", "80", "")
        await grower.press("NO FORECAST", "escape")
        await grower.see("Measure again between May 21 and 23.")

    async def second_visit(grower: Grower) -> None:
        await grower.press("Äpfel.xlsx", "g")
        if not has_dates:
            await grower.fill_in("sizes for 2 visits", "5/18/2026, 5/22/2026")
        await grower.see("2026-05-22: 5 trees, 40 clusters, 200 sizes")
        await grower.fill_in("Last spray", "May 10")
        await grower.press("THIN AGAIN", "ctrl+s")
        await grower.press("Wrote", "escape")
        await grower.see("Thin again")

    use(data, FIRST, first_visit)
    measure(path, 1, SECOND if has_dates else None)
    before = path.read_bytes()
    use(data, SECOND, second_visit)
    assert OPENED[-1] == tmp_path / "Äpfel fruit set 2026-05-22.html"
    assert "THIN AGAIN" in OPENED[-1].read_text("utf-8")
    assert [each.sprayed_on for each in load_spreadsheets(data)] == [date(2026, 5, 10)]
    assert path.read_bytes() == before


def test_file_with_two_blocks_asks_which_and_a_bad_file_is_explained(
    data: Path, tmp_path: Path
) -> None:
    rows = [f"{name},{FIRST},1,1,8.0" for name in ("Gala", "Fuji")]
    (tmp_path / "two.csv").write_text("\n".join(["variety,date,cluster,fruit,diameter", *rows]))
    (tmp_path / "bad.csv").write_text(f"date,cluster,fruit,diameter\n{FIRST},1,1,big")

    async def script(grower: Grower) -> None:
        await grower.press("open a spreadsheet", "m", "down", "enter")
        await grower.fill_in("Which spreadsheet", str(tmp_path / "bad.csv"))
        await grower.press("'big' is not a diameter", "escape")
        await grower.press("open a spreadsheet", "m", "down", "enter")
        await grower.fill_in("Which spreadsheet", str(tmp_path / "two.csv"))
        await grower.press("several blocks", "down", "enter")
        await grower.fill_in("Bloom per tree", "", "", "")
        await grower.see("NO FORECAST")

    use(data, FIRST, script)
    assert [each.group for each in load_spreadsheets(data)] == ["Fuji"]


def test_question_about_the_data_is_asked_once_until_the_file_changes(
    data: Path, tmp_path: Path
) -> None:
    rows = (
        f"{n // 10},{n},{fruit},{9 - fruit / 2},{'' if n % 2 else 12 - 1.5 * fruit + n / 200:}"
        for n in range(80)
        for fruit in range(4)
    )
    (path := tmp_path / "blanks.csv").write_text(
        "\n".join([f"tree,cluster,fruit,{FIRST},{SECOND}", *rows])
    )

    async def script(grower: Grower) -> None:
        await grower.press("open a spreadsheet", "m", "down", "enter")
        await grower.fill_in("Which spreadsheet", str(path))
        await grower.fill_in("Bloom per tree", "100", "140", "2026-05-01")
        await grower.press("Esc  Back", "enter")
        await grower.press("THIN AGAIN", "escape")
        await grower.see("Thin again")

    use(data, SECOND, script)
    (sheet,) = load_spreadsheets(data)
    assert sheet.load_assumptions().answers
    os.utime(path, (0, 1))
    assert not sheet.load_assumptions().answers


def test_dragged_file_name_is_understood(tmp_path: Path) -> None:
    (path := tmp_path / "My Orchard (2).csv").touch()
    escaped = str(path).replace(" ", "\\ ").replace("(", "\\(").replace(")", "\\)")
    assert {parse_path(text) for text in (escaped, f"'{path}' ", f'"{path}"')} == {path}


def test_caliper_walk_needs_no_camera_and_appears_on_the_start_screen(data: Path) -> None:
    async def walk(grower: Grower) -> None:
        await grower.press("WELCOME", "m", "enter")
        await grower.fill_in("Variety", "Hollow", "Gala", "", "", "Ann")
        await grower.press("Type a tag number", "7", "enter")
        await grower.press("diameter of fruitlet 1", *"8.2", "enter")
        await grower.press("diameter of fruitlet 2", "enter")
        await grower.press("Type a tag number", "ctrl+t")
        await grower.press("cluster to tree 2", "7", "enter")
        await grower.press("Tag 7 is on tree 1", "n")
        await grower.press("Type a tag number", "g")
        await grower.press("NO FORECAST", "escape")
        await grower.press("Type a tag number", "escape")
        await grower.press("Measure again between", "g")
        await grower.press("NO FORECAST", "escape")
        await grower.press("Measure again between", "up", "up", "enter")
        await grower.press("Type caliper sizes", "down", "enter")
        await grower.see("Type a tag number")

    async def look_at_route(grower: Grower) -> None:
        await grower.press("Hollow", "m", "enter")
        await grower.press("Type a tag number", "o")
        assert "ALL DONE" not in await grower.see("Visits")

    today = date.today()
    use(data, today, walk)
    use(data, today, look_at_route, shows_photos=True)
    assert load_stored_progress(data) == (
        BlockProgress("Hollow", today, route=(("1", 7),), variety="Gala", visits=1),
    )


def test_camera_is_refused_on_a_system_without_the_drivers(
    data: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def run(app: FieldcamApp) -> None:
        async with app.run_test(size=SMALL) as pilot:
            await settled(pilot)
            monkeypatch.setattr(system, "IS_LINUX", False)
            await pilot.press("w")
            await settled(pilot)
            assert "needs a Linux laptop" in text_of(app) and not app.has_camera

    with open_app(data, FIRST) as app:
        asyncio.run(run(app))


@pytest.mark.skipif(not system.IS_LINUX, reason="only Linux has the camera drivers")
def test_one_form_leads_to_the_walk_and_escape_leads_back(data: Path) -> None:
    async def run(app: FieldcamApp) -> None:
        async with app.run_test(size=SMALL) as pilot:
            await settled(pilot)
            await pilot.press("w")
            await settled(pilot)
            await pilot.press(*"Hollow", "enter", "enter", *"7", "enter")
            assert app.screen.query("Input.-wrong")  # Nobody has only seven clusters on a tree.
            await pilot.press("0", "enter", *"110", "enter", "enter")
            while "NO CAMERA" not in text_of(app):
                await asyncio.sleep(0.05)
            assert isinstance(app.screen, WalkScreen)
            await pilot.press("escape")
            await settled(pilot)
            assert (app.screen.TITLE, app.walk) == ("Start", None)

    equipped: list[bool] = []
    with open_app(data, date.today()) as app:
        app.equip = equipped.append
        asyncio.run(run(app))
    assert equipped == [False, True, False]
    with open_store(data) as store:
        settings = store.choose_season("Hollow").get_settings()
    assert settings == {Setting.BLOOM_CLUSTERS_PER_TREE: 70, Setting.TARGET_FRUIT_PER_TREE: 110}


@pytest.mark.parametrize(
    ("sprayed_on", "days_later", "expected"),
    [
        (None, 1, "Measure again between May 21 and 23."),
        (None, 6, "Measure again today. It was due by May 23."),
        (date(2026, 5, 20), 2, "Measure again between May 29 and 31."),
        (date(2026, 5, 15), 0, "Measure again between May 24 and 26."),
        (None, 300, "The season is over. The last visit was on May 18, 2026."),
    ],
)
def test_next_visit_follows_the_last_one_and_the_spray(
    sprayed_on: date | None, days_later: int, expected: str
) -> None:
    due = find_due(BlockProgress("A", FIRST, sprayed_on), FIRST + timedelta(days_later))
    assert due.text == expected


@pytest.mark.parametrize(
    ("last_photos", "days_later", "unsynced", "step"),
    [
        (FIRST, 4, Unsynced(9, 20), Step.SYNC),
        (FIRST, 4, Unsynced(0, 20), Step.WALK),
        (None, 4, Unsynced(0, 0), Step.CALIPERS),
        (None, 1, Unsynced(0, 20), Step.SYNC),
    ],
)
def test_start_selects_what_is_due(
    last_photos: date | None, days_later: int, unsynced: Unsynced, step: Step
) -> None:
    blocks = [BlockProgress("A", FIRST, last_photos=last_photos)]
    assert choose_step(blocks, unsynced, FIRST + timedelta(days_later))[1] is step


@pytest.mark.parametrize("text", ["2026-05-19", "5/19/2026", "19.5.26", "May 19", "19 Mai 2026"])
def test_setup_reads_dates_as_tables_do(text: str) -> None:
    assert parse_day(text, FIRST) == date(2026, 5, 19)


@pytest.mark.parametrize(("text", "today"), [("5/6/2026", FIRST), ("", FIRST), ("May 19", None)])
def test_setup_never_guesses_a_date(text: str, today: date | None) -> None:
    with pytest.raises(InputError):
        parse_day(text, today)


def test_all_trees_of_a_block_are_not_taken_for_its_sample(data: Path) -> None:
    with open_store(data, DataKind.FIELD) as store:
        setup = WalkSetup(store)
        setup.create_block("Hollow")
        with pytest.raises(SetupApprovalError):
            setup.set_trees(1200)
        assert not setup.get_state().trees


def test_roles_and_dates_of_a_dropped_file_are_asked_for_and_can_be_corrected(
    data: Path, tmp_path: Path
) -> None:
    path = tmp_path / "Zoë's gala.csv"
    rows = (f"{k // 2},{k % 2},8.{k % 7},{9 + k % 2 * 2}.{k % 9}" for k in range(80))
    path.write_text("\n".join(["cluster,fruit,2026-05-18,Day 4", *rows]))

    async def script(grower: Grower) -> None:
        await grower.see("WELCOME")
        grower.drop(path)
        await grower.press("column Day 4", "enter")
        await grower.fill_in("On which date", "2026-05-21")
        await grower.fill_in("2026-05-21: 40 clusters", "100", "80", "")
        await grower.press("Crop load", "e")
        await grower.press("What was read", "f2")
        await grower.press("Date 2026-05-18", "enter")
        await grower.press("Another date", "enter")
        await grower.fill_in("On which date", "2026-05-17")
        await grower.press("2026-05-17: 40 clusters", "enter")
        await grower.see("Growth from May 17 to May 21")

    use(data, SECOND, script)
    (sheet,) = load_spreadsheets(data)
    assert sheet.with_role("column E", "ignore").load_roles().keys() > sheet.roles.keys()
    stale = replace_fields(sheet.with_role("column E", "ignore"), roles_version=0)
    assert stale.load_roles() == {"column Day 4": "2026-05-21", "date 2026-05-18": "2026-05-17"}


@pytest.mark.parametrize(
    "quote",
    [
        Path.as_uri,
        lambda path: shlex.quote(str(path)) + " ",
        lambda path: re.sub(r"([ '])", r"\\\1", str(path)) if os.sep == "/" else str(path),
        lambda path: "& '" + str(path).replace("'", "''") + "'",
    ],
)
def test_a_dropped_path_is_unquoted(tmp_path: Path, quote: Callable[[Path], str]) -> None:
    (path := tmp_path / "Zoë's #1.csv").touch()
    assert parse_path(quote(path)) == path


def test_unread_text_is_explained_and_confirmed_once(data: Path, tmp_path: Path) -> None:
    rows = [f"{n},1,8,{'x' if n % 2 else 12}" for n in range(4)]
    lines = ["x = not measured", f"cluster,fruit,{FIRST},{SECOND}", *rows]
    (path := tmp_path / "gala.csv").write_text("\n".join(lines))

    async def script(grower: Grower) -> None:
        await grower.press("open a spreadsheet", "m", "down", "enter")
        await grower.fill_in("Which spreadsheet", str(path))
        await grower.fill_in("Bloom per tree", "70", "50", "")
        await grower.press("What was not understood", "enter")
        await grower.press("provisional", "e")
        await grower.press("Bloom per tree", "enter")
        await grower.press("What was not understood", "down", "enter")
        await grower.press("Too few clusters", "e")
        await grower.press("Bloom per tree", "escape")
        path.write_text("\n".join([*lines, "sprayed twice"]))
        await grower.press("Too few clusters", "e")
        await grower.press("Bloom per tree", "enter")
        await grower.see("What was not understood")
        assert "Unread text above" not in await grower.see("'sprayed twice'")
        await grower.press("What was not understood", "down", "down", "enter")
        await grower.press("Which one?", "enter")
        await grower.press("What does text x mean?", "down", "enter")
        await grower.see("Too few clusters", without="provisional")

    use(data, SECOND, script)
