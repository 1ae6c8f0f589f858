"""The text of the Walk screen: banner, quality lights, progress and the last visit."""

from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum

from fieldcam._util.text import format_count, format_optional, format_sd
from fieldcam.session.view import format_tags, format_unfinished
from fieldcam.tui.keys import get_key_label
from fieldcam.types import (
    Action,
    AnalysisResult,
    Presence,
    ReasonCode,
    Status,
    cluster_name,
)
from fieldcam.types.scans import FruitletList, ListedFruitlet, NextStep
from fieldcam.types.state import (
    AnalysisState,
    CameraState,
    DisplayedCapture,
    Stage,
    WalkState,
    WalkSummary,
)


class Tone(StrEnum):
    """The kind of a message. The theme has a color for each."""

    GOOD = "good"
    ASK = "ask"
    BAD = "bad"
    BUSY = "busy"
    PLAIN = "plain"


@dataclass(frozen=True, slots=True)
class Banner:
    """A headline in large letters, with a shape and a message."""

    headline: str
    shape: str
    tone: Tone
    message: str


LIGHTS = {
    "tag": (
        ReasonCode.NO_TAG,
        ReasonCode.WRONG_TAG,
        ReasonCode.SEVERAL_TAGS,
        ReasonCode.TOO_NEAR,
        ReasonCode.TOO_FAR,
    ),
    "sharpness": (ReasonCode.BLURRED, ReasonCode.TOO_COARSE),
    "light": (ReasonCode.TOO_DARK, ReasonCode.OVEREXPOSED),
    "depth": (
        ReasonCode.TORN,
        ReasonCode.NO_DEPTH,
        ReasonCode.SWAPPED_CAMERAS,
        ReasonCode.MISPAIRED,
        ReasonCode.CALIBRATION_DRIFT,
        ReasonCode.OTHER_CAMERA,
    ),
}
NOT_SAVED = "NOT SAVED"
PRESENCE_LABELS = {
    Presence.SEEN: "seen, no size",
    Presence.FALLEN: "fallen",
    Presence.NOT_SEEN: "not seen",
}


def build_banner(state: WalkState) -> Banner:
    """Return the Walk screen's banner: the current activity or the next step."""
    if state.camera is CameraState.EXPOSING:
        what = cluster_name(state.tag_id)
        message = f"Hold still while {what} is photographed. {state.delay_notice}".rstrip()
        return Banner("TAKING", "dots", Tone.BUSY, message)
    if state.tag_id is None and state.shown is None and not state.learning:
        return build_done_banner(state)
    stop = None if state.tag_id is None else state.route.find_stop(state.tag_id)
    if stop is not None and stop.is_calipered and state.shown is None:
        message = f"{cluster_name(state.tag_id).capitalize()} was measured with calipers."
        return Banner("DONE", "tick", Tone.GOOD, message)
    if state.shown is None:
        return _build_aim_prompt(state)
    if state.shown.result is not None:
        return _build_scan_banner(state, state.shown, state.shown.result)
    if state.shown.record.action is Action.ACCEPT:
        return Banner(
            "DONE", "tick", Tone.GOOD, f"{cluster_name(state.tag_id).capitalize()} is finished."
        )
    if state.shown.record.action is Action.RETAKE:
        return Banner("RETAKE", "cross", Tone.BAD, "Press Space to take the photo again.")
    return _build_pending_banner(state, state.shown)


def build_done_banner(state: WalkState) -> Banner:
    """Return the banner for when no cluster is due, listing any unfinished ones."""
    summary = "" if state.summary is None else format_summary(state.summary)
    if rest := format_unfinished(state.route):
        parts = (
            f"{rest} Press {get_key_label('O')} to go there.",
            summary,
            "Q quits.",
            state.completion_hint,
        )
        return Banner("DONE", "query", Tone.ASK, " ".join(filter(None, parts)))
    needs = "No cluster is left on this route."
    following = "" if state.summary is None else format_next_step(state.summary)
    segments = needs, summary, following, "Q quits.", state.completion_hint
    return Banner("ALL DONE", "tick", Tone.GOOD, " ".join(filter(None, segments)))


def format_summary(summary: WalkSummary) -> str:
    """Format the counts of taken, retaken and skipped clusters."""
    overridden = (
        f"kept despite the verdict: {format_tags(summary.overridden_tags)}"
        if summary.overridden_tags
        else "no verdicts overridden"
    )
    counts = f"Taken {summary.taken}, retaken {summary.retaken}, skipped {summary.skipped}"
    return f"{counts}; {overridden}."


def format_next_step(summary: WalkSummary) -> str:
    """Return the next step, which depends on whether there are two visits for a forecast."""
    if summary.visited_before:
        return f"Press {get_key_label('B')}, then G to see the fruit set and whether to thin again."
    again = "Walk again in three or more days"
    return f"{again}. Then press {get_key_label('B')} and G to see the fruit set."


def build_not_saved_banner(message: str) -> Banner:
    """Return the banner for a failed save, which takes precedence over all others."""
    return Banner(NOT_SAVED, "cross", Tone.BAD, message)


