"""The text of the Walk screen: banner, quality lights, progress and the last visit."""

from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum

from fieldcam.growth.by_sizes.walked import ENOUGH_CLUSTERS
from fieldcam.session.summary import left_over, named_tags
from fieldcam.tui.keys import key
from fieldcam.values import Action, ClusterReading, ReasonCode, Status, WalkRoute, cluster_name
from fieldcam.values.state import CameraState, Shown, Stage, WalkState, WalkSummary
from fieldcam.values.status import AnalysisState
from fieldcam.words import number_of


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

    word: str
    shape: str
    tone: Tone
    sentence: str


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
        ReasonCode.SWAPPED_EYES,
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


def banner(state: WalkState) -> Banner:
    """Return the banner for the most important thing in a state."""
    if state.camera is CameraState.EXPOSING:
        what = _here(state).lower()
        sentence = f"Photographing {what}: hold still. {state.patience}".rstrip()
        return Banner("TAKING", "dots", Tone.BUSY, sentence)
    if state.tag_id is None and state.shown is None and not state.learning:
        return all_done(state)
    if state.shown is None:
        return _before_the_picture(state)
    if state.shown.record.action is Action.ACCEPT:
        return Banner("DONE", "tick", Tone.GOOD, f"{_here(state)} was accepted.")
    if state.shown.record.action is Action.RETAKE:
        what = "it" if state.tag_id is None else cluster_name(state.tag_id)
        return Banner("AGAIN", "cross", Tone.BAD, f"Retake {what}: press Space.")
    if state.shown.reading is not None:
        return _verdict(state, state.shown.reading)
    return _without_reading(state, state.shown)


def all_done(state: WalkState) -> Banner:
    """Return the banner for when no cluster is due, listing any unfinished ones."""
    summary = "" if state.summary is None else summed_up(state.summary)
    if rest := left_over(state.route):
        parts = f"{rest} {key('O')} goes there.", summary, "Q quits.", state.afterwards
        return Banner("DONE", "query", Tone.ASK, " ".join(filter(None, parts)))
    needs = "No cluster on this route needs a photo."
    following = "" if state.summary is None else what_next(state.summary)
    told = needs, summary, following, "Q quits.", state.afterwards
    return Banner("ALL DONE", "tick", Tone.GOOD, " ".join(filter(None, told)))


def summed_up(summary: WalkSummary) -> str:
    """Format the counts of taken, retaken and skipped clusters and of missing fruitlets."""
    doubtful = (
        f"kept against the verdict: {named_tags(summary.doubtful)}"
        if summary.doubtful
        else "no verdicts overridden"
    )
    missing = f"missing: {summary.fallen} fallen, {summary.hidden} hidden"
    counts = f"Taken {summary.taken}, retaken {summary.retaken}, skipped {summary.skipped}"
    return f"{counts}; {missing}; {doubtful}."


def what_next(summary: WalkSummary) -> str:
    """Return the next step, which depends on whether there are two visits for a forecast."""
    if summary.visited_before:
        return f"{key('B')}, then G shows the fruit set and whether to thin again."
    again = "Walk again in three or more days"
    return f"{again}. Then {key('B')} and G show the fruit set."


def any_cluster(route: WalkRoute) -> str:
    """Return the instructions for an untagged block."""
    left = ENOUGH_CLUSTERS - route.taken
    more = f"{number_of(left, 'more cluster')} needed for" if left > 0 else "Enough for"
    return (
        f"Pick any cluster without looking at its fruit, center it and press Space. {more}"
        " a forecast from sizes."
    )


def not_saved(sentence: str) -> Banner:
    """Return the banner for a failed save, which takes precedence over all others."""
    return Banner(NOT_SAVED, "cross", Tone.BAD, sentence)


def lights(shown: Shown | None) -> dict[str, bool | None]:
    """Return whether each quality of a capture is good, from its verdict, or None if unknown."""
    if shown is None or shown.reading is None:
        return dict.fromkeys(LIGHTS)
    found = {reason.code for reason in shown.reading.verdict.reasons}
    unknown = _not_measured(found)
    return {
        name: False if found.intersection(codes) else None if name in unknown else True
        for name, codes in LIGHTS.items()
    }


def _not_measured(found: set[ReasonCode]) -> set[str]:
    """Return the unknown qualities: depth without a tag, and also sharpness in bad light."""
    if ReasonCode.NO_TAG not in found:
        return set()
    return {"depth", "sharpness"} if found.intersection(LIGHTS["light"]) else {"depth"}


def progress(state: WalkState) -> str:
    """Format the walk's progress in one line."""
    parts = [] if state.tag_id is None else [cluster_name(state.tag_id)]
    parts += _so_far(state)
    if state.waiting:
        off = ", analysis off" if state.analysis.state is AnalysisState.STOPPED else ""
        parts.append(f"{state.waiting} pending{off}")
    if state.failed:
        parts.append(f"{state.failed} failed")
    if state.gps is not None and state.gps.trouble:
        parts.append("no position")
    if state.next_tag not in (None, state.tag_id):
        parts.append(f"next {state.next_tag}")
    if state.seconds_per_cluster is not None:
        parts.append(f"{state.seconds_per_cluster:.0f} s/cluster")
    return "  ".join(parts)


