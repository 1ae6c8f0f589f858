"""The text of the start screen."""

from datetime import date

from fieldcam.growth.recommendation import RecommendationCode, plan_next_visit
from fieldcam.growth.visits import MAX_SEASON
from fieldcam.growth.warnings import WarningCode
from fieldcam.report.growth_warnings import format_day
from fieldcam.season.queries.progress import BlockProgress

_NEEDS_ANSWER = (WarningCode.NO_BLOOM_COUNT, WarningCode.NO_TARGET, WarningCode.OPEN_QUESTION)


def format_due(season: BlockProgress, today: date) -> str:
    """Return the one thing that is due next in a block."""
    advice = season.advice
    last = season.last_visit
    if season.problem:
        return "It can't be read. Open it to see why."
    if last is None:
        return "Measure for the first time when the fruitlets are 6 to 7 mm wide."
    if today - last > MAX_SEASON:
        return f"The season is over. The last visit was on {format_day(last)}, {last.year}."
    if advice is not None:
        if advice.obstacle is not None and advice.obstacle.code in _NEEDS_ANSWER:
            return "Open the advice and answer its question."
        if advice.code in (RecommendationCode.ON_TARGET, RecommendationCode.DO_NOT_THIN):
            return "No further spray is needed."
        is_spray = advice.code.is_thinning
        if advice.evidence.window is not None and not advice.evidence.can_spray_in(0):
            too_late = "It is too late for chemical thinners."
            return f"{too_late} Thin by hand." if is_spray else too_late
        if is_spray:
            return "The crop is above the target. Open the advice before you spray."
    first, final = plan_next_visit(last, season.sprayed_on, advice)
    if today > final:
        return f"Measure again today. It was due by {format_day(final)}."
    until = final.day if final.month == first.month else format_day(final)
    due = f"Measure again between {format_day(first)} and {until}."
    window = advice and advice.evidence.window
    return (
        f"{due} By then, only hand thinning works." if window and not window.is_open(first) else due
    )
