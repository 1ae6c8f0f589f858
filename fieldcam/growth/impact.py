"""The ranking of warnings by whether they could change the recommendation."""

from collections.abc import Iterable, Mapping
from enum import IntEnum

from fieldcam.growth import warnings
from fieldcam.growth.recommendation import Cause, Recommendation


class Impact(IntEnum):
    """How a warning bears on the recommendation, from the most to the least important."""

    BLOCKS = 0
    """It is the reason why there is no recommendation."""
    MAY_CHANGE = 1
    """Wrong or missing data may have shifted the forecast."""
    WIDENS = 2
    """The confidence interval or the model already allows for it."""
    INFORMS = 3
    """It is about another method, so it cannot change the recommendation."""


_EXPLAINED_BY: Mapping[Cause, tuple[type[warnings.ForecastWarning], ...]] = {
    Cause.UNDECIDED_BY_SIZES: (
        warnings.LessThanAWeek,
        warnings.NoFastGroup,
        warnings.NoSlowGroup,
        warnings.GroupsNotApart,
    ),
    Cause.TOO_FEW_CLUSTERS: (
        warnings.ClustersMissed,
        warnings.ClustersAdded,
        warnings.UnanalyzedCaptures,
        warnings.UndecidedCaptures,
    ),
    Cause.IMPLAUSIBLE_REFERENCE: (
        warnings.FutureDates,
        warnings.OddYear,
        warnings.TwoSeasons,
        warnings.LongInterval,
    ),
    Cause.AMBIGUOUS_BLANKS: (warnings.AmbiguousBlanks,),
    Cause.POSSIBLE_TYPOS: (warnings.SuspectedTypo,),
    Cause.MANY_TYPOS: (warnings.SuspectedTypo,),
    Cause.SUSPECT_TREE: (warnings.SuspectTree,),
    Cause.UNSEEN_FRUITLETS: (warnings.ManyNotSeen, warnings.ClustersMissed),
    Cause.UNMEASURED_FRUITLETS: (warnings.ManyNotSeen, warnings.NoFirstSize),
    Cause.UNCERTAIN_MATCHES: (warnings.UncertainMatches,),
    Cause.UNUSUAL_TREE: (warnings.OddTrunk, warnings.OddBloom),
}
"""The warnings that say which data to correct when there is no recommendation for a cause."""
_ALLOWED_FOR = (
    warnings.FirstInterval
    | warnings.FewClusters
    | warnings.FewClustersBySizes
    | warnings.ClustersAdded
    | warnings.NoFirstSize
    | warnings.UncertainMatches
)


def get_impact(warning: warnings.ForecastWarning, recommendation: Recommendation) -> Impact:
    """Return how much a warning bears on a recommendation."""
    obstacle = recommendation.obstacle
    if obstacle is not None and isinstance(warning, _EXPLAINED_BY.get(obstacle.cause, ())):
        return Impact.BLOCKS
    if isinstance(warning, warnings.SizeOrderDiffers):
        return Impact.INFORMS
    return Impact.WIDENS if isinstance(warning, _ALLOWED_FOR) else Impact.MAY_CHANGE


def rank_warnings(
    found: Iterable[warnings.ForecastWarning], recommendation: Recommendation
) -> list[tuple[warnings.ForecastWarning, ...]]:
    """Group warnings by code, and sort the groups by their impact on the recommendation."""
    groups: dict[str, list[warnings.ForecastWarning]] = {}
    for warning in sorted(found, key=lambda each: get_impact(each, recommendation)):
        groups.setdefault(warning.code, []).append(warning)
    return [tuple(group) for group in groups.values()]
