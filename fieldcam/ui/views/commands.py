"""The commands that a walk or a check offers besides the list's own, and their questions."""

from collections.abc import Callable, Hashable, Mapping
from dataclasses import dataclass, field
from functools import partial

from fieldcam.season.commands import captures, counts, navigation
from fieldcam.season.commands.subject import run_if_current
from fieldcam.season.commands.undo import redo, undo_move_or_edit
from fieldcam.types.fruitlet_lists import FruitletList, ScanOutcome
from fieldcam.ui.views import walk_text as text
from fieldcam.ui.views.band import Band
from fieldcam.ui.views.presets import NOTES, SKIP_REASONS
from fieldcam.ui.views.review import ReviewView
from fieldcam.ui.views.walk import WalkView
from fieldcam.workflows.walk.interface import Walk

MIN_COUNT_CHOICES = 12
Run = Callable[[], object]


@dataclass(frozen=True, slots=True, eq=False)
class Prompt:
    """A question, with what each answer does by its label."""

    band: Band
    choices: Mapping[str, Run | Prompt] = field(default_factory=dict)
    main: Mapping[str, Run | Prompt] = field(default_factory=dict)
    """The answers that get the large buttons."""
    about: Hashable = None
    """What tells it from another question, if it is built anew for each update."""


@dataclass(frozen=True, slots=True)
class Command:
    """Something that the operator can do, at once or after a question."""

    label: str
    effect: Run | Prompt | None
    """None if it is not possible now, but keeps its place among the others."""
    about: Hashable
    """A value that changes when the same label would mean something else."""
    needs_look: bool = False
    """Whether it states what the pictures show, so that they must have been there for a moment."""


@dataclass(frozen=True, slots=True)
class Commands:
    """A screen's commands, by how often they are needed."""

    main: tuple[Command, ...] = ()
    others: tuple[Command, ...] = ()
    rare: tuple[Command, ...] = ()


def build_retake(view: WalkView, walk: Walk) -> Run | Prompt:
    """Return what Retake does, which is to ask first if that would discard finished work."""
    retake = partial(walk.do, run_if_current, view.subject, captures.retake)
    state = view.state
    if state.shown is None or state.tag_id is None or state.fruitlets.is_confirmed:
        return retake
    last = state.shown.capture
    loop = state.season.get_scan(state.tag_id, state.day).list_pass(last)
    if all(photo.is_discarded for photo in (last, *loop)):
        return retake  # The command itself asks about the photos before those.
    is_loop = last.taken.pass_id is not None
    is_circling = view.cue is not None and view.cue.guide.is_during_pass
    has_ended = is_loop and not (is_circling or state.fruitlets.is_interrupted)
    if not (has_ended or state.scan_state.is_known):
        return retake
    question = f"Discard this {'loop' if is_loop else 'photo'}, and take it again?"
    return Prompt(text.build_question_band(question), {"Discard": retake})


def list_walk_commands(
    view: WalkView, walk: Walk, is_checking: bool, run_action: Callable[[str], object]
) -> Commands:
    """Return the commands of a walk.

    `is_checking` says whether its check is shown, and `run_action` runs a screen's named action.
    """
    state = view.state
    route = state.route
    listed = state.fruitlets
    notes = {
        note: partial(walk.do, run_if_current, view.subject, captures.write_note, note)
        for note in NOTES
    }
    pause = "Resume" if view.is_paused else "Pause"
    effects: dict[str, Run | Prompt] = {
        "Photo": walk.shoot,
        pause: partial(run_action, "app.pause"),
        "Undo": partial(walk.do, undo_move_or_edit, state.tag_id),
        "Note": Prompt(text.build_question_band("Which note?"), notes),
        "Next tree": partial(walk.do, navigation.go_to_next_tree),
    }
    if state.question is not None:
        effects["Answer"] = partial(run_action, "app.answer_question")
    if view.can_check and not is_checking:
        effects["Check"] = partial(run_action, "check")
    if state.shown is not None and not listed.is_confirmed:
        effects["Retake"] = build_retake(view, walk)
    if state.due_tag is not None:
        effects["Skip"] = _ask_to_skip(walk, state.due_tag)
    elif route.unchecked:
        effects["Next list"] = partial(run_action, "next_list")
    if state.tag_id is not None:
        effects["Count"] = _ask_for_count(view, walk, state.tag_id)
        if not listed.is_confirmed:
            effects["Redo"] = partial(walk.do, redo, state.tag_id)
    latest = view.subject, state.season  # Any new entry may change what Undo means.
    about = {"Photo": state.tag_id, "Undo": latest, "Next tree": (state.tag_id, state.tree)}

    def take(*labels: str) -> tuple[Command, ...]:
        return tuple(
            Command(label, effects.pop(label, None), about.get(label, view.subject))
            for label in labels
        )

    tree = [] if route.planned or state.has_other_visit else ["Next tree"]
    count = ["Count"] if listed.is_confirmed and state.tag_id in route.uncounted else []
    undo = ["Undo"] if _is_undo_frequent(listed) else []
    go_on = "Next list" if "Next list" in effects else "Skip"
    if not is_checking:
        first = "Check" if view.can_check else "Photo"
        main = take(first, pause) if state.question is None else take("Answer")
        return Commands(main, take("Retake", *undo, *tree, go_on, "Note"), take(*effects))
    frequent = "Answer", "Resume", "Retake", *undo, *count, *tree, go_on, "Note"
    return Commands((), take(*(label for label in frequent if label in effects)), take(*effects))


def list_review_commands(view: ReviewView, walk: Walk, next_list: Run, take_back: Run) -> Commands:
    """Return the commands of a check away from the tree."""
    go_on = Command("Next list", next_list if view.remaining else None, view.subject)
    photos = view.opened.photos
    if photos is None:
        return Commands(main=(go_on,))
    tag_id = photos.shown.tag_id
    undo = Command("Undo", take_back, view.state.season)
    if photos.shown.listed.is_confirmed:
        if _is_undo_frequent(photos.shown.listed):
            return Commands((go_on,), others=(undo,))
        return Commands((go_on,), rare=(undo,))
    again = Command("Redo", partial(walk.do, redo, tag_id), view.subject)
    return Commands(others=(go_on, undo), rare=(again,))


def _is_undo_frequent(listed: FruitletList) -> bool:
    """Return whether Undo needs a button, on which a stray touch could end a confirmation."""
    return not listed.is_confirmed or listed.outcome is ScanOutcome.BARE


def _ask_to_skip(walk: Walk, tag_id: int) -> Prompt:
    skip = partial(walk.do, navigation.skip_cluster, tag_id)
    band = text.build_question_band(text.format_skip_question(tag_id))
    reasons = {reason: partial(skip, reason) for reason in SKIP_REASONS}
    return Prompt(band, reasons, {"Skip": partial(skip, "")})


def _ask_for_count(view: WalkView, walk: Walk, tag_id: int) -> Prompt:
    day = view.state.day

    def enter(count: int) -> None:
        walk.do(run_if_current, view.subject, counts.enter_count, tag_id, day, count)

    numbers = range(max(MIN_COUNT_CHOICES, 2 * view.state.fruitlets.on_tree))
    band = text.build_question_band(text.format_count_question(tag_id, day))
    return Prompt(band, {str(number): partial(enter, number) for number in numbers})
