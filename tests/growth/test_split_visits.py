"""Visits that take several days."""

from collections.abc import Mapping
from dataclasses import replace
from datetime import date, timedelta
from pathlib import Path
from random import Random

import pytest
from sample_records import FALLEN, Known, made_block, made_fruitlet, on
from support.factories.blocks import Measuring, day_date, measured_block
from support.factories.messy_blocks import format_table

from export.simulator.plan import BlockPlan
from fieldcam.formats.spreadsheets.calipers import read_calipers
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.forecast import compute_forecast
from fieldcam.growth.recommendation import RecommendationCode
from fieldcam.growth.report import compute_growth_report
from fieldcam.growth.visits import group_visits
from fieldcam.growth.warnings import WarningCode
from fieldcam.types import BlockRecord, FruitletRecord, SizeSource, SprayRecord

DAYS, TREES, PER_TREE = (3, 7, 11), 5, 14
Shifts = Mapping[tuple[str, date], int]
"""By how many days each tree's measurement of a day is moved."""


def make_schedules(*groups: tuple[int, tuple[int, ...]]) -> BlockRecord:
    """Build a block from numbers of clusters and the days on which they were measured."""
    return made_block(
        [
            made_fruitlet(100 * k + n, "1", {day: 7.0 + 0.8 * day for day in days})
            for k, (count, days) in enumerate(groups)
            for n in range(count)
        ]
    )


@pytest.mark.parametrize(
    ("others", "visits"),
    [
        ((3, 7, 13), [(3,), (7,), (11, 13)]),
        ((3, 7, 16), [(3,), (7,), (11, 16)]),
        ((3, 10, 11), [(3,), (7, 10), (11,)]),
        ((6, 10, 14), [(3, 6), (7, 10), (11, 14)]),
        ((0, 4, 8), [(0, 3), (4, 7), (8, 11)]),
        ((3, 11), [(3,), (7,), (11,)]),
        ((3, 7, 11, 14), [(3,), (7,), (11,), (14,)]),
        ((3, 7, 18), [(3,), (7,), (11,), (18,)]),
    ],
)
def test_days_of_other_trees_join_the_nearest_visit(
    others: tuple[int, ...], visits: list[tuple[int, ...]]
) -> None:
    found = group_visits(make_schedules((3, DAYS), (2, others)))
    assert [each.days for each in found] == [tuple(map(on, days)) for days in visits]


def test_one_day_can_belong_to_two_visits() -> None:
    found = compute_forecast(make_schedules((30, (0, 3, 6)), (20, (3, 6, 9))))
    assert len(found.growth) == 50 and {each.days for each in found.growth} == {3}


def test_repeated_cluster_stays_in_its_visit() -> None:
    block = make_schedules((3, DAYS), (2, (3, 7, 13)), (1, (3, 7, 11, 13)))
    assert group_visits(block)[-1].days_of[200] == (on(11), on(13))


def test_cluster_that_is_measured_again_too_soon_starts_earlier() -> None:
    found = compute_forecast(make_schedules((30, DAYS), (10, (3, 10, 11))))
    assert sorted(each.days for each in found.growth) == [4] * 30 + [8] * 10


def test_skipped_clusters_do_not_lower_the_fruit_set() -> None:
    """Every cluster keeps one of three. Those skipped at the end have already lost one."""
    stories: list[dict[int, Known]] = [
        {0: 8.0, 4: 12.0, 8: 16.0},
        {0: 8.0, 4: 8.1, 8: 8.2},
        {0: 8.0, 4: FALLEN, 8: FALLEN},
    ]
    last_days = [8] * 30 + [4] * 20 + [0] * 20
    block = made_block(
        [
            made_fruitlet(tag, str(n), {day: known for day, known in story.items() if day <= last})
            for tag, last in enumerate(last_days)
            for n, story in enumerate(stories)
        ]
    )
    assert compute_forecast(block).set_pct == pytest.approx(100 / 3)


def test_waiting_time_counts_to_the_earliest_day() -> None:
    block, sprays = make_schedules((20, (0, 4)), (30, (0, 7))), [SprayRecord(on(-2))]
    report = compute_growth_report(block, plan=CropPlan(70, 20), sprays=sprays)
    obstacle = report.recommendation.obstacle
    assert obstacle is not None and obstacle.code is WarningCode.SPRAY_PENDING