def get_lights(shown: DisplayedCapture | None) -> dict[str, bool | None]:
    """Return pass (True), fail (False) or unknown (None) for each capture quality check.

    The keys are the names of the on-screen indicators, and the values come from the verdict's
    reasons.
    """
    if shown is None or shown.result is None:
        return dict.fromkeys(LIGHTS)
    found = {reason.code for reason in shown.result.verdict.reasons}
    unknown = _find_unmeasured(found)
    return {
        name: False if found.intersection(codes) else None if name in unknown else True
        for name, codes in LIGHTS.items()
    }


def _find_unmeasured(found: set[ReasonCode]) -> set[str]:
    """Return the quality checks that could not be made, given a verdict's reason codes.

    Without a tag, depth is unknown. If the light is also bad, so is sharpness.
    """
    if ReasonCode.NO_TAG not in found:
        return set()
    return {"depth", "sharpness"} if found.intersection(LIGHTS["light"]) else {"depth"}


def format_progress(state: WalkState, verb: str = "taken") -> str:
    """Format the walk's progress in one line. `verb` describes a finished cluster."""
    parts = [] if state.tag_id is None else [cluster_name(state.tag_id)]
    parts += _iter_route_progress(state, verb)
    if state.waiting:
        off = ", analysis off" if state.analysis.state is AnalysisState.STOPPED else ""
        parts.append(f"{state.waiting} pending{off}")
    if state.failed:
        parts.append(f"{state.failed} failed")
    if state.gps is not None and state.gps.error:
        parts.append("no position")
    if state.next_tag not in (None, state.tag_id):
        parts.append(f"next {state.next_tag}")
    if state.seconds_per_cluster is not None:
        parts.append(f"{state.seconds_per_cluster:.0f} s/cluster")
    return "  ".join(parts)


def _iter_route_progress(state: WalkState, verb: str) -> Iterator[str]:
    """Yield the position on the route and the number of clusters done."""
    route = state.route
    if (at := state.progress) is not None:
        yield f"tree {at.tree}/{at.trees}, cluster {at.cluster}/{at.clusters}"
    elif state.learning and state.tree:
        yield f"tree {state.tree}"
    skipped = f", {route.skipped} skipped" if route.skipped else ""
    yield f"{route.taken}/{len(route.stops)} {verb}{skipped}"


def format_fruitlet_count(state: WalkState) -> str:
    """Format how many of the fruitlets on the tree have a size, as in 5/6, once a view counts."""
    listed = state.fruitlets
    return f"{listed.count(Presence.SIZED)}/{listed.on_tree}" if listed.used else ""


def format_list_heading(listed: FruitletList) -> str:
    """Format the counts above the fruitlet list."""
    if not listed.used:
        return f"{format_count(listed.on_tree, 'fruitlet')} expected" if listed.fruitlets else ""
    fallen = f", {count} fallen" if (count := listed.count(Presence.FALLEN)) else ""
    views = format_count(len(listed.used), "view")
    return f"{listed.count(Presence.SIZED)} of {listed.on_tree} sized{fallen}, {views}"


def format_list_row(row: ListedFruitlet, has_views: bool) -> str:
    """Format a fruitlet's size and growth, or why it has none, without its number."""
    if row.diameter_mm is not None:
        size = f"{row.diameter_mm:5.2f} mm{format_sd(row.sd_mm)}"
        if row.rate_mm_per_day is not None:
            return f"{size} {row.rate_mm_per_day:+.2f}/day"
        return f"{size} match?" if row.is_uncertain else size
    last = "" if row.last_mm is None else f"was {row.last_mm:.2f} mm"
    if not has_views and row.presence is Presence.NOT_SEEN:
        return last or "had no size"
    return ", ".join(filter(None, (row.answer or PRESENCE_LABELS[row.presence], last)))


def suggest_actions(state: WalkState) -> tuple[str, ...]:
    """Return the actions that answer the banner, whose buttons are highlighted."""
    if state.shown is None:
        return ("shoot",) if state.tag_id is not None or state.learning else ()
    if state.shown.status is None:
        return ("shoot",) if state.shown.record.action is Action.RETAKE else ()
    if has_question(state):
        return ("fallen", "hidden")
    is_over = state.fruitlets.next_step in (NextStep.DONE, NextStep.CONFIRM)
    return ("finish",) if is_over else ("shoot",)


def has_question(state: WalkState) -> bool:
    """Return whether the scan asks about a fruitlet."""
    return state.fruitlets.next_step is NextStep.CONFIRM and bool(state.fruitlets.unsettled)


