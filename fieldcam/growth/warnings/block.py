"""Warnings about the reliability of a tagged block's forecast."""

from collections.abc import Iterator, Mapping, Sequence
from datetime import date

from fieldcam.growth.evidence import MAX_NOT_SEEN
from fieldcam.growth.forecast import Forecast, FruitletState
from fieldcam.growth.recommendation import MIN_START_MM, SPRAY_ACTS_AFTER_DAYS
from fieldcam.growth.reference import FASTEST, PLAUSIBLE_MM_PER_DAY
from fieldcam.growth.typos import SizeKey, Typo
from fieldcam.growth.visits import (
    MIN_DAYS,
    BlockVisit,
    undecided_pictures,
    unread_pictures,
    visits_of,
)
from fieldcam.growth.warnings.dates import doubtful_dates, last_spray
from fieldcam.growth.warnings.doubts import MAX_MM_PER_DAY, SURE, Doubt
from fieldcam.growth.warnings.tags import named, tag_warnings
from fieldcam.growth.warnings.warning import Warning
from fieldcam.values import BlankMeaning, BlockRecord, FruitletRecord, SizeSource, SprayRecord
from fieldcam.words import number_of

RECOMMENDED_CLUSTERS = 50
MAX_APART_POINTS = 3.0


def warnings_about(
    found: Forecast,
    sprays: Sequence[SprayRecord] = (),
    by_size_order: Forecast | None = None,
    today: date | None = None,
) -> tuple[Warning, ...]:
    """Return all warnings about a forecast.

    `by_size_order` is the same forecast with fruitlets matched by size rank. `today` is the current
    date, or None for a simulated season.
    """
    return (
        *doubtful_dates(found.block.visits, today),
        *_early(found),
        *_few(found),
        *_not_measured(found),
        *_not_counted(found),
        *_odd_rates(found),
        *_odd_fruitlets(found),
        *tag_warnings(found),
        *spray_warnings(found.end, sprays),
        *(() if by_size_order is None else _apart(found, by_size_order)),
    )


def _early(found: Forecast) -> Iterator[Warning]:
    if found.days < MIN_DAYS:
        yield Warning(
            "short_interval",
            f"The two visits are {number_of(round(found.days), 'day')} apart. Growth over"
            f" less than {MIN_DAYS} days is within measurement error.",
        )
    start_mm = found.mean_start_mm
    if start_mm < MIN_START_MM:
        yield Warning(
            "small_fruitlets",
            f"The fruitlets averaged {start_mm:.1f} mm on the earlier visit. The model"
            f" needs at least {MIN_START_MM:.0f} mm.",
        )
    if found.start.first == visits_of(found.block)[0].first:
        yield Warning(
            "first_interval",
            "This is the block's first interval, and early growth can be misleading."
            " Measure once more before deciding.",
        )


def _few(found: Forecast) -> Iterator[Warning]:
    clusters, counts = len(visits_of(found.block)[0].clusters), found.counts
    if clusters < RECOMMENDED_CLUSTERS:
        yield Warning(
            "few_clusters",
            f"The first visit has only {number_of(clusters, 'cluster')}. Tag at least"
            f" {RECOMMENDED_CLUSTERS} for a narrower confidence interval.",
        )
    if found.reference.n < FASTEST:
        yield Warning(
            "few_fruitlets",
            f"A growth rate is known for only {number_of(found.reference.n, 'fruitlet')}."
            f" The reference is the mean of all instead of the {FASTEST} fastest, so the"
            " cutoff is too low.",
        )
    if counts.not_seen > MAX_NOT_SEEN * counts.initial:
        yield Warning(
            "many_not_seen",
            f"Excluded for lack of a size on one of the two visits: {counts.not_seen} of"
            f" {number_of(counts.initial, 'fruitlet')}. More than {MAX_NOT_SEEN:.0%} makes"
            " the forecast unreliable.",
        )


def _not_measured(found: Forecast) -> Iterator[Warning]:
    everywhere = visits_of(found.block)[0].clusters
    missed = [
        f"{len(everywhere - visit.clusters)} on {visit}"
        for visit in (found.start, found.end)
        if everywhere - visit.clusters
    ]
    if missed:
        yield Warning(
            "clusters_missed",
            f"Of the {number_of(len(everywhere), 'cluster')} from the first visit, some"
            f" were not measured ({', '.join(missed)}). Their fruitlets count as not seen.",
        )
    yield from picture_warnings(found.block)
    if found.block.read_otherwise:
        yield Warning(
            "read_otherwise",
            "A different network or method was used for"
            f" {number_of(found.block.read_otherwise, 'photo')}, so sizes may differ by"
            " more than the fruitlets grew. Run `fieldcam reprocess --use` to analyze all"
            " photos the same way.",
        )


def picture_warnings(block: BlockRecord) -> Iterator[Warning]:
    """Yield warnings about captures that are excluded from the forecast."""
    if text := unread_pictures(block):
        yield Warning("unread_pictures", text)
    if text := undecided_pictures(block):
        yield Warning("undecided_pictures", text)


def _not_counted(found: Forecast) -> Iterator[Warning]:
    """Warn about late additions. Late fruitlets are normal for a camera, but not a table."""
    first = visits_of(found.block)[0]
    added = (found.start.clusters | found.end.clusters) - first.clusters
    if added:
        yield Warning(
            "clusters_added",
            f"Added after the first visit: {number_of(len(added), 'cluster')}, whose"
            " fruitlets count as new and are excluded.",
        )
    late = [
        _name(each.fruitlet)
        for each in found.fruitlets
        if each.state is FruitletState.NEW and each.fruitlet.tag_id in first.clusters
    ]
    if late and found.block.source is SizeSource.CALIPERS:
        yield Warning(
            "no_first_size",
            f"Excluded for lack of a size on the first visit ({first}):"
            f" {number_of(len(late), 'fruitlet')} ({named(late)}).",
        )


