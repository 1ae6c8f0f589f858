"""The Setup screen: editing every line by keyboard and mouse, and starting the walk."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from datetime import date, timedelta
from functools import partial
from pathlib import Path

import pytest
from support.factories.states import AIM
from support.requests import SHOOT, ask, do
from support.screens import SMALL, AppDriver, check_golden, drive
from support.walks.stored import FIRST_DAY, small_store
from textual.widgets import Input, OptionList

from fieldcam.errors import InputError, StorageFullError
from fieldcam.season.commands import answers
from fieldcam.season.commands.captures import write_note
from fieldcam.season.commands.questions import DateChange
from fieldcam.storage.journal.events import BlockDescribed
from fieldcam.storage.store.folder import DiskSpace
from fieldcam.storage.store.store import Store
from fieldcam.types import Setting
from fieldcam.ui.tui.dialogs.basic import YesNoDialog
from fieldcam.ui.tui.screens.setup_screen import SetUpScreen
from fieldcam.ui.tui.screens.walk_screen import WalkScreen
from fieldcam.ui.tui.text.setup import Subject
from fieldcam.workflows.walk.setup import WalkSetup

pytestmark = pytest.mark.integration

BLOOM, TARGET = Setting.BLOOM_CLUSTERS_PER_TREE, Setting.TARGET_FRUIT_PER_TREE


class Clock:
    """A fake clock with a settable date."""

    def __init__(self) -> None:
        self.day = FIRST_DAY

    def __call__(self) -> date:
        return self.day


@pytest.fixture
def clock() -> Clock:
    return Clock()


@pytest.fixture
def store(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Store]:
    monkeypatch.setattr(DiskSpace, "free_bytes", 72_000_000_000)
    with small_store(tmp_path / "data") as opened:
        yield opened


@pytest.fixture
def setup(store: Store, clock: Clock) -> WalkSetup:
    return WalkSetup(store, clock)


@pytest.fixture
def north(setup: WalkSetup) -> WalkSetup:
    """A Setup in which Ana walks block North today."""
    setup.sign_in("Ana")
    setup.create_block("North", "Home", "Gala", 2026)
    setup.open_visit(FIRST_DAY)
    return setup


def words(driven: AppDriver) -> str:
    return driven.read(driven.app.screen)


async def choose(driven: AppDriver, subject: Subject) -> None:
    """Press Enter on the given line."""
    options = driven.app.screen.query_one(OptionList)
    options.highlighted = options.get_option_index(subject.name)
    await driven.press("enter")


def test_settings_are_shown(north: WalkSetup) -> None:
    north.set_trees(10)
    north.set_setting(BLOOM, 120)
    north.set_setting(BLOOM, 95, north.get_state().trees[1].label)
    north.set_setting(TARGET, 40)
    north.add_spray(FIRST_DAY - timedelta(days=2), "Brevis", "2.2 kg/ha")

    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        check_golden("setup-80x24", driven.text)

    drive(SMALL, script, setup=north)


def test_first_setup_works_by_keyboard(setup: WalkSetup) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.press("o", "i", "escape")
        assert "Choose or create a block first." in driven.text
        await choose(driven, Subject.OPERATOR)
        await driven.type("Ana")
        assert "Ana is signed in." in driven.text
        await choose(driven, Subject.BLOCK)
        for text in ("North", "Gala", "", ""):
            await driven.type(text)
        assert "season Gala, 2026" in words(driven)
        await driven.press("escape")
        assert isinstance(driven.app.screen, WalkScreen)

    assert drive(SMALL, script, setup=setup).started == 1
    assert setup.visit is not None


def test_every_setting_can_be_changed_and_undone(north: WalkSetup, tmp_path: Path) -> None:
    route = tmp_path / "route.csv"
    route.write_text("tree,tag\n1,5\n1,6\n2,8\n")

    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        await choose(driven, Subject.TREES)
        await driven.type("2")
        await choose(driven, Subject.BLOOM)
        for text in ("120", "95,5", ""):
            await driven.type(text)
        await choose(driven, Subject.TARGET)
        await driven.type("40")
        await choose(driven, Subject.SPRAYS)
        await driven.press("enter")
        for text in ("2026-05-19", "Brevis", "2.2 kg/ha"):
            await driven.type(text)
        await choose(driven, Subject.ROUTE)
        await driven.type(str(route))
        for expected in (
            "Sampled trees 2",
            "120 1 counted individually",
            "Target apples per tree 40",
            "1, last 2026-05-19 Brevis 2.2 kg/ha",
            "planned, 3 tags",
            "The route has 3 tags in 2 trees.",
        ):
            assert expected in words(driven)
        await driven.press(*"uuu")
        assert "recorded as you walk, 0 tags so far" in driven.text
        assert "Sprays unknown" in words(driven)
        assert "Target apples per tree unknown" in words(driven)

    drive(SMALL, script, setup=north)


def test_per_tree_target_is_not_accepted_per_cm2(north: WalkSetup) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        await choose(driven, Subject.DENSITY)
        await driven.type("100")
        assert "100 fruit/cm² TCSA is implausibly high" in driven.text

    drive(SMALL, script, setup=north)
    assert north.get_state().get_setting(Setting.TARGET_FRUIT_PER_CM2) is None


def test_trunk_sizes_are_parsed_as_entered(north: WalkSetup) -> None:
    north.set_trees(2)

    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        await choose(driven, Subject.TRUNK)
        await driven.press("down")
        await driven.type("5")
        assert "5 needs a unit: mm, cm or in." in driven.text
        await driven.type("5 in")
        assert "12.7 cm" in driven.text and "Tree 2" in driven.text
        await driven.press("escape")
        assert "12.7 cm, mean of 1 tree" in driven.text
        await choose(driven, Subject.DENSITY)
        assert "The typical value for young Gala trees is 6." in driven.text
        await driven.type("6")

    drive(SMALL, script, setup=north)


@pytest.mark.parametrize(
    ("subject", "name", "why"),
    [
        (Subject.TARGET, Setting.TARGET_FRUIT_PER_TREE, "The value must be greater than 0"),
        (Subject.BLOOM, Setting.BLOOM_CLUSTERS_PER_TREE, "The value must be greater than 0"),
        (Subject.TRUNK, Setting.TRUNK_GIRTH_MM, "0 needs a unit"),
    ],
)
def test_number_can_be_cleared_and_restored_but_not_zero(
    north: WalkSetup, subject: Subject, name: Setting, why: str
) -> None:
    north.set_setting(name, 160)
    north.set_setting(name, 140)

    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        await choose(driven, subject)
        await driven.type("0")
        assert why in driven.text
        await driven.type("" if subject is Subject.TARGET else "-")
        assert north.get_state().get_setting(name) is None
        await driven.press("u")

    drive(SMALL, script, setup=north)
    assert north.get_state().get_setting(name) == 140


def test_an_implausible_number_is_stored_only_when_confirmed(north: WalkSetup) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        for answer, expected_mm in (("escape", None), ("enter", 38)):
            await choose(driven, Subject.TRUNK)
            await driven.type("3.8 cm")
            assert north.get_state().get_setting(Setting.TRUNK_GIRTH_MM) is None
            await driven.press(answer)
            assert north.get_state().get_setting(Setting.TRUNK_GIRTH_MM) == expected_mm
        screen: object = driven.app.screen
        assert isinstance(screen, SetUpScreen) and screen.state == north.get_state()

    drive(SMALL, script, setup=north)


def test_a_route_that_moves_bloom_counts_is_confirmed_first(
    north: WalkSetup, tmp_path: Path
) -> None:
    route = tmp_path / "route.csv"
    route.write_text("tree,tag\nA,5\nB,6\nC,8\n")
    north.set_trees(5)
    for tree in north.get_state().trees:
        north.set_setting(BLOOM, 80, tree.label)

    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        await choose(driven, Subject.ROUTE)
        await driven.type(str(route))
        assert isinstance(driven.app.screen, YesNoDialog) and not north.get_state().planned
        await driven.press("y")

    drive(SMALL, script, setup=north)
    counts = {tree.label: tree.bloom_clusters for tree in north.get_state().trees}
    assert counts == {"A": 80, "B": 80, "C": 80}


def test_block_details_can_be_corrected(north: WalkSetup, store: Store) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        await choose(driven, Subject.FACTS)
        for text in ("Home", "Fuji", "2025", "misread"):
            await driven.type(text)
        assert "season Home, Fuji, 2025" in words(driven)
        await driven.press("u")
        assert "Undone: the block details." in driven.text
        assert "season Home, Gala, 2026" in words(driven)

    drive(SMALL, script, setup=north)
    (entry,) = store.journal.read_newest(BlockDescribed, 9)
    assert (entry.events[0].describe(), entry.reason, entry.operator) == (
        "orchard Home, variety Fuji, season 2025",
        "misread",
        "Ana",
    )


def test_the_operator_can_say_that_there_was_no_spray(north: WalkSetup) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        await choose(driven, Subject.SPRAYS)
        await driven.press("down", "enter")
        assert "Sprays none" in words(driven)

    drive(SMALL, script, setup=north)
    assert north.get_state().is_unsprayed


def test_mistaken_spray_can_be_removed(north: WalkSetup) -> None:
    north.add_spray(FIRST_DAY, "Mistake", "")

    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        await choose(driven, Subject.SPRAYS)
        assert "2026-05-21 Mistake (press Enter to remove)" in words(driven)
        await driven.press("home", "enter", "enter")
        assert "Remove 2026-05-21  Mistake?" in driven.text
        await driven.press("y")
        assert "The spray was removed." in driven.text

    drive(SMALL, script, setup=north)
    assert north.get_state().sprays == ()


def test_invalid_input_is_kept_with_error_message(north: WalkSetup) -> None:
    before = north.get_state()

    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        await choose(driven, Subject.TREES)
        await driven.type("none")
        assert "none is not a whole number." in driven.text
        await driven.press("escape")
        assert isinstance(driven.app.screen, SetUpScreen)

    drive(SMALL, script, setup=north)
    assert north.get_state() == before


def test_form_labels_enter_and_validates_on_leaving_field(north: WalkSetup) -> None:
    sentence = "Write dates as"

    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        await choose(driven, Subject.SPRAYS)
        await driven.press("enter")
        assert "Enter  Next" in driven.text and "Enter  Save" not in driven.text
        await driven.press("x", "enter")
        assert sentence in driven.text
        await driven.type("2026-05-20")
        await driven.type("Brevis")
        assert sentence not in driven.text
        assert "Enter  Save" in driven.text and "Enter  Next" not in driven.text

    drive(SMALL, script, setup=north)


def test_block_name_is_required_before_other_settings(north: WalkSetup) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        await choose(driven, Subject.BLOCK)
        await driven.press("end", "enter", "enter")
        assert "The block needs a name." in driven.text
        await driven.press("x", "enter")
        assert "needs a name" not in driven.text
        assert driven.app.screen.query(Input).first().value == "x"

    drive(SMALL, script, setup=north)


def test_invalid_route_keeps_the_prompt_open(north: WalkSetup, tmp_path: Path) -> None:
    route = tmp_path / "route.csv"
    route.write_text("tree,tag\n1,5\n1,5\n")

    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        await choose(driven, Subject.ROUTE)
        await driven.type(str(tmp_path / "nowhere.csv"))
        assert "The table" in driven.text
        assert "nowhere.csv does not exist." in str(driven.app.screen.query_one("#wrong").render())
        await driven.type(str(route))
        assert "route.csv, line 3: tag 5 is already in line 2." in driven.text
        assert driven.app.screen.query_one(Input).value == str(route)
        route.write_text("tree,tag\n1,5\n1,6\n")
        await driven.press("enter")
        assert "planned, 2 tags" in driven.text

    drive(SMALL, script, setup=north)


WRONG: list[tuple[Callable[[str], object], str, str]] = [
    (answers.parse_count, "", "An empty value is not a whole number."),
    (answers.parse_count, "2.5", "2.5 is not a whole number."),
    (partial(answers.parse_count, least=1, most=9), "10", "The value must be between 1 and 9."),
    (partial(answers.parse_count, least=1, most=9), "-1", "The value must be between 1 and 9."),
    (
        partial(answers.parse_count, least=1, most=9),
        "9" * 5000,
        "The value must be between 1 and 9.",
    ),
    (answers.parse_number, "-3", "The value must be between 0 and 1000000."),
    (answers.parse_number, "1e300", "The value must be between 0 and 1000000."),
    (answers.parse_number, "inf", "The value must be between 0 and 1000000."),
    (answers.parse_number, "nan", "nan is not a number."),
    (answers.parse_path, " ", "Enter a file name."),
    (partial(answers.parse_name, what="The block"), "  ", "The block needs a name."),
    (
        partial(answers.parse_name, what="The block"),
        "x" * 61,
        "The block can have at most 60 characters.",
    ),
]


@pytest.mark.parametrize(("read", "text", "sentence"), WRONG)
def test_invalid_answer_is_reported(
    read: Callable[[str], object], text: str, sentence: str
) -> None:
    with pytest.raises(InputError) as found:
        read(text)
    assert str(found.value) == sentence


def test_existing_trees_are_reported_while_prompt_is_open(north: WalkSetup) -> None:
    north.set_trees(10)

    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        await choose(driven, Subject.TREES)
        await driven.type("4")
        assert "The block already has 10 trees." in driven.text and "How many" in driven.text
        await driven.type("12")
        assert "The block has 12 sampled trees." in driven.text and "How many" not in driven.text
        await choose(driven, Subject.BLOCK)
        await driven.press("end", "enter")
        for text in ("North", "", "", ""):
            await driven.type(text)
        assert "Block North already exists" in driven.text and "Variety" in driven.text

    drive(SMALL, script, setup=north)


def test_everything_works_by_mouse(north: WalkSetup) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        row = list(Subject).index(Subject.TREES)
        await driven.click("#subjects", (5, 1 + row))
        assert "How many trees" in driven.text
        await driven.press("4")
        await click(driven, "Save")
        assert "The block has 4 sampled trees." in driven.text
        await click(driven, "Undo")
        assert "Undone: the trees." in driven.text
        await click(driven, "Change")
        await click(driven, "Back")
        await click(driven, "To the walk")
        assert isinstance(driven.app.screen, WalkScreen)

    drive(SMALL, script, setup=north)


async def click(driven: AppDriver, label: str) -> None:
    """Click the button, or the key in the footer, that has this label."""
    for button in driven.app.screen.query("BigButton"):
        if label in driven.read(button):
            await driven.click(button)
            return
    await driven.click("KeyFooter", driven.find_in_footer(label))


def test_setup_is_reachable_except_from_prompt(north: WalkSetup) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        for keys in ("", "o", "i"):
            await driven.press(*keys, "e")
            assert "Only the block is required." in driven.text
            await driven.press("escape")
            assert driven.title == "Walk"
        await driven.press("e", "o")
        assert driven.title == "Route"
        await driven.press("escape", "l", "e")
        assert "Note on this visit" in driven.text

    drive(SMALL, script, setup=north)


def test_outlier_trunk_needs_confirmation(north: WalkSetup) -> None:
    north.set_trees(5)
    assert north.set_setting(Setting.TRUNK_GIRTH_MM, 126) == "Saved."
    message = north.set_setting(Setting.TRUNK_GIRTH_MM, 820, north.get_state().trees[0].label)
    assert "far from the other trees': 82 cm" in message


def test_switching_blocks_starts_a_new_walk(north: WalkSetup) -> None:
    north.create_block("South")
    north.choose_block("North")
    north.open_visit(FIRST_DAY)

    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        await choose(driven, Subject.BLOCK)
        await driven.press("home", "down", "enter", "escape")
        assert isinstance(driven.app.screen, WalkScreen)
        assert (driven.started, driven.walk.asked) == (2, [ask("close")])

    drive(SMALL, script, setup=north)


def test_operator_name_is_requested_once_and_is_optional(setup: WalkSetup, store: Store) -> None:
    setup.create_block("North")
    setup.open_visit(FIRST_DAY)

    async def script(driven: AppDriver) -> None:
        assert "Who is the operator?" in driven.text
        await driven.press("escape", "space")
        assert driven.walk.asked == [SHOOT]

    drive(SMALL, script, setup=setup)
    assert not store.operator


@pytest.mark.parametrize(
    ("keys", "day"),
    [
        (("y",), date(2026, 5, 14)),
        (("n", "2026-05-24"), date(2026, 5, 24)),
        (("n", "escape"), date(2026, 5, 14)),
    ],
)
def test_clock_set_back_needs_confirmation(
    north: WalkSetup, store: Store, clock: Clock, keys: tuple[str, ...], day: date
) -> None:
    clock.day = date(2026, 5, 14)
    setup = WalkSetup(store, clock)
    setup.resume()

    async def script(driven: AppDriver) -> None:
        assert (
            "The computer's date is 14 May 2026, but the last visit was on 21 May 2026."
            in driven.read(".box")
        )
        for key in keys:
            await (driven.type(key) if "-" in key else driven.press(key))
        assert isinstance(driven.app.screen, WalkScreen)
        assert ("according to the clock. You can correct" in driven.text) == (keys[-1] == "escape")

    drive(SMALL, script, setup=setup)
    assert list(store.choose_season("North").visits) == sorted([FIRST_DAY, day])


def test_dead_clock_battery_is_caught_on_first_walk(
    setup: WalkSetup, store: Store, clock: Clock
) -> None:
    clock.day = date(2000, 1, 1)
    setup.sign_in("Ana")
    setup.create_block("North")

    async def script(driven: AppDriver) -> None:
        assert "before this version of fieldcam was released" in driven.read(".box")
        await driven.press("enter", "space")
        assert driven.started == 0
        await driven.press("n")
        await driven.type("2026-05-23")
        assert isinstance(driven.app.screen, WalkScreen)

    drive(SMALL, script, setup=setup)
    assert list(store.choose_season("North").visits) == [date(2026, 5, 23)]


def test_date_prompt_does_not_steal_typed_letters(north: WalkSetup, clock: Clock) -> None:
    north.sign_in("Ana")

    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("l")
        clock.day = FIRST_DAY + timedelta(days=4)
        await driven.send(replace(AIM, question=DateChange(FIRST_DAY, clock.day)))
        await driven.press(*"any", "enter")
        assert driven.walk.asked == [do(write_note, "any")]

    drive(SMALL, script, setup=north)


def test_tag_size_can_be_set(north: WalkSetup) -> None:
    """A walk in progress restarts, because its previews must use the new tag size."""

    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        await choose(driven, Subject.TAGS)
        await driven.type("3")
        assert "The side of a tag's black square must be 5 to 200 mm." in driven.text
        await driven.type("30")
        assert "Tag size, mm 30" in words(driven)
        await driven.press("escape")
        assert isinstance(driven.app.screen, WalkScreen)
        assert (driven.started, driven.walk.asked) == (2, [ask("close")])

    drive(SMALL, script, setup=north)
    assert north.get_state().get_setting(Setting.TAG_SIZE_MM) == 30.0


def test_visit_date_can_be_corrected(north: WalkSetup, store: Store) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        await choose(driven, Subject.VISITS)
        assert "Which visit has the wrong date?" in driven.text
        await driven.press("enter")
        for text in ("2026-05-19", "a flat battery"):
            await driven.type(text)
        assert "Moved the visit from 21 May 2026 to 19 May 2026." in driven.text
        assert "Visit dates 1, last 2026-05-19, 1 corrected" in words(driven)
        await choose(driven, Subject.VISITS)
        assert "2026-05-19 was 2026-05-21 (Ana): a flat" in words(driven)

    north.sign_in("Ana")
    drive(SMALL, script, setup=north)
    assert list(store.choose_season("North").visits) == [date(2026, 5, 19)]


def test_startup_check_findings_are_shown_first(north: WalkSetup) -> None:
    found = [
        "Missing image files: 2 (tag 11 on 21 May 2026).",
        "The disk is nearly full.",
    ]

    async def script(driven: AppDriver) -> None:
        assert all(sentence in driven.text for sentence in found)
        await driven.press("space")
        assert isinstance(driven.app.screen, WalkScreen)

    assert drive(SMALL, script, setup=north, lines=found).walk.asked == []


def test_full_disk_is_reported(north: WalkSetup, monkeypatch: pytest.MonkeyPatch) -> None:
    def full(*_: object, **__: object) -> None:
        raise StorageFullError("No room is left.")

    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        await choose(driven, Subject.TREES)
        with monkeypatch.context() as patch:
            patch.setattr(Store, "append", full)
            await driven.type("3")
        assert "Not saved: No room is left." in driven.text

    drive(SMALL, script, setup=north)


def test_small_window_shows_a_message(north: WalkSetup) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        assert "fieldcam needs a window of 80x24" in driven.read("#small")

    drive((40, 10), script, setup=north)


def test_a_long_text_stays_visible_in_its_field(north: WalkSetup) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.press("e")
        await choose(driven, Subject.TARGET)
        driven.app.screen.query_one(Input).insert_text_at_cursor("x" * 80)
        await driven.settle()
        assert "xxx" in driven.read("Input")

    drive(SMALL, script, setup=north)
