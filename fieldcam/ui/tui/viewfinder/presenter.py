"""The view models of a walk and a check as the content of a page, and taps as their commands.

Each control gets a token for its meaning, which is its label and whatever it is about. The token
lapses when it is used or no longer offered, so neither a late nor a repeated tap has any effect.
"""

import re
import secrets
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Generic, TypeVar

from textual.screen import Screen

from fieldcam.report.canvas import Point
from fieldcam.report.growth_warnings import format_day
from fieldcam.report.photos import Crop, Placed, find_placed
from fieldcam.season.commands import counts
from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.subject import TOO_LATE, CommandSubject
from fieldcam.season.commands.undo import redo, undo_in_cluster, undo_skip_or_edit
from fieldcam.season.queries.best_views import VisitComparison
from fieldcam.season.queries.strips import draw_close_up, format_remark
from fieldcam.types import ImageU8
from fieldcam.types.fruitlet_lists import FruitletList, ListedFruitlet
from fieldcam.ui.tui.dialogs.basic import YesNoDialog
from fieldcam.ui.tui.dialogs.walk import WalkQuestion, format_count_question
from fieldcam.ui.tui.screens.base import FullScreen, format_place
from fieldcam.ui.tui.screens.check_screen import CheckingPage, CheckScreen
from fieldcam.ui.tui.screens.walk_screen import WalkScreen
from fieldcam.ui.views import walk_text as text
from fieldcam.ui.views.band import FILLS, Band, Tone
from fieldcam.ui.views.check.view import Action, CheckView
from fieldcam.ui.views.check_text import classify_rate, format_size_before
from fieldcam.ui.views.notices import Notice
from fieldcam.ui.views.presets import SKIP_REASONS
from fieldcam.ui.views.sketch import LiveSketch, PhotoSketch, draw_sketch
from fieldcam.ui.views.walk import WalkView
from fieldcam.ui.web.protocol import (
    PageButton,
    PageCircle,
    PageContent,
    PagePicture,
    PageRow,
    PageSteps,
    PageUpdate,
    Renderer,
    Tap,
)

FRAME_PX, PHOTO_PX, CLOSE_UP_PX = 400, 720, 224
LINES_PER_PICTURE = 22
"""The height of a picture in lines of text, which sets the size of its rings and labels."""
TAP_SLACK_PX = 6.0
"""A tap this near a ring or its label means the ring, in the pixels of the picture."""
MIN_COUNT_BUTTONS = 12
ANSWER_ACTION = "app.answer_question"
BUTTONS_BY_KEY = {
    "A": "Answer",
    "Space": "Photo",
    "R": "Retake",
    "#": "Count",
    "P": "Resume",
    "Tab": "Next list",
}
_KEY_HINT = re.compile(r"(?<=[Pp]ress )([A-Z][\w+]*|[#+/])")
MORE_BAND = Band(Tone.PLAIN, "○ MORE", "")
_Value = TypeVar("_Value")
_Action = Callable[[], object]


class _Registry(Generic[_Value]):
    """Values under random names, each of which lasts while every update adds its key again."""

    def __init__(self) -> None:
        self.values: dict[str, _Value] = {}
        self._names: dict[Hashable, str] = {}
        self._previous: dict[Hashable, tuple[str, _Value]] = {}

    def begin_update(self) -> None:
        self._previous = {
            key: (name, self.values[name])
            for key, name in self._names.items()
            if name in self.values
        }
        self._names = {}
        self.values = {}

    def add(self, key: Hashable, value: _Value) -> str:
        """Return the name for a key. A key of the previous update keeps its name and its value."""
        name, value = self._previous.get(key) or (secrets.token_hex(6), value)
        self._names[key] = name
        self.values[name] = value
        return name


@dataclass(slots=True, eq=False)
class _SketchRenderer:
    """A renderer of a square picture, which remembers the crop for locating taps."""

    sketch: PhotoSketch | LiveSketch
    side_px: int
    crop: Crop | None = None
    placed: Sequence[Placed] = ()

    def __call__(self) -> ImageU8:
        size = self.side_px, self.side_px
        line_px = self.side_px / LINES_PER_PICTURE
        image, self.crop, self.placed = draw_sketch(self.sketch, size, line_px)
        return image

    def locate(self, at: Point) -> Point | None:
        """Return the image pixel that a tap means, or None if the picture was never drawn."""
        if self.crop is None:
            return None
        point = at[0] * self.side_px, at[1] * self.side_px
        ring = find_placed(self.placed, point, TAP_SLACK_PX)
        if ring is not None and ring.is_clickable:
            return ring.outline.center_px
        return self.crop.to_image(*point)


