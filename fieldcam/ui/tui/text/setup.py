"""The lines of the Setup screen."""

from dataclasses import dataclass
from enum import StrEnum
from statistics import mean
from textwrap import shorten

from fieldcam._util.text import format_count
from fieldcam.storage.journal.events import VisitRedated
from fieldcam.storage.journal.season import Block, Visit
from fieldcam.types import TAG_SIZE_MM, Setting, SprayRecord
from fieldcam.workflows.walk.setup import SetupState, TreeInfo

UNKNOWN = "unknown"
TREE_HEADING = f" {'Tree':20}{'Bloom clusters':18}Trunk girth"


class Subject(StrEnum):
    """A line of the screen, whose value is its label."""

    OPERATOR = "Operator"
    BLOCK = "Block"
    FACTS = "Orchard, variety, season"
    TAGS = "Tag size, mm"
    TREES = "Sampled trees"
    TREATMENTS = "Treatments"
    BLOOM = "Bloom clusters per tree"
    TARGET = "Target apples per tree"
    TRUNK = "Trunk girth"
    DENSITY = "Apples per cm\N{SUPERSCRIPT TWO} TCSA"
    SPRAYS = "Sprays"
    VISITS = "Visit dates"
    ROUTE = "Route"


@dataclass(frozen=True, slots=True)
class Line:
    """One line, which is disabled until it can be edited."""

    subject: Subject
    text: str
    enabled: bool


def build_lines(state: SetupState) -> tuple[Line, ...]:
    """Return the lines of the Setup screen from top to bottom."""
    size_mm = state.get_setting(Setting.TAG_SIZE_MM)
    tag_size = f"{TAG_SIZE_MM:g} (default)" if size_mm is None else f"{size_mm:g}"
    values = {
        Subject.OPERATOR: state.operator or UNKNOWN,
        Subject.BLOCK: UNKNOWN if state.block is None else state.block.label,
        Subject.FACTS: UNKNOWN if state.block is None else format_block_details(state.block),
        Subject.TAGS: tag_size,
        Subject.TREES: str(len(state.trees)) if state.trees else UNKNOWN,
        Subject.TREATMENTS: _format_treatments(state),
        Subject.BLOOM: _format_bloom(state),
        Subject.TARGET: _format_number(state.get_setting(Setting.TARGET_FRUIT_PER_TREE)),
        Subject.TRUNK: _format_trunk(state),
        Subject.DENSITY: _format_density(state),
        Subject.SPRAYS: _format_sprays(state),
        Subject.VISITS: _format_visits(state),
        Subject.ROUTE: _format_route(state),
    }
    if not any(tree.treatment or tree.replicate for tree in state.trees):
        del values[Subject.TREATMENTS]
    return tuple(
        Line(subject, value, _is_enabled(state, subject)) for subject, value in values.items()
    )


def format_block_details(block: Block) -> str:
    """Format a block's orchard, variety and season."""
    season = str(block.season) if block.season else ""
    return ", ".join(filter(None, [block.orchard, block.variety, season])) or UNKNOWN


def format_visit(visit: Visit) -> str:
    """Format a visit, with its original date, author and reason if it was corrected."""
    photos = format_count(len(visit.captures), "photo") if visit.captures else ""
    line = f"{visit.day}  {photos}".strip()
    if visit.started_on == visit.day:
        return line
    entry = visit.facts.select(VisitRedated)[-1].entry
    who = entry.operator and f" ({entry.operator})"
    reason = entry.reason and f": {entry.reason}"
    return f"{line}   was {visit.started_on}{who}{reason}"


def format_spray(spray: SprayRecord) -> str:
    """Format a spray's date, product and rate, and any treatments that it is limited to."""
    text = f"{spray.sprayed_on}  {spray.product}  {spray.rate}".rstrip()
    return f"{text}  on {', '.join(spray.treatments)}" if spray.treatments else text


def format_treatment(tree: TreeInfo) -> str:
    """Format a tree's label, treatment and replicate as columns."""
    replicate = tree.replicate and f"replicate {tree.replicate}"
    return f"{tree.label:18.17}{tree.treatment or 'no treatment':24.23}{replicate}".rstrip()


def _format_treatments(state: SetupState) -> str:
    if not state.treatments:
        return "none"
    return f"{len(state.treatments)}: {shorten(', '.join(state.treatments), 44, placeholder=' …')}"


def format_tree_rows(state: SetupState) -> list[str]:
    """Format the bloom count and trunk girth of all trees together, and then of each tree."""
    bloom, girth_mm = map(
        state.get_setting, (Setting.BLOOM_CLUSTERS_PER_TREE, Setting.TRUNK_GIRTH_MM)
    )
    rows = [TreeInfo("All trees", bloom, girth_mm), *state.trees]
    return [
        f"{row.label:20.19}{_format_number(row.bloom_clusters):18}{_format_girth(row.girth_mm)}"
        for row in rows
    ]


def _format_density(state: SetupState) -> str:
    """Format the target fruit per cm² of trunk, noting if a per-tree target overrides it."""
    density = state.get_setting(Setting.TARGET_FRUIT_PER_CM2)
    if density is None or state.get_setting(Setting.TARGET_FRUIT_PER_TREE) is None:
        return _format_number(density)
    return f"{_format_number(density)} (overridden by the target per tree)"


def _format_girth(girth_mm: float | None) -> str:
    return UNKNOWN if girth_mm is None else f"{girth_mm / 10:.1f} cm"


def _format_number(value: float | None) -> str:
    return UNKNOWN if value is None else f"{value:g}"


def _format_bloom(state: SetupState) -> str:
    """Format the block's bloom count and how many trees have a different one."""
    common = state.get_setting(Setting.BLOOM_CLUSTERS_PER_TREE)
    individual = sum(tree.bloom_clusters not in (None, common) for tree in state.trees)
    return (
        f"{_format_number(common)}   {individual} counted individually"
        if individual
        else _format_number(common)
    )


def _format_trunk(state: SetupState) -> str:
    """Format the mean of the trees' own trunk girths, or else the block-wide girth."""
    girths = [tree.girth_mm for tree in state.trees if tree.girth_mm is not None]
    if not girths:
        return _format_girth(state.get_setting(Setting.TRUNK_GIRTH_MM))
    return f"{_format_girth(mean(girths))}, mean of {format_count(len(girths), 'tree')}"


def _format_sprays(state: SetupState) -> str:
    if not state.sprays:
        return "none" if state.is_unsprayed else UNKNOWN
    return f"{len(state.sprays)}, last {format_spray(state.sprays[-1])}"


def _is_enabled(state: SetupState, subject: Subject) -> bool:
    """Return whether a line can be edited, which needs a block or, for dates, a visit."""
    if subject is Subject.VISITS:
        return bool(state.visits)
    return state.block is not None or subject in (Subject.OPERATOR, Subject.BLOCK)


def _format_visits(state: SetupState) -> str:
    """Format the number of visits, the last date and any date corrections, or "none"."""
    if not state.visits:
        return "none"
    count = sum(visit.started_on != visit.day for visit in state.visits)
    corrected = f", {count} corrected" if count else ""
    return f"{len(state.visits)}, last {state.visits[-1].day}{corrected}"


def _format_route(state: SetupState) -> str:
    """Say whether the route is planned or learned by walking, and how many tags it has."""
    if state.planned:
        return f"planned, {format_count(state.clusters, 'tag')}"
    return f"recorded as you walk, {format_count(state.clusters, 'tag')} so far"
