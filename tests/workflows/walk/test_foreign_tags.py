"""A walk files nothing under its block while the operator is at another block's tag."""

from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path

import pytest
from support.factories.cues import tag
from support.requests import SHOOT, SKIP, START_PREVIEW, Request, ask, do
from support.screens import SMALL, AppDriver, drive
from support.viewfinder import wait_until
from support.walks.live import WalkHarness, make_walk_result, open_walk_harness
from support.walks.stepped import SteppedWalk
from support.walks.stored import FIRST_DAY

from fieldcam.season.commands.calipers import enter_caliper, open_cluster
from fieldcam.season.commands.captures import correct_tag
from fieldcam.season.commands.foreign_tags import ForeignTag
from fieldcam.season.commands.navigation import claim_tag, go_to
from fieldcam.season.commands.undo import undo_last
from fieldcam.storage.journal.events import BlockCreated, RoutePlanned, TagAssigned
from fieldcam.ui.tui.app import FieldcamApp
from fieldcam.ui.tui.dialogs.questions import FilingQuestion
from fieldcam.ui.tui.screens.walk_screen import WalkScreen
from fieldcam.ui.views.band import Tune
from fieldcam.ui.web.presenter import PagePresenter
from fieldcam.ui.web.protocol import Tap
from fieldcam.workflows.walk.live_walk import LiveWalk
from fieldcam.workflows.walk.messages import Listener
from fieldcam.workflows.walk.setup import WalkSetup


@pytest.fixture
def harness(tmp_path: Path) -> Iterator[WalkHarness]:
    """A walk of the new block Fuji, beside North with its tags 11, 12, 21 and 22."""
    with open_walk_harness(tmp_path) as harness:
        fuji = harness.store.ensure_block(BlockCreated("Fuji"))
        harness.visit = harness.store.ensure_visit(fuji, FIRST_DAY)
        yield harness


def start(harness: WalkHarness) -> SteppedWalk:
    walk = SteppedWalk(harness)
    walk.plug(True)
    return walk


def get_question(walk: SteppedWalk) -> tuple[int, str] | None:
    foreign = walk.state.question
    assert isinstance(foreign, ForeignTag | None)
    return None if foreign is None else (foreign.tag_id, foreign.blocks[0].name)


def plan_route(harness: WalkHarness, *tags: int) -> None:
    block = harness.now.season.block.id
    harness.store.append(RoutePlanned(block, tags), *(TagAssigned(block, key) for key in tags))


@pytest.mark.parametrize("is_planned", [False, True])
@pytest.mark.parametrize("is_automatic", [False, True])
def test_aim_at_a_foreign_tag_takes_no_photo(
    harness: WalkHarness, is_planned: bool, is_automatic: bool
) -> None:
    if is_planned:
        plan_route(harness, 70, 71)
    walk = start(harness)
    walk.send(ask("set_preview", True, is_automatic))
    walk.scan(11)
    assert get_question(walk) == (11, "North")
    walk.send(SHOOT)
    walk.expose()
    assert get_question(walk) == (11, "North")
    assert not harness.captures and walk.state.tag_id != 11
    walk.play(walk.hand.walk_to(71), walk.hand.hold(0.5))
    assert (get_question(walk), walk.state.tag_id) == (None, 71)


@pytest.mark.parametrize("route", [(), (70, 71)])
def test_single_photo_of_a_foreign_tag_is_discarded(
    harness: WalkHarness, route: tuple[int, ...]
) -> None:
    if route:
        plan_route(harness, *route)
    walk = start(harness)
    before = walk.state
    harness.analysis.outcomes.append(make_walk_result(11))
    walk.send(SHOOT)
    walk.expose()
    assert get_question(walk) == (11, "North")
    assert [capture.is_discarded for capture in harness.captures] == [True]
    assert (walk.state.season.route, walk.state.tag_id) == (route, before.tag_id)


def test_typed_foreign_tag_is_not_added(harness: WalkHarness) -> None:
    walk = start(harness)
    walk.send(do(enter_caliper, 11.0, None, True))
    assert get_question(walk) == (11, "North")
    walk.send(do(open_cluster, 12))
    assert get_question(walk) == (12, "North")
    walk.send(SHOOT)
    walk.expose()
    walk.send(do(correct_tag, 21))
    assert get_question(walk) == (21, "North")
    assert not walk.state.season.route


def test_calipers_measure_a_claimed_tag(harness: WalkHarness) -> None:
    walk = start(harness)
    walk.send(do(open_cluster, 12))
    walk.send(do(claim_tag, 12))
    walk.send(do(enter_caliper, 9.0))
    assert walk.state.season.route == (12,)
    assert walk.state.season.get_scan(12, FIRST_DAY).caliper_sheet


