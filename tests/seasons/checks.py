"""The invariants of a season. They read the app's output, and take the truth from the orchard.

Each message starts with the number of its invariant:

1. No growth rate joins two different fruitlets.
2. Every cluster is measured, bare, skipped or visibly to do, and no failure counts as fewer fruit.
3. A good loop around a cluster that is to do measures it.
4. Repaired lists hold the true fruitlets, the crop load is that of the lists, and advice is right.
5. The screen's state, the SQL tables and the forecast agree, and so do the crews and the office.
6. Walking on, a restart, a sync, an unusable photo, a withdrawn pass or table, a treatment and a
   caliper sheet beside photos change no list.
7. A confirmation changes no member and no count, and adds no fall that its button did not name.
   An answer about two visits drops only one of them, and a stray touch or key can be taken back.
   Undo discards no photo that the camera took by itself, and a removal is no fall.
8. Neither a new analysis nor the check of another visit changes a stored list's members.

If the views alone cannot prevent a breach of the first three, it is counted as a `TrackerError`.
"""

from collections import Counter
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from datetime import date
from statistics import fmean

import pytest
from support.walks.stored import select

from fieldcam.errors import InputError
from fieldcam.growth.assumptions import Assumption
from fieldcam.growth.forecast import Forecast
from fieldcam.growth.report import GrowthReport
from fieldcam.season.commands.visit import VisitReader
from fieldcam.season.queries.forecast import build_record, forecast_block, load_clusters
from fieldcam.storage.journal.entries import Entry
from fieldcam.storage.journal.events import ListProposed
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import Store
from fieldcam.storage.store.tables import update_tables
from fieldcam.types import BlockRecord, Detection, DetectionRef, SizeSource, Stop
from fieldcam.types.fruitlet_lists import FruitletList, ListedFruitlet
from seasons.equipment import SD_MM, draw_appearance
from seasons.orchard import BLOOM_CLUSTERS, LEAF, Expected, Fruit, Orchard, TrackerError

Row = tuple[int, str, float | None, float | None]
"""A fruitlet's number, state, diameter and growth rate."""
Table = dict[tuple[int, date], list[Row]]
PRESENT = "sized", "seen"
MAX_SIZE_ERROR_MM = 6 * SD_MM
NO_SPRAY_RATIO, SPRAY_RATIO = 0.9, 1.3
"""A true crop load of this many times the target must not be sprayed, or must be."""
STALLED_MM_PER_DAY = 0.06
"""If few fruitlets grow, the cutoff is low enough for a noisy rate above this to exceed it."""
REFERENCE_MM_PER_DAY = 0.65, 0.9
"""The growing fruitlets add 0.65 to 0.75 mm a day, and noise makes the fastest seem faster."""


def identify(
    orchard: Orchard, season: StoredSeason, tag_id: int, day: date, row: ListedFruitlet
) -> Fruit | None:
    """Return what most of a row's detections show, or else the fruit that has its caliper size."""
    by_size = (
        fruit for fruit in orchard.list_objects(tag_id) if fruit.has_size(row.diameter_mm, day)
    )
    return identify_refs(orchard, season, tag_id, row.refs) or next(by_size, None)


def identify_refs(
    orchard: Orchard, season: StoredSeason, tag_id: int, refs: Iterable[DetectionRef]
) -> Fruit | None:
    """Return what most of some detections show, or None if there are none."""
    by_appearance = {draw_appearance(fruit): fruit for fruit in orchard.list_objects(tag_id)}
    votes = Counter(by_appearance[_load_detection(season, ref).appearance] for ref in refs)
    return max(votes, key=votes.__getitem__, default=None)


def _load_detection(season: StoredSeason, ref: DetectionRef) -> Detection:
    detections = season.load_view(season.captures[ref.view]).result.fruitlets
    (detection,) = (detection for detection in detections if detection.id == ref.detection)
    return detection


