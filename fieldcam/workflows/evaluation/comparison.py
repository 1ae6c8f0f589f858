"""The comparison of a block's unaided scans with calipers, and the warnings that it gives."""

import math
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import date
from enum import StrEnum

import numpy as np

from fieldcam._util.text import format_count
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.blanks import StatedBlock
from fieldcam.formats.spreadsheets.calipers import CaliperTable
from fieldcam.formats.spreadsheets.typos import format_typo
from fieldcam.growth.assumptions import Assumption
from fieldcam.growth.rates import CAMERA_VISIT_SCALE_SD
from fieldcam.growth.typos import find_season_typos
from fieldcam.growth.visits import MIN_DAYS
from fieldcam.report.growth_warnings import format_choice
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.types import BlockRecord, Presence, Sighting
from fieldcam.workflows.evaluation.agreement import MIN_CASES, MIN_PAIRS_FOR_LIMITS
from fieldcam.workflows.evaluation.calipers import (
    explain_no_overlap,
    list_table_notes,
    load_entered_table,
)
from fieldcam.workflows.evaluation.forecasts import (
    BlockForecasts,
    ComparedForecast,
    VisitPair,
    check_one_treatment,
    choose_visits,
    compare_forecasts,
    compare_with_growth,
    pair_rates,
)
from fieldcam.workflows.evaluation.narrowing import Narrowing, estimate_narrowing
from fieldcam.workflows.evaluation.pairing import (
    FruitletMatch,
    pair_sizes,
    pair_unrelated,
    to_arrays,
)
from fieldcam.workflows.evaluation.unaided_lists import TrialScan, load_trial_scans

WORST_CLUSTERS = 5
MAX_COUNT_ERROR = 0.1
"""The fraction of missed or of extra fruitlets from which there is a warning."""
MIN_UNRELATED_RATIO = 1.3
"""Tags may be mixed up unless unrelated clusters have this many times the mean deviation."""
MAX_LINKED_RATIO = 1.5
"""If pairs across visits are this much worse than those of each visit, the matches differ."""
OUTLIER_RATIO, MIN_OUTLIER_MM = 3.0, 0.3
"""A scan is named if its mean error exceeds both this multiple of the median, and this size."""
SIGNIFICANT_Z = 3.0
MIN_SLOPE_ERROR = 0.03
"""A slope of camera against caliper sizes that is closer to 1 hardly changes a growth rate."""
MAX_LEFT_OUT_ERROR = 0.05
"""The error of the crop load that the failed scans may add without a warning."""
ScanKey = tuple[int, date]
"""A tag and a day."""


class TrialWarningCode(StrEnum):
    """The kinds of warning about a trial."""

    TAGS_MIXED_UP = "tags_mixed_up"
    SIZE_DEPENDENT_ERROR = "size_dependent_error"
    SCALE_ERROR = "scale_error"
    OUTLIER_SCANS = "outlier_scans"
    FAILED_SCANS = "failed_scans"
    GROWTH_DIFFERS = "growth_differs"
    MISSED_FRUIT = "missed_fruit"
    EXTRA_FRUIT = "extra_fruit"
    NO_FORECAST = "no_forecast"
    FEW_PAIRS = "few_pairs"
    MATCHES_DIFFER = "matches_differ"
    SIZE_ORDER = "size_order"
    CORRECTIONS = "corrections_left_out"
    NOT_SCANNED = "not_scanned"
    NO_CALIPERS = "no_calipers"
    PARTLY_MEASURED = "partly_measured"
    TABLE = "table"


@dataclass(frozen=True, slots=True)
class TrialWarning:
    """A finding, or a reason to read the figures with care."""

    code: TrialWarningCode
    text: str


@dataclass(frozen=True, slots=True)
class CountTotals:
    """The counts of some scans by both methods."""

    clusters: int
    camera: int
    calipers: int
    equal: int
    """The clusters whose two counts are the same."""
    missed: int
    extra: int
    """With `missed`, the sum of the clusters' differences in one direction."""
    failed: int


