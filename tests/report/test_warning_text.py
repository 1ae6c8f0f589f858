"""The wording of forecast warnings and fruitlet flags."""

from datetime import date
from typing import get_args

import pytest

from fieldcam.growth import warnings
from fieldcam.growth.rates import FlaggedSize, GrowthFlag
from fieldcam.growth.typos import Size, Typo
from fieldcam.growth.visits import BlockVisit
from fieldcam.report.growth_warnings import format_flag, format_warning
from fieldcam.types import BlankMeaning, FruitletRecord, SizeSource

MAY_14, MAY_18 = date(2026, 5, 14), date(2026, 5, 18)
START, END = (BlockVisit((day,), frozenset()) for day in (MAY_14, MAY_18))
KING, LATERAL = (FruitletRecord(7, name, {}) for name in "ab")
TYPO = Typo(Size(7, "a", MAY_18, 2.8), Size(7, "a", MAY_14, 10.1), True, True)
EXAMPLES: list[tuple[warnings.ForecastWarning, str]] = [
    (warnings.FutureDates((MAY_18,), MAY_14), "2026-05-18 is in the future"),
    (warnings.OddYear((date(1926, 5, 1), date(1926, 5, 5))), "1926-05-01, 1926-05-05 are far"),
    (warnings.TwoSeasons(date(2025, 5, 14), MAY_14), "365 days apart, but a block covers one"),
    (warnings.LongInterval(date(2026, 2, 14), MAY_14), "89 days apart, but fruitlets drop"),
    (warnings.ShortInterval(1.2), "are 1 day apart"),
    (warnings.SmallFruitlets(4.26), "averaged 4.3 mm on the earlier visit"),
    (warnings.FirstInterval(), "first two visits"),
    (warnings.SoonAfterSpray(3, END), "3 days before the visit on 2026-05-18"),
    (warnings.SprayedSince((MAY_18,), START), "on 2026-05-18, after the visit on 2026-05-14"),
    (warnings.FewClusters(1, 50), "only 1 cluster, and 50"),
    (warnings.FewFruitlets(12), "only 12 fruitlets"),
    (warnings.ManyNotSeen(50, 100), "excludes 50 of 100 fruitlets"),
    (warnings.ClustersMissed(50, {START: 2, END: 25}), "(2 on 2026-05-14, 25 on 2026-05-18)"),
    (warnings.ClustersAdded(2), "2 clusters added"),
    (
        warnings.NoFirstSize(START, (KING, LATERAL)),
        "(2026-05-14): fruitlet a of cluster 7, fruitlet b of cluster 7.",
    ),
    (
        warnings.UnanalyzedCaptures({MAY_18: 6, MAY_14: 1}),
        "Photos of 7 clusters are not analyzed (1 on 2026-05-14, 6 on 2026-05-18)",
    ),
    (warnings.UndecidedCaptures({MAY_14: 2}), "analyzed but not accepted (2 on 2026-05-14)"),
    (warnings.AnalyzedDifferently(1), "used for 1 photo,"),
    (warnings.CorruptResults("Excluded: tag 7."), "Excluded: tag 7. Run `fieldcam recover`"),
    (warnings.OddReference(0.2), "grew 0.20 mm/day"),
    (warnings.OddGrowth((KING,), ()), "which is implausible: fruitlet a of cluster 7."),
    (warnings.OddGrowth((), (LATERAL,)), "measurement error: fruitlet b of cluster 7."),
    (warnings.OddGrowth((KING,), (LATERAL,)), "must be wrong. 1 fruitlet shrank"),
    (warnings.UncertainMatches((KING,)), "below 90% for 1 fruitlet: fruitlet a of cluster 7."),
    (warnings.SizeOrderDiffers(31, 40), "predicts 40% fruit set, a difference of 9 points"),
    (warnings.MixedUpClusters(tuple(range(1, 8))), "See tag 1, 2, 3, 4, 5 and 2 more."),
    (
        warnings.EmptiedClusters((7,), START, END, SizeSource.CALIPERS),
        "since 2026-05-14. Were they measured on 2026-05-18? See tag 7.",
    ),
    (warnings.EmptiedClusters((7,), START, END, SizeSource.CAMERA), "cluster photographed"),
    (warnings.OtherClusters(((7, END),)), "under tag 7 on 2026-05-18?"),
    (warnings.TagsChanged((8,), (7,), END), "Tag 8 was first measured on 2026-05-18, when tag 7"),
    (
        warnings.AmbiguousBlanks(31, BlankMeaning("unmeasured"), 58),
        "--blank unmeasured the predicted fruit set is 58% instead of 31%",
    ),
    (warnings.SuspectedTypo(TYPO, "gala.csv, line 3"), "gala.csv, line 3: 2.8 mm looks like"),
    (warnings.MixedInstruments(3), "3 clusters"),
    (warnings.CorruptRecords(2), "2 records"),
    (warnings.MissingRecords(2), "2 records"),
    (warnings.Conflicts(("a setting",)), "about a setting."),
    (warnings.SuspectTree("4"), "of tree 4 grew"),
    (warnings.OddTrunk(1280, 140), "128.0 cm, but the median is 14.0 cm"),
    (warnings.OddBloom(700, 80), "700 flower clusters, but the median is 80"),
    (
        warnings.FewClustersBySizes({MAY_14: 30, MAY_18: 40}, 100),
        "100 clusters per walk, but there were 30 on 2026-05-14 and 40 on 2026-05-18.",
    ),
    (warnings.LessThanAWeek(4), "are 4 days apart"),
    (warnings.SmallAtFirstWalk(5.0), "averaged 5.0 mm on the first walk"),
    (warnings.NoFastGroup(), "Almost no fruitlets grew"),
    (warnings.NoSlowGroup(), "has stopped growing"),
    (warnings.GroupsNotApart(), "cannot be told apart"),
]


@pytest.mark.parametrize(("warning", "part"), EXAMPLES, ids=[each.code for each, _ in EXAMPLES])
def test_warning_text_shows_its_values(warning: warnings.ForecastWarning, part: str) -> None:
    text = format_warning(warning)
    assert part in text and text.endswith((".", "?"))


def test_every_warning_has_an_example_and_a_unique_code() -> None:
    kinds = get_args(warnings.ForecastWarning)
    assert {type(each) for each, _ in EXAMPLES} == set(kinds)
    assert len({kind.code for kind in kinds}) == len(kinds)


@pytest.mark.parametrize(
    ("flag", "value", "text"),
    [
        (GrowthFlag.MATCH, 0.534, "53% sure on 2026-05-14"),
        (GrowthFlag.GROWTH, 4.0, "grew an implausible 4.0 mm/day up to 2026-05-14"),
        (GrowthFlag.SHRUNK, 1.2, "shrank by an implausible 1.2 mm by 2026-05-14"),
    ],
)
def test_flag_text(flag: GrowthFlag, value: float, text: str) -> None:
    assert format_flag(FlaggedSize(flag, MAY_14, value)) == text