def _list_rows(listed: FruitletList) -> list[Row]:
    return [
        (row.number, row.presence.value, row.diameter_mm, row.rate_mm_per_day)
        for row in listed.fruitlets
    ]


def read_lists(season: StoredSeason, tag_id: int) -> dict[date, tuple[str, list[Row]]]:
    """Return the outcome and the rows of each of a cluster's scans that has found anything."""
    lists = {}
    for day, listed in season.load_lists(tag_id).all_by_day.items():
        if listed.used or listed.present or listed.outcome != "unknown":
            lists[day] = listed.outcome.value, _list_rows(listed)
    return lists


def list_steps(season: StoredSeason) -> list[Entry]:
    """Return a season's entries without the tracker's, which a walk stores whenever it is idle."""
    return [entry for entry in season.entries if not isinstance(entry.events[0], ListProposed)]


def read_members(
    orchard: Orchard, season: StoredSeason, tag_id: int
) -> dict[date, Counter[Fruit | None]]:
    """Return the fruit on each of a cluster's stored lists, with None for one in no photo."""
    members = {}
    for day, listed in season.load_lists(tag_id).all_by_day.items():
        if listed.is_changed:
            rows = (row for row in listed.fruitlets if row.is_present)
            members[day] = Counter(identify_refs(orchard, season, tag_id, row.refs) for row in rows)
    return members


def check_stop(orchard: Orchard, season: StoredSeason, stop: Stop, day: date) -> None:
    """Check what the route shows for a cluster whose photos have all been analyzed."""
    tag_id = stop.tag_id
    expected = orchard.get_expected(tag_id, day)
    problem = f"tag {tag_id} on {day} should be {expected.name}, but is {stop.state}"
    assert (stop.state == "skipped") == (expected is Expected.SKIPPED), f"2: {problem}"
    if expected is Expected.TO_DO and not stop.state.is_due:
        assert not orchard.list_fruit(tag_id, day), f"2: {problem}"
        orchard.record_error(TrackerError.FALSE_ROW, tag_id, day, f"2: {problem}")
    elif (tag_id, day) in orchard.denied:
        assert orchard.is_hard(tag_id), f"3: {problem}"
    elif expected is not Expected.TO_DO and stop.state.is_due:
        _record_ambiguity(orchard, tag_id, day, f"3: {problem}")
    if (counted := orchard.counted.get((tag_id, day))) is not None:
        assert season.get_scan(tag_id, day).count == counted, (
            f"5: tag {tag_id} on {day} lost its count"
        )


def _record_ambiguity(orchard: Orchard, tag_id: int, day: date, problem: str) -> None:
    """Count a good loop that gave no outcome, unless an earlier mistake is a good reason."""
    is_repaired = (tag_id, day) in orchard.repaired
    assert orchard.get_expected(tag_id, day) is Expected.MEASURED and not is_repaired, problem
    if all(tag != tag_id for tag, _ in orchard.mistaken):
        orchard.record_error(TrackerError.QUESTION, tag_id, day, problem)


def read_table(store: Store) -> Table:
    """Return the rows of the SQL table of fruitlets, by tag and day."""
    update_tables(store)
    sql = "SELECT tag, date, number, state, diameter_mm, rate_mm_per_day FROM fruitlets"
    table: Table = {}
    for tag_id, day, *row in select(store, f"{sql} ORDER BY date, number"):
        table.setdefault((tag_id, date.fromisoformat(day)), []).append(tuple(row))
    return table