def _build_aim_prompt(state: WalkState) -> Banner:
    """Return the banner that says what to photograph next, or that the camera is lost."""
    if state.camera is CameraState.LOST:
        default = "The camera is not responding. Check its cable, then press Space."
        calipers = f" Press {get_key_label('M')} to measure with calipers instead."
        message = (state.camera_error or default) + calipers
        return Banner("CAMERA", "cross", Tone.BAD, message)
    if state.learning:
        tree = f" of tree {state.tree}" if state.tree else ""
        known = "No known clusters are left. " if state.route.stops else ""
        known += f"{format_summary(state.summary)} " if state.summary is not None else ""
        message = f"{known}Aim at a tag{tree} and press Space to add it to the route."
        message += f" {get_key_label('W')}: next tree."
        return Banner("AIM", "none", Tone.PLAIN, message)
    count = state.fruitlets.count_before
    before = "" if count is None else f"It had {format_count(count, 'fruitlet')} on the last visit."
    aim = f"Aim at {cluster_name(state.tag_id)} and press Space."
    tone = Tone.ASK if state.space_warning else Tone.PLAIN
    return Banner("AIM", "none", tone, f"{aim} {state.space_warning or before}".rstrip())


def _build_scan_banner(state: WalkState, shown: DisplayedCapture, result: AnalysisResult) -> Banner:
    """Return the banner with the scan's next step, and any flaw of its last photo."""
    listed, enter = state.fruitlets, get_key_label("Enter")
    is_rejected = shown.record.action is Action.RETAKE
    reasons = (reason.text for reason in result.verdict.reasons if not is_rejected)
    flaws = " ".join((*reasons, *state.warnings))
    if listed.next_step is NextStep.RETAKE:
        if flaws == "" and not is_rejected:
            flaws = "This photo repeats an earlier one."
        return Banner("RETAKE", "cross", Tone.BAD, f"{flaws} Press Space to retake it.".lstrip())
    # The other flaws only cost sizes, which the list shows.
    warning = f" {flaws}" if result.verdict.status is Status.CONFIRM else ""
    if listed.next_step is NextStep.DONE:
        message = f"Press {enter} to go on, or {get_key_label('+')} if you see one more fruitlet."
        return Banner("DONE", "tick", Tone.ASK if warning else Tone.GOOD, message + warning)
    if listed.next_step is NextStep.CONFIRM:
        return Banner("CONFIRM", "query", Tone.ASK, format_question(listed) + warning)
    numbers = ", ".join(str(each.number) for each in listed.unsettled)
    noun = "fruitlets" if len(listed.unsettled) > 1 else "fruitlet"
    purpose = f" to find {noun} {numbers}" if numbers else ""
    move = f"Move {listed.turn_deg} degrees {listed.next_step}{purpose} and press Space"
    message = f"{move}, or {enter} to finish now. {flaws}".rstrip()
    return Banner(listed.next_step.upper(), "none", Tone.BUSY, message)


def format_question(listed: FruitletList) -> str:
    """Ask about the first fruitlet that five views have not settled."""
    if not listed.unsettled:
        return f"No fruitlet was found. Press {get_key_label('Enter')} if the cluster has none."
    asked = listed.unsettled[0]
    if asked.presence is Presence.SEEN:
        return (
            f"Fruitlet {asked.number} has no size. Press {get_key_label('Z')} to mark its edges,"
            f" or {get_key_label('H')} if it is hidden."
        )
    return (
        f"Has fruitlet {asked.number} fallen ({get_key_label('F')}), or is it hidden"
        f" ({get_key_label('H')})?"
    )


def _build_pending_banner(state: WalkState, shown: DisplayedCapture) -> Banner:
    """Return the banner for a capture that has no result because analysis failed or waits."""
    if shown.stage is Stage.FAILED:
        return Banner(
            "NO SIZES",
            "query",
            Tone.ASK,
            f"Analysis failed: {shown.record.failure} Press {get_key_label('I')}, then R to"
            " try again.",
        )
    if state.uncalibrated:
        return Banner("SAVED", "dots", Tone.ASK, state.uncalibrated)
    if state.analysis.state is AnalysisState.STOPPED:
        message = (
            f"The analysis has stopped. Press {get_key_label('I')}, then R to restart it."
            f" {state.analysis.last_error}"
        )
        return Banner("SAVED", "dots", Tone.ASK, message.rstrip())
    if state.analysis.state is AnalysisState.RESTARTING:
        message = "The photo is saved and will be analyzed after a restart. You can move on."
        return Banner("SAVED", "dots", Tone.BUSY, message)
    return Banner(
        "SAVED", "dots", Tone.BUSY, ("The photo is saved and is being analyzed. You can move on.")
    )


def format_last_title(last: DisplayedCapture) -> str:
    """Format the label that distinguishes the last visit's image from a current one."""
    return f"LAST VISIT {last.record.day:%d %b}".upper()


def format_last_sizes(last: DisplayedCapture, listed: FruitletList) -> str:
    """Format the last sizes by fruitlet number, as in "18 May (mm)  1:9.1  2:8.7"."""
    sizes = (
        f"{each.number}:{format_optional(each.last_mm, '.1f')}"
        for each in listed.fruitlets
        if each.before not in (None, Presence.FALLEN)
    )
    return f"{last.record.day:%d %b} (mm)  {'  '.join(sizes)}"
