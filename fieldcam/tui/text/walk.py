"""The text of the Walk screen: banner, quality lights, progress and the last visit."""

from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum

from fieldcam._util.text import format_count, format_optional
from fieldcam.dataset.comparison import LastVisit, MissingTrack
from fieldcam.growth.rates import Growth, needs_second_view
from fieldcam.session.view import format_tags, format_unfinished
from fieldcam.tui.keys import get_key_label
from fieldcam.types import (
    Action,
    AnalysisResult,
    Flag,
    Presence,
    ReasonCode,
    Status,
    cluster_name,
)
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
VERDICT_STYLES = {
    Status.ACCEPT: ("tick", Tone.GOOD),
    Status.CONFIRM: ("query", Tone.ASK),
    Status.RETAKE: ("cross", Tone.BAD),
}


def build_banner(state: WalkState) -> Banner:
    """Return the Walk screen's banner: the verdict, the current activity or the next step."""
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
    if state.shown.record.action is Action.ACCEPT:
        return Banner(
            "DONE", "tick", Tone.GOOD, f"{cluster_name(state.tag_id).capitalize()} was accepted."
        )
    if state.shown.record.action is Action.RETAKE:
        what = "it" if state.tag_id is None else cluster_name(state.tag_id)
        return Banner("AGAIN", "cross", Tone.BAD, f"Press Space to retake {what}.")
    if state.shown.result is not None:
        return _build_verdict_banner(state, state.shown.result)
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
    """Format the counts of taken, retaken and skipped clusters and of missing fruitlets."""
    overridden = (
        f"kept despite the verdict: {format_tags(summary.overridden_tags)}"
        if summary.overridden_tags
        else "no verdicts overridden"
    )
    missing = f"missing: {summary.fallen} fallen, {summary.hidden} hidden"
    counts = f"Taken {summary.taken}, retaken {summary.retaken}, skipped {summary.skipped}"
    return f"{counts}; {missing}; {overridden}."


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
    """Format the fruitlet count against the last visit, as in 5/6, if the photo is usable."""
    if state.shown is None or state.shown.living is None or _needs_retake(state.shown):
        return ""
    return (
        f"{state.shown.living}"
        if state.previous_count is None
        else f"{state.shown.living}/{state.previous_count}"
    )


def _needs_retake(shown: DisplayedCapture) -> bool:
    action = shown.record.action
    return action is Action.RETAKE or (action is None and shown.status is Status.RETAKE)


def suggest_actions(state: WalkState) -> tuple[str, ...]:
    """Return the actions that answer the banner, whose buttons are highlighted."""
    shown = state.shown
    if shown is None or shown.record.action is Action.RETAKE:
        return ("shoot",) if state.tag_id is not None or state.learning else ()
    if shown.record.action is not None or shown.status is None:
        return ()
    if state.missing:
        return ("fallen", "hidden")
    return ("retake",) if shown.status is Status.RETAKE else ("accept",)


def format_sizes_heading(state: WalkState) -> str:
    """Format the target's fruitlet count with the marks for unseen fruitlets."""
    if state.shown is None or state.shown.living is None:
        return ""
    before = "" if state.previous_count is None else f", last visit {state.previous_count}"
    if state.previous_count is not None and state.shown.living > state.previous_count:
        before = f", {state.shown.living - state.previous_count} more than on the last visit"
    marks = "".join(f", {mark.count} {mark.mark}" for mark in state.marks)
    return f"{format_count(state.shown.living, 'fruitlet')}{before}{marks}"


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
    before = ""
    if state.previous_count is not None:
        before = f" It had {format_count(state.previous_count, 'fruitlet')} on the last visit."
    return Banner(
        "AIM",
        "none",
        Tone.PLAIN,
        (f"Aim at {cluster_name(state.tag_id)} and press Space.{before}"),
    )


def _build_verdict_banner(state: WalkState, result: AnalysisResult) -> Banner:
    """Return a banner with the stored verdict and what the operator can do about it."""
    verdict = result.verdict
    reasons = (reason.text for reason in verdict.reasons)
    message = " ".join((*reasons, *state.warnings, *_iter_next_steps(state, result)))
    shape, tone = VERDICT_STYLES[verdict.status]
    if not message and verdict.status is Status.ACCEPT:
        message = f"Good photo. Press {get_key_label('Enter')} to accept it."
    return Banner(verdict.status.upper(), shape, tone, message)