def check_folder(orchard: Orchard, store: Store) -> Table:
    """Check a data folder that has the work of all crews, and return its table."""
    table = read_table(store)
    season = store.choose_season("North")
    record = build_record(season, load_clusters(season))
    for conflict in season.conflicts:
        about = season.locate(conflict.claims[0])
        assert about and (about.tag_id, about.day) in orchard.shared, f"5: {conflict.subject}"
    for day, visit in season.visits.items():
        shown = VisitReader(store, visit.ids[0]).now
        assert {stop.tag_id for stop in shown.route.stops} == set(orchard.clusters), "2: the route"
        for stop in shown.route.stops:
            check_stop(orchard, season, stop, day)
            place = f"tag {stop.tag_id} on {day}"
            rows = table.get((stop.tag_id, day), [])
            if stop.state.is_due or stop.state == "skipped":
                assert not rows, f"2: {place} is {stop.state}, but has the rows {rows}"
                assert stop.tag_id not in record.visited.get(day, ()), f"2: {place} has weight"
                _check_stripped(orchard, season, record, stop.tag_id, day)
                continue
            listed = shown.load_list(stop.tag_id)
            is_still_bare = stop.state == "bare" and not rows
            assert is_still_bare or rows == _list_rows(listed), f"5: the screen differs for {place}"
            in_table = sorted(size_mm or 0 for _, state, size_mm, _ in rows if state in PRESENT)
            assert _list_sizes_mm(record, stop.tag_id, day) == in_table, f"5: forecast of {place}"
            if not is_still_bare:
                _check_rows(orchard, season, stop.tag_id, day, listed)
    for tag_id in orchard.clusters:
        _check_rates(orchard, season, tag_id)
    return table


def _check_stripped(
    orchard: Orchard, season: StoredSeason, record: BlockRecord, tag_id: int, day: date
) -> None:
    """Check that the forecast allows for the unknown scan of a cluster that has lost all fruit."""
    listed = season.load_list(tag_id, day)
    is_last = all((day - known).days > 1 for known in season.load_lists(tag_id).by_day)
    if is_last and listed.used and not (listed.is_interrupted or orchard.list_fruit(tag_id, day)):
        assert (tag_id, day) in record.empty_scans, f"2: tag {tag_id} cannot be bare on {day}"


def _list_sizes_mm(record: BlockRecord, tag_id: int, day: date) -> list[float]:
    sightings = [fruit.sightings.get(day) for fruit in record.fruitlets if fruit.tag_id == tag_id]
    return sorted(seen.diameter_mm or 0 for seen in sightings if seen and seen.presence in PRESENT)


def _check_rows(
    orchard: Orchard, season: StoredSeason, tag_id: int, day: date, listed: FruitletList
) -> None:
    expected = orchard.get_expected(tag_id, day)
    problem = f"tag {tag_id} on {day} is {expected.name}, but has the rows {_list_rows(listed)}"
    if expected is Expected.BARE:
        assert all(row.presence == "fallen" for row in listed.fruitlets), f"2: {problem}"
        return
    if (tag_id, day) in orchard.mistaken:
        return
    sized = []
    for row in listed.fruitlets:
        if row.diameter_mm is not None:
            fruit = identify(orchard, season, tag_id, day, row)
            assert fruit is not None, f"2: {problem}"
            if listed.source is SizeSource.CAMERA:
                _check_size(season, row)
            error_mm = abs(row.diameter_mm - fruit.get_size_mm(day))
            if error_mm > MAX_SIZE_ERROR_MM:
                orchard.record_error(TrackerError.FALSE_ROW, tag_id, day, f"2: {problem}")
            sized.append(fruit)
    on_tree = set(orchard.list_fruit(tag_id, day))
    if not on_tree - orchard.hidden.get((tag_id, day), set()) <= set(sized):
        orchard.record_error(TrackerError.MISSED_FRUIT, tag_id, day, f"3: {problem}")
    if not set(sized) <= {*on_tree, LEAF} or len(set(sized)) < len(sized):
        orchard.record_error(TrackerError.FALSE_ROW, tag_id, day, f"2: {problem}")
    if (tag_id, day) in orchard.repaired:
        assert listed.present == len(on_tree) and set(sized) <= on_tree, f"4: {problem}"


