"""A question about the date waits in the top bar, and takes no key that was meant for a screen."""

from collections.abc import Awaitable, Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import date, timedelta
from pathlib import Path

import pytest
from support.factories.clusters import Pose, Sphere, later, made_view, ring
from support.screens import SMALL, AppDriver, drive
from support.viewfinder import wait_until
from support.walks.live import WalkHarness, open_walk_harness
from support.walks.stored import FIRST_DAY
from textual.widgets import Digits

from fieldcam.season.commands.navigation import go_to
from fieldcam.ui.tui.app import FieldcamApp
from fieldcam.ui.tui.dialogs.basic import FormDialog
from fieldcam.ui.tui.dialogs.questions import FilingQuestion
from fieldcam.ui.tui.dialogs.walk import WalkQuestion
from fieldcam.ui.tui.screens.caliper_screen import CaliperScreen
from fieldcam.ui.tui.screens.walk_screen import WalkScreen
from fieldcam.ui.views.band import Tune
from fieldcam.ui.web.presenter import PagePresenter
from fieldcam.ui.web.protocol import Tap
from fieldcam.workflows.walk.live_walk import LiveWalk
from fieldcam.workflows.walk.messages import Listener
from fieldcam.workflows.walk.setup import WalkSetup

pytestmark = pytest.mark.integration
LATER = FIRST_DAY + timedelta(days=4)


@dataclass
class Laptop:
    """The real app and walk, with a clock whose date can be set."""

    harness: WalkHarness
    today: date = FIRST_DAY

    def run(self, script: Callable[[AppDriver], Awaitable[None]]) -> None:
        harness = self.harness
        setup = WalkSetup(harness.store, lambda: self.today)
        setup.sign_in("Ana")
        setup.choose_block("North")
        setup.open_visit(self.today)

        def start_walk(listener: Listener) -> LiveWalk:
            assert setup.visit is not None
            return LiveWalk(
                harness.store,
                setup.visit,
                harness.camera.open,
                lambda _: harness.analysis,
                listener,
                another_day=setup.check_date,
                previews=harness.previews,
            )

        async def run_and_close(driven: AppDriver) -> None:
            try:
                await wait_until(lambda: driven.app.state and harness.camera.preview_count)
                await script(driven)
            finally:
                assert driven.app.walk is not None
                driven.app.walk.close()

        def create(_: object, *args: object, **options: object) -> FieldcamApp:
            return FieldcamApp(start_walk, *args, **options)

        drive(SMALL, run_and_close, setup=setup, create=create)

    async def shoot(self, driven: AppDriver, tag_id: int, spheres: Sequence[Sphere]) -> None:
        """Take one photo, even of a cluster that is done, and wait for its result."""
        app = driven.app
        known = len(self.harness.made.season.captures)
        result = made_view("", spheres, Pose(orbit_deg=10 * known)).result
        assert app.walk is not None and result.tag is not None
        self.harness.analysis.outcomes.append(replace(result, tag=replace(result.tag, id=tag_id)))
        app.walk.do(go_to, tag_id)
        await driven.press("space")

        def is_analyzed() -> bool:
            captures = app.state.season.captures.values() if app.state else ()
            return sum(photo.result is not None for photo in captures) > known

        await wait_until(lambda: is_analyzed() or isinstance(app.screen, WalkQuestion))
        if isinstance(app.screen, WalkQuestion):
            await driven.press("y")
        await wait_until(is_analyzed)

    def list_photos(self) -> dict[date, list[int | None]]:
        visits = self.harness.made.season.visits.items()
        return {day: [photo.tag_id for photo in visit.captures] for day, visit in visits}


@pytest.fixture
def laptop(tmp_path: Path) -> Iterator[Laptop]:
    with open_walk_harness(tmp_path) as harness:
        yield Laptop(harness)


async def wait_for_question(driven: AppDriver) -> None:
    await wait_until(lambda: driven.app.question_label)
    await driven.settle()
    assert "Date? Press A" in driven.read("TopBar")
    assert Tune.QUESTION in driven.sound.played


async def wait_for_day(driven: AppDriver, day: date) -> None:
    await wait_until(lambda: driven.app.state and driven.app.state.day == day)
    await driven.settle()


