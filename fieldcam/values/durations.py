"""How long clusters take."""

from dataclasses import dataclass
from statistics import median

PAUSE_S = 300.0
"""A longer gap between two accepted clusters is a pause, or the app was closed."""


@dataclass(frozen=True, slots=True)
class ClusterTime:
    """The time spent on one accepted cluster."""

    tag_id: int
    at_cluster_s: float | None
    """The time from the first capture to acceptance, or None if the timestamps are inconsistent."""
    since_last_s: float | None
    """The time since the previous acceptance, including walking. None for the first cluster."""


@dataclass(frozen=True, slots=True)
class VisitTimes:
    """The cluster times of a visit, in order of acceptance."""

    clusters: tuple[ClusterTime, ...]
    duration_s: float | None = None
    """The time from the first capture to the last acceptance, excluding pauses."""

    @property
    def median_s(self) -> float | None:
        """The median time per cluster, including walking and excluding pauses."""
        times = (c.since_last_s for c in self.clusters)
        known = [time_s for time_s in times if time_s is not None and not is_pause(time_s)]
        return median(known) if known else None


def is_pause(time_s: float) -> bool:
    """Return whether an interval is too long to be work on one cluster."""
    return time_s > PAUSE_S
