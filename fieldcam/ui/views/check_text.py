"""The words of a check: why a list needs one, and what confirming it says."""

from collections.abc import Sequence
from datetime import date

from fieldcam._util.text import format_count, format_day
from fieldcam.season.commands.checks import format_numbers
from fieldcam.season.queries.strips import PRESENCE_LABELS
from fieldcam.types import EntryId, Presence
from fieldcam.types.fruitlet_lists import (
    Ambiguity,
    Disagreement,
    FruitletList,
    ListedFruitlet,
    ScanOutcome,
)

AMBIGUITIES = {
    Ambiguity.WHICH_CLUSTER: "This may be a neighbor.",
    Ambiguity.UNLIKE_LAST_VISIT: "It looks unlike the last visit.",
    Ambiguity.MIXED_VIEWS: "A photo shows the tag elsewhere.",
    Ambiguity.AFTER_BARE: "The cluster was called bare.",
    Ambiguity.OTHER_CLUSTER: "This list was marked as wrong.",
}
DISAGREEMENTS = {
    Disagreement.CONFLICT: "Two people changed this list differently.",
    Disagreement.REPLACED: "A new loop has dropped its corrections.",
    Disagreement.NEW_FRUIT: "More fruit was found since the last edit.",
    Disagreement.LOST_FRUIT: "A listed fruitlet is no longer detected.",
    Disagreement.OTHER_VIEWS: "Later photos show other fruit.",
    Disagreement.NEW_ABSENCE: "Another fruitlet of the last visit is missing.",
    Disagreement.GAINED_FRUIT: "An earlier check ruled out {gained}.",
    Disagreement.CALIPERS: "Its caliper entries are not tied to the earlier photos.",
    Disagreement.EARLIER_CHANGED: "The last visit's list was corrected. Check the matches.",
}
CHECK_HINT = "Confirm the list, or correct it."
LINK_QUESTION = "Is the ringed fruit in both photos one cluster?"


def format_reason(listed: FruitletList) -> str:
    """Say why a list needs a check, and what to do."""
    if listed.ambiguity is Ambiguity.AFTER_BARE:
        return f"{AMBIGUITIES[listed.ambiguity]} Is the ringed fruit its own?"
    if listed.is_link_in_doubt:
        return LINK_QUESTION
    if listed.counted is not None:
        return f"The count is {listed.counted}, but the list has {listed.present}. {CHECK_HINT}"
    if listed.disagreements:
        gained = [row for row in listed.fruitlets if row.is_gained]
        numbers = format_numbers(gained) if gained else "some of its fruit"
        return f"{DISAGREEMENTS[listed.disagreements[0]].format(gained=numbers)} {CHECK_HINT}"
    if listed.ambiguity is not None:
        return f"{AMBIGUITIES[listed.ambiguity]} {CHECK_HINT}"
    if listed.is_empty:
        return "No fruitlet was found. Tap any that you see."
    if unsized := [row for row in listed.unsettled if row.is_present]:
        verb = "have" if len(unsized) > 1 else "has"
        return f"{format_numbers(unsized).capitalize()} {verb} no size. {CHECK_HINT}"
    if missing := listed.unsettled:
        verb = "were" if len(missing) > 1 else "was"
        return f"{format_numbers(missing).capitalize()} {verb} not found. {CHECK_HINT}"
    if doubtful := listed.doubtful:
        matched = [row for row in doubtful if row.is_present]
        doubt = "may have the wrong match" if matched else "probably fell"
        return f"{format_numbers(matched or doubtful).capitalize()} {doubt}. {CHECK_HINT}"
    if listed.is_changed:
        return "Confirm the list once it is right."
    return f"Few angles were usable, so one may be hidden. {CHECK_HINT}"


def name_unsettled(listed: FruitletList) -> str:
    """Begin a sentence about the unsettled fruitlets, as in "Numbers 3 and 5 have"."""
    verb = "have" if len(listed.unsettled) > 1 else "has"
    return f"{format_numbers(listed.unsettled).capitalize()} {verb}"


def format_choice(row: ListedFruitlet, view: EntryId) -> str:
    """Say what can be done with a fruitlet that was selected in a view."""
    if row.refs and all(ref.view != view for ref in row.refs):
        return "Other photos show it, and its mark is where it should be."
    if row.refs and row.diameter_mm is None:
        return "Measure it, or remove it if it is not this cluster's."
    return "Remove it if it is not a fruitlet of this cluster."


def format_elsewhere(rows: Sequence[ListedFruitlet]) -> str:
    """Name the fruitlets that only other photos show, or return "" for none."""
    return f"{', '.join(str(row.number) for row in rows)} in other photos" if rows else ""


def format_size_before(row: ListedFruitlet) -> str:
    """Format a fruitlet's size on the last visit, or why it had none."""
    assert row.before is not None
    if row.before is Presence.SIZED and row.last_mm is not None:
        return f"{row.last_mm:.1f}"
    return PRESENCE_LABELS[row.before]


def format_confirmation(listed: FruitletList, is_at_tree: bool) -> str:
    """Return the label of the button that confirms a list, which names what follows."""
    is_whole = is_at_tree and not listed.is_partial
    if not listed.present and (is_whole or listed.is_complete):
        return "It is bare"
    if not listed.present or listed.ambiguity is Ambiguity.OTHER_CLUSTER:
        return "None of these is its fruit"
    label = f"Confirm {format_count(listed.present, 'fruitlet')}"
    if listed.ambiguity is not None:
        label += " as this tag's"
    elif _has_doubt(listed):
        label += " anyway"
    if is_whole and listed.missing:
        label += f"; {format_numbers(listed.missing)} fell"
    return label


def _has_doubt(listed: FruitletList) -> bool:
    """Return whether confirming overrules a doubt, such as a short loop or an import's warning."""
    is_left_out = listed.outcome is ScanOutcome.UNKNOWN
    is_disputed = listed.ambiguity is not None or bool(listed.disagreements)
    return is_left_out or is_disputed or listed.counted is not None


def format_wrong(day: date) -> str:
    """Return the answer that the list of a day is not of the tag's cluster."""
    return f"{format_day(day)} is wrong"


def format_tally(listed: FruitletList, has_dots: bool = False, awaits_views: bool = False) -> str:
    """Format how many of the fruitlets on the tree have a size, once the list has a usable view.

    `awaits_views` says whether more views are being taken or analyzed.
    """
    sized = listed.count(Presence.SIZED)
    dots = f"{'● ' * sized}{'○ ' * (listed.on_tree - sized)} " if has_dots else ""
    if 0 < sized == listed.on_tree and (awaits_views or listed.next_step.is_move):
        return f"{dots}{sized} sized"  # Otherwise, the scan would look finished.
    return f"{dots}{sized} of {listed.on_tree}" if listed.used else ""