def _so_far(state: WalkState) -> Iterator[str]:
    """Yield the position on the route and the number of clusters done."""
    route = state.route
    if route.without_tags:
        yield f"{number_of(route.taken, 'cluster')} taken"
        return
    if (at := state.progress) is not None:
        yield f"tree {at.tree}/{at.trees}, cluster {at.cluster}/{at.clusters}"
    elif state.learning and state.tree:
        yield f"tree {state.tree}"
    skipped = f", {route.skipped} skipped" if route.skipped else ""
    yield f"{route.taken}/{len(route.stops)} taken{skipped}"


def counted(state: WalkState) -> str:
    """Format the fruitlet count against the last visit, as in 5/6, once there is a result."""
    if state.shown is None or state.shown.living is None:
        return ""
    return (
        f"{state.shown.living}" if state.before is None else f"{state.shown.living}/{state.before}"
    )


def sizes_heading(state: WalkState) -> str:
    """Format the target's fruitlet count with the marks for unseen fruitlets."""
    if state.shown is None or state.shown.living is None:
        return ""
    before = "" if state.before is None else f", last visit {state.before}"
    if state.before is not None and state.shown.living > state.before:
        before = f", {state.shown.living - state.before} more than last visit"
    marks = "".join(f", {mark.count} {mark.mark}" for mark in state.marks)
    return f"{number_of(state.shown.living, 'fruitlet')}{before}{marks}"


def _here(state: WalkState) -> str:
    if state.tag_id is None and state.route.without_tags:
        return "Another cluster"
    return cluster_name(state.tag_id).capitalize()


def _before_the_picture(state: WalkState) -> Banner:
    if state.camera is CameraState.LOST:
        usual = "The camera is not responding. Check its cable, then press Space."
        sentence = state.camera_trouble or usual
        return Banner("CAMERA", "cross", Tone.BAD, sentence)
    if state.route.without_tags and state.tag_id is None:
        return Banner("AIM", "none", Tone.PLAIN, any_cluster(state.route))
    if state.learning:
        tree = f" of tree {state.tree}" if state.tree else ""
        known = "No known clusters are left. " if state.route.stops else ""
        known += f"{summed_up(state.summary)} " if state.summary is not None else ""
        sentence = f"{known}Aim at a tag{tree} and press Space to add it to the route."
        sentence += f" {key('W')}: next tree."
        return Banner("AIM", "none", Tone.PLAIN, sentence)
    before = ""
    if state.before is not None:
        before = f" It had {number_of(state.before, 'fruitlet')} on the last visit."
    return Banner("AIM", "none", Tone.PLAIN, f"{_here(state)}: aim and press Space.{before}")


def _verdict(state: WalkState, reading: ClusterReading) -> Banner:
    """Show the stored verdict unchanged, followed by what the operator can do about it."""
    verdict = reading.verdict
    reasons = (reason.text for reason in verdict.reasons)
    sentence = " ".join((*reasons, *state.warnings, *_next_steps(state, reading)))
    shape, tone = VERDICT_STYLES[verdict.status]
    if not sentence and verdict.status is Status.ACCEPT:
        sentence = f"Good photo. {key('Enter')} accepts it."
    return Banner(verdict.status.upper(), shape, tone, sentence)


def _next_steps(state: WalkState, reading: ClusterReading) -> Iterator[str]:
    if reading.verdict.status is Status.RETAKE:
        return
    codes = {reason.code for reason in reading.verdict.reasons}
    count = None if state.shown is None else state.shown.living
    if count not in (None, len(reading.target)):
        yield f"Corrected count: {count}."
    if ReasonCode.OTHER_CLUSTER in codes:
        yield f"{key('C')} selects the other cluster."
    if state.missing:
        marked = f", {state.told} marked" if state.told else ""
        yield f"{state.missing} missing{marked}. Press {key('2')} to compare the days."
    elif ReasonCode.MORE_THAN_BEFORE in codes:
        yield f"{key('Enter')} keeps all, {key('X')} strikes one, {key('2')} compares the days."


def _without_reading(state: WalkState, shown: Shown) -> Banner:
    if shown.stage is Stage.FAILED:
        return Banner(
            "NO SIZES",
            "query",
            Tone.ASK,
            f"Analysis failed: {shown.record.failure} {key('I')} then R tries again.",
        )
    if state.uncalibrated:
        return Banner("SAVED", "dots", Tone.ASK, state.uncalibrated)
    if state.analysis.state is AnalysisState.STOPPED:
        sentence = (
            f"The analysis has stopped. {key('I')} then R restarts it. {state.analysis.last_error}"
        )
        return Banner("SAVED", "dots", Tone.ASK, sentence.rstrip())
    if state.analysis.state is AnalysisState.RESTARTING:
        sentence = "Saved. It will be analyzed after a restart. You can move on."
        return Banner("SAVED", "dots", Tone.BUSY, sentence)
    return Banner("SAVED", "dots", Tone.BUSY, "Saved and being analyzed. You can move on.")