def test_one_answer_covers_all_blocks_with_that_tag(harness: WalkHarness) -> None:
    south = harness.store.ensure_block(BlockCreated("South"))
    east = harness.store.ensure_block(BlockCreated("East"))
    harness.store.append(TagAssigned(south, 11), TagAssigned(south, 12))
    harness.store.append(TagAssigned(east, 50))
    walk = start(harness)
    walk.send(START_PREVIEW)
    walk.play(walk.hand.walk_to(11), walk.hand.hold(1))
    walk.send(do(claim_tag, 11))
    for tag_id in 11, 12, 50:
        walk.scan(tag_id)
        walk.analyze_all()
    assert (walk.state.season.route, get_question(walk)) == ((11, 12), (50, "East"))


@pytest.mark.parametrize("tag_id", [11, 12])
def test_first_shared_tag_asks_once_in_a_visit(harness: WalkHarness, tag_id: int) -> None:
    plan_route(harness, 11, 12, 21)
    walk = start(harness)
    walk.send(START_PREVIEW)
    walk.scan(tag_id)
    walk.send(do(go_to, 21))
    assert get_question(walk) == (tag_id, "North") and not harness.captures
    walk.send(do(claim_tag, tag_id))
    walk.restart()
    walk.send(START_PREVIEW)
    walk.scan(21)
    assert get_question(walk) is None and harness.captures
    harness.visit = harness.store.ensure_visit(walk.state.season.block.id, FIRST_DAY + timedelta(4))
    walk.restart()
    walk.send(START_PREVIEW)
    walk.scan(11)
    assert get_question(walk) == (11, "North")


@pytest.mark.parametrize("request_", [SHOOT, SKIP, do(enter_caliper, 9.0), do(open_cluster, 11)])
def test_no_key_files_anything_under_a_shared_tag(harness: WalkHarness, request_: Request) -> None:
    plan_route(harness, 11)
    walk = start(harness)
    walk.send(request_)
    walk.expose()
    assert get_question(walk) == (11, "North") and not walk.state.season.clusters


def test_pending_photo_of_a_shared_tag_is_kept(harness: WalkHarness) -> None:
    plan_route(harness, 11)
    harness.made.take(harness.visit, 11)
    harness.analysis.outcomes.append(make_walk_result(11))
    walk = start(harness)
    (photo,) = harness.captures
    assert photo.result and not photo.is_discarded and get_question(walk) is None


def test_answer_about_the_block_can_be_undone(harness: WalkHarness) -> None:
    plan_route(harness, 11)
    walk = start(harness)
    for request in do(claim_tag, 11), do(undo_last), SHOOT:
        walk.send(request)
    assert get_question(walk) == (11, "North")


def test_tag_of_last_season_needs_no_answer(harness: WalkHarness) -> None:
    next_year = FIRST_DAY + timedelta(days=365)
    harness.visit = harness.store.ensure_visit(harness.now.season.block.id, next_year)
    walk = start(harness)
    walk.send(do(open_cluster, 11))
    assert (get_question(walk), walk.state.season.route) == (None, (11,))


@pytest.mark.integration
@pytest.mark.parametrize(
    ("answer", "block", "is_shared"),
    [("y", "North", False), ("Yes", "North", False), ("n", "Fuji", False), ("y", "North", True)],
)
def test_one_key_or_tap_chooses_the_block(
    harness: WalkHarness, answer: str, block: str, is_shared: bool
) -> None:
    if is_shared:
        plan_route(harness, 12)
    setup = WalkSetup(harness.store, lambda: FIRST_DAY)
    setup.sign_in("Ana")
    setup.choose_block("Fuji")
    setup.open_visit(FIRST_DAY)
    harness.previews.tags = (tag(12),)

    def start_walk(listener: Listener) -> LiveWalk:
        assert setup.visit is not None
        return LiveWalk(
            harness.store,
            setup.visit,
            harness.camera.open,
            lambda _: harness.analysis,
            listener,
            previews=harness.previews,
        )

    async def script(driven: AppDriver) -> None:
        app = driven.app
        await wait_until(lambda: app.question_label)
        await driven.press("y")
        assert isinstance(app.screen, WalkScreen) and "Block? Press A" in driven.read("TopBar")
        await driven.press("a", "escape")
        await wait_until(lambda: bool(app.question_label) == is_shared)
        await driven.press("space")
        await wait_until(lambda: isinstance(app.screen, FilingQuestion))
        await driven.press("enter", "space")
        page = app.base_page
        assert isinstance(page, WalkScreen) and isinstance(app.screen, FilingQuestion)
        assert page.view is not None and "North" in page.view.band.sentence
        assert driven.sound.played == [Tune.QUESTION] * 2 and not harness.captures
        if answer == "Yes":
            presenter = PagePresenter(page)
            yes, _ = presenter.build_update().content.main_buttons
            app.call_later(presenter.handle_tap, Tap(yes.token))
        else:
            await driven.pilot.press(answer)
        await wait_until(lambda: app.state and app.state.shown)
        assert app.walk is not None and app.state is not None
        app.walk.close()
        assert (app.state.block, app.state.tag_id) == (block, 12)

    drive(
        SMALL,
        script,
        setup=setup,
        create=lambda _, *args, **options: FieldcamApp(start_walk, *args, **options),
    )
