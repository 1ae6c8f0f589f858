"""Evaluation of a stored block against caliper measurements."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import date
from pathlib import Path

from fieldcam.commands.caliper_sheet import build_caliper_record
from fieldcam.errors import InputError
from fieldcam.evaluation.agreement import SizePair, pair_sizes, score_sizes
from fieldcam.evaluation.clusters import (
    build_ground_truth_records,
    get_caliper_fruit,
    iter_named_clusters,
)
from fieldcam.evaluation.notes import (
    explain_unmatched_days,
    explain_withheld_sizes,
    format_year_hint,
)
from fieldcam.evaluation.tracks import RateScore, TrackScore, score_tracks
from fieldcam.growth.assumptions import Assumptions, Question
from fieldcam.growth.blanks import fill_blanks
from fieldcam.growth.typos import exclude_sizes, find_season_typos
from fieldcam.growth.warnings import WarningCode, check_dates, warn_of
from fieldcam.journal.season import Season
from fieldcam.report.growth_warnings import format_choice, format_warnings
from fieldcam.spreadsheets.calipers import CaliperTable, read_calipers
from fieldcam.store.seasons import StoredSeason
from fieldcam.types import BlockRecord, FruitletRecord, parse_fruit_number

SAME_MM = 0.005
"""Differences up to this are due to rounding."""


@dataclass(frozen=True, slots=True)
class CaliperComparison:
    """A block's camera sizes beside its caliper sizes."""

    block: str
    calipers: BlockRecord
    """The caliper sizes, with blank cells interpreted and suspected typos excluded."""
    pairs: tuple[SizePair, ...]
    unnamed: int
    """The number of the targets' detections that have no name."""
    simulated: bool = False
    notes: tuple[str, ...] = ()
    """The assumptions and warnings about the caliper sizes."""
    withheld: tuple[str, ...] = ()
    """A note for each statistic that is withheld for lack of data."""
    photo_days: tuple[date, ...] = ()
    """The visits that have accepted photos."""
    tracks: TrackScore = field(default_factory=lambda: TrackScore({}, RateScore(), {}))


def read_caliper_table(
    path: Path, block: str, roles: Mapping[str, str], blank: str | None
) -> CaliperTable:
    """Read a caliper table that can be compared with the camera.

    Args:
        path: The table or workbook.
        block: The block to read, if the table has several.
        roles: What the parts of the table are, such as {"column F": "ignore"}.
        blank: What an empty cell means: "fallen", "unmeasured", or None if that is not known.

    Raises:
        InputError: If the table has no fruit names, or its sizes are from the camera.
    """
    answers = frozenset([Question.BLANK.answers[blank]] if blank else ())
    table = read_calipers(path, block=block, roles=roles, assumptions=Assumptions(answers))
    if not table.observed.table.is_numbered:
        raise InputError(
            f"{path.name} has no fruit names. Camera and caliper sizes are"
            " matched by name, never by size.",
            "Fill in the `fruit` column.",
        )
    if table.record.source.is_camera:
        raise InputError(
            f"{path.name} contains sizes measured by the camera, from `fieldcam export wide`.",
            "Specify a table of caliper sizes.",
        )
    return table


