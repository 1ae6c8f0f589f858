"""The lines of the Set-up screen."""

from dataclasses import dataclass
from enum import StrEnum
from statistics import mean

from fieldcam.session.set_up.setting_up import SetUpState, TreeFacts
from fieldcam.values import (
    TAG_SIZE_MM,
    BlockSummary,
    DayCorrection,
    Setting,
    SprayRecord,
    VisitSummary,
)
from fieldcam.words import number_of

WIDTH = 28
"""The width of the label column."""
UNKNOWN = "unknown"
WITH_TAGS = "yes"
WITHOUT_TAGS = "no: any clusters, forecast from sizes alone"


class Subject(StrEnum):
    """A line of the screen, whose value is its label."""

    OPERATOR = "Operator"
    BLOCK = "Block"
    FACTS = "Orchard, variety, season"
    TAGGED = "Clusters are tagged"
    TAGS = "Tag size, mm"
    TREES = "Trees"
    BLOOM = "Bloom clusters per tree"
    TARGET = "Target apples per tree"
    TRUNK = "Trunk girth"
    DENSITY = "Apples per cm\N{SUPERSCRIPT TWO} TCSA"
    PRICE = "Price per apple"
    SPRAYS = "Sprays"
    VISITS = "Visit dates"
    ROUTE = "Route"


@dataclass(frozen=True, slots=True)
class Line:
    """One line, which is disabled until it can be edited."""

    subject: Subject
    text: str
    alive: bool


def lines(state: SetUpState) -> tuple[Line, ...]:
    """Return all lines from top to bottom."""
    values = {
        Subject.OPERATOR: state.operator or UNKNOWN,
        Subject.BLOCK: UNKNOWN if state.block is None else state.block.name,
        Subject.FACTS: UNKNOWN if state.block is None else facts_line(state.block),
        Subject.TAGGED: WITHOUT_TAGS if state.number(Setting.WITHOUT_TAGS) else WITH_TAGS,
        Subject.TAGS: _tags(state),
        Subject.TREES: str(len(state.trees)) if state.trees else UNKNOWN,
        Subject.BLOOM: _bloom(state),
        Subject.TARGET: _number(state.number(Setting.TARGET_FRUIT_PER_TREE)),
        Subject.TRUNK: _trunk(state),
        Subject.DENSITY: _density(state),
        Subject.PRICE: _number(state.number(Setting.PRICE_PER_FRUIT)),
        Subject.SPRAYS: _sprays(state),
        Subject.VISITS: _visits(state),
        Subject.ROUTE: _route(state),
    }
    return tuple(
        Line(
            subject,
            f" {subject:<{WIDTH}}{value}",
            _alive(state, subject),
        )
        for subject, value in values.items()
    )


def facts_line(block: BlockSummary) -> str:
    """Format a block's orchard, variety and season."""
    season = str(block.season) if block.season else ""
    return ", ".join(filter(None, [block.orchard, block.variety, season])) or UNKNOWN


def visit_line(visit: VisitSummary, correction: DayCorrection | None = None) -> str:
    """Format a visit, with its original date, author and reason if it was corrected."""
    line = f"{visit.day}  {number_of(visit.captures, 'picture')}"
    if correction is None:
        return line
    who, why = correction.who and f" ({correction.who})", correction.why and f": {correction.why}"
    return f"{line}   was {correction.given}{who}{why}"


def spray_line(spray: SprayRecord) -> str:
    """Format a spray's date, product and rate."""
    return f"{spray.sprayed_on}  {spray.product}  {spray.rate}".rstrip()


def tree_line(tree: TreeFacts) -> str:
    """Format a tree's bloom count."""
    return f"tree {tree.label}: {_number(tree.bloom_clusters)}"


def trunk_line(tree: TreeFacts) -> str:
    """Format a tree's trunk girth."""
    return f"tree {tree.label}: {_girth(tree.girth_mm)}"


def _density(state: SetUpState) -> str:
    density = state.number(Setting.TARGET_FRUIT_PER_CM2)
    if density is None or state.number(Setting.TARGET_FRUIT_PER_TREE) is None:
        return _number(density)
    return f"{_number(density)}, unused: the target per tree applies"


def _girth(girth_mm: float | None) -> str:
    return UNKNOWN if girth_mm is None else f"{girth_mm / 10:.1f} cm"


def _number(value: float | None) -> str:
    return UNKNOWN if value is None else f"{value:g}"


def _bloom(state: SetUpState) -> str:
    common = state.number(Setting.BLOOM_CLUSTERS_PER_TREE)
    own = sum(tree.bloom_clusters not in (None, common) for tree in state.trees)
    return f"{_number(common)}   {own} counted individually" if own else _number(common)


def _trunk(state: SetUpState) -> str:
    girths = [tree.girth_mm for tree in state.trees if tree.girth_mm is not None]
    if not girths:
        return _girth(state.number(Setting.TRUNK_GIRTH_MM))
    return f"{_girth(mean(girths))}, mean of {number_of(len(girths), 'tree')}"


def _sprays(state: SetUpState) -> str:
    if not state.sprays:
        return "none"
    return f"{len(state.sprays)}, last {spray_line(state.sprays[-1])}"


def _tags(state: SetUpState) -> str:
    """Format the tag size, which is the default unless it was set."""
    said = state.number(Setting.TAG_SIZE_MM)
    return f"{TAG_SIZE_MM:g} (default)" if said is None else f"{said:g}"


def _alive(state: SetUpState, subject: Subject) -> bool:
    """Return whether a line can be edited, which needs a block or, for dates, a visit."""
    if subject is Subject.VISITS:
        return bool(state.visits)
    return state.block is not None or subject in (Subject.OPERATOR, Subject.BLOCK)


def _visits(state: SetUpState) -> str:
    if not state.visits:
        return "none"
    corrected = f", {len(state.corrections)} corrected" if state.corrections else ""
    return f"{len(state.visits)}, last {state.visits[-1].day}{corrected}"


def _route(state: SetUpState) -> str:
    clusters = 0 if state.block is None else state.block.clusters
    if state.planned:
        return f"planned, {number_of(clusters, 'tag')}"
    return f"learned by walking, {number_of(clusters, 'tag')} so far"
