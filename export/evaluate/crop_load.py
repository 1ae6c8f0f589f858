"""The error of the crop load on rendered clusters, against their exact sizes, and its causes."""

from collections.abc import Sequence
from enum import StrEnum

from export.data.render_sweeps import DAYS
from export.evaluate.common import to_visit_date
from export.evaluate.pass_scores import PassedCluster, estimate_ratio
from fieldcam.errors import InputError
from fieldcam.growth.fates import FruitletForecast
from fieldcam.growth.forecast import Forecast, compute_forecast
from fieldcam.tracking.tracks import build_block_record
from fieldcam.types import BlockRecord, FruitletRecord, Presence, Sighting, SizeSource

DATES = to_visit_date(DAYS[0]), to_visit_date(DAYS[1])


class Cause(StrEnum):
    """A reason why the predicted number of persisting fruit differs from the exact one."""

    MISSED = "missed fruit"
    STRAY = "strays"
    """Rows that show no fruitlet of the cluster, or one that another row shows."""
    UNRATED = "unrated rows"
    WRONG_RATE = "wrong rates"
    """Rates between the sizes of two different fruitlets."""
    SIZING = "sizes and cutoff"
    """Correctly matched fruitlets that a sizing error puts on the wrong side of the cutoff."""
    DROPPED = "dropped clusters"
    """Clusters with an unknown scan, for which the forecast assumes the mean of the others."""


def forecast_clusters(clusters: Sequence[PassedCluster]) -> tuple[Forecast, Forecast]:
    """Return the forecasts from the camera's lists and from the exact sizes.

    A cluster's tag is its index in `clusters`.

    Raises:
        InputError: If either has too little data.
    """
    lists = {tag_id: cluster.finished_lists for tag_id, cluster in enumerate(clusters)}
    fruitlets = []
    for tag_id, cluster in enumerate(clusters):
        before_mm, after_mm = map(cluster.get_sizes_mm, DAYS)
        for fruit_id, size_mm in before_mm.items():
            after = Sighting(Presence.FALLEN)
            if fruit_id in after_mm:
                after = Sighting(Presence.SIZED, after_mm[fruit_id])
            sightings = {DATES[0]: Sighting(Presence.SIZED, size_mm), DATES[1]: after}
            fruitlets.append(FruitletRecord(tag_id, str(fruit_id), sightings))
    # The baseline has every cluster, and needs no correction for a camera's errors.
    visited = dict.fromkeys(DATES, frozenset(lists))
    baseline = BlockRecord("Exact sizes", SizeSource.CALIPERS, DATES, visited, tuple(fruitlets))
    camera = compute_forecast(build_block_record("Passes", lists), *DATES)
    exact = compute_forecast(baseline, *DATES)
    if camera.persisting is None or not exact.persisting:
        raise InputError("Too few fruitlets have a rate.")
    return camera, exact


def split_error(
    cluster: PassedCluster, camera: Sequence[FruitletForecast], exact: Sequence[FruitletForecast]
) -> dict[Cause, float]:
    """Divide one cluster's error, in persisting fruit, among its causes. The parts add up to it."""
    fruit_ids = {
        (day, str(row.number)): cluster.find_owner(row)
        for day, fruitlet_list in cluster.finished_lists.items()
        for row in fruitlet_list.fruitlets
    }
    unmatched = {int(fruit.fruitlet.fruitlet): fruit.persistence or 0.0 for fruit in exact}
    errors = dict.fromkeys(Cause, 0.0)
    # Of two rows of one fruitlet, the one with a rate decides its forecast, so it comes first.
    for row in sorted(camera, key=lambda row: row.growth is None):
        fruit_id = fruit_ids.get((DATES[1], row.fruitlet.fruitlet))
        predicted = row.persistence or 0.0
        if fruit_id is None or fruit_id not in unmatched:
            errors[Cause.STRAY] += predicted
            continue
        if row.growth is None:
            cause = Cause.UNRATED
        elif fruit_ids.get((DATES[0], row.fruitlet.fruitlet)) != fruit_id:
            cause = Cause.WRONG_RATE
        else:
            cause = Cause.SIZING
        errors[cause] += predicted - unmatched.pop(fruit_id)
    errors[Cause.MISSED] -= sum(unmatched.values())
    return errors


def compare_forecasts(clusters: Sequence[PassedCluster]) -> str:
    """Describe the predicted fruit set, the crop load's error, and each cause's part of that.

    The interval resamples the clusters' predicted fruit, and so holds the reference rate fixed.
    """
    try:
        camera, exact = forecast_clusters(clusters)
    except InputError as error:
        return f"No forecast: {error}"
    assert camera.persisting is not None  # `forecast_clusters` has checked that.
    mean_fruit = camera.persisting / camera.clusters
    exact_fruit = [exact.sum_fruit([tag_id])[0] for tag_id in range(len(clusters))]
    camera_fruit = []
    errors = dict.fromkeys(Cause, 0.0)
    dropped = 0
    for tag_id, cluster in enumerate(clusters):
        if not camera.cluster_weights.get(tag_id):
            dropped += 1
            camera_fruit.append(mean_fruit)
            errors[Cause.DROPPED] += mean_fruit - exact_fruit[tag_id]
            continue
        camera_fruit.append(camera.sum_fruit([tag_id])[0])
        split = split_error(cluster, camera.by_tag[tag_id], exact.by_tag[tag_id])
        for cause, fruit in split.items():
            errors[cause] += fruit
    ratio, low, high = estimate_ratio(camera_fruit, exact_fruit)
    parts = [f"{cause} {fruit:+.1f}" for cause, fruit in errors.items()]
    return (
        f"Predicted fruit set: {camera.set_pct:.1f}%, and {exact.set_pct:.1f}% from the exact"
        f" sizes. Error of the crop load: {ratio - 1:+.1%} in {len(clusters)} clusters, of which"
        f" the camera dropped {dropped} (90% interval {low - 1:+.1%} to {high - 1:+.1%})."
        f" In fruit, of {sum(exact_fruit):.0f} that persist: {', '.join(parts)}."
    )
