"""The Cluster, Block and Device screens, on a small real store."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import date, timedelta
from pathlib import Path

import pytest
from support.screens import LARGE, SMALL, AppDriver, at_both_sizes, check_golden, drive, until
from support.walks.stored import StoredWalk, small_store
from textual.color import Color
from textual.widgets import Input

from fieldcam.calibration.drift import TagSizes
from fieldcam.dataset.history import load_cluster_days
from fieldcam.session.device_status import Battery, Disk
from fieldcam.session.view import WalkView
from fieldcam.store.folder import DiskSpace
from fieldcam.store.queries.history import list_cluster_captures
from fieldcam.store.rows.annotations import Decision, FruitletMark, Note, Skip
from fieldcam.tui.screens import device_screen
from fieldcam.tui.screens.block_screen import format_duration
from fieldcam.tui.screens.cluster_screen import ALREADY_DECIDED
from fieldcam.tui.text.device import (
    describe_battery,
    describe_calibration,
    describe_camera,
    describe_disk,
    describe_worker,
)
from fieldcam.tui.text.glyphs import BLOCK, render_histogram
from fieldcam.tui.text.history import UNDECIDED, format_caption, format_days
from fieldcam.tui.widgets.sizes import SizesView
from fieldcam.types import Action, ClusterState, MarkKind
from fieldcam.types.commands import (
    AddByHand,
    FinishScan,
    GoTo,
    MarkKing,
    RestartAnalysis,
    StartSync,
    UndoFruit,
)
from fieldcam.types.events import Refused
from fieldcam.types.state import AnalysisState, AnalysisStatus, CameraState, WalkState

pytestmark = pytest.mark.integration


@dataclass
class Past:
    """A block with two days and part of a third, and the walk state of the second day."""

    made: StoredWalk
    state: WalkState
    captures: list[str]
    """The captures of tag 11, earliest first."""


@pytest.fixture
def past(tmp_path: Path) -> Iterator[Past]:
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        store.sign_in("Ann")
        first, second = made.visit(), made.visit(2)
        images = [made.take(first, 11).key]
        made.read(images[0], 11, 3)
        store.append(Decision(images[0], Action.RETAKE))
        images += [made.accept(first, 11, 5), made.accept(second, 11, 4)]
        store.append(FruitletMark(MarkKind.FALLEN, visit=second, tag_id=11))
        store.append(Note("A leaf before it.", images[2]))
        made.accept(first, 12, 6)
        store.append(Skip(second, 21))
        made.take(second, 22)
        state = replace(WalkView(store, second).build_state(), tag_id=11, free_bytes=72_000_000_000)
        yield Past(made, state, images)


def screen_of(size: tuple[int, int], state: WalkState, *keys: str) -> str:
    """Return the screen's text after the given keys."""
    shown: list[str] = []

    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        await driven.press(*keys)
        shown.append(driven.text)

    drive(size, script)
    return shown[0]


NAMES = {"v": "Cluster", "b": "Block", "i": "Device"}


