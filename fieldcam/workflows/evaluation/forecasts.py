"""The growth rates and the forecasts of both methods, on the same clusters and dates."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import date

import numpy as np

from fieldcam.errors import InputError
from fieldcam.growth import bootstrap
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumption, Assumptions
from fieldcam.growth.bootstrap import Interval
from fieldcam.growth.forecast import Forecast, compute_forecast
from fieldcam.growth.rates import judge_growth
from fieldcam.growth.reference import compute_cutoffs, compute_reference_rates
from fieldcam.growth.visits import BlockVisit, group_visits, select_interval
from fieldcam.season.queries.forecast import build_record, load_clusters
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.tracking.tracks import build_block_record
from fieldcam.types import BlockRecord, Floats, FruitletRecord, Sighting, SizeSource
from fieldcam.types.fruitlet_lists import FruitletList
from fieldcam.workflows.evaluation.agreement import MIN_CASES
from fieldcam.workflows.evaluation.pairing import FruitletMatch
from fieldcam.workflows.evaluation.unaided_lists import TrialScan

VisitPair = tuple[BlockVisit, BlockVisit]
_BARE_IS_KNOWN = NO_ASSUMPTIONS.with_answers(Assumption.EMPTY_SCANS_BARE, Assumption.SKIPPED_NONE)


@dataclass(frozen=True, slots=True)
class ComparedFigure:
    """One figure of a forecast by both methods."""

    camera: float
    calipers: float
    interval90: Interval | None
    """The 90% confidence interval of the difference, or None with too few clusters."""

    @property
    def difference(self) -> float:
        """Camera minus calipers."""
        return self.camera - self.calipers


@dataclass(frozen=True, slots=True)
class ComparedForecast:
    """The predicted fruit set, and the number of fruitlets that will persist."""

    clusters: int
    set_pct: ComparedFigure
    persisting: ComparedFigure


@dataclass(frozen=True, slots=True)
class BlockForecasts:
    """The persisting fruit per cluster, as `fieldcam forecast` and as the calipers predict it."""

    clusters: int
    """All that the calipers measured, including those that the camera's forecast leaves out."""
    growth: float
    calipers: float

    @property
    def error(self) -> float:
        """The relative error of the crop load that the grower is shown."""
        return self.growth / self.calipers - 1


def check_one_treatment(scans: Sequence[TrialScan]) -> None:
    """Raise InputError if one forecast of some scans would pool treatments."""
    if len({scan.treatment for scan in scans}) > 1:
        raise InputError("Treatments are never pooled, so give the sizes of one at a time.")


def choose_visits(block: str, scans: Sequence[TrialScan]) -> VisitPair | None:
    """Return the two visits that a forecast would use, or None if there is only one."""
    record = _build_caliper_record(block, scans)
    later = group_visits(record)[1:]
    if not later:
        return None
    # A last look at a few clusters must not take the place of the whole trial.
    most = max(len(visit.clusters) for visit in later)
    *_, end = (visit for visit in later if 2 * len(visit.clusters) > most)
    return select_interval(record, end=end.first)


def pair_rates(
    scans: Sequence[TrialScan], sizes: Sequence[FruitletMatch], visits: VisitPair, is_numbered: bool
) -> list[FruitletMatch]:
    """Pair each valid rate of the camera with that of its partner on the later visit.

    Without numbers in the table, the caliper rate is between the row's partners on both visits.
    """
    start, end = visits
    partner_mm = {(match.scan, match.row): match.calipers for match in sizes}
    rates = []
    for match in sizes:
        later = match.scan
        cluster = {scan.day: scan for scan in scans if scan.tag_id == later.tag_id}
        earlier = cluster.get(start.get_day(later.tag_id))
        if earlier is None or later.day != end.get_day(later.tag_id):
            continue
        rows = {
            day: scan.camera.find(match.row) for day, scan in cluster.items() if scan.is_measured
        }
        sightings = {day: row.sighting for day, row in rows.items() if row is not None}
        growth = judge_growth(sightings, earlier.day, later.day, later.camera.source).growth
        if is_numbered:
            start_mm = earlier.calipers_mm.get(match.name)
        else:
            start_mm = partner_mm.get((earlier, match.row))
        if growth is not None and start_mm is not None:
            by_calipers = (match.calipers - start_mm) / growth.days
            rates.append(replace(match, camera=growth.rate_mm_per_day, calipers=by_calipers))
    return rates