def _check_size(season: StoredSeason, row: ListedFruitlet) -> None:
    """Check that a stereo camera's size is about the mean of those in the row's views."""
    if row.is_circled:
        return
    sizes_mm = [_load_detection(season, ref).diameter_mm or 0 for ref in row.refs]
    assert row.diameter_mm is not None
    problem = f"2: the views have {sizes_mm}, but the row has {row.diameter_mm}"
    assert min(sizes_mm) - 1e-3 <= row.diameter_mm <= max(sizes_mm) + 1e-3, problem
    if max(sizes_mm) - min(sizes_mm) < 2 * SD_MM:  # None of them is an outlier.
        assert row.diameter_mm == pytest.approx(fmean(sizes_mm), abs=0.5 * SD_MM), problem


def _check_rates(orchard: Orchard, season: StoredSeason, tag_id: int) -> None:
    last_sized: dict[int, tuple[Fruit | None, date, float]] = {}
    for day, listed in season.load_lists(tag_id).by_day.items():
        for row in listed.fruitlets:
            if row.diameter_mm is None:
                continue
            fruit = identify(orchard, season, tag_id, day, row)
            if row.rate_mm_per_day is not None:
                problem = f"1: number {row.number} of tag {tag_id} has a wrong rate on {day}"
                earlier_fruit, earlier_day, earlier_mm = last_sized[row.number]
                rate = (row.diameter_mm - earlier_mm) / (day - earlier_day).days
                assert row.rate_mm_per_day == pytest.approx(rate, abs=1e-3), problem
                if fruit != earlier_fruit:
                    orchard.record_error(TrackerError.WRONG_RATE, tag_id, day, problem)
            last_sized[row.number] = fruit, day, row.diameter_mm


def check_forecast(orchard: Orchard, store: Store) -> bool:
    """Check the crop load and the advice, and return whether the app gave any."""
    season = store.choose_season("North")
    report = None
    with suppress(InputError):  # Too little may have been measured.
        report = forecast_block(season).report
    if report is None:
        assert not orchard.is_large, "4: there is no forecast"
        return False
    if report.forecast.fruit_per_tree is not None:
        _check_crop_load(orchard, season, report.forecast)
    _check_report(orchard, report)
    advice = report.recommendation.code
    if advice == "none":
        return False
    ratio = orchard.compute_crop_load() / orchard.target
    problem = f"4: the advice is {advice}, but the true crop load is {ratio:.0%} of the target"
    if advice in ("thin_again", "hand_thin"):
        assert ratio > NO_SPRAY_RATIO, problem
    else:
        assert ratio < SPRAY_RATIO, problem
    return True


def _check_report(orchard: Orchard, report: GrowthReport) -> None:
    """Check that a report's figures fit each other, the true growth, and the advice."""
    forecast = report.forecast
    if orchard.is_large:
        slowest, fastest = REFERENCE_MM_PER_DAY
        assert slowest < (forecast.reference_mm_per_day or 0) < fastest, "4: the reference rate"
    if report.crop is None or report.crop.interval90_fruit is None:
        return
    low, high = report.crop.interval90_fruit
    advice = report.recommendation.code
    problem = f"4: {advice} for {report.crop.fruit} ({low} to {high}) of {orchard.target}"
    assert low <= round(report.crop.fruit, 6) <= high, problem
    if_bare = report.recommendation.alternatives.get(Assumption.EMPTY_SCANS_BARE)
    if if_bare and (crop := if_bare.evidence.crop) and crop.interval90_fruit:
        assert low <= round(crop.fruit, 6), f"{problem}, but {crop.fruit} if empty scans are bare"
    if advice in ("thin_again", "hand_thin"):
        assert low > orchard.target, problem
    elif advice == "do_not_thin":
        assert high < orchard.target, problem
    elif advice == "on_target":
        assert low <= orchard.target <= high < 1.25 * orchard.target, problem


