"""The invariants of a season. They read the app's output, and share no rule with the app.

Each message starts with the number of its invariant:

1. No growth rate joins two different fruitlets.
2. Every cluster is measured, bare, skipped or visibly to do, and no failure counts as fewer fruit.
3. A good loop around a cluster that is to do measures it.
4. Repaired lists hold the true fruitlets, and give the estimate of a flawless season.
5. The screen's state, the SQL tables and the forecast agree.
"""

from contextlib import suppress
from dataclasses import replace
from datetime import date

import pytest
from support.walks.stored import select

from fieldcam.commands.visit import VisitReader
from fieldcam.dataset.forecast import build_record, forecast_block, load_clusters
from fieldcam.errors import InputError
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.report import GrowthReport, compute_growth_report
from fieldcam.store.store import Store
from fieldcam.store.tables import update_tables
from fieldcam.types import BlockRecord, FruitletRecord, Presence, Sighting, SizeSource, Stop
from seasons.equipment import SD_MM
from seasons.orchard import BLOOM_CLUSTERS, LEAF, Expected, Fruit, Orchard

Row = tuple[int, str, float | None, float | None]
"""A fruitlet's number, state, diameter and growth rate."""
Table = dict[tuple[int, date], list[Row]]
PRESENT = "sized", "seen"


def check_stop(orchard: Orchard, stop: Stop, day: date) -> None:
    """Check what the route shows for a cluster whose photos have all been analyzed."""
    expected = orchard.get_expected(stop.tag_id, day)
    problem = f"tag {stop.tag_id} on {day} should be {expected.name}, but is {stop.state}"
    assert (stop.state == "skipped") == (expected is Expected.SKIPPED), f"2: {problem}"
    if expected is Expected.TO_DO:
        assert stop.state.is_due, f"2: {problem}"
    else:
        assert not stop.state.is_due, f"3: {problem}"
    if (counted := orchard.counted.get((stop.tag_id, day))) is not None:
        assert stop.counted == counted, f"5: tag {stop.tag_id} on {day} lost its count"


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
    for tag_id, day in {*table, *orchard.expected}:
        _check_rows(orchard, tag_id, day, table.get((tag_id, day), []))
    _check_rates(orchard, table)
    for day, visit in season.visits.items():
        shown = VisitReader(store, visit.ids[0]).now
        assert {stop.tag_id for stop in shown.route.stops} == set(orchard.clusters), "2: the route"
        for stop in shown.route.stops:
            check_stop(orchard, stop, day)
            place = f"tag {stop.tag_id} on {day}"
            rows = table.get((stop.tag_id, day), [])
            listed = shown.load_list(stop.tag_id).fruitlets
            on_screen = [(r.number, r.presence, r.diameter_mm, r.rate_mm_per_day) for r in listed]
            assert not rows or rows == on_screen, f"5: the screen differs for {place}"
            in_table = sorted(size_mm or 0 for _, state, size_mm, _ in rows if state in PRESENT)
            assert _list_sizes_mm(record, stop.tag_id, day) == in_table, f"5: forecast of {place}"
            if orchard.get_expected(stop.tag_id, day) in (Expected.TO_DO, Expected.SKIPPED):
                assert stop.tag_id not in record.visited.get(day, ()), f"2: {place} has weight"
    return table


def _list_sizes_mm(record: BlockRecord, tag_id: int, day: date) -> list[float]:
    sightings = [fruit.sightings.get(day) for fruit in record.fruitlets if fruit.tag_id == tag_id]
    return sorted(seen.diameter_mm or 0 for seen in sightings if seen and seen.presence in PRESENT)


def _check_rows(orchard: Orchard, tag_id: int, day: date, rows: list[Row]) -> None:
    expected = orchard.get_expected(tag_id, day)
    problem = f"tag {tag_id} on {day} is {expected.name}, but has the rows {rows}"
    if expected is Expected.BARE:
        assert all(state == "fallen" for _, state, _, _ in rows), f"2: {problem}"
        return
    if expected is not Expected.MEASURED:
        assert not rows, f"2: {problem}"
        return
    on_tree = set(orchard.list_fruit(tag_id, day))
    sized = [orchard.identify(tag_id, day, size_mm) for _, _, size_mm, _ in rows if size_mm]
    assert on_tree - orchard.hidden.get((tag_id, day), set()) <= set(sized), f"3: {problem}"
    assert set(sized) <= {*on_tree, LEAF} and len(set(sized)) == len(sized), f"2: {problem}"
    if (tag_id, day) in orchard.repaired:
        present = sum(state in PRESENT for _, state, _, _ in rows)
        assert present == len(on_tree) and LEAF not in sized, f"4: {problem}"