@dataclass(frozen=True, slots=True)
class _Command:
    """What a token stands for."""

    run: Callable[[Tap], object]
    is_repeatable: bool = False


@dataclass(frozen=True, slots=True, eq=False)
class _Prompt:
    """A question that a tap opened. Unlike a dialog on the laptop, it does not stop the walk."""

    subject: Hashable
    band: Band
    main: Mapping[str, _Action] = field(default_factory=dict)
    choices: Mapping[str, _Action] = field(default_factory=dict)


class PagePresenter:
    """The page of one screen that can show a check. Only the UI thread may use it."""

    def __init__(self, screen: CheckingPage) -> None:
        self.screen = screen
        self._commands = _Registry[_Command]()
        self._pictures = _Registry[Renderer]()
        self._prompt: _Prompt | None = None

    @property
    def is_prompting(self) -> bool:
        """Whether the page waits for the answer to a prompt or a question."""
        return self._prompt is not None or isinstance(self.screen.app.screen, WalkQuestion)

    def handle_tap(self, tap: Tap) -> None:
        """Run the command that a token stands for, or say that it came too late."""
        self.build_update()  # The walk may have changed since the last update.
        command = self._commands.values.get(tap.token)
        if command is None:
            self.screen.show_notice(Notice(TOO_LATE, bad=True))
            return
        if not command.is_repeatable:
            del self._commands.values[tap.token]
        self._prompt = None
        self.screen.show_notice(Notice(""))
        command.run(tap)

    def build_update(self) -> PageUpdate:
        """Return what the page should show now, and withdraw all tokens that it lacks."""
        self._commands.begin_update()
        self._pictures.begin_update()
        state = self.screen.state
        if state is None:
            return build_idle_update()
        top = self.screen.app.screen
        if self._prompt is not None and self._prompt.subject != self._get_subject():
            self._prompt = None
        notice = self.screen.notice
        if top is self.screen and self._prompt is None:
            content = self._show_screen()
            content = replace(content, message=name_buttons(notice.text), is_error=notice.bad)
        else:
            content = self._show_cover(top, state)
        place = " · ".join(filter(None, ["DEMO" * state.simulated, *self._name_place(state)]))
        content = replace(content, place=place, progress=self._format_progress(state))
        return PageUpdate(content, self._pictures.values, self._offer_frame(content))

    def _show_screen(self) -> PageContent:
        raise NotImplementedError

    def _get_subject(self) -> Hashable:
        """Return a value that changes when the screen goes on to another scan."""
        raise NotImplementedError

    def _name_place(self, state: WalkState) -> Sequence[str]:
        """Return the parts of the page's title, the most specific one first."""
        raise NotImplementedError

    def _format_progress(self, state: WalkState) -> str:
        """Say how much of the screen's work is done or left."""
        raise NotImplementedError

    def _find_error(self) -> str:
        """Return a problem that must be shown over a question, or an empty string."""
        return self.screen.notice.text if self.screen.notice.bad else ""

    def _offer_frame(self, content: PageContent) -> Renderer | None:
        """Return the live picture, if the content has one."""
        return None

    def _show_cover(self, top: Screen[object], state: WalkState) -> PageContent:
        """Return the question or the other screen that is in front of the screen."""
        prompt = self._prompt
        if isinstance(top, WalkQuestion):
            answers = {"Yes": partial(top.dismiss, True), "No": partial(top.dismiss, False)}
            content = _show_band(text.build_question_band(top.question))
            content = replace(content, main_buttons=self._offer_all(answers, top))
        elif top is self.screen and prompt is not None:
            content = replace(
                _show_band(prompt.band),
                choices=self._offer_all(prompt.choices, prompt),
                main_buttons=self._offer_all({**prompt.main, "Back": lambda: None}, prompt),
            )
        else:
            content = _show_band(_describe_other_screen(top, state))
        error = self._find_error()
        return replace(content, message=name_buttons(error), is_error=bool(error))

    def _show_check(
        self,
        view: CheckView,
        band: Band,
        buttons: Sequence[PageButton],
        rare: Mapping[str, _Action],
    ) -> PageContent:
        """Return a check.

        Args:
            view: The check.
            band: The band to show.
            buttons: The screen's own buttons, which are shown while no step is open.
            rare: Its other commands by label, which are behind the More button.
        """
        others = self._offer_actions(view.others, view)
        if view.band is None:
            menu = {
                action.label: partial(self.screen.run_in_check, action.run) for action in view.rare
            }
            more = partial(self._ask, MORE_BAND, {}, menu | dict(rare))
            others += (*buttons, self._offer("More", more, view.subject))
        content = replace(
            _show_band(band),
            tally=view.tally,
            rows=self._show_rows(view),
            main_buttons=self._offer_actions(view.main, view),
            other_buttons=others,
        )
        if view.close_ups is not None:
            return content
        check = self.screen.check
        photos = [self._offer_photo(view.sketch, check.tap if view.circle is None else None)]
        if view.earlier is not None:
            on_tap = None if view.candidates is None else check.tap_earlier
            photos.insert(0, self._offer_photo(view.earlier, on_tap))
        steps = PageSteps(self._offer_actions(view.steps, view), view.caption)
        return replace(content, photos=tuple(photos), circle=self._offer_circle(view), steps=steps)

    def _ask(self, band: Band, main: Mapping[str, _Action], choices: Mapping[str, _Action]) -> None:
        self._prompt = _Prompt(self._get_subject(), band, main, choices)

    def _offer(self, label: str, action: _Action | None, about: Hashable) -> PageButton:
        """Return a button whose token lapses when `about` changes. Without an action, it is off."""
        if action is None:
            return PageButton(label, "")
        return PageButton(
            label, self._commands.add((label, about), _Command(partial(_ignore_tap, action)))
        )

    def _offer_all(self, actions: Mapping[str, _Action], about: Hashable) -> tuple[PageButton, ...]:
        return tuple(self._offer(label, action, about) for label, action in actions.items())

    def _offer_actions(self, actions: Iterable[Action], view: CheckView) -> tuple[PageButton, ...]:
        buttons = []
        for action in actions:
            run = partial(self.screen.run_in_check, action.run)
            if action in view.steps:
                command = _Command(partial(_ignore_tap, run), is_repeatable=True)
                buttons.append(PageButton(action.label, self._commands.add(action.label, command)))
            else:
                buttons.append(self._offer(action.label, run, view.subject))
        return tuple(buttons)

    def _offer_photo(
        self, sketch: PhotoSketch, on_tap: Callable[[Point], None] | None = None
    ) -> PagePicture:
        """Return a photo, whose tapped pixel goes to `on_tap`."""
        name = self._pictures.add(sketch.key, _SketchRenderer(sketch, PHOTO_PX))
        renderer = self._pictures.values[name]
        assert isinstance(renderer, _SketchRenderer)

        def tap_photo(tap: Tap) -> None:
            if on_tap and tap.at is not None and (point_px := renderer.locate(tap.at)) is not None:
                self.screen.run_in_check(partial(on_tap, point_px))

        token = self._commands.add(name, _Command(tap_photo)) if on_tap else ""
        return PagePicture(name, format_day(sketch.shown.capture.day), token)

    def _offer_circle(self, view: CheckView) -> PageCircle | None:
        if view.circle is None or view.sketch.window is None:
            return None
        crop = Crop.centered(view.sketch.window, (PHOTO_PX, PHOTO_PX))

        def place(tap: Tap) -> None:
            if tap.at is not None and tap.radius is not None:
                center_px = crop.to_image(tap.at[0] * PHOTO_PX, tap.at[1] * PHOTO_PX)
                width_px = 2 * tap.radius * PHOTO_PX * crop.scale
                self.screen.run_in_check(
                    partial(self.screen.check.place_circle, center_px, width_px)
                )

        token = self._commands.add(crop, _Command(place, is_repeatable=True))
        x, y = crop.to_picture(view.circle.center_px)
        radius = view.circle.major_px / 2 / crop.scale
        return PageCircle(x / PHOTO_PX, y / PHOTO_PX, radius / PHOTO_PX, token)

    def _show_rows(self, view: CheckView) -> tuple[PageRow, ...]:
        """Return a check's rows: all sizes, or the close-ups of all or of the selected fruitlet."""
        if view.candidates is not None:
            return tuple(self._show_candidate(view, row) for row in view.candidates.rows)
        photos = self.screen.check.photos
        if photos is None or view.circle is not None or view.earlier is not None:
            return ()
        rows = []
        for row in view.listed.fruitlets:
            if not row.is_listed or view.chosen not in (None, row.number):
                continue
            speed = classify_rate(row, self.screen.cutoff_mm_per_day) or ""
            shown = replace(
                _format_row(row, view.listed), token=self._offer_row(view, row), speed=speed
            )
            if view.close_ups is not None or view.chosen is not None:
                shown = replace(shown, pictures=self._list_close_ups(photos.comparison, row.number))
            rows.append(shown)
        return tuple(rows)

    def _show_candidate(self, view: CheckView, row: ListedFruitlet) -> PageRow:
        assert view.candidates is not None
        detail = "selected" if row.number == view.candidates.chosen else view.candidates.title
        return PageRow(row.number, format_size_before(row), detail, self._offer_row(view, row))

    def _offer_row(self, view: CheckView, row: ListedFruitlet) -> str:
        """Return the token that selects a row."""
        select = partial(self.screen.run_in_check, partial(self.screen.check.select, row.number))
        return self._offer("Select", select, (view.subject, row.number)).token

    def _list_close_ups(self, strip: VisitComparison, number: int) -> tuple[PagePicture, ...]:
        """Return a fruitlet on the last visit and today, or nothing if the strip lacks it."""
        pair = next((pair for pair in strip.pairs if pair.now.row.number == number), None)
        if pair is None:
            return ()
        pictures = []
        for day, visit in (strip.day_before, pair.before), (strip.day, pair.now):
            if day is not None:
                render = partial(draw_close_up, strip, visit, CLOSE_UP_PX)
                # The renderer keeps the strip alive, so no other strip can get its ID.
                name = self._pictures.add((id(strip), number, day), render)
                pictures.append(PagePicture(name, format_day(day)))
        return tuple(pictures)


