"""The banner and cues of the Aim screen."""

from dataclasses import dataclass

from fieldcam.session.aiming import AutoCapture
from fieldcam.tui.text.walk import Banner, Tone, build_done_banner
from fieldcam.types import WorkingRange, cluster_name
from fieldcam.types.state import CameraState, Cue, WalkState, Zone

BAR_MARGIN = 0.3
"""How far the range bar extends beyond each end of the working range, as a fraction of it."""
OUTSIDE, WORKING, BEST = ".", "=", "█"
ENDS = ("near ", " far")
PAUSED = Banner(
    "IDLE", "none", Tone.PLAIN, "The camera has not moved. Press Enter for the live view."
)


@dataclass(frozen=True, slots=True)
class CueLine:
    """One condition for a good capture. `good` is None while it is unknown."""

    name: str
    found: str
    good: bool | None


def build_aim_banner(state: WalkState, cue: Cue | None, automatic: AutoCapture) -> Banner:
    """Return the banner with the next thing to do."""
    if state.tag_id is None and not state.learning:
        return build_done_banner(state)
    if state.camera is CameraState.EXPOSING:
        return Banner(
            "TAKING",
            "dots",
            Tone.BUSY,
            (f"Hold still while {cluster_name(state.tag_id)} is photographed."),
        )
    if state.camera is CameraState.LOST:
        default = "The camera is not responding. Check its cable. It will reconnect automatically."
        message = state.camera_error or default
        return Banner("CAMERA", "cross", Tone.BAD, message)
    if cue is None or cue.expected_tag != state.tag_id:
        waiting = f"There is no preview of {cluster_name(state.tag_id)} yet."
        return Banner("WAIT", "dots", Tone.BUSY, waiting)
    return _check_cue(cue) or Banner(
        "READY", "tick", Tone.GOOD, _format_ready(state, cue, automatic)
    )


def build_cue_lines(cue: Cue | None) -> tuple[CueLine, ...]:
    """Return the aiming feedback lines for the tag, its range, stillness and the fruitlets.

    They have no values if `cue` is None.
    """
    if cue is None:
        return tuple(CueLine(name, "", None) for name in ("tag", "range", "still", "fruit"))
    has_all = None if cue.fruitlets is None else not cue.lacks_fruitlets
    motion = "" if cue.moved_mm is None else f"moved {cue.moved_mm:.0f} mm"
    return (
        _build_tag_line(cue),
        CueLine("range", _format_range(cue), None if cue.zone is None else cue.zone is Zone.GOOD),
        CueLine("still", motion, cue.still),
        CueLine("fruit", _format_count(cue), has_all),
    )


def format_provisional_sizes(cue: Cue | None) -> str:
    """List the diameters in a preview from left to right, or return "" if there are none."""
    if cue is None or not cue.fruitlets:
        return ""
    sizes = (
        "?" if each.diameter_mm is None else f"{each.diameter_mm:.1f}" for each in cue.fruitlets
    )
    return f"about  {' '.join(sizes)} mm"


def format_range_bar(cue: Cue | None, width: int) -> tuple[str, str]:
    """Return a marker line for the tag's range, and a bar of the working and best ranges."""
    length = max(1, width - sum(map(len, ENDS)))
    if cue is None or (working := cue.working_range) is None:
        return "", ENDS[0] + OUTSIDE * length + ENDS[1]
    lowest, highest = map(working.interpolate_mm, (-BAR_MARGIN, 1 + BAR_MARGIN))
    centers = [lowest + (n + 0.5) * (highest - lowest) / length for n in range(length)]
    bar = "".join(_get_bar_glyph(center_mm, working) for center_mm in centers)
    if cue.range_mm is None:
        return "", ENDS[0] + bar + ENDS[1]
    fraction = (cue.range_mm - lowest) / (highest - lowest)
    column = len(ENDS[0]) + min(length - 1, max(0, int(fraction * length)))
    return " " * column + "▼", ENDS[0] + bar + ENDS[1]


def format_automatic(state: WalkState, automatic: AutoCapture) -> str:
    """Describe whether automatic capture applies here."""
    if not automatic.on:
        return "Automatic capture is off. Press Space."
    if state.tag_id is None:
        return "This is a new tag, so press Space yourself."
    if not automatic.is_eligible(state):
        return "This tag already has a photo. Press Space."
    return "Automatic capture is ON."