def sum_counts(scans: Iterable[TrialScan]) -> CountTotals:
    """Add up the counts of the clusters that the calipers covered completely."""
    complete = [scan for scan in scans if scan.is_complete]
    differences = [scan.camera_count - scan.caliper_count for scan in complete]
    return CountTotals(
        clusters=len(complete),
        camera=sum(scan.camera_count for scan in complete),
        calipers=sum(scan.caliper_count for scan in complete),
        equal=differences.count(0),
        missed=-sum(difference for difference in differences if difference < 0),
        extra=sum(difference for difference in differences if difference > 0),
        failed=sum(scan.is_failure for scan in complete),
    )


@dataclass(frozen=True, slots=True)
class CaliperComparison:
    """A block by camera and by calipers."""

    block: str
    scans: Sequence[TrialScan]
    sizes: Sequence[FruitletMatch]
    unrelated: Sequence[FruitletMatch]
    """The pairs that the same method finds between different clusters."""
    visits: VisitPair | None
    """The interval of the rates and the forecasts, or None if there is only one visit."""
    rates: Sequence[FruitletMatch]
    forecast: ComparedForecast | None
    warnings: Sequence[TrialWarning]
    narrowing: Narrowing | None = None
    simulated: bool = False
    whole_block: BlockForecasts | None = None

    @property
    def days(self) -> list[date]:
        """The days that were compared."""
        return sorted({scan.day for scan in self.scans})

    def find_unpaired(self, scan: TrialScan) -> tuple[dict[int, float], dict[str, float]]:
        """Return a scan's camera sizes and its caliper sizes that have no partner, in mm."""
        camera_mm = scan.camera_mm
        calipers_mm = scan.calipers_mm
        for match in self.sizes:
            if match.scan is scan:
                del camera_mm[match.row], calipers_mm[match.name]
        return camera_mm if scan.is_complete else {}, calipers_mm

    def find_worst(self) -> list[TrialScan]:
        """Return the worst scan of the clusters that differ most, in count and then in size."""

        def rank(scan: TrialScan) -> tuple[int, float]:
            totals = sum_counts([scan])
            matches = (match for match in self.sizes if match.scan is scan)
            error_mm = max((abs(match.camera - match.calipers) for match in matches), default=0.0)
            return totals.missed + totals.extra, error_mm

        worst: dict[int, TrialScan] = {}
        for scan in sorted(self.scans, key=rank, reverse=True):
            worst.setdefault(scan.tag_id, scan)
        return list(worst.values())[:WORST_CLUSTERS]


def compare_scans(
    block: str, scans: Sequence[TrialScan], is_numbered: bool = True
) -> CaliperComparison:
    """Compare the forecasts, counts, sizes and rates of some scans. See `pair_sizes`."""
    sizes = pair_sizes(scans, is_numbered)
    by_visit = pair_sizes(scans, is_numbered=False) if is_numbered else sizes
    matches_differ = _compute_spread_mm(sizes) > MAX_LINKED_RATIO * _compute_spread_mm(by_visit)
    if matches_differ:  # That is an error of the rates, and not of the sizes.
        sizes = by_visit
    unrelated = pair_unrelated(scans, is_numbered and not matches_differ)
    warnings = [*_check_sizes(sizes, unrelated), *_check_clusters(by_visit), *_check_counts(scans)]
    if matches_differ:
        text = (
            "The table and the camera match some fruitlets differently between the visits. If the"
            ' table renumbers them on each visit, add --role "fruit numbers=ignore".'
        )
        warnings.append(TrialWarning(TrialWarningCode.MATCHES_DIFFER, text))
    visits = choose_visits(block, scans)
    rates = [] if visits is None else pair_rates(scans, sizes, visits, is_numbered)
    forecast = None
    try:
        if visits is None:
            raise InputError("They need two visits with both methods.")
        check_one_treatment(scans)
        forecast = compare_forecasts(block, scans, visits)
    except InputError as error:
        text = f"The forecasts are not compared. {error.message}"
        warnings.append(TrialWarning(TrialWarningCode.NO_FORECAST, text))
    if visits is not None and not is_numbered:
        text = (
            "Where fruit numbers are lacking, the calipers' forecast matches the visits by size"
            " order, and can be off by a third either way. Their rates follow the camera's matches."
        )
        warnings.append(TrialWarning(TrialWarningCode.SIZE_ORDER, text))
    if corrections := sum(scan.corrections for scan in scans):
        text = (
            f"The camera is scored unaided, without your {format_count(corrections, 'correction')}."
        )
        warnings.append(TrialWarning(TrialWarningCode.CORRECTIONS, text))
    narrowing = estimate_narrowing(scans, sizes, visits, is_numbered and not matches_differ)
    return CaliperComparison(
        block, scans, sizes, unrelated, visits, rates, forecast, warnings, narrowing
    )