class CheckPresenter(PagePresenter):
    """The page of the Check screen."""

    screen: CheckScreen

    def _get_subject(self) -> Hashable:
        return self.screen.scan

    def _name_place(self, state: WalkState) -> Sequence[str]:
        place = format_place(state.route, self.screen.tag_id)
        return *reversed(place.split("  ")), format_day(self.screen.day or state.day)

    def _format_progress(self, state: WalkState) -> str:
        return f"{len(self.screen.opened.unchecked)} to check"

    def _show_screen(self) -> PageContent:
        screen = self.screen
        view = screen.check_view
        go_on = screen.action_next_list if screen.remaining else None
        next_list = self._offer("Next list", go_on, screen.scan)
        if view is None or screen.tag_id is None or screen.state is None:
            return replace(_show_band(screen.band), main_buttons=(next_list,))
        if view.listed.is_confirmed:
            content = self._show_check(view, screen.band, (), {})
            return replace(content, main_buttons=content.main_buttons or (next_list,))
        run_undo = partial(screen.walk.do, undo_in_cluster, screen.tag_id)
        undo = self._offer("Undo", run_undo, screen.state.season)
        rare = {"Redo": partial(screen.walk.do, redo, screen.tag_id)}
        return self._show_check(view, screen.band, (next_list, undo), rare)


