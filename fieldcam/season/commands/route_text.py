"""The words for a route's tags and trees, which commands and screens share."""

from collections.abc import Sequence

from fieldcam.types import ScanState, WalkRoute

MAX_LISTED = 6
"""The number of tags or trees that fit on one line."""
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
            sentences.append(f"{label}: {format_labels('tag', tags)}.")
    return " ".join(sentences)


def format_labels(noun: str, labels: Sequence[object]) -> str:
    """Format labels as in "trees 1, 2 and 5 more", truncating a long list."""
    named = ", ".join(map(str, labels[:MAX_LISTED]))
    more = f" and {len(labels) - MAX_LISTED} more" if len(labels) > MAX_LISTED else ""
    return f"{noun} {named}{more}" if len(labels) == 1 else f"{noun}s {named}{more}"