def test_new_date_takes_neither_a_y_nor_half_a_size(laptop: Laptop) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.press("m", "1")
        laptop.today = LATER
        driven.app.check_calendar()
        await wait_for_question(driven)
        await driven.press("y", "3", "full_stop", "7")
        assert isinstance(driven.app.screen, CaliperScreen)
        assert driven.app.screen.query_one(Digits).value == "13.7"
        await driven.press("enter")
        await wait_until(lambda: isinstance(driven.app.screen, FilingQuestion))
        await driven.press("n")
        await wait_until(lambda: not driven.app.question_label)

    laptop.run(script)
    season = laptop.harness.made.season
    assert (list(season.visits), season.clusters) == ([FIRST_DAY], {})


def test_walk_past_its_date_needs_an_answer(laptop: Laptop) -> None:
    async def script(driven: AppDriver) -> None:
        await laptop.shoot(driven, 11, ring())
        laptop.today = LATER
        await driven.press("space")
        await wait_until(lambda: isinstance(driven.app.screen, FilingQuestion))
        await driven.press("enter", "space", "escape")
        await wait_for_question(driven)
        await driven.press("a")
        question = (
            "This walk is dated 21 May 2026, but today is 25 May 2026. Start a new visit"
            " for 25 May 2026? Press N to continue the visit of 21 May 2026."
        )
        assert question in driven.read(".box")
        await driven.press("y")
        await wait_for_day(driven, LATER)

    laptop.run(script)
    assert laptop.list_photos() == {FIRST_DAY: [11], LATER: []}


def test_corrected_clock_takes_the_grown_photos_along(laptop: Laptop) -> None:
    async def script(driven: AppDriver) -> None:
        await laptop.shoot(driven, 11, ring())
        await laptop.shoot(driven, 12, ring())
        await laptop.shoot(driven, 11, later(ring()))
        await wait_for_question(driven)
        laptop.today = LATER
        driven.app.check_calendar()
        await wait_until(lambda: "has changed" in driven.read("BandPanel"))
        await driven.press("a")
        assert "with today's 1 photo of tag 11?" in driven.read(".box")
        await driven.press("y")
        await wait_for_day(driven, LATER)
        assert laptop.list_photos() == {FIRST_DAY: [11, 12], LATER: [11]}
        await driven.press("u")
        await wait_until(lambda: not laptop.list_photos()[LATER])

    laptop.run(script)


@pytest.mark.parametrize(("answer", "moved"), [("y", [12, 11]), ("n", [11])])
def test_typed_date_takes_the_photos_along(laptop: Laptop, answer: str, moved: list[int]) -> None:
    async def script(driven: AppDriver) -> None:
        await laptop.shoot(driven, 12, ring())
        await laptop.shoot(driven, 11, later(ring()))
        await wait_for_question(driven)
        await driven.press("y", "a", "y")
        for impossible in "2026-05-12", "2062-05-27":
            await driven.type(impossible)
            assert isinstance(driven.app.screen, FormDialog)
        await driven.type(str(LATER))
        assert "Move the preceding 1 photo of tag 12" in driven.read(".box")
        await driven.press(answer)
        await wait_for_day(driven, LATER)
        assert not driven.app.question_label

    laptop.run(lambda driven: laptop.shoot(driven, 11, ring()))
    laptop.run(script)
    assert laptop.list_photos()[LATER] == moved


def test_phone_shows_and_answers_the_question(laptop: Laptop) -> None:
    async def script(driven: AppDriver) -> None:
        await laptop.shoot(driven, 11, ring())
        await laptop.shoot(driven, 11, later(ring()))
        await wait_for_question(driven)
        page = driven.app.screen
        assert isinstance(page, WalkScreen)
        presenter = PagePresenter(page)
        assert presenter.build_update().content.headline == "? DATE"
        for label in "Answer", "No":
            buttons = presenter.build_update().content.main_buttons
            (token,) = (button.token for button in buttons if button.label == label)
            driven.app.call_later(presenter.handle_tap, Tap(token))
            await driven.settle()
        await wait_until(lambda: not driven.app.question_label)

    laptop.run(script)
    assert laptop.list_photos() == {FIRST_DAY: [11, 11]}