def _check_rates(orchard: Orchard, table: Table) -> None:
    last_sized: dict[tuple[int, int], Fruit | None] = {}
    for (tag_id, day), rows in table.items():
        for number, _, size_mm, rate in rows:
            fruit = orchard.identify(tag_id, day, size_mm)
            if rate is not None:
                problem = f"1: number {number} of tag {tag_id} has a wrong rate on {day}"
                assert fruit is not None and fruit == last_sized.get((tag_id, number)), problem
                assert rate == pytest.approx(fruit.rate_mm_per_day, abs=1e-3), problem
            if size_mm is not None:
                last_sized[tag_id, number] = fruit


def check_forecast(orchard: Orchard, store: Store, table: Table) -> bool:
    """Check the forecast, and return whether it could be compared with a flawless season's."""
    report = None
    with suppress(InputError):  # Too little may have been measured.
        report = forecast_block(store.choose_season("North")).report
    for predicted in report.forecast.fruitlets if report else ():
        if predicted.rate_mm_per_day is not None:
            cluster = *orchard.clusters[predicted.fruitlet.tag_id], LEAF
            errors = [abs(fruit.rate_mm_per_day - predicted.rate_mm_per_day) for fruit in cluster]
            assert min(errors) < 1e-3, f"1: the forecast has a wrong rate: {predicted}"

    measured = {scan for scan, state in orchard.expected.items() if state is Expected.MEASURED}
    lacks_sizes = any(row[1] == "seen" for rows in table.values() for row in rows)
    if lacks_sizes or not measured <= orchard.repaired:
        return False
    # Calipers have their own estimate for a skipped cluster, so the instruments must be the same.
    source = report.forecast.block.source if report else SizeSource.CAMERA
    is_by_calipers = report is not None and report.forecast.tally is None
    later_source = SizeSource.CALIPERS if is_by_calipers else SizeSource.CAMERA
    try:
        flawless = _forecast_flawless_season(orchard, table, source, later_source)
    except InputError:
        return False
    assert report is not None, "4: there is no forecast"
    crop_load = report.forecast.fruit_per_tree
    wanted = flawless.forecast.fruit_per_tree
    assert crop_load == pytest.approx(wanted), f"4: the crop load is {crop_load}, not {wanted}"
    scans = [(tag_id, day) for tag_id in orchard.clusters for day in orchard.visits]
    if all(orchard.get_expected(*scan) in (Expected.MEASURED, Expected.BARE) for scan in scans):
        true = orchard.compute_crop_load(orchard.visits[-1])
        assert crop_load == pytest.approx(true), f"4: the crop load is {crop_load}, not {true}"
    advice = report.recommendation.code
    assert advice is flawless.recommendation.code, f"4: the advice is {advice}"
    return True


def _forecast_flawless_season(
    orchard: Orchard, table: Table, source: SizeSource, later_source: SizeSource
) -> GrowthReport:
    """Forecast from the true sizes, on the clusters and days that were measured."""
    bare = (scan for scan, state in orchard.expected.items() if state is Expected.BARE)
    scans = {*table, *bare}
    days = sorted({day for _, day in scans})
    visited = {day: frozenset(tag_id for tag_id, on in scans if on == day) for day in days}
    records = []
    for tag_id, cluster in orchard.clusters.items():
        for index, fruit in enumerate(cluster):
            sightings = {}
            for day in days:
                sized = Sighting(Presence.SIZED, fruit.get_size_mm(day), sd_mm=SD_MM)
                seen = sized if day < fruit.falls_on else Sighting(Presence.FALLEN)
                if tag_id in visited[day]:
                    sightings[day] = replace(seen, source=later_source)
            if any(seen.diameter_mm for seen in sightings.values()):
                records.append(FruitletRecord(tag_id, str(index), sightings))
    block = BlockRecord("North", source, tuple(days), visited, tuple(records))
    plan = CropPlan(BLOOM_CLUSTERS, orchard.compute_crop_load(orchard.visits[-1]))
    return compute_growth_report(block, plan=plan, today=date.today())
