"""Blocks, visits and routes, with the decisions and settings recorded for them."""

from enum import StrEnum

EntryId = str
"""The UUID of a database row."""


class Action(StrEnum):
    """The operator's decision on a capture."""

    ACCEPT = "accept"
    RETAKE = "retake"
    DISCARD = "discard"

    @property
    def label(self) -> str:
        """The decision as shown to the operator."""
        labels = {Action.ACCEPT: "accepted", Action.RETAKE: "marked for retake"}
        return labels.get(self, "discarded")


class Answer(StrEnum):
    """The reason why a cluster has fewer fruitlets than on the last visit."""

    FALLEN = "fallen"
    HIDDEN = "hidden"


class MarkKind(StrEnum):
    """An observation by the operator that the camera cannot make."""

    FALLEN = "fallen"
    HIDDEN = "hidden"
    KING = "king"
    NOT_A_FRUITLET = "not_a_fruitlet"
    ADDED_BY_HAND = "added_by_hand"

    @property
    def label(self) -> str:
        """The name of the mark as shown to the operator."""
        return "struck out" if self is MarkKind.NOT_A_FRUITLET else self.replace("_", " ")


class Setting(StrEnum):
    """A numeric setting for a block or one of its trees."""

    TARGET_FRUIT_PER_TREE = "target_fruit_per_tree"
    """The target crop load in fruit/tree."""
    BLOOM_CLUSTERS_PER_TREE = "bloom_clusters_per_tree"
    """The bloom count in flower clusters per tree."""
    TRUNK_GIRTH_MM = "trunk_girth_mm"
    """The trunk circumference at the height where it is measured every year."""
    TARGET_FRUIT_PER_CM2 = "target_fruit_per_cm2"
    """The target crop load in fruit per cm2 of trunk cross-sectional area (TCSA)."""
    PRICE_PER_FRUIT = "price_per_fruit"
    """The price of one apple at harvest, in the grower's currency."""
    TAG_SIZE_MM = "tag_size_mm"
    """The side length of the black square on the block's tags."""
    WITHOUT_TAGS = "without_tags"
    """1 if the block has no tags, so that each walk samples different clusters."""


class DataKind(StrEnum):
    """The kind of data in a data folder."""

    FIELD = "field"
    SIMULATED = "simulated"