def compare_block(season: StoredSeason, table: CaliperTable | None = None) -> CaliperComparison:
    """Compare a stored block with a caliper table, or else with the sizes entered in the app.

    Raises:
        InputError: If no cluster was measured by both methods on one day.
    """
    is_entered = table is None
    table = table or load_entered_table(season)
    observed = table.observed
    assumptions = table.stated.assumptions.with_answers(Assumption.SKIPPED_NONE)
    reading = table.stated.read(assumptions)
    calipers = reading.block
    stated = {(tag_id, day) for day, tags in observed.visited.items() for tag_id in tags}
    blank_is_fallen = Assumption.BLANK_FALLEN in assumptions.answers
    scans = []
    for tag_id in sorted({tag_id for tag_id, _ in stated} | table.stated.listed):
        first_day = min((day for tag, day in stated if tag == tag_id), default=date.min)
        days = [day for day in observed.visits if day >= first_day]
        for scan in load_trial_scans(season, calipers, tag_id, days):
            if (tag_id, scan.day) in stated:
                is_complete = not is_entered or season.get_scan(tag_id, scan.day).is_calipered
                scans.append(replace(scan, is_complete=is_complete))
            # A cluster without any entry was skipped, unless its scan suggests that it is bare.
            elif _may_be_bare(observed, scan) and (scan.camera.may_be_bare or blank_is_fallen):
                names = (fruit.fruitlet for fruit in observed.fruitlets if fruit.tag_id == tag_id)
                scans.append(
                    replace(scan, calipers=dict.fromkeys(names, Sighting(Presence.FALLEN)))
                )
    if not scans:
        scan_days = [day for day, visit in season.visits.items() if visit.captures]
        raise InputError(
            f"No cluster of block {season.block.label} has photos and caliper sizes of one day.",
            explain_no_overlap(observed.visits, scan_days),
        )

    notes = list_table_notes(season, table)
    notes += [
        f"{format_choice(choice)}. NA and missing rows count as blank. --blank changes that."
        for choice in reading.choices
        if choice.chosen is not Assumption.SKIPPED_NONE
    ]
    notes += [f"{cell} is left out: no fruitlet has that size." for cell in table.stated.impossible]
    if observed.is_numbered:
        notes += [
            f"{format_typo(typo)} It is still compared." for typo in find_season_typos(calipers)
        ]
    comparison = compare_scans(season.block.label, scans, observed.is_numbered)
    warnings = [*comparison.warnings, *_check_coverage(season, stated, scans)]
    warnings += [TrialWarning(TrialWarningCode.TABLE, note) for note in notes]
    whole_block = None
    if comparison.visits is not None:
        partial = {scan.tag_id for scan in scans if not scan.is_complete}
        whole = {tag_id for tag_id, _ in stated} - partial
        of_whole = StatedBlock(observed.restrict_to(whole), table.stated.listed & whole)
        whole_clusters = of_whole.read(assumptions).block
        with suppress(InputError):  # The other comparison has warned of the cause.
            check_one_treatment(scans)
            whole_block = compare_with_growth(
                season, whole_clusters, assumptions, comparison.visits
            )
    if whole_block is not None and comparison.forecast is not None:
        warnings += _check_growth(whole_block, comparison.forecast)
    return replace(
        comparison, warnings=warnings, simulated=season.is_simulated, whole_block=whole_block
    )


def _check_growth(whole_block: BlockForecasts, shared: ComparedForecast) -> Iterator[TrialWarning]:
    """Warn if the app's forecast is further off than that of the clusters of both methods."""
    fruit = shared.persisting
    shared_error = abs(fruit.difference) / fruit.calipers if fruit.calipers else 0.0
    if abs(whole_block.error) > shared_error + MAX_LEFT_OUT_ERROR:
        text = (
            f"`fieldcam forecast` is off by {whole_block.error:+.0%}, which is more than in the"
            " clusters that both methods measured. Check the clusters that are still to do."
        )
        yield TrialWarning(TrialWarningCode.GROWTH_DIFFERS, text)


