"""The words for a route's unfinished clusters, which commands and screens share."""

from collections.abc import Sequence

from fieldcam.types import ScanState, WalkRoute

MAX_LISTED_TAGS = 6
"""The number of tags that fit on one line."""
UNFINISHED_LABELS = {
    ScanState.SKIPPED: "Skipped",
    ScanState.WAITING: "Not analyzed",
}


def format_unfinished(route: WalkRoute) -> str:
    """List the unfinished clusters, as in "Skipped: tag 9.", or return an empty string."""
    sentences = []
    for state, label in UNFINISHED_LABELS.items():
        tags = [stop.tag_id for stop in route.stops if stop.state is state]
        if tags:
            sentences.append(f"{label}: {format_tags(tags)}.")
    return " ".join(sentences)


def format_tags(tags: Sequence[int]) -> str:
    """Format tags as in "tags 9, 10", truncating a long list."""
    named = ", ".join(str(tag_id) for tag_id in tags[:MAX_LISTED_TAGS])
    more = f" and {len(tags) - MAX_LISTED_TAGS} more" if len(tags) > MAX_LISTED_TAGS else ""
    noun = "tag" if len(tags) == 1 else "tags"
    return f"{noun} {named}{more}"