class WalkPresenter(PagePresenter):
    """The page of the Walk screen."""

    screen: WalkScreen

    def __init__(self, screen: WalkScreen, toggle_pause: _Action) -> None:
        super().__init__(screen)
        self._toggle_pause = toggle_pause

    def _get_subject(self) -> Hashable:
        return self.screen.state and CommandSubject.from_state(self.screen.state)

    def _name_place(self, state: WalkState) -> Sequence[str]:
        return *reversed(format_place(state.route, state.tag_id).split("  ")), state.block

    def _format_progress(self, state: WalkState) -> str:
        return text.format_progress(state)

    def _find_error(self) -> str:
        view = self.screen.view
        if view is not None and view.band.tone is Tone.BAD:
            return view.band.sentence
        return super()._find_error()

    def _offer_frame(self, content: PageContent) -> Renderer | None:
        live = self.screen.view and self.screen.view.live
        if not content.is_live or not live:
            return None
        return self._pictures.values[self._pictures.add(live.key, _SketchRenderer(live, FRAME_PX))]

    def _show_screen(self) -> PageContent:
        if (view := self.screen.view) is None:
            return _show_band(text.NO_WALK)
        actions = self._list_actions(view)
        # Any new entry may change what Undo means.
        about = {"Photo": view.state.tag_id, "Undo": (self._get_subject(), view.state.season)}

        def offer(*labels: str) -> tuple[PageButton, ...]:
            return tuple(
                self._offer(label, actions.pop(label, None), about.get(label, self._get_subject()))
                for label in labels
            )

        check = self.screen.check_view
        if check is not None:
            del actions["Check"]
            labels = ["Retake", "Undo", "Resume"]
            if text.is_count_due(view.state):
                labels.append("Count")
            buttons = offer(*(label for label in labels if label in actions))
            band = view.band if view.band.tone is Tone.BAD else check.band or view.band
            return self._show_check(check, band, buttons, actions)

        main = offer(
            "Check" if view.can_check else "Photo", "Resume" if view.is_paused else "Pause"
        )
        if view.state.question is not None:
            answer = partial(self.screen.app.call_later, self.screen.run_action, ANSWER_ACTION)
            main = (self._offer("Answer", answer, view.state.question),)
        others = offer("Retake", "Undo")
        more = partial(self._ask, MORE_BAND, {}, actions)
        photo = view.photo if view.live is None else None
        is_shown = photo is not None and not photo.shown.capture.is_discarded
        listed = view.state.fruitlets
        return replace(
            _show_band(view.band),
            tally=view.format_tally(),
            is_live=view.live is not None,
            gauge=view.gauge,
            directions=view.directions,
            photos=(self._offer_photo(photo),) if photo and is_shown else (),
            rows=tuple(_format_row(row, None) for row in listed.fruitlets if row.is_listed),
            main_buttons=main,
            other_buttons=(*others, self._offer("More", more, (self._get_subject(), *actions))),
        )

    def _list_actions(self, view: WalkView) -> dict[str, _Action]:
        """Return the walk's commands that are possible now, by label."""
        screen = self.screen
        state = view.state
        actions: dict[str, _Action] = {"Photo": screen.action_shoot}
        actions["Resume" if view.is_paused else "Pause"] = self._toggle_pause
        if view.can_check:
            actions["Check"] = screen.action_check
        if state.shown is not None and not state.fruitlets.is_confirmed:
            actions["Retake"] = screen.action_retake
            if state.scan_state.is_known:  # A stray touch must not discard a finished scan.
                band = text.build_question_band("Discard this loop, and take it again?")
                actions["Retake"] = partial(self._ask, band, {}, {"Discard": screen.action_retake})
        if state.due_tag is not None:
            actions["Skip"] = partial(self._ask_to_skip, state.due_tag)
        can_undo = state.tag_id is not None or state.route.skipped > 0
        if can_undo and not state.fruitlets.is_confirmed:
            actions["Undo"] = partial(screen.walk.do, undo_skip_or_edit, state.tag_id)
        if state.tag_id is not None:
            actions["Count"] = partial(self._ask_for_count, state, state.tag_id)
            if not state.fruitlets.is_confirmed:
                actions["Redo"] = partial(screen.walk.do, redo, state.tag_id)
        return actions

    def _ask_to_skip(self, tag_id: int) -> None:
        skip = partial(self.screen.skip_with_reason, tag_id)
        reasons = {line: partial(skip, line) for line in SKIP_REASONS}
        band = text.build_question_band(self.screen.format_skip_question(tag_id))
        self._ask(band, {"Skip": partial(skip, "")}, reasons)

    def _ask_for_count(self, state: WalkState, tag_id: int) -> None:
        def enter(count: int) -> None:
            self.screen.send(counts.enter_count, tag_id, state.day, count)

        numbers = range(max(MIN_COUNT_BUTTONS, 2 * state.fruitlets.on_tree))
        choices = {str(number): partial(enter, number) for number in numbers}
        self._ask(text.build_question_band(format_count_question(tag_id, state.day)), {}, choices)