def _check_cue(cue: Cue) -> Banner | None:
    """Return a banner for the most important aiming problem, or None if there is none."""
    if cue.problem:
        return Banner("AIM", "dots", Tone.BUSY, f"{cue.problem} Press Space to take the photo.")
    if cue.expected_tag is None:
        return _check_new_tag(cue) or _check_position(cue)
    if not cue.visible_tags:
        return Banner("NO TAG", "query", Tone.ASK, f"Bring tag {cue.expected_tag} into view.")
    if cue.expected_tag not in cue.visible_tags:
        seen = ", ".join(str(tag_id) for tag_id in cue.visible_tags)
        return Banner(
            "WRONG",
            "cross",
            Tone.BAD,
            (f"Tag {seen} is in view, but tag {cue.expected_tag} is expected."),
        )
    if not cue.in_view:
        return Banner("WRONG", "cross", Tone.BAD, f"Tag {cue.expected_tag} is in view twice.")
    return _check_position(cue)


def _check_new_tag(cue: Cue) -> Banner | None:
    """Return a banner for a tag problem when a new cluster is being added."""
    if not cue.visible_tags:
        return Banner("NO TAG", "query", Tone.ASK, "Bring a tag into view to add it to the route.")
    if not cue.in_view:
        return Banner("WHICH", "query", Tone.ASK, "Several tags are in view. Aim at only one.")
    return None


def _check_position(cue: Cue) -> Banner | None:
    """Return a banner if the range is unknown or the camera is not positioned well."""
    if cue.zone is None:
        message = "The range is unknown. Is the camera calibrated? Press Space to take the photo."
        return Banner("RANGE", "query", Tone.ASK, message)
    if cue.zone is Zone.NEAR:
        return Banner(
            "NEAR", "cross", Tone.ASK, (f"The range is {_format_range(cue)}. Move back a little.")
        )
    if cue.zone is Zone.FAR:
        return Banner("FAR", "cross", Tone.ASK, f"{_format_range(cue)}: move closer.")
    if not cue.still:
        return Banner("HOLD", "query", Tone.ASK, "Hold still.")
    if cue.flash_ready is False:
        return Banner("FLASH", "dots", Tone.BUSY, "The flash is charging.")
    if cue.lacks_fruitlets:
        message = f"{_format_count(cue)}. Try another angle, or press Space if fruit has dropped."
        return Banner("FEWER", "query", Tone.ASK, message)
    return None


def _format_ready(state: WalkState, cue: Cue, automatic: AutoCapture) -> str:
    """Return the instruction for taking the photo once the camera is aimed well."""
    if state.tag_id is None:
        return f"Press Space to photograph tag {cue.visible_tags[0]} and add it to the route."
    if automatic.on and automatic.is_eligible(state):
        return f"Hold still. Tag {state.tag_id} will be photographed automatically."
    return f"Press Space to photograph tag {state.tag_id}."


def _build_tag_line(cue: Cue) -> CueLine:
    """Return the aiming feedback line that lists the tags read and the expected one."""
    due = "" if cue.expected_tag is None else f", expected {cue.expected_tag}"
    if cue.problem:
        return CueLine("tag", f"not read{due}", None)
    seen = " ".join(str(tag_id) for tag_id in cue.visible_tags) or "none"
    return CueLine("tag", f"read {seen}{due}", cue.in_view)


def _format_count(cue: Cue) -> str:
    """Format the number of fruitlets, such as `4 of 5 in view`, or return "" if it is unknown."""
    if cue.fruitlets is None:
        return ""
    before = "" if cue.previous_count is None else f" of {cue.previous_count}"
    return f"{len(cue.fruitlets)}{before} in view"


def _format_range(cue: Cue) -> str:
    return "" if cue.range_mm is None else f"{cue.range_mm:.0f} mm"


def _get_bar_glyph(center_mm: float, working: WorkingRange) -> str:
    """Return the range bar character for a distance: outside, working or best range."""
    if center_mm not in working:
        return OUTSIDE
    return BEST if center_mm in working.best else WORKING