def move(block: BlockRecord, plan: BlockPlan, shifts: Shifts) -> BlockRecord:
    """Move measurements to other days, adding the true growth and keeping the errors."""
    plans = {(c.tag_id, str(f.id + 1)): f for c in plan.clusters for f in c.fruitlets}

    def move_fruitlet(each: FruitletRecord) -> FruitletRecord:
        rate, sightings = plans[each.tag_id, each.fruitlet].late_rate_mm_per_day, {}
        for day, seen in each.seen_on:
            shift = shifts[block.tree_of[each.tag_id], day]
            size_mm = seen.diameter_mm and seen.diameter_mm + shift * rate
            sightings[day + timedelta(shift)] = replace(seen, diameter_mm=size_mm)
        return replace(each, sightings=sightings)

    visited: dict[date, frozenset[int]] = {}
    for (tree, day), shift in shifts.items():
        tags = {tag for tag, label in block.tree_of.items() if label == tree}
        visited[day + timedelta(shift)] = visited.get(day + timedelta(shift), frozenset()) | tags
    fruitlets = tuple(map(move_fruitlet, block.fruitlets))
    return replace(block, visits=tuple(sorted(visited)), visited=visited, fruitlets=fruitlets)


def draw_shifts(random: Random) -> Shifts:
    """Move some trees by up to three days each, on one visit or from one visit on."""
    moved = {
        tree: random.randint(1, 3) for tree in random.sample(range(TREES), random.randint(1, 3))
    }
    first = random.randrange(len(DAYS))
    days, sign = random.choice([DAYS[first:], DAYS[first : first + 1]]), random.choice([1, 1, -1])
    return {
        (str(tree), day_date(day)): sign * moved.get(tree, 0) * (day in days)
        for tree in range(TREES)
        for day in DAYS
    }


@pytest.mark.integration
@pytest.mark.parametrize("source", [each for each in SizeSource if each.shows_falls])
def test_moving_some_trees_keeps_the_forecast(tmp_path: Path, source: SizeSource) -> None:
    def forecast(block: BlockRecord) -> tuple[float, bool]:
        read = block
        if source is SizeSource.CALIPERS:
            (path := tmp_path / "table.csv").write_text(format_table(block))
            read = read_calipers(path).stated
        report = compute_growth_report(read, plan=CropPlan(70, 70))
        assert report.crop is not None
        return report.crop.fruit, report.recommendation.code is RecommendationCode.NONE

    changes, withheld = [], []
    for seed in range(20):
        plan = BlockPlan.plan(seed, TREES * PER_TREE)
        trees = {each.tag_id: str(k // PER_TREE) for k, each in enumerate(plan.clusters)}
        block = replace(measured_block(plan, Measuring(source, DAYS), seed), tree_of=trees)
        fruit, had_none = forecast(block)
        moved_fruit, has_none = forecast(move(block, plan, draw_shifts(Random(seed))))
        changes.append(abs(moved_fruit / fruit - 1))
        withheld.append(has_none and not had_none)
    assert max(changes) <= 0.05
    assert sum(withheld) <= 0.1 * len(withheld)


@pytest.mark.integration
@pytest.mark.parametrize("late_clusters", [3, 40])
@pytest.mark.parametrize(("late_days", "mark"), [(1, ""), (2, "x"), (2, "?"), (3, "")])
@pytest.mark.parametrize("late_fruitlets", [(1,), (1, 2, 3)])
def test_part_of_a_cluster_may_be_measured_later(
    tmp_path: Path, late_clusters: int, late_days: int, mark: str, late_fruitlets: tuple[int, ...]
) -> None:
    lines = [f"tree,cluster,fruit,{on(0)},{on(4)},{on(8)},{on(8 + late_days)}"]
    for tag in range(60):
        for fruit, rate in enumerate((0.8, 0.9, 0.1), 1):
            is_late = tag < late_clusters and fruit in late_fruitlets
            last = f"{mark},{7 + rate * (8 + late_days)}" if is_late else f"{7 + rate * 8},{mark}"
            lines.append(f"{tag // 10},{tag},{fruit},7,{7 + rate * 4},{last}")
        lines.append(f"{tag // 10},{tag},4,7,x,x,{mark}")
    (path := tmp_path / "late.csv").write_text("\n".join(lines))
    found = compute_forecast(read_calipers(path).record)
    assert (found.set_pct, len(found.growth)) == (50.0, 180)