@at_both_sizes
def test_history_screens(
    size: tuple[int, int], past: Past, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(DiskSpace, "free_bytes", 72_000_000_000)
    monkeypatch.setattr(
        "fieldcam.tui.screens.device_screen.read_batteries", lambda: (Battery(87, "charging"),)
    )

    async def script(driven: AppDriver) -> None:
        await driven.send(past.state)
        for key, name in NAMES.items():
            await driven.press(key)
            check_golden(f"{name.lower()}-{size[0]}x{size[1]}", driven.text)

    drive(size, script)


def test_browsing_captures_wraps_around(past: Past) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(past.state)
        await driven.press("v")
        seen = []
        for _ in range(4):
            found = re.search(r"Photo (\d/\d)   \w+   ([\w ]+?)   \d", driven.text)
            assert found is not None
            seen.append(found.groups())
            await driven.press("left")
        assert seen == [
            ("3/3", "accepted"),
            ("2/3", "accepted"),
            ("1/3", "marked for retake"),
            ("3/3", "accepted"),
        ]
        await driven.press("right")
        assert "Photo 3/3" in driven.text

    drive(SMALL, script)


def test_marks_apply_to_displayed_capture(past: Past) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(past.state)
        await driven.press("v", "left")
        await driven.press("down", "down", "k", "m", *"9.5", "enter", "u", "m", "escape")
        assert not driven.app.screen.query(Input)

    asked = drive(SMALL, script).walk.asked
    capture = past.captures[1]
    assert asked == [MarkKing(capture, 2), AddByHand(capture, 9.5), UndoFruit(11)]


def test_undecided_capture_is_decided_on_walk_screen(past: Past) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(past.state)
        await driven.press("v", "enter")
        assert ALREADY_DECIDED in driven.text
        await driven.send(replace(past.state, tag_id=22))
        assert UNDECIDED in driven.text
        await driven.press("enter")
        assert driven.text.startswith(" Walk")
        earlier = replace(past.state.route, visit="another")
        await driven.send(replace(past.state, tag_id=22, route=earlier))
        await driven.press("v", "enter")
        assert "This photo is from an earlier visit." in driven.text
        await driven.press("x", "enter", "y")

    asked = drive(SMALL, script).walk.asked
    assert [type(each) for each in asked] == [GoTo, FinishScan]


@pytest.mark.parametrize("view", [1, 12])
def test_key_information_fits_in_80_columns(past: Past, view: int) -> None:
    record = past.state.shown.record if past.state.shown is not None else None
    assert record is not None
    longest = replace(record, view=view, retake_of="another", action=None)
    line = format_caption(longest, 12, 12)
    assert UNDECIDED in line[:79]


def test_annotations_are_shown(past: Past) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(past.state)
        await driven.press("v")
        record = past.made.store.database.query(
            "SELECT id FROM result WHERE capture = ?", [past.captures[2]]
        )
        result = next(record)["id"]
        past.made.store.append(
            FruitletMark.on_fruitlet(MarkKind.KING, result, 3),
            FruitletMark(MarkKind.ADDED_BY_HAND, result=result, diameter_mm=9.5),
        )
        await driven.send(past.state)
        assert "  12.00 mm king" in driven.text
        assert "+   9.50 mm  by hand" in driven.text
        assert "Ann, photo 3: added" in driven.text

    drive(SMALL, script)


def test_empty_cluster_and_empty_block(past: Past) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(replace(past.state, tag_id=21))
        await driven.press("v")
        assert "This cluster has no photo yet." in driven.text
        assert "Ann: skipped" in driven.text
        await driven.send(replace(past.state, tag_id=None))
        assert "Tag 22" in driven.text
        nothing = replace(past.state.route, block="another", stops=())
        await driven.send(replace(past.state, tag_id=None, route=nothing))
        assert "This block has no clusters yet." in driven.text
        await driven.press("n")

    drive(SMALL, script)


def test_annotations_can_be_scrolled(past: Past) -> None:
    past.made.store.append(*(Note(f"Note{n}.", past.captures[2]) for n in range(20)))

    async def script(driven: AppDriver) -> None:
        await driven.send(past.state)
        await driven.press("v")
        assert "Note19." in driven.text and "Note2." not in driven.text
        for _ in range(6):
            await driven.press("pagedown")
        assert "Note19." not in driven.text and "photo 2: accepted" in driven.text
        for _ in range(6):
            await driven.press("pageup")
        assert "Note19." in driven.text

    drive(SMALL, script)


def test_enter_goes_to_a_missing_cluster(past: Past) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(past.state)
        await driven.press("b")
        assert "3 missing" in driven.text
        await driven.press("down", "enter")
        assert "Walk   North" in driven.text

    assert drive(SMALL, script).walk.asked == [GoTo(21)]


def test_no_missing_clusters_is_reported(past: Past) -> None:
    stops = tuple(replace(s, state=ClusterState.ACCEPTED) for s in past.state.route.stops)
    route = replace(past.state.route, stops=stops)
    assert "No clusters are missing." in screen_of(
        SMALL, replace(past.state, route=route), "b", "enter"
    )


def test_analysis_can_be_restarted(past: Past) -> None:
    off = AnalysisStatus(AnalysisState.STOPPED, pending=2, restarts=5, last_error="It hung.")

    async def script(driven: AppDriver) -> None:
        await driven.send(replace(past.state, analysis=off))
        await driven.press("i")
        assert "! stopped, restarts 5, pending 2; R starts it again" in driven.text
        assert "last error: It hung." in driven.text
        await driven.press("r")
        await driven.send(Refused("It runs."))
        assert "It runs." in driven.text

    assert drive(SMALL, script).walk.asked == [RestartAnalysis()]


def test_first_sync_asks_for_remote(past: Past, monkeypatch: pytest.MonkeyPatch) -> None:
    media = past.state.folder / "media"
    stick = media / "ana/STICK"
    stick.mkdir(parents=True)
    monkeypatch.setattr(device_screen, "MEDIA_FOLDERS", (media,))

    async def script(driven: AppDriver) -> None:
        await driven.send(past.state)
        await driven.press("i")
        assert "never synced (press" in driven.text
        await driven.press("s")
        await until(driven, "+ ana")
        await driven.press("down", "down", "right")
        await until(driven, "+ STICK")
        await driven.press("down", "enter")
        assert driven.text.startswith(" Device")
        await driven.press("s")
        await driven.type("ftp://office")
        assert "an unsupported kind of address" in driven.text
        await driven.type("office:inbox/")

    assert drive(SMALL, script).walk.asked == [StartSync(str(stick)), StartSync("office:inbox")]


def test_unreadable_store_is_reported(past: Past) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(replace(past.state, folder=past.state.folder / "gone"))
        for key in NAMES:
            await driven.press(key)
            assert "There is no database at" in driven.text

    drive(SMALL, script)


def test_each_screen_can_be_opened_three_ways_and_closed_two_ways(past: Past) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(past.state)
        for key, name in NAMES.items():
            await driven.press(key)
            assert driven.text.startswith(f" {name}   North")
            await driven.press(key)
            assert driven.text.startswith(" Walk")
            column = driven.text.splitlines()[-1].index(f"{key} {name}") + 2
            await driven.pilot.click(offset=(column, 23))
            await driven.settle()
            assert driven.text.startswith(f" {name}")
            await driven.press("escape")
            commands = driven.app.get_system_commands(driven.app.screen)
            next(command for command in commands if command.title == name).callback()
            await driven.settle()
            assert driven.text.startswith(f" {name}")
            await driven.press("escape")

    drive(SMALL, script)


def test_history_screens_link_to_each_other(past: Past) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(past.state)
        for key, name in [*NAMES.items(), ("o", "Route"), ("l", "Log"), ("v", "Cluster")]:
            await driven.press(key)
            assert driven.text.startswith(f" {name}")
        await driven.press("escape")
        assert driven.text.startswith(" Walk")

    drive(SMALL, script)


def test_daily_size_bars() -> None:
    days = [
        (date(2026, 5, 21), [7.2, 7.9, 8.0, 9.5]),
        (date(2026, 5, 23), []),
        (date(2026, 5, 25), [9.0, 9.1]),
    ]
    lines = render_histogram(days, 47, 10)
    assert lines[0].split() == ["mm", "21", "May", "25", "May"]
    assert [line.split() for line in lines[1:]] == [
        ["7", "█" * 16, "2"],
        ["8", "█" * 8, "1"],
        ["9", "█" * 8, "1", "█" * 16, "2"],
    ]
    assert max(map(len, lines)) <= 47
    assert render_histogram(days, 20, 10)[0] == "    mm 25 May"
    assert render_histogram(days, 47, 3)[1].split()[0] == "6-8"
    assert (
        render_histogram([], 47, 10)
        == render_histogram(days[1:2], 47, 10)
        == ["No accepted sizes yet."]
    )


def test_growth_is_shown_with_available_precision(
    past: Past, monkeypatch: pytest.MonkeyPatch
) -> None:
    first, second = load_cluster_days(past.made.store.database, past.made.block, 11)
    fewer = list(format_days([first, second]))
    assert fewer[1:4:2] == ["21 May  5: 11.00 mm", "23 May  4: 10.50 mm, ~-0.25/day"]
    alike = replace(first, day=second.day)
    assert list(format_days([first, alike]))[3] == "23 May  5: 11.00 mm, +0.00/day"
    assert list(format_days([first, first]))[3] == "21 May  5: 11.00 mm"
    leaf = replace(second, day=first.day)
    back = replace(first, day=first.day + timedelta(days=1))
    assert "implausibly fast)" not in "".join(format_days([leaf, back]))
    monkeypatch.setattr("fieldcam.tui.text.history.MAX_MM_PER_DAY", 0.4)
    assert list(format_days([leaf, back]))[3] == (
        "22 May  5: 11.00 mm, ~+0.50/day (implausibly fast)"
    )
    unseen = replace(second, fruitlets=None)
    assert list(format_days([first, unseen]))[3:] == ["23 May  not finished"]


def test_durations_are_formatted_with_units() -> None:
    assert [format_duration(s) for s in (48.4, 60, 3599, 3900)] == [
        "48 s",
        "1 min",
        "59 min",
        "1 h 05 min",
    ]


def test_items_that_need_attention_are_marked() -> None:
    bad = [
        *describe_camera(CameraState.LOST, None),
        describe_disk(Disk(72_000_000_000, 0, 100)),
        describe_disk(Disk(1_000, 8_000_000, 0)),
        describe_battery([Battery(9, "discharging")]),
        *describe_calibration("", TagSizes((0.03,) * 5)),
    ]
    assert all(fact.bad for fact in bad)
    assert bad[-1].text.startswith("DRIFT: sizes are off by about +3.5%")
    good = [
        *describe_camera(CameraState.READY, None),
        describe_disk(Disk(72_000_000_000, 8_000_000, None)),
        describe_battery([Battery(9, "charging")]),
        describe_battery([]),
        *describe_calibration("", TagSizes((-0.005,) * 5)),
        *describe_calibration("", TagSizes((0.03,) * 2)),
        *describe_calibration("", None),
        *describe_worker(AnalysisStatus(AnalysisState.READY)),
    ]
    assert not any(fact.bad for fact in good)
    notes = ("EMU-1 is in a USB 2 port.", "EMU-1 is taken for the left camera.")
    assert [fact.text for fact in describe_camera(CameraState.READY, None, notes)][1:] == [*notes]
    assert good[3].text == "no battery"
    assert (
        good[5].text
        == "OK: -0.5% off; -0.5% is normal because the tag's white areas bleed into the black"
    )


def test_bars_are_aligned_and_use_theme_colors_immediately(past: Past) -> None:
    result = list_cluster_captures(past.made.store.database, past.made.block, 11)[-1].result
    assert result is not None
    past.made.store.append(FruitletMark.on_fruitlet(MarkKind.KING, result.id, 3))

    async def script(driven: AppDriver) -> None:
        await driven.send(past.state)
        await driven.press("v")
        sizes = driven.app.screen.query_one(SizesView)
        for _ in range(2):
            await driven.press("d")
            lines = [sizes.render_line(y) for y in range(sizes.size.height)]
            assert len({line.text.index(BLOCK) for line in lines if BLOCK in line.text}) == 1
            bars = (each.style for line in lines for each in line if BLOCK in each.text)
            drawn = {Color.from_rich_color(style.color).hex for style in bars if style}
            assert Color.parse(driven.app.current_theme.foreground or "").hex in drawn
            assert Color.parse(driven.app.current_theme.background or "").hex not in drawn

    drive(LARGE, script)