def _compute_spread_mm(sizes: Iterable[FruitletMatch]) -> float:
    """Return the differences' mean absolute deviation, which one typo hardly moves.

    With too few pairs it is NaN, which fails every comparison.
    """
    differences_mm = np.subtract(*to_arrays(sizes))
    if len(differences_mm) < MIN_CASES:
        return math.nan
    return float(np.abs(differences_mm - np.median(differences_mm)).mean())


def _may_be_bare(calipers: BlockRecord, scan: TrialScan) -> bool:
    """Return whether a table leaves a cluster blank from the visit of a scan onward."""
    fruitlets = (fruit for fruit in calipers.fruitlets if fruit.tag_id == scan.tag_id)
    return all((scan.day - max(fruit.sightings)).days >= MIN_DAYS for fruit in fruitlets)


def _check_clusters(sizes: Sequence[FruitletMatch]) -> Iterator[TrialWarning]:
    """Name the scans whose sizes agree far worse than those of the others."""
    if len(sizes) < MIN_PAIRS_FOR_LIMITS:
        return
    differences_mm = np.subtract(*to_arrays(sizes))
    errors_mm = np.abs(differences_mm - np.median(differences_mm))
    limit_mm = max(OUTLIER_RATIO * float(np.median(errors_mm)), MIN_OUTLIER_MM)
    outliers = []
    for scan in {match.scan for match in sizes}:
        if errors_mm[[match.scan is scan for match in sizes]].mean() > limit_mm:
            outliers.append((scan.tag_id, scan.day))
    if outliers:
        text = (
            f"These clusters agree far worse than the rest: {_format_scans(outliers)}. They are"
            " still in the figures. Check the table for a typo or swapped tags."
        )
        yield TrialWarning(TrialWarningCode.OUTLIER_SCANS, text)


def _check_sizes(
    sizes: Sequence[FruitletMatch], unrelated: Sequence[FruitletMatch]
) -> Iterator[TrialWarning]:
    """Warn about mixed-up tags, or else a wrong slope or scale, on the whole or on any one day."""
    days = sorted({match.scan.day for match in sizes})
    groups = {"overall": days} | {f"on {day}": [day] for day in days if len(days) > 1}
    mixed = []
    scales = []
    for label, group in groups.items():
        matches = [match for match in sizes if match.scan.day in group]
        control = [match for match in unrelated if match.scan.day in group]
        if len(matches) < MIN_CASES:
            continue
        errors = np.divide(*to_arrays(matches)) - 1
        standard_error = errors.std(ddof=1) / math.sqrt(len(errors))
        if _compute_spread_mm(control) < MIN_UNRELATED_RATIO * _compute_spread_mm(matches):
            mixed.append(label)
        elif abs(errors.mean()) > max(CAMERA_VISIT_SCALE_SD, SIGNIFICANT_Z * standard_error):
            scales.append(f"{errors.mean():+.1%} {label}")
    if mixed:
        text = (
            f"The tags may be mixed up: other clusters agree about as well ({', '.join(mixed)})."
            " Check the table's tag numbers, and its sizes for typos."
        )
        yield TrialWarning(TrialWarningCode.TAGS_MIXED_UP, text)
    if not mixed and (slope := _find_wrong_slope(sizes)) is not None:
        text = (
            f"The difference depends on the size: the camera reads {slope:.2f} mm more for each mm"
            f" by calipers, so its growth rates are off by about {slope - 1:+.0%}. No calibration"
            " can correct that. Look at the outlines of the smallest and the largest fruitlets."
        )
        yield TrialWarning(TrialWarningCode.SIZE_DEPENDENT_ERROR, text)
    elif scales:
        text = (
            f"The camera's sizes are off by {', '.join(scales)}, as with an error of scale."
            " Check the tag's size or the calibration, and the calipers' zero."
        )
        yield TrialWarning(TrialWarningCode.SCALE_ERROR, text)
    if len(sizes) < MIN_PAIRS_FOR_LIMITS:
        text = (
            f"With {format_count(len(sizes), 'pair')} of sizes, the bias is only a hint."
            f" The limits of agreement need {MIN_PAIRS_FOR_LIMITS}."
        )
        yield TrialWarning(TrialWarningCode.FEW_PAIRS, text)


