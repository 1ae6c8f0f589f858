"""The band of a walk: its state and the next action, as words, color and sound."""

from dataclasses import replace
from datetime import date

from fieldcam._util.text import format_count, format_day
from fieldcam.season.commands.foreign_tags import ForeignTag
from fieldcam.season.commands.questions import Growth, Question
from fieldcam.season.commands.route_text import format_labels, format_unfinished
from fieldcam.season.commands.state import Stage, WalkState
from fieldcam.season.queries.scan_phase import ScanPhase, find_scan_phase
from fieldcam.types import Answer, Presence, Status, WalkRoute, cluster_name
from fieldcam.types.aiming import Cue, Guide
from fieldcam.types.fruitlet_lists import FIRST_VISIT_VIEWS, FruitletList, NextStep
from fieldcam.types.state import AnalysisState, CameraState
from fieldcam.ui.views.band import KEYS, Band, ControlNames, Tone, Tune
from fieldcam.ui.views.check_text import CHECK_HINT, format_reason, format_tally, name_unsettled

ARROWS = {NextStep.LEFT: "◀", NextStep.RIGHT: "▶", NextStep.UP: "▲", NextStep.DOWN: "▼"}
SKIP_REMEDY = "photograph it instead."
NO_WALK = Band(Tone.PLAIN, "○ WAITING", "The walk appears here once it has started on the laptop.")


def build_band(
    state: WalkState,
    cue: Cue | None,
    unsaved: str = "",
    is_paused: bool = False,
    is_picture_lost: bool = False,
    names: ControlNames = KEYS,
) -> Band:
    """Return a walk's band. `cue` is None without a preview, and `unsaved` is a write error."""
    if (error := _find_error(state, unsaved, is_picture_lost, names)) is not None:
        return error
    if state.question is not None:
        return build_waiting_band(state.question, names)
    band = _guide_aim(state, cue, names) or _find_activity(state)
    band = band or _name_other_chores(_describe_scan(state, cue, names), state, names)
    if not is_paused:
        return band
    if band.is_result:
        return replace(band, sentence=f"Paused. {band.sentence}")
    return Band(Tone.PLAIN, "○ PAUSED", f"Press {names.resume} to go on.")


def build_question_band(question: str) -> Band:
    """Return the band for a question that a command asks."""
    return Band(Tone.ASK, "? QUESTION", question)


def build_waiting_band(question: Question, names: ControlNames = KEYS) -> Band:
    """Return the band for a question that waits until the operator turns to it."""
    hint = f"Press {names.answer}."
    if isinstance(question, ForeignTag):
        headline = "? WHICH BLOCK" if question.is_shared else "? OTHER BLOCK"
        sentence = f"{format_owners(question)} {hint}"
        return Band(Tone.ASK, headline, sentence, "? BLOCK", speech="which block")
    reason = "The computer's date has changed."
    if isinstance(question, Growth):
        reason = f"Tag {question.tag_id} has grown by {question.growth_mm:.1f} mm within one visit."
    sentence = f"{reason} The walk waits. {hint}"
    return Band(Tone.ASK, "? DATE", sentence, "? DATE", speech="check the date")


def format_owners(tag: ForeignTag) -> str:
    """Say which other blocks have a tag."""
    owners = tag.blocks[0].label if len(tag.blocks) == 1 else f"{len(tag.blocks)} other blocks"
    return f"Tag {tag.tag_id} {'also ' * tag.is_shared}belongs to {owners}."


def format_question_label(question: Question) -> str:
    """Return the top bar's text for a waiting question."""
    return "Block? Press A" if isinstance(question, ForeignTag) else "Date? Press A"


def build_covered_band(state: WalkState, cover: str) -> Band:
    """Return the band of a walk that waits behind `cover`, such as "the Forecast screen"."""
    if _is_walk_over(state):
        return replace(build_end_band(state), sentence=f"The laptop shows {cover}.")
    return Band(Tone.PLAIN, "○ PAUSED", f"The walk waits while the laptop shows {cover}.")


def build_check_band(sentence: str) -> Band:
    """Return the band for a list that a person should check, with the reason."""
    return Band(Tone.ASK, "? CHECK", sentence, "", Tune.QUESTION, "check", is_result=True)


def format_skip_question(tag_id: int, remedy: str = SKIP_REMEDY) -> str:
    """Ask why a cluster is skipped. `remedy` says how to record that all its fruit fell."""
    return f"Why are you skipping tag {tag_id}? (optional)\nIf all its fruit fell, {remedy}"


def name_place(route: WalkRoute, tag_id: int | None) -> tuple[str, ...]:
    """Name a cluster's tree, if it has one, and the cluster. Return nothing for None."""
    if tag_id is None:
        return ()
    stop = route.find_stop(tag_id)
    name = cluster_name(tag_id).capitalize()
    return (f"Tree {stop.tree}", name) if stop is not None and stop.tree else (name,)