def compare_block(season: StoredSeason, table: CaliperTable | None = None) -> CaliperComparison:
    """Pair a block's camera sizes with those of a caliper table.

    Without `table`, the caliper sizes that were entered in the app are used.

    Raises:
        InputError: If the camera and the calipers have no fruit in common.
    """
    table = table or _load_entered_table(season)
    name = season.block.label
    calipers, choices = fill_blanks(table.observed, table.assumptions)
    calipers, renumbered = _number_named_fruitlets(calipers)
    typos = find_season_typos(calipers)
    calipers = replace(exclude_sizes(calipers, (each.size for each in typos)), name=name)

    by_camera: list[FruitletRecord] = []
    unnamed = 0
    clusters = list(iter_named_clusters(season))
    for cluster in clusters:
        fruit = get_caliper_fruit(calipers, cluster.tag_id)
        by_camera += build_ground_truth_records(cluster, fruit)
        unnamed += cluster.unnamed
    pairs = pair_sizes(by_camera, calipers.fruitlets)
    days = [visit.day for visit in season.visits.values() if visit.finished and visit.captures]
    if not any(pair.shown and pair.calipers_mm is not None for pair in pairs):
        raise InputError(
            f"No fruit in block {name} has the same tag, number and date in the photos"
            " and in the caliper table.",
            format_year_hint(set(calipers.visits), set(days))
            or " ".join(explain_unmatched_days(calipers.visits, days))
            or "On the Cluster screen, give the fruitlets the numbers used in the table.",
        )

    notes = (
        *format_warnings(check_dates(calipers.visits, date.today())),
        *table.notes,
        renumbered,
        *(f"{format_choice(each)}." for each in choices),
        *format_warnings(warn_of(WarningCode.SUSPECTED_TYPO, typos)),
        _describe_entered_sizes(season, calipers),
    )
    return CaliperComparison(
        name,
        calipers,
        pairs,
        unnamed,
        season.is_simulated,
        notes=tuple(note for note in notes if note),
        withheld=(
            *explain_withheld_sizes(score_sizes(pairs)),
            *explain_unmatched_days(calipers.visits, days),
        ),
        photo_days=tuple(days),
        tracks=score_tracks(clusters, calipers),
    )


def _number_named_fruitlets(calipers: BlockRecord) -> tuple[BlockRecord, str]:
    """Replace the names that a table gives in a cluster (king, L1, L2) by numbers, in order.

    The note, which is usually empty, names the clusters in which that changes a number.
    """
    named = {
        each.tag_id for each in calipers.fruitlets if parse_fruit_number(each.fruitlet) is None
    }
    counts = Counter[int]()
    fruitlets = []
    changed = set()
    for each in calipers.fruitlets:
        counts[each.tag_id] += 1
        number = str(counts[each.tag_id]) if each.tag_id in named else each.fruitlet
        if parse_fruit_number(each.fruitlet) not in (None, parse_fruit_number(number)):
            changed.add(each.tag_id)
        fruitlets.append(replace(each, fruitlet=number))
    note = (
        f"The table mixes names and numbers at these tags: {', '.join(map(str, sorted(changed)))}."
        " Their fruitlets are numbered by their order instead."
    )
    return replace(calipers, fruitlets=tuple(fruitlets)), note if changed else ""


def _load_entered_table(season: Season) -> CaliperTable:
    """Return the caliper sizes that were entered in the app, or raise InputError if none were."""
    record = build_caliper_record(season)
    if not record.fruitlets:
        raise InputError(
            f"No caliper sizes were entered for block {season.block.label}.",
            "Enter them on the app's Calipers screen, or name a table with --calipers.",
        )
    return CaliperTable(record, ())


def _describe_entered_sizes(season: Season, table: BlockRecord) -> str:
    """Describe the caliper sizes entered in the field that differ from a table, if any."""
    known = {(each.tag_id, each.fruitlet): each.sightings for each in table.fruitlets}
    other = missing = 0
    scans = (scan for visit in season.visits.values() for scan in visit.scans)
    for scan, (number, size) in ((s, each) for s in scans for each in s.caliper_sheet.items()):
        seen = known.get((scan.tag_id, str(number)), {}).get(scan.day)
        if size.diameter_mm is None:
            continue
        if seen is None or seen.diameter_mm is None:
            missing += 1
        elif abs(seen.diameter_mm - size.diameter_mm) > SAME_MM:
            other += 1
    if not other and not missing:
        return ""
    return (
        f"Of the caliper sizes entered in the field, {other} differ from the table and"
        f" {missing} are not in it. Only the table is used here."
    )
