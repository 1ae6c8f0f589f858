"""The Walk screen's view model as the content of a page, and taps as that screen's commands.

Each control gets a token for its meaning, which is its label and whatever it is about. The token
lapses when it is used or no longer offered, so neither a late nor a repeated tap has any effect.
"""

import re
import secrets
from collections.abc import Callable, Hashable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Generic, TypeVar

from textual.screen import Screen

from fieldcam.commands import counts, fruitlets
from fieldcam.commands.fruitlets import Pick
from fieldcam.commands.subject import TOO_LATE, CommandSubject
from fieldcam.dataset.best_views import VisitComparison
from fieldcam.dataset.strips import draw_close_up, format_remark
from fieldcam.report.canvas import Point
from fieldcam.report.growth_warnings import format_day
from fieldcam.report.photos import Crop
from fieldcam.tui.appearance import FILLS, Tone
from fieldcam.tui.dialogs.basic import ConfirmDialog
from fieldcam.tui.dialogs.presets import PresetList, load_presets
from fieldcam.tui.dialogs.walk import WalkQuestion, format_count_question
from fieldcam.tui.keys import get_key_label
from fieldcam.tui.screens.base import FullScreen, format_place
from fieldcam.tui.screens.walk_screen import WalkScreen
from fieldcam.tui.text import walk as text
from fieldcam.tui.text.notices import Notice
from fieldcam.tui.text.walk import Band
from fieldcam.tui.walk_view import WalkView
from fieldcam.tui.widgets.sketch import LiveSketch, PhotoSketch, draw_sketch
from fieldcam.types import Answer, ImageU8
from fieldcam.types.scans import ListedFruitlet
from fieldcam.web.protocol import (
    PageButton,
    PageContent,
    PagePicture,
    PageRow,
    PageUpdate,
    Renderer,
    Tap,
)

FRAME_PX, INSET_PX, PHOTO_PX, CLOSE_UP_PX = 400, 176, 720, 224
LINES_PER_PICTURE = 22
"""The height of a picture in lines of text, which sets the size of its rings and labels."""
PHOTO_FIELD_MM = 110.0
"""The page cannot zoom out, so its photo must include a missed fruitlet beyond the rings."""
MIN_COUNT_BUTTONS = 12
BUTTONS_BY_KEY = {"Space": "Photo", "Enter": "Finish", "R": "Retake", "#": "Count", "P": "Resume"}
_KEY_HINT = re.compile(r"(?<=[Pp]ress )([A-Z][\w+]*|[#+/])")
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

    def __call__(self) -> ImageU8:
        size = self.side_px, self.side_px
        image, self.crop, _ = draw_sketch(self.sketch, size, self.side_px / LINES_PER_PICTURE)
        return image


@dataclass(frozen=True, slots=True, eq=False)
class _Prompt:
    """A question that a tap opened. Unlike a dialog on the laptop, it does not stop the walk."""

    subject: CommandSubject
    question: str
    main: Mapping[str, _Action] = field(default_factory=dict)
    choices: Mapping[str, _Action] = field(default_factory=dict)
    pick: Pick | None = None
    """The fruitlet that it is about."""