def format_count_question(tag_id: int, day: date) -> str:
    """Ask for a count by eye."""
    return f"Count every fruitlet of tag {tag_id} on {format_day(day)}, however small."


def format_progress(state: WalkState) -> str:
    """Format what is left of today's blocks and its end, and any waiting or failed photos."""
    stops = state.route.stops
    done = f"{sum(stop.state.is_settled for stop in stops)} done" if stops else ""
    end = "" if state.finish_at is None else f" ~{state.finish_at:%H:%M}"
    notes = (
        f"{state.clusters_left} left{end}" if state.clusters_left else done,
        f"{state.waiting} waiting" if state.waiting > 1 else "",
        f"{state.failed} failed" if state.failed else "",
    )
    return ", ".join(filter(None, notes))


def _describe_scan(state: WalkState, cue: Cue | None, names: ControlNames) -> Band:
    """Return the band for the phase of the current scan."""
    listed = state.fruitlets
    match find_scan_phase(state):
        case ScanPhase.NO_CLUSTER:
            if state.learning:
                return _ask_for_new_tag(state, cue, names)
            return build_end_band(state, names)
        case ScanPhase.SKIPPED:
            sentence = f"Press {names.photo} to photograph it. {_format_next(state, names)}"
            return Band(Tone.PLAIN, "○ SKIPPED", sentence)
        case ScanPhase.BARE:
            sentence = f"This cluster has no fruit. {_format_next(state, names)}"
            has_photos = bool(listed.used)
            return Band(Tone.GOOD, "✓ BARE", sentence, "✓ BARE", Tune.DONE, "bare", has_photos)
        case ScanPhase.INTERRUPTED:
            sentence = f"The loop covered too little. Circle tag {state.tag_id} again."
            return Band(Tone.ASK, "✗ RETAKE", sentence, "✗ RETAKE", Tune.ERROR, "retake")
        case ScanPhase.UNSEEN_WARNING:
            return build_check_band("An imported photo has a warning. Confirm the list to use it.")
        case ScanPhase.OTHER_FRUIT:
            sentence = f"Its fruit is not in these photos. Circle tag {state.tag_id} again."
            return Band(Tone.ASK, "✗ RETAKE", sentence, is_result=True)
        case ScanPhase.NEEDS_VIEW:
            return _ask_for_view(state, cue, names)
        case ScanPhase.NEEDS_CHECK:
            return build_check_band(format_reason(listed))
        case ScanPhase.DONE:
            return _announce_done(state, names)


def _name_other_chores(band: Band, state: WalkState, names: ControlNames) -> Band:
    """Return a scan's band with what is left elsewhere: any retake, or the last chores."""
    if retakes := [tag_id for tag_id in state.route.retakes if tag_id != state.tag_id]:
        tags = format_labels("tag", retakes)
        if band.tone is not Tone.GOOD:
            return replace(band, sentence=f"{band.sentence} RETAKE {tags}.")
        sentence = f"This one is done. Circle {tags} again, or press {names.skip} to skip."
        return replace(band, tone=Tone.ASK, headline=f"✗ RETAKE {retakes[0]}", sentence=sentence)
    if band.tone is Tone.GOOD and _is_walk_over(state):
        end = build_end_band(state, names)
        return replace(band, tone=end.tone, headline=end.headline)
    return band


def format_views(listed: FruitletList, is_live: bool = False) -> str:
    """Format the usable views and, for single photos, how many more are probably needed."""
    taken = len(listed.used)
    if is_live or not listed.next_step.is_move:
        return format_count(taken, "photo") if taken else ""
    is_open = any(row.before is None for row in listed.fruitlets)
    needed = max(taken + 1, FIRST_VISIT_VIEWS * is_open)
    return f"{'■ ' * taken}{'□ ' * (needed - taken)}photo {taken + 1} of {needed}"


def build_end_band(state: WalkState, names: ControlNames = KEYS) -> Band:
    """Return the band for when no cluster is due, listing any unfinished ones."""
    if unchecked := state.route.unchecked:
        lists = format_count(len(unchecked), "list")
        return Band(Tone.ASK, "? CHECK", f"{lists} to check. Press {names.next_list}.")
    if uncounted := state.route.uncounted:
        lists = format_count(len(uncounted), "list")
        sentence = f"{lists} to check at the tree. Press O{names.keyboard} to see which."
        return Band(Tone.ASK, "? CHECK", sentence)
    if rest := format_unfinished(state.route):
        return Band(Tone.ASK, "! END OF ROUTE", f"{rest} Press O{names.keyboard} to go there.")
    sentence = f"Press S{names.keyboard} to sync. The next visit is in three or more days."
    if state.has_other_visit:
        sentence = f"Press S{names.keyboard} to sync. G shows the forecast."
    return Band(Tone.GOOD, "✓ ALL DONE", sentence)