@dataclass
class _Rows:
    """The rows of the last visit that are on the tree, by what the forecast must make of them."""

    growing: int = 0
    stalled: int = 0
    uncertain: int = 0
    """Those whose rate may be on either side of the cutoff."""
    unrated: int = 0
    unrated_stalled: int = 0
    """Those of the unrated rows that show a fruitlet of the cluster that does not grow."""

    def add(self, orchard: Orchard, tag_id: int, fruit: Fruit | None, rate: float | None) -> None:
        """Count a row that shows `fruit`, and has a growth rate in mm/day."""
        is_growing = fruit is not None and fruit.rate_mm_per_day > 0
        is_mismatched = any(tag == tag_id for tag, _ in orchard.errors[TrackerError.WRONG_RATE])
        # In a large block, the cutoff is known to be far above any noisy rate.
        stalled_limit = REFERENCE_MM_PER_DAY[0] / 3 if orchard.is_large else STALLED_MM_PER_DAY
        if rate is None:
            self.unrated += 1
            self.unrated_stalled += not is_growing and fruit in orchard.clusters[tag_id]
        elif fruit is None or is_mismatched or (not is_growing and rate > stalled_limit):
            self.uncertain += 1
        elif is_growing:
            self.growing += 1
        else:
            self.stalled += 1


def _check_crop_load(orchard: Orchard, season: StoredSeason, forecast: Forecast) -> None:
    """Check that the crop load is the mean of the listed fruit that really grows.

    Only the choice of the sample and of the two visits is taken from the forecast.
    """
    bearing = 0
    scanned = 0
    not_seen = 0
    rows = _Rows()
    for tag_id in forecast.baseline.clusters:
        lists = season.load_lists(tag_id).by_day
        last_day = max(day for day in lists if day <= forecast.end.days[-1])
        # Two visits may share a day, on which a cluster that was put off got its earlier scan.
        is_put_off = last_day in (min(lists), *forecast.start.days_of.get(tag_id, ()))
        # That scan may be of a visit between the two that are compared.
        is_put_off |= last_day == forecast.end.first and tag_id not in forecast.end.clusters
        if last_day < forecast.end.first or is_put_off:
            bearing += bool(lists[last_day].present)
            continue
        earlier = [listed for day, listed in lists.items() if day < forecast.end.get_day(tag_id)]
        if not (lists[last_day].present or (earlier and earlier[-1].present)):
            continue  # It was bare before, and so needed no scan.
        bearing += 1
        scanned += 1
        not_seen += sum(row.presence == "not_seen" for row in lists[last_day].fruitlets)
        # A list's rate is since the list before, but the forecast's may span several.
        has_two_lists = sum(day <= last_day for day in lists) == 2
        rates = {row.fruitlet.fruitlet: row.rate_mm_per_day for row in forecast.by_tag[tag_id]}
        for row in lists[last_day].fruitlets:
            if row.presence not in PRESENT:
                continue
            rate = rates[str(row.number)]
            rows.add(orchard, tag_id, identify(orchard, season, tag_id, last_day, row), rate)
            if has_two_lists and rate is not None:
                problem = (
                    f"5: the forecast has another rate for number {row.number} of tag {tag_id}"
                )
                assert rate == pytest.approx(row.rate_mm_per_day, abs=1e-3), problem

    most = rows.growing + rows.uncertain + rows.unrated
    if forecast.tally is None and (scanned < bearing or most > rows.growing):
        return  # Calipers estimate a skipped cluster from its earlier sizes.
    if forecast.tally is None:
        most += not_seen  # They also give a hidden fruitlet a chance to persist.
    assert forecast.fruit_per_tree is not None
    per_fruit = BLOOM_CLUSTERS * bearing / scanned / len(forecast.baseline.clusters)
    persisting = round(forecast.fruit_per_tree / per_fruit, 6)
    problem = f"4: the crop load stands for {persisting} of {rows}"
    assert rows.growing <= persisting <= most, problem
    if forecast.tally is not None:
        assert forecast.tally.listed == most + rows.stalled, f"5: the tally lacks some of {rows}"
        assert forecast.tally.expected == pytest.approx(persisting), f"5: the tally of {rows}"
    # A row without a rate has the chance of others of its size, of which some do not grow either.
    if orchard.is_large and rows.unrated_stalled:
        assert persisting < most, problem
