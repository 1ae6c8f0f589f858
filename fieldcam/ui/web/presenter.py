"""The view models of a walk and a check as the content of a page, and taps as their commands.

Each control gets a token for its meaning, which is its label and whatever it is about. The token
lapses when it is used or no longer offered, so neither a late nor a repeated tap has any effect.
"""

import secrets
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Protocol

from fieldcam._util.text import format_day
from fieldcam.report.canvas import Point
from fieldcam.report.photos import Crop, Placed, find_placed
from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.subject import TOO_LATE
from fieldcam.types import ImageU8
from fieldcam.types.fruitlet_lists import ListedFruitlet
from fieldcam.ui.views.band import BUTTONS, FILLS, Band, Tone
from fieldcam.ui.views.check.close_ups import build_pair
from fieldcam.ui.views.check.list_check import ListCheck
from fieldcam.ui.views.check.view import Action, CheckView, CloseUp
from fieldcam.ui.views.check_text import format_size_before
from fieldcam.ui.views.commands import Command, Commands, Prompt, Run
from fieldcam.ui.views.notices import Notice
from fieldcam.ui.views.review import ReviewView
from fieldcam.ui.views.rows import NO_SIZE, format_row
from fieldcam.ui.views.sketch import LiveSketch, PhotoSketch, draw_sketch
from fieldcam.ui.views.walk import WalkView
from fieldcam.ui.views.walk_text import NO_WALK
from fieldcam.ui.web.protocol import (
    PageButton,
    PageCircle,
    PageContent,
    PagePicture,
    PageRow,
    PageSteps,
    PageUpdate,
    Tap,
)

FRAME_PX, PHOTO_PX, CLOSE_UP_PX = 400, 720, 224
LINES_PER_PICTURE = 22
"""The height of a picture in lines of text, which sets the size of its rings and labels."""
TAP_SLACK_PX = 6.0
"""A tap this near a ring or its label means the ring, in the pixels of the picture."""
MAX_FREQUENT = 4
"""More buttons would need a second line, at the photo's expense."""
MORE_BAND = Band(Tone.PLAIN, "○ MORE", "")


class PageSource(Protocol):
    """The holder of the view models that a page shows, such as a screen of the app."""

    check: ListCheck
    check_view: CheckView | None
    cutoff_mm_per_day: float | None
    notice: Notice

    @property
    def view(self) -> WalkView | ReviewView | None:
        """What surrounds the check, or None before the walk's first state."""

    def list_commands(self) -> Commands:
        """Return the commands besides those of the check."""

    def describe_cover(self, state: WalkState) -> Prompt | None:
        """Return whatever keeps the operator from these views, with any answers to it."""

    def run_in_check(self, change: Run) -> None:
        """Run one of the check's actions or methods, and update the views."""

    def show_notice(self, notice: Notice) -> None:
        """Replace the notice."""


class _Registry[Value]:
    """Values under random names, each of which lasts while every update adds its key again."""

    def __init__(self) -> None:
        self.values: dict[str, Value] = {}
        self._names: dict[Hashable, str] = {}
        self._previous: dict[Hashable, str] = {}

    def begin_update(self) -> None:
        self._previous = {key: name for key, name in self._names.items() if name in self.values}
        self._names = {}
        self.values = {}

    def add(self, key: Hashable, value: Value) -> str:
        """Return the name for a key. A key of the previous update keeps its name."""
        name = self._names[key] = self._previous.get(key) or secrets.token_hex(6)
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
class _Handler:
    """What a token stands for."""

    run: Callable[[Tap], object]
    is_repeatable: bool = False