def _odd_rates(found: Forecast) -> Iterator[Warning]:
    low, high = PLAUSIBLE_MM_PER_DAY
    rate = found.reference.rate_mm_per_day
    if not low <= rate <= high:
        yield Warning(
            "odd_reference",
            f"The fastest fruitlets grew {rate:.2f} mm/day, but {low}–{high} is typical."
            " Check that the sizes are in mm and the dates are right.",
        )


def _odd_fruitlets(found: Forecast) -> Iterator[Warning]:
    sentences = [
        f"{number_of(len(odd), 'fruitlet')} {did}, which is implausible ({counted}):"
        f" {named(list(map(_name, odd)))}."
        for odd, did, counted in (
            (
                _doubted(found, Doubt.GROWTH, FruitletState.IGNORED),
                f"grew more than {MAX_MM_PER_DAY} mm/day",
                "excluded because a size must be wrong",
            ),
            (
                _doubted(found, Doubt.SHRUNK, FruitletState.ABSCISE),
                "shrank by more than the measurement error",
                "counted as dropping, but a size or the match may be wrong",
            ),
        )
        if odd
    ]
    if sentences:
        yield Warning("odd_growth", " ".join(sentences))
    if doubtful := _doubted(found, Doubt.MATCH):
        yield Warning(
            "doubtful_matches",
            f"The match confidence is below {SURE * 100:.0f}% for"
            f" {number_of(len(doubtful), 'fruitlet')}: {named(list(map(_name, doubtful)))}."
            " Uncertain matches are excluded from the reference. If they affect the"
            " recommendation, review them on the Two days screen.",
        )


def _doubted(
    found: Forecast, doubt: Doubt, state: FruitletState | None = None
) -> list[FruitletRecord]:
    """Return the fruitlets with a flag, optionally only those in one state."""
    return [
        each.fruitlet
        for each in found.fruitlets
        if doubt in each.doubts and state in (None, each.state)
    ]


def _name(fruitlet: FruitletRecord) -> str:
    return f"fruitlet {fruitlet.fruitlet} of cluster {fruitlet.tag_id}"


def spray_warnings(end: BlockVisit, sprays: Sequence[SprayRecord]) -> Iterator[Warning]:
    """Warn about sprays whose effect was not yet visible on `end`, the later of two visits."""
    spray = last_spray(sprays, end.first)
    days = None if spray is None else (end.first - spray.sprayed_on).days
    if days is not None and days < SPRAY_ACTS_AFTER_DAYS:
        yield Warning(
            "soon_after_spray",
            f"The last spray was {number_of(days, 'day')} before the visit on {end}. Its"
            f" effect takes about {SPRAY_ACTS_AFTER_DAYS} days to show.",
        )
    since = sorted({each.sprayed_on for each in sprays if each.sprayed_on > end.days[-1]})
    if since:
        yield Warning(
            "sprayed_since",
            f"The block was sprayed on {', '.join(map(str, since))}, after the visit on"
            f" {end}, so the forecast does not include that spray. Is the date right?",
        )


def _apart(found: Forecast, other: Forecast) -> Iterator[Warning]:
    if found.set_pct is None or other.set_pct is None:
        return
    apart = abs(found.set_pct - other.set_pct)
    if apart > MAX_APART_POINTS:
        yield Warning(
            "size_order_differs",
            f"Matching by size order predicts {other.set_pct:.0f}% fruit set, a difference"
            f" of {apart:.0f} points. Size order is wrong where fruitlets dropped or were"
            " hidden, and the forecast is wrong where they were mismatched.",
        )


def blank_warnings(found: Forecast, others: Mapping[BlankMeaning, Forecast]) -> Iterator[Warning]:
    """Warn if another interpretation of a table's blank cells changes the fruit set."""
    for meaning, other in others.items():
        if other.set_pct is None or found.set_pct is None:
            continue
        if round(other.set_pct) != round(found.set_pct):
            yield Warning(
                "ambiguous_blanks",
                "Blank cells in this table could mean fallen or not measured. With --blank"
                f" {meaning} the predicted fruit set is {other.set_pct:.0f}% instead of"
                f" {found.set_pct:.0f}%.",
            )


def typo_warnings(typos: Sequence[Typo], cells: Mapping[SizeKey, str]) -> Iterator[Warning]:
    """Yield a warning that names the cell of each size that was excluded as mistyped."""
    for typo in typos:
        yield Warning("suspected_typo", f"{describe_typo(typo, cells)} It was excluded.")


def suspect_tree_warning(tree: str) -> Warning:
    """Return the warning for a tree that `find_suspect_trees` found."""
    return Warning(
        "suspect_tree",
        f"The fruitlets of tree {tree} grew much faster than all others, or not at all. Was the"
        " caliper zeroed, or were sizes copied from another visit?",
    )


def describe_typo(typo: Typo, cells: Mapping[SizeKey, str]) -> str:
    """Return a sentence that names a suspect size, its cell, and the size it disagrees with."""
    size, other = typo.size, typo.neighbor
    return (
        f"{cells[size.key]}: {size.diameter_mm:g} mm looks like a typo; fruitlet {size.fruitlet} of"
        f" cluster {size.tag_id} measured {other.diameter_mm:g} mm on {other.day}."
    )