def compare_forecasts(
    block: str, scans: Sequence[TrialScan], visits: VisitPair
) -> ComparedForecast:
    """Forecast by both methods from the clusters that each of them has on both visits.

    The intervals come from a bootstrap that gives a cluster the same weight in both forecasts.
    They do not cover an error that a whole visit shares.

    Raises:
        InputError: If either method gives no forecast.
    """
    usable = [scan for scan in scans if scan.is_complete and (scan.is_measured or scan.is_bare)]
    keys = {(scan.tag_id, scan.day) for scan in usable}
    tags = {tag for tag, _ in keys if all((tag, visit.get_day(tag)) in keys for visit in visits)}
    if not tags:
        raise InputError("No whole cluster was measured by both methods on both visits.")
    shared = [scan for scan in usable if scan.tag_id in tags]
    # A day on which the camera found only bare clusters is no visit of its record.
    measured = tags - {scan.tag_id for scan in shared if scan.is_bare}
    start, end = (visit.get_day(min(measured or tags)) for visit in visits)
    camera, calipers = (
        compute_forecast(build(block, shared), start, end, assumptions=_BARE_IS_KNOWN)
        for build in (_build_camera_record, _build_caliper_record)
    )
    if camera.persisting is None or calipers.persisting is None:
        raise InputError("Too few fruitlets have a growth rate.")
    assert camera.set_pct is not None and calipers.set_pct is not None

    rng = np.random.default_rng(bootstrap.SEED)
    weights = bootstrap.draw_cluster_weights(rng, len(tags), bootstrap.RESAMPLES)
    by_tag = dict(zip(sorted(tags), weights.T, strict=True))
    set_differences, fruit_differences = _resample(camera, by_tag) - _resample(calipers, by_tag)

    def compare(
        values: tuple[float, float], differences: Floats, per_fruit: float
    ) -> ComparedFigure:
        # A bootstrap has no spread if no sampled fruitlet differs, so allow for one that does.
        difference = values[0] - values[1]
        low, high = bootstrap.interval90(differences, difference)
        interval = min(low, difference - per_fruit), max(high, difference + per_fruit)
        return ComparedFigure(*values, interval if len(tags) >= MIN_CASES else None)

    return ComparedForecast(
        len(tags & calipers.baseline.clusters),
        compare((camera.set_pct, calipers.set_pct), set_differences, 100 / calipers.initial),
        compare((camera.persisting, calipers.persisting), fruit_differences, 1.0),
    )


def compare_with_growth(
    season: StoredSeason, calipers: BlockRecord, assumptions: Assumptions, visits: VisitPair
) -> BlockForecasts:
    """Compare the app's own forecast, with all corrections, with that of a caliper table.

    Unlike in `compare_forecasts`, a cluster whose scan failed stays in the calipers' forecast.

    Args:
        season: The stored block, of which only the table's clusters are used.
        calipers: The whole clusters that the calipers measured.
        assumptions: The answers to what the table leaves open.
        visits: The interval of both forecasts.

    Raises:
        InputError: If either gives no forecast.
    """
    start, end = (visit.first for visit in visits)
    by_calipers = compute_forecast(calipers, start, end, assumptions=assumptions)
    tags = by_calipers.baseline.clusters
    stored = build_record(season, load_clusters(season)).restrict_to(tags)
    by_growth = compute_forecast(stored, start, end)
    if by_growth.persisting is None or not by_calipers.persisting:
        raise InputError("Too few fruitlets have a growth rate.")
    return BlockForecasts(
        len(tags),
        by_growth.persisting / by_growth.clusters,
        by_calipers.persisting / by_calipers.clusters,
    )


def _resample(forecast: Forecast, weights_by_tag: dict[int, Floats]) -> Floats:
    """Return the (2, R) fruit set in percent and persisting fruit under (R,) cluster weights."""
    assert forecast.reference is not None
    fruitlets = [fruit for tag in forecast.baseline.clusters for fruit in forecast.by_tag[tag]]
    weights = np.column_stack([weights_by_tag[fruit.fruitlet.tag_id] for fruit in fruitlets])
    is_rated = np.array([fruit.growth is not None for fruit in fruitlets])
    rates = np.array([fruit.growth.rate_mm_per_day for fruit in fruitlets if fruit.growth])
    # The cutoff moves with the fastest fruitlets of each resample.
    rule = Assumption.REFERENCE_TOP20
    reference, _ = compute_reference_rates(rates, np.ones(len(rates)), rule)
    references, _ = compute_reference_rates(rates[None], weights[:, is_rated], rule)
    cutoffs = compute_cutoffs(forecast.reference.rate_mm_per_day + references - reference)
    persistence = np.tile([fruit.persistence or 0.0 for fruit in fruitlets], (len(weights), 1))
    persistence[:, is_rated] = rates > cutoffs[:, None]
    persisting = (weights * persistence).sum(axis=1)
    return np.stack([100 * persisting / weights.sum(axis=1), persisting])


def _build_camera_record(block: str, scans: Sequence[TrialScan]) -> BlockRecord:
    lists: dict[int, dict[date, FruitletList]] = {}
    for scan in scans:
        lists.setdefault(scan.tag_id, {})[scan.day] = scan.camera
    bare = frozenset((scan.tag_id, scan.day) for scan in scans if scan.is_bare)
    return replace(build_block_record(block, lists), empty_scans=bare)


def _build_caliper_record(block: str, scans: Sequence[TrialScan]) -> BlockRecord:
    visited: dict[date, frozenset[int]] = {}
    sightings: dict[tuple[int, str], dict[date, Sighting]] = {}
    for scan in sorted(scans, key=lambda scan: scan.day):
        visited[scan.day] = visited.get(scan.day, frozenset()) | {scan.tag_id}
        for name, seen in scan.calipers.items():
            # The camera cannot know a fruitlet that fell before the first scan.
            if seen.is_present or (scan.tag_id, name) in sightings:
                sightings.setdefault((scan.tag_id, name), {})[scan.day] = seen
    fruitlets = tuple(FruitletRecord(*key, by_day) for key, by_day in sightings.items())
    return BlockRecord(block, SizeSource.CALIPERS, tuple(visited), visited, fruitlets)