def build_idle_update() -> PageUpdate:
    """Return the page for an app that has no walk with the camera."""
    return PageUpdate(_show_band(text.NO_WALK))


def name_buttons(sentence: str) -> str:
    """Replace the keys in a hint with the page's buttons, or say that they are on the laptop."""
    sentence = sentence.replace(text.format_resume_hint(), "Press P")
    sentence = _KEY_HINT.sub(
        lambda key: BUTTONS_BY_KEY.get(key[0], f"{key[0]} on the laptop"), sentence
    )
    return sentence.replace(". Space ", ". The Photo button ")


def _show_band(band: Band) -> PageContent:
    return PageContent(FILLS[band.tone], band.headline, name_buttons(band.sentence))


def _describe_other_screen(screen: Screen[object], state: WalkState) -> Band:
    if isinstance(screen, YesNoDialog):
        return text.build_question_band(f"Answer on the laptop: {screen.question}")
    name = f"the {screen.TITLE} screen" if isinstance(screen, FullScreen) else "a menu or a dialog"
    return text.build_covered_band(state, name)


def _format_row(row: ListedFruitlet, listed: FruitletList | None) -> PageRow:
    """Return a fruitlet's size and, with its list, its growth or why it has none."""
    size = "\N{EN DASH}" if row.diameter_mm is None else f"{row.diameter_mm:.1f}"
    if listed is None:
        return PageRow(row.number, size, "", "")
    detail = format_remark(row, listed)
    if row.rate_mm_per_day is not None:
        detail = f"{row.rate_mm_per_day:+.2f}"
    elif not row.is_settled and not row.refs and row.last_mm is not None:
        detail = f"was {row.last_mm:.1f}"
    return PageRow(row.number, size, detail, "")


def _ignore_tap(action: _Action, tap: Tap) -> None:
    action()