class PagePresenter:
    """The page of one Walk screen. Only the UI thread may use it."""

    def __init__(self, screen: WalkScreen, toggle_pause: _Action) -> None:
        self.screen = screen
        self._toggle_pause = toggle_pause
        self._actions = _Registry[Callable[[Point | None], object]]()
        self._pictures = _Registry[Renderer]()
        self._prompt: _Prompt | None = None

    @property
    def is_prompting(self) -> bool:
        """Whether the page waits for the answer to a prompt or a confirmation."""
        return self._prompt is not None or isinstance(self.screen.app.screen, WalkQuestion)

    def handle_tap(self, tap: Tap) -> None:
        """Run the command that a token stands for, or say that it came too late."""
        self.build_update()  # The walk may have changed since the last update.
        action = self._actions.values.pop(tap.token, None)
        if action is None:
            self.screen.show_notice(Notice(TOO_LATE, bad=True))
        else:
            self._prompt = None
            action(tap.at)

    def build_update(self) -> PageUpdate:
        """Return what the page should show now, and withdraw all tokens that it lacks."""
        self._actions.begin_update()
        self._pictures.begin_update()
        view = self.screen.view
        if view is None:
            return build_idle_update()
        state = view.state
        content = self._build_content(view)
        place = format_place(state.route, state.tag_id).split("  ")
        content = replace(
            content,
            place=" · ".join(
                filter(None, ["DEMO" * state.simulated, *reversed(place), state.block])
            ),
            progress=text.format_progress(state),
        )
        frame = None
        if content.is_live and view.live is not None:
            side_px = FRAME_PX if content.photo is None else INSET_PX
            name = self._pictures.add(view.live.key, _SketchRenderer(view.live, side_px))
            frame = self._pictures.values[name]
        return PageUpdate(content, self._pictures.values, frame)

    def _build_content(self, view: WalkView) -> PageContent:
        """Return the walk, or the question or other screen that is in front of it."""
        top = self.screen.app.screen
        if self._prompt is not None and not _is_current(self._prompt, view):
            self._prompt = None
        notice = self.screen.notice
        message = name_buttons(notice.text)
        if top is self.screen and self._prompt is None:
            return replace(self._show_walk(view), message=message, is_error=notice.bad)
        if isinstance(top, WalkQuestion):
            answers = {"Yes": partial(top.dismiss, True), "No": partial(top.dismiss, False)}
            content = _show_band(text.build_question_band(top.question))
            content = replace(content, main_buttons=self._offer_all(answers, top))
        elif top is self.screen and self._prompt is not None:
            content = self._show_prompt(self._prompt, view)
        else:
            content = _show_band(_describe_other_screen(top, view))
        if view.band.tone is Tone.BAD:
            return replace(content, message=name_buttons(view.band.sentence), is_error=True)
        return replace(content, message=message, is_error=True) if notice.bad else content

    def _show_walk(self, view: WalkView) -> PageContent:
        main, others = self._list_buttons(view)
        # The photo waits for the close-ups, which would push it away from under a finger.
        is_loading = view.needs_comparison and view.comparison is None
        is_checking = view.is_paused or (view.band.is_result and not (view.is_aiming or is_loading))
        photo = self._offer_photo(view) if is_checking or view.live is None else None
        rows = [row for row in view.state.fruitlets.fruitlets if row.is_listed]
        # A question leaves out the other fruitlets, so that the photo needs no scrolling.
        if view.strip is not None and view.asked is not None:
            numbers = view.asked.number, view.asked.may_be, view.asked.found_as
            rows = [row for row in rows if row.number in numbers]
        return replace(
            _show_band(view.band),
            tally=text.format_tally(view.state.fruitlets),
            is_live=view.live is not None,
            gauge=None if photo else view.gauge,
            directions=None if photo else view.directions,
            photo=photo,
            rows=tuple(self._show_row(row, view, self._offer_strike(row, view)) for row in rows),
            main_buttons=main,
            other_buttons=others,
        )

    def _show_prompt(self, prompt: _Prompt, view: WalkView) -> PageContent:
        row = None if prompt.pick is None else view.state.fruitlets.find(prompt.pick.number)
        return replace(
            _show_band(text.build_question_band(prompt.question)),
            rows=() if row is None else (self._show_row(row, view),),
            choices=self._offer_all(prompt.choices, prompt),
            main_buttons=self._offer_all({**prompt.main, "Back": lambda: None}, prompt),
        )

    def _list_buttons(
        self, view: WalkView
    ) -> tuple[tuple[PageButton, ...], tuple[PageButton, ...]]:
        """Return the two buttons that the operator most likely needs, and all others."""
        screen = self.screen
        state = view.state
        subject = CommandSubject.from_state(state)
        has_photo = state.shown is not None
        has_tag = state.tag_id is not None
        pause = "Resume" if view.is_paused else "Pause"
        buttons = (
            self._offer("Photo", screen.action_shoot, state.tag_id),
            self._offer(pause, self._toggle_pause, None),
            self._offer("Retake", screen.action_retake, subject, has_photo),
            # Any new entry may change what the last step is.
            self._offer("Undo", screen.action_undo, (subject, len(state.season.entries))),
            self._offer("Finish", screen.action_finish, subject, has_photo),
            self._offer("Skip", partial(self._ask_to_skip, subject), subject, has_tag),
            self._offer("Count", partial(self._ask_for_count, view), subject, has_tag),
        )
        if view.band.is_result and text.has_question(state):
            fallen, hidden = text.get_answer_labels(state.fruitlets)
            answers = {
                fallen: partial(screen.answer, Answer.FALLEN),
                hidden: partial(screen.answer, Answer.HIDDEN),
            }
            pick = None if view.asked is None else _to_pick(view.asked, view)
            question = subject, text.format_question(state.fruitlets), pick
            return self._offer_all(answers, question), buttons
        if view.band.is_result:
            return buttons[2:4], buttons[:2] + buttons[4:]
        return buttons[:2], buttons[2:]

    def _offer(
        self, label: str, action: _Action, about: Hashable, is_enabled: bool = True
    ) -> PageButton:
        """Return a button whose token lapses when `about` changes."""
        if not is_enabled:
            return PageButton(label, "")
        return PageButton(label, self._actions.add((label, about), lambda at: action()))

    def _offer_all(self, actions: Mapping[str, _Action], about: Hashable) -> tuple[PageButton, ...]:
        return tuple(self._offer(label, action, about) for label, action in actions.items())

    def _offer_photo(self, view: WalkView) -> PagePicture | None:
        """Return the last photo, in which a tap measures a fruitlet, or None if there is none."""
        sketch = view.sketch_photo()
        if sketch is None or sketch.shown.capture.is_discarded:
            return None
        key = sketch.shown.id, sketch.shown.stage, sketch.marks.rings
        name = self._pictures.add(key, _SketchRenderer(sketch.widen(PHOTO_FIELD_MM), PHOTO_PX))
        renderer = self._pictures.values[name]
        assert isinstance(renderer, _SketchRenderer)

        def measure(at: Point | None) -> None:
            if at is not None and renderer.crop is not None:
                point_px = renderer.crop.to_image(at[0] * PHOTO_PX, at[1] * PHOTO_PX)
                self.screen.measure(sketch.shown.id, point_px)

        return PagePicture(name, text.PHOTO_CAPTION, self._actions.add(name, measure))

    def _offer_strike(self, row: ListedFruitlet, view: WalkView) -> str:
        """Return the token that asks whether to strike a row."""
        subject = CommandSubject.from_state(view.state)
        pick = _to_pick(row, view)

        def ask() -> None:
            strike = partial(self.screen.send, fruitlets.strike, pick)
            question = text.format_strike_question(row.number)
            self._prompt = _Prompt(subject, question, {"Strike": strike}, pick=pick)

        return self._offer("Strike", ask, (subject, pick), fruitlets.can_strike(row)).token

    def _show_row(self, row: ListedFruitlet, view: WalkView, token: str = "") -> PageRow:
        """Return a fruitlet's size alone or, in the strip, with its growth and close-ups."""
        size = "\N{EN DASH}" if row.diameter_mm is None else f"{row.diameter_mm:.1f}"
        if view.strip is None:
            return PageRow(row.number, size, "", token)
        remark = format_remark(row, view.state.fruitlets)
        pictures = self._list_close_ups(view.strip, row.number)
        if row.diameter_mm is None:
            before = "" if row.last_mm is None else f"was {row.last_mm:.1f} mm"
            return PageRow(row.number, remark, before, token, pictures)
        if row.rate_mm_per_day is not None and row.may_be is None:
            remark = f"{row.rate_mm_per_day:+.2f} mm/day"
        return PageRow(row.number, f"{size} mm", remark, token, pictures)

    def _list_close_ups(self, strip: VisitComparison, number: int) -> tuple[PagePicture, ...]:
        """Return a fruitlet on the last visit and today, or nothing if the strip lacks it yet."""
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

    def _ask_to_skip(self, subject: CommandSubject) -> None:
        skip = self.screen.skip_with_reason
        reasons = {line: partial(skip, line) for line in load_presets(PresetList.SKIPS).lines}
        question = self.screen.skip_question
        self._prompt = _Prompt(subject, question, {"Skip": partial(skip, "")}, reasons)

    def _ask_for_count(self, view: WalkView) -> None:
        state = view.state
        assert state.tag_id is not None
        tag_id = state.tag_id

        def enter(count: int) -> None:
            self.screen.send(counts.enter_count, tag_id, state.day, count)

        numbers = range(max(MIN_COUNT_BUTTONS, 2 * state.fruitlets.on_tree))
        choices = {str(number): partial(enter, number) for number in numbers}
        question = format_count_question(state.tag_id, state.day)
        self._prompt = _Prompt(CommandSubject.from_state(state), question, choices=choices)