def _find_error(
    state: WalkState, unsaved: str, is_picture_lost: bool, names: ControlNames
) -> Band | None:
    """Return the band for whatever stops the walk, or None."""
    restart = f"{names.format_menu_hint('Restart analysis')}."
    save = f"Press {names.photo} to save photos."
    if unsaved:
        headline = "NOT SAVED"
        sentence = unsaved
    elif state.camera is CameraState.LOST:
        cause = state.camera_error or "The camera is not responding. Check its cable."
        headline = "NO CAMERA"
        sentence = f"{cause} Press Esc{names.keyboard} to go back, or M to use calipers."
    elif is_picture_lost:
        headline = "NO PREVIEW"
        sentence = "The camera sends no usable frames. Check its cable, and use no hub."
    elif state.analysis.state is AnalysisState.STOPPED:
        headline = "NO ANALYSIS"
        sentence = f"The analysis stopped. {restart} {save}"
    elif state.uncalibrated and state.camera is CameraState.READY:
        headline = "NO CALIBRATION"
        sentence = f"{state.uncalibrated} {save}"
    elif state.shown and state.shown.stage is Stage.FAILED and not state.shown.capture.is_discarded:
        headline = "NO SIZES"
        sentence = f"{state.shown.failure} Press {names.photo} to try again."
    else:
        return None
    return Band(Tone.BAD, f"✗ {headline}", sentence, "", Tune.ERROR, headline.lower())


def _find_activity(state: WalkState) -> Band | None:
    """Return the band for a photo that is being taken or analyzed, or None."""
    if state.camera is CameraState.EXPOSING:
        return Band(Tone.BUSY, "● PHOTO", "Hold still.", "● HOLD")
    if state.shown is None or state.shown.result is not None or state.shown.capture.is_discarded:
        return None
    if state.analysis.state is AnalysisState.RESTARTING:
        return Band(Tone.BUSY, "● MEASURING", "The photo is saved. The analysis is restarting.")
    return Band(Tone.BUSY, "● MEASURING", "The photos are saved. Wait, or walk on.")


def _guide_aim(state: WalkState, cue: Cue | None, names: ControlNames) -> Band | None:
    """Return the band for an aim that outranks the scan's own step, or None."""
    if cue is None:
        return None
    name = "The tag" if (aimed := cue.seen.aimed) is None else f"Tag {aimed.id}"
    is_flawed = state.fruitlets.next_step is NextStep.RETAKE and not state.fruitlets.is_interrupted
    shown = state.shown
    has_new_verdict = shown and shown.result is not None and not shown.capture.is_discarded
    match cue.guide:
        case Guide.HOLD | Guide.HOLD_FOR_VIEW if is_flawed and has_new_verdict:
            return None  # The flaw is what the operator needs to know.
        case Guide.CLOSER:
            return Band(
                Tone.ASK, "+ CLOSER", f"{name} is too far.", "+ CLOSER", Tune.CLOSER, "closer"
            )
        case Guide.FARTHER:
            return Band(Tone.ASK, "- BACK", f"{name} is too near.", "- BACK", Tune.FARTHER, "back")
        case Guide.OTHER_TAG if aimed is not None and aimed.id != state.tag_id:
            return Band(Tone.BUSY, f"● {name.upper()}", "Keep aiming at it to go to its cluster.")
        case Guide.FOREIGN_TAG:
            return Band(Tone.ASK, "! OTHER TAG", f"{name} is not on this route.")
        case Guide.HOLD_FOR_VIEW:
            return Band(Tone.BUSY, "● HOLD STILL", "The photo is taken automatically.", "● HOLD")
        case Guide.HOLD:
            return Band(Tone.BUSY, "● HOLD STILL", "Circle when you hear the tone.", "● HOLD")
        case Guide.CIRCLE:
            sentence = "Draw one oval around the cluster, and keep aiming at it."
            return Band(Tone.BUSY, "● CIRCLE", sentence, "● CIRCLE")
        case Guide.SUSPENDED:
            return Band(Tone.ASK, "! SHOW TAG", "The loop goes on when its tag is read.", "! TAG")
        case Guide.SAVING:
            sentence = "Saving is behind. Hold still until the last photo is saved."
            return Band(Tone.ASK, "! SAVING", sentence, "! WAIT", Tune.ERROR, "wait")
        case Guide.PRESS if state.camera is not CameraState.EXPOSING:
            return Band(Tone.BUSY, "● READY", f"Press {names.photo} to take the photo.", "● READY")
    return None


