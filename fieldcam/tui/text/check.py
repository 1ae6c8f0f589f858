"""The words of a check: why a list needs one, and what confirming it says."""

from fieldcam.commands.checks import format_numbers
from fieldcam.types import Presence
from fieldcam.types.scans import Ambiguity, FruitletList

AMBIGUITIES = {
    Ambiguity.WHICH_CLUSTER: "This may be a neighbor.",
    Ambiguity.UNLIKE_LAST_VISIT: "It looks unlike the last visit.",
    Ambiguity.MIXED_VIEWS: "A photo shows the tag elsewhere.",
    Ambiguity.UNLIKE_LATER_VISIT: "A later visit shows another cluster.",
}
TAP_HINT = "Tap a fruitlet to add or correct it."
LINK_QUESTION = "Do both pictures show the same cluster?"


def format_reason(listed: FruitletList) -> str:
    """Say why a list needs a check, and what to do."""
    if listed.is_link_in_doubt:
        return LINK_QUESTION
    if listed.ambiguity is not None:
        return f"{AMBIGUITIES[listed.ambiguity]} {TAP_HINT}"
    if listed.is_empty:
        return "No fruitlet was found. Tap any that you see."
    for row in listed.fruitlets:
        if row.may_be is not None:
            return f"Number {row.number}, sized by hand, may be {row.may_be}. Remove it if so."
    if listed.unsettled:
        return f"{name_unsettled(listed)} no size. {TAP_HINT}"
    if listed.is_changed:
        return "Confirm the list once it is right."
    return f"Few angles were usable, so one may be hidden. {TAP_HINT}"


def name_unsettled(listed: FruitletList) -> str:
    """Begin a sentence about the unsettled fruitlets, as in "Numbers 3 and 5 have"."""
    verb = "have" if len(listed.unsettled) > 1 else "has"
    return f"{format_numbers(listed.unsettled).capitalize()} {verb}"


def format_confirmation(listed: FruitletList, is_at_tree: bool) -> str:
    """Return the label of the button that confirms a list, which names what follows."""
    if not listed.present:
        return "It is bare" if is_at_tree else "None of these is its fruit"
    these = f"These {listed.present}" if listed.present > 1 else "This one"
    # Whether the last visit's fruitlets have fallen depends on a question that comes next.
    if not is_at_tree or listed.ambiguity is Ambiguity.UNLIKE_LAST_VISIT:
        return these
    return f"{these}{format_falls(listed)}"


def format_falls(listed: FruitletList) -> str:
    """Return the end of a label that names the missing fruitlets, or "" if there are none."""
    return f"; {format_numbers(listed.missing)} fell" if listed.missing else ""


def format_tally(listed: FruitletList, has_dots: bool = False) -> str:
    """Format how many of the fruitlets on the tree have a size, once a view counts."""
    sized = listed.count(Presence.SIZED)
    dots = f"{'● ' * sized}{'○ ' * (listed.on_tree - sized)} " if has_dots else ""
    if 0 < sized == listed.on_tree and listed.next_step.is_move:
        return f"{dots}{sized} of {sized} so far"  # Otherwise, the scan would look finished.
    return f"{dots}{sized} of {listed.on_tree}" if listed.used else ""