class PagePresenter:
    """The page of a walk or a check. Only the thread of its source may use it."""

    def __init__(self, source: PageSource) -> None:
        self.source = source
        self._handlers = _Registry[_Handler]()
        self._pictures = _Registry[_SketchRenderer]()
        self._drawn: dict[str, _SketchRenderer] = {}
        """The pictures of the previous update."""
        self._prompt: Prompt | None = None
        """The question that a tap opened. Unlike a dialog, it does not stop the walk."""
        self._subject: Hashable = None

    @property
    def is_prompting(self) -> bool:
        """Whether the page waits for the answer to a question."""
        view = self.source.view
        cover = view and self.source.describe_cover(view.state)
        return self._prompt is not None or bool(cover and cover.main)

    def handle_tap(self, tap: Tap) -> None:
        """Run the command that a token stands for, or say that it came too late."""
        self.build_update()  # The walk may have changed since the last update.
        handler = self._handlers.values.get(tap.token)
        if handler is None:
            self.source.show_notice(Notice(TOO_LATE, bad=True))
            return
        if not handler.is_repeatable:
            del self._handlers.values[tap.token]
        self._prompt = None
        self.source.show_notice(Notice(""))
        handler.run(tap)

    def build_update(self) -> PageUpdate:
        """Return what the page should show now, and withdraw all tokens that it lacks."""
        self._handlers.begin_update()
        self._drawn = self._pictures.values
        self._pictures.begin_update()
        if (view := self.source.view) is None:
            return build_idle_update()
        if view.subject != self._subject:
            self._subject = view.subject
            self._prompt = None
        band = view.build_band(BUTTONS)
        notice = self.source.notice
        frame = None
        if prompt := self.source.describe_cover(view.state) or self._prompt:
            content = self._show_prompt(prompt)
            if band.tone is Tone.BAD:  # No question may hide an error.
                notice = Notice(band.sentence, bad=True)
            notice = notice if notice.bad else Notice("")
        elif self.source.check_view is not None:
            content = self._show_check(self.source.check_view, band)
        elif isinstance(view, WalkView):
            content = self._show_walk(view, band)
            if view.live is not None:
                _, frame = self._add_picture(view.live, FRAME_PX)
        else:
            main = self._offer_all(self.source.list_commands().main)
            content = replace(_show_band(band), main_buttons=main)
        content = replace(
            content,
            place=" · ".join(filter(None, ["DEMO" * view.state.simulated, *view.title])),
            progress=view.progress,
            message=notice.text,
            is_error=notice.bad,
        )
        return PageUpdate(content, self._pictures.values, frame)

    def _show_prompt(self, prompt: Prompt) -> PageContent:
        about = prompt.about or prompt
        main = {**prompt.main, "Back": lambda: None} if prompt is self._prompt else prompt.main
        return replace(
            _show_band(prompt.band),
            choices=self._offer_all(Command(*answer, about) for answer in prompt.choices.items()),
            main_buttons=self._offer_all(Command(*answer, about) for answer in main.items()),
        )

    def _show_walk(self, view: WalkView, band: Band) -> PageContent:
        commands = self.source.list_commands()
        photo = view.photo if view.live is None else None
        is_shown = photo is not None and not photo.shown.capture.is_discarded
        listed = view.state.fruitlets
        rows = (format_row(row, listed) for row in listed.fruitlets if row.is_listed)
        return replace(
            _show_band(band),
            tally=view.format_tally(),
            is_live=view.live is not None,
            gauge=view.gauge,
            directions=view.directions,
            photos=(self._offer_photo(photo),) if photo and is_shown else (),
            rows=tuple(PageRow(row.number, row.size or NO_SIZE, "", "") for row in rows),
            main_buttons=self._offer_all(commands.main),
            other_buttons=self._offer_with_more(commands.others, commands.rare),
        )

    def _show_check(self, view: CheckView, band: Band) -> PageContent:
        """Return a check, with the source's own commands while no step is open."""

        def convert(actions: Iterable[Action]) -> tuple[Command, ...]:
            return tuple(self._convert(action, view) for action in actions)

        main = convert(view.main)
        if view.band is None:
            own = self.source.list_commands()
            main = main or own.main
            others = self._offer_with_more(
                convert(view.others) + own.others, convert(view.rare) + own.rare
            )
        else:
            others = self._offer_all(convert(view.others))
        rows = self._show_rows(view)
        has_card = any(row.pictures for row in rows)  # That has the size and its own units.
        has_rates = any(row.rate_mm_per_day is not None for row in view.listed.fruitlets)
        is_list = bool(rows) and not (has_card or view.candidates)
        return replace(
            _show_band(view.choose_band(band)),
            tally="" if has_card else view.tally,
            units=("mm", "mm/day" * has_rates) if is_list else (),
            photos=self._offer_photos(view),
            circle=self._offer_circle(view),
            steps=PageSteps(self._offer_all(convert(view.steps), is_repeatable=True), view.caption),
            rows=rows,
            main_buttons=self._offer_all(main),
            other_buttons=others,
        )

    def _convert(self, action: Action, view: CheckView) -> Command:
        about = None if action in view.steps else view.subject
        run = partial(self.source.run_in_check, action.run)
        return Command(action.label, run, about, action.needs_look)

    def _offer_photos(self, view: CheckView) -> tuple[PagePicture, ...]:
        """Return the chosen pair of close-ups, or else a check's photo after any earlier one."""
        for pair in view.close_ups:
            if pair.number == view.chosen:
                return tuple(self._offer_close_up(s, PHOTO_PX, s.caption) for s in pair.sides)
        check = self.source.check
        photo = self._offer_photo(view.sketch, check.tap if view.circle is None else None)
        if view.earlier is None:
            return (photo,)
        on_tap = None if view.candidates is None else check.tap_earlier
        return self._offer_photo(view.earlier, on_tap), photo

    def _offer(self, command: Command, is_repeatable: bool = False) -> PageButton:
        """Return a button whose token lapses when its command is about something else."""
        if (effect := command.effect) is None:
            return PageButton(command.label, "")

        def run(tap: Tap) -> None:
            if isinstance(effect, Prompt):
                self._prompt = effect
            else:
                effect()

        token = self._handlers.add((command.label, command.about), _Handler(run, is_repeatable))
        return PageButton(command.label, token, command.needs_look)

    def _offer_all(
        self, commands: Iterable[Command], is_repeatable: bool = False
    ) -> tuple[PageButton, ...]:
        return tuple(self._offer(command, is_repeatable) for command in commands)

    def _offer_with_more(
        self, frequent: Sequence[Command], rare: Sequence[Command]
    ) -> tuple[PageButton, ...]:
        """Return one line of buttons for the frequent commands, whose last leads to the rest."""
        rare = *frequent[MAX_FREQUENT:], *rare
        menu = {command.label: command.effect for command in rare if command.effect}
        more = Command("More", Prompt(MORE_BAND, menu) if menu else None, (self._subject, *menu))
        return self._offer_all([*frequent[:MAX_FREQUENT], more])

    def _add_picture(
        self, sketch: PhotoSketch | LiveSketch, side_px: int
    ) -> tuple[str, _SketchRenderer]:
        """Return a picture's name and its renderer, which stays because it locates the taps."""
        name = self._pictures.add((sketch.key, side_px), _SketchRenderer(sketch, side_px))
        renderer = self._pictures.values[name] = self._drawn.get(name, self._pictures.values[name])
        return name, renderer

    def _offer_photo(
        self, sketch: PhotoSketch, on_tap: Callable[[Point], None] | None = None
    ) -> PagePicture:
        """Return a photo, whose tapped pixel goes to `on_tap`."""
        name, renderer = self._add_picture(sketch, PHOTO_PX)

        def tap_photo(tap: Tap) -> None:
            if on_tap and tap.at is not None and (point_px := renderer.locate(tap.at)) is not None:
                self.source.run_in_check(partial(on_tap, point_px))

        token = self._handlers.add(name, _Handler(tap_photo)) if on_tap else ""
        return PagePicture(name, format_day(sketch.shown.capture.day), token)

    def _offer_circle(self, view: CheckView) -> PageCircle | None:
        if view.circle is None or view.sketch.window is None:
            return None
        crop = Crop.centered(view.sketch.window, (PHOTO_PX, PHOTO_PX))

        def place(tap: Tap) -> None:
            if tap.at is not None and tap.radius is not None:
                center_px = crop.to_image(tap.at[0] * PHOTO_PX, tap.at[1] * PHOTO_PX)
                width_px = 2 * tap.radius * PHOTO_PX * crop.scale
                self.source.run_in_check(
                    partial(self.source.check.place_circle, center_px, width_px)
                )

        token = self._handlers.add(crop, _Handler(place, is_repeatable=True))
        x, y = crop.to_picture(view.circle.center_px)
        radius = view.circle.major_px / 2 / crop.scale
        return PageCircle(x / PHOTO_PX, y / PHOTO_PX, radius / PHOTO_PX, token)

    def _show_rows(self, view: CheckView) -> tuple[PageRow, ...]:
        """Return a check's rows: all sizes, or the selected fruitlet with its close-ups."""
        if view.candidates is not None:
            return tuple(self._show_candidate(view, row) for row in view.candidates.rows)
        photos = self.source.check.photos
        if photos is None or view.circle or view.earlier or view.close_ups:
            return ()
        rows = []
        for pair in photos.comparison.pairs:
            row = pair.now.row
            if view.chosen not in (None, row.number):
                continue
            text = format_row(row, view.listed, self.source.cutoff_mm_per_day)
            size = text.size or NO_SIZE
            detail = text.rate or text.remark
            if not (row.is_settled or row.refs or row.found_as) and row.last_mm is not None:
                detail = f"was {row.last_mm:.1f}"  # That helps to find it on the tree.
            shown = PageRow(
                row.number, size, detail, self._offer_row(view, row), (), text.speed or ""
            )
            if view.chosen is not None:
                sides = build_pair(pair, photos.comparison).sides
                shown = replace(
                    shown,
                    size=view.tally or NO_SIZE,
                    detail=f"{text.rate} mm/day" if text.rate else text.remark,
                    pictures=tuple(self._offer_close_up(s, CLOSE_UP_PX, s.day) for s in sides),
                )
            rows.append(shown)
        return tuple(rows)

    def _show_candidate(self, view: CheckView, row: ListedFruitlet) -> PageRow:
        assert view.candidates is not None
        detail = "selected" if row.number == view.candidates.chosen else view.candidates.title
        return PageRow(row.number, format_size_before(row), detail, self._offer_row(view, row))

    def _offer_row(self, view: CheckView, row: ListedFruitlet) -> str:
        """Return the token that selects a row."""
        select = partial(self.source.run_in_check, partial(self.source.check.select, row.number))
        return self._offer(Command("Select", select, (view.subject, row.number))).token

    def _offer_close_up(self, side: CloseUp, side_px: int, caption: str) -> PagePicture:
        name = "" if side.sketch is None else self._add_picture(side.sketch, side_px)[0]
        return PagePicture(name, caption)


def build_idle_update() -> PageUpdate:
    """Return the page for an app that has no walk with the camera."""
    return PageUpdate(_show_band(NO_WALK))


def _show_band(band: Band) -> PageContent:
    return PageContent(FILLS[band.tone], band.headline, band.sentence)
