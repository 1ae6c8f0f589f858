"""Preset notes and skip reasons. Each is chosen with one digit, so a list has at most nine."""

NOTES = (
    "Fruitlets brown inside",
    "Scab or rust",
    "Insect damage",
    "Leaf tied over the cluster",
    "Wood or wire in the way",
    "Tag is on the wrong spur",
    "Tree is diseased",
)
SKIP_REASONS = (
    "Tag is missing",
    "Cluster not found",
    "Branch is broken",
    "Out of reach",
    "Wet leaves",
    "Wasps",
)