def _find_wrong_slope(sizes: Sequence[FruitletMatch]) -> float | None:
    """Return the slope of camera against caliper sizes, if no offset or scale can explain it.

    Both methods have errors, so the true slope lies between those of the two regressions of one on
    the other. Each day is centered, so that a scale error of one visit does not count.
    """
    if len(sizes) < MIN_PAIRS_FOR_LIMITS:
        return None
    camera_mm, calipers_mm = to_arrays(sizes)
    scale = camera_mm.mean() / calipers_mm.mean()
    for day in {match.scan.day for match in sizes}:
        is_of_day = np.array([match.scan.day == day for match in sizes])
        camera_mm[is_of_day] -= camera_mm[is_of_day].mean()
        calipers_mm[is_of_day] -= calipers_mm[is_of_day].mean()
    (camera_mm2, shared_mm2), (_, calipers_mm2) = np.cov(camera_mm, calipers_mm)
    if shared_mm2 <= 0:
        return None
    lowest = shared_mm2 / calipers_mm2
    highest = camera_mm2 / shared_mm2
    standard_error = math.sqrt(max(lowest * (highest - lowest), 0.0) / len(sizes))
    margin = max(SIGNIFICANT_Z * standard_error, MIN_SLOPE_ERROR)
    if any(lowest - margin <= harmless <= highest + margin for harmless in (1.0, scale)):
        return None
    return math.sqrt(lowest * highest)


def _check_counts(scans: Sequence[TrialScan]) -> Iterator[TrialWarning]:
    if failed := [(scan.tag_id, scan.day) for scan in scans if scan.is_failure]:
        text = (
            f"These loops failed or were ambiguous: {_format_scans(failed)}. Any fruit there counts"
            " as missed, and they are left out of the table of forecasts."
        )
        yield TrialWarning(TrialWarningCode.FAILED_SCANS, text)
    totals = sum_counts(scans)
    if totals.missed >= MAX_COUNT_ERROR * totals.calipers > 0:
        text = f"The camera missed at least {totals.missed / totals.calipers:.0%} of the fruitlets."
        yield TrialWarning(TrialWarningCode.MISSED_FRUIT, text)
    if totals.extra >= MAX_COUNT_ERROR * totals.camera > 0:
        text = (
            f"At least {totals.extra / totals.camera:.0%} of the camera's rows are extra. They are"
            " leaves, neighbors or repeats, unless the calipers left out some fruitlets."
        )
        yield TrialWarning(TrialWarningCode.EXTRA_FRUIT, text)


def _check_coverage(
    season: StoredSeason, stated: set[ScanKey], scans: Sequence[TrialScan]
) -> Iterator[TrialWarning]:
    """List the clusters that only one method has on a day. `stated` are those of the calipers."""
    compared = {(scan.tag_id, scan.day) for scan in scans}
    if unscanned := stated - compared:
        text = f"Not photographed on the calipers' day, and not misses: {_format_scans(unscanned)}."
        yield TrialWarning(TrialWarningCode.NOT_SCANNED, text)
    visits = [season.visits[day] for day in {day for _, day in compared}]
    scanned = {(scan.tag_id, scan.day) for visit in visits for scan in visit.scans if scan.captures}
    if unmeasured := scanned - compared - stated:
        text = (
            f"Photographed, but without caliper sizes of that day: {_format_scans(unmeasured)}."
            " If a cluster had no fruit left, enter `fallen` as its size."
        )
        yield TrialWarning(TrialWarningCode.NO_CALIPERS, text)
    if partial := [(scan.tag_id, scan.day) for scan in scans if not scan.is_complete]:
        text = f"Without a finished caliper sheet, and so not counted: {_format_scans(partial)}."
        yield TrialWarning(TrialWarningCode.PARTLY_MEASURED, text)


def _format_scans(keys: Iterable[ScanKey]) -> str:
    """List all tags by day, as in "tags 3, 4 on 2026-05-21; tag 3 on 2026-05-25"."""
    by_day: dict[date, list[str]] = {}
    for tag_id, day in sorted(keys):
        by_day.setdefault(day, []).append(str(tag_id))
    parts = []
    for day, tags in sorted(by_day.items()):
        parts.append(f"{'tag' if len(tags) == 1 else 'tags'} {', '.join(tags)} on {day}")
    return "; ".join(parts)