def _iter_next_steps(state: WalkState, result: AnalysisResult) -> Iterator[str]:
    """Yield hints on corrected counts and the keys that resolve a verdict's questions.

    Nothing is yielded for a RETAKE verdict.
    """
    if result.verdict.status is Status.RETAKE:
        return
    codes = {reason.code for reason in result.verdict.reasons}
    count = None if state.shown is None else state.shown.living
    if count not in (None, len(result.target)) or any(
        Flag.MANUAL in f.flags for f in result.target
    ):
        yield f"Corrected count: {count}."
    if ReasonCode.OTHER_CLUSTER in codes:
        yield f"Press {get_key_label('C')} to select the other cluster."
    if state.missing:
        marked = f", {state.marked_count} marked" if state.marked_count else ""
        yield (
            f"{state.missing} missing{marked}. Press {get_key_label('2')} to compare the days, or"
            f" {get_key_label('Z')} if you can see it in the photo."
        )
    elif ReasonCode.UNCERTAIN_FRUIT in codes:
        yield f"Press {get_key_label('Z')} to look, or {get_key_label('Enter')} to accept."
    elif ReasonCode.MORE_THAN_BEFORE in codes:
        yield (
            f"Press {get_key_label('Enter')} to keep all, {get_key_label('X')} to exclude one, or"
            f" {get_key_label('2')} to compare the days."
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


def format_last_heading(last: LastVisit) -> str:
    """Format the heading above the last visit's sizes."""
    count = format_count(last.shown.living or 0, "fruitlet")
    return f"Last visit, {last.shown.record.day:%d %b}: {count}"


def format_last_title(last: LastVisit) -> str:
    """Format the label that distinguishes the last visit's image from a current one."""
    return f"LAST VISIT {last.shown.record.day:%d %b}".upper()


def format_last_sizes(last: LastVisit) -> str:
    """Format the sizes by fruitlet number, as in "18 May (mm)  1:9.1  2:8.7"."""
    result = last.shown.record.result
    if result is None:
        return ""
    sizes = (
        f"{seen.number or '?'}:{format_optional(seen.diameter_mm, '.1f')}"
        for seen in result.target
        if seen.living
    )
    return f"{last.shown.record.day:%d %b} (mm)  {'  '.join(sizes)}"


def format_growth_by_id(last: LastVisit) -> dict[int, str]:
    """Format each current fruitlet's total and daily growth, by ID."""
    return {
        fruitlet: _format_growth(each.growth) + (" ?" if each.uncertain else "")
        for fruitlet, each in last.growth.items()
        if each.growth is not None
    }


def format_missing_lines(last: LastVisit) -> Iterator[str]:
    """Yield a line for each missing fruitlet, labeled as in the image."""
    for each in last.missing:
        size = "no size" if each.diameter_mm is None else f"{each.diameter_mm:5.2f} mm"
        yield f" {format_missing_label(each):>3}  {size}: {_format_fate(each)}"


def format_missing_label(missing: MissingTrack) -> str:
    """Return a missing fruitlet's number with a question mark."""
    return f"{missing.number}?"


def get_reliable_rates(last: LastVisit) -> tuple[float, ...]:
    """Return the growth rates in mm/day of the fruitlets that are not uncertain."""
    reliable = (each.growth for each in last.growth.values() if not each.uncertain)
    return tuple(growth.rate_mm_per_day for growth in reliable if growth is not None)


def format_second_view_hint(last: LastVisit, shown: DisplayedCapture, cutoff: float | None) -> str:
    """Describe what a second view could settle, or return an empty string.

    `cutoff` is the rate in mm/day below which a fruitlet abscises, or None if unknown.
    """
    result = shown.record.result
    asked = shown.record.view == 1 and shown.record.action is None
    if result is None or not asked:
        return ""
    hidden = [
        f"fruitlet {each.number} (hidden)"
        for each in last.missing
        if each.answer is None and each.presence is Presence.NOT_SEEN
    ]
    near = [
        f"fruitlet {each.number} (near the cutoff)"
        for each in last.growth.values()
        if each.growth is not None and needs_second_view(each.growth, each.sd_mm, cutoff)
    ]
    questions = ", ".join(hidden + near)
    return f"Take a second view ({get_key_label('S')}) of {questions}." if questions else ""


def _format_growth(growth: Growth) -> str:
    return f"{growth.grown_mm:+.2f} mm {growth.rate_mm_per_day:+.2f}/day"


def _format_fate(missing: MissingTrack) -> str:
    """Describe a missing fruitlet by the operator's answer, or else by how its spot looks."""
    if missing.answer is not None:
        return f"{missing.answer}, marked by hand"
    empty = missing.presence is Presence.FALLEN
    return "its spot looks empty" if empty else "it may be hidden"