def _announce_done(state: WalkState, names: ControlNames) -> Band:
    """Return the band for a scan that needs no more views, with the one thing to do next."""
    listed = state.fruitlets
    if not listed.used:
        return Band(Tone.GOOD, "✓ DONE", _format_next(state, names))
    if chore := _find_chore(state, names):
        return build_check_band(chore)
    sized = listed.count(Presence.SIZED)
    outcome = "Confirmed." if listed.is_confirmed else f"{format_count(sized, 'fruitlet')} sized."
    sentence = f"{outcome} {_format_next(state, names)}"
    badge = f"✓ {format_tally(listed)}"
    return Band(Tone.GOOD, "✓ DONE", sentence, badge, Tune.DONE, f"{sized}, done", True)


def _find_chore(state: WalkState, names: ControlNames) -> str:
    """Say why a list that lacks nothing should be checked at the tree, or return ""."""
    listed = state.fruitlets
    is_count_due = state.tag_id in state.route.uncounted
    if listed.is_confirmed:
        return f"Confirmed. Count them, and press {names.count}." if is_count_due else ""
    result = state.shown.result if state.shown else None
    if result is not None and result.verdict.status is Status.CONFIRM:
        return " ".join([*(reason.text for reason in result.verdict.reasons[:1]), CHECK_HINT])
    if any(row.is_uncertain and not row.earlier_refs for row in listed.fruitlets):
        return "Match each one that has a question mark."  # No photo could settle these.
    return f"Count the fruitlets on the tree. {CHECK_HINT}" if is_count_due else ""


def _is_walk_over(state: WalkState) -> bool:
    """Return whether no cluster is left. On a first visit, only a planned route has an end."""
    is_known = state.route.planned or state.has_other_visit
    return is_known and state.route.is_complete


def _format_next(state: WalkState, names: ControlNames) -> str:
    """Say where to go from the current cluster."""
    route = state.route
    here = None if state.tag_id is None else route.find_stop(state.tag_id)
    stop = None if state.next_tag is None else route.find_stop(state.next_tag)
    if stop is not None and stop.tag_id != state.tag_id:
        is_same = here is not None and here.tree == stop.tree
        tree = ", on the same tree" if is_same else f", on tree {stop.tree}"
        return f"Next: tag {stop.tag_id}{tree if stop.tree else ''}."
    if not (route.planned or _is_walk_over(state)):
        return f"Aim at the next tag. On another tree, press {names.next_tree} first."
    return build_end_band(state, names).sentence


def _ask_for_new_tag(state: WalkState, cue: Cue | None, names: ControlNames) -> Band:
    tree = f" of tree {state.tree}" if state.tree else ""
    press = f" and press {names.photo}" if cue is None else ""
    return Band(Tone.PLAIN, "○ NEW TAG", f"Aim at a tag{tree}{press} to add it to the route.")


def _ask_for_view(state: WalkState, cue: Cue | None, names: ControlNames) -> Band:
    """Return the band that asks for a scan's first view, a retake or another angle."""
    listed = state.fruitlets
    shown = state.shown
    press = f" Then press {names.photo}." if cue is None else ""
    if listed.next_step.is_move:
        step = listed.next_step
        arrow = ARROWS[listed.next_step]
        circle = f"Circle the cluster by {listed.turn_deg}°"
        reason = f"{circle} to check for hidden fruit."
        if any(row.answer is Answer.HIDDEN and not row.diameter_mm for row in listed.fruitlets):
            reason = f"{circle} to find the hidden one."
        elif listed.unsettled:
            reason = f"{name_unsettled(listed)} no size yet. {circle}."
        elif uncertain := [row.number for row in listed.fruitlets if row.is_uncertain]:
            reason = f"{circle} to identify number {uncertain[0]}."
        if cue is not None and cue.guide is Guide.FIND_TAG:
            reason = f"Keep tag {state.tag_id} in view."
        headline = f"{arrow} MOVE {step.upper()}"
        badge = f"{arrow} {step.upper()}"
        return Band(Tone.ASK, headline, reason + press, badge, Tune(step), step)
    if shown is None or shown.result is None or shown.capture.is_discarded:
        count = listed.count_before
        before = "" if count is None else f" It had {format_count(count, 'fruitlet')}."
        is_retake = state.tag_id in state.route.retakes
        tone = Tone.ASK if state.space_warning or is_retake else Tone.PLAIN
        name = "the tag" if state.tag_id is None else f"tag {state.tag_id}"
        sentence = f"Aim at {name} from the front.{press or before} {state.space_warning}"
        return Band(tone, "✗ RETAKE" if is_retake else "○ AIM", sentence.rstrip())
    flaws = (*(reason.text for reason in shown.result.verdict.reasons[:1]), *state.warnings)
    sentence = " ".join(flaws) or "The photo repeats an earlier one, or shows another cluster."
    return Band(Tone.BAD, "✗ RETAKE", sentence + press, "✗ RETAKE", Tune.ERROR, "retake")