def build_idle_update() -> PageUpdate:
    """Return the page for an app that has no walk with the camera."""
    return PageUpdate(_show_band(text.NO_WALK))


def name_buttons(sentence: str) -> str:
    """Replace the keys in a hint with the page's buttons, or say that they are on the laptop."""
    buttons = {get_key_label(key): label for key, label in BUTTONS_BY_KEY.items()} | BUTTONS_BY_KEY
    sentence = sentence.replace(text.format_resume_hint(), "Press P")
    sentence = _KEY_HINT.sub(lambda key: buttons.get(key[0], f"{key[0]} on the laptop"), sentence)
    return sentence.replace(". Space ", ". The Photo button ")


def _show_band(band: Band) -> PageContent:
    return PageContent(FILLS[band.tone], band.headline, name_buttons(band.sentence))


def _describe_other_screen(screen: Screen[object], view: WalkView) -> Band:
    if isinstance(screen, ConfirmDialog):
        return text.build_question_band(f"Answer on the laptop: {screen.question}")
    name = f"the {screen.TITLE} screen" if isinstance(screen, FullScreen) else "a menu or a dialog"
    return text.build_covered_band(view.state, name)


def _to_pick(row: ListedFruitlet, view: WalkView) -> Pick:
    assert view.state.tag_id is not None  # Otherwise there is no row.
    return Pick.of(view.state.tag_id, view.state.day, row)


def _is_current(prompt: _Prompt, view: WalkView) -> bool:
    """Return whether the walk still shows the scan and the fruitlet that a prompt is about."""
    if prompt.subject != CommandSubject.from_state(view.state):
        return False
    picks = (_to_pick(row, view) for row in view.state.fruitlets.fruitlets)
    return prompt.pick is None or prompt.pick in picks
