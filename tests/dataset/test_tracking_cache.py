"""Tracking is slow, so its results are cached between app starts."""

import threading
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest
from sqlite_utils import Database
from support.walks.grown import GROWN, LATER_DAYS, grown_field, photograph
from support.walks.stored import StoredWalk, small_store

from fieldcam.dataset import forecast
from fieldcam.dataset.forecast import CachedCluster, ForecastOutcome, forecast_block_cached
from fieldcam.dataset.precompute import Precomputer
from fieldcam.growth.report import GrowthReport
from fieldcam.session.view import VisitView
from fieldcam.store.clusters import ClusterRows, load_records
from fieldcam.store.store import Store
from fieldcam.tracking.tracks import ClusterRecords
from fieldcam.types import ClusterState
from fieldcam.types.events import Changed


@pytest.fixture
def followed(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """The tags of the clusters that were tracked."""
    found: list[int] = []

    def load(database: Database, rows: ClusterRows) -> ClusterRecords:
        found.append(rows.tag_id)
        return load_records(database, rows)

    monkeypatch.setattr(forecast, "load_records", load)
    return found


def request_growth(store: Store, before: dict[int, CachedCluster] | None = None) -> ForecastOutcome:
    def listener(cluster: CachedCluster, done: int, clusters: int) -> bool:
        return True

    return forecast_block_cached(
        store.database, StoredWalk(store).block, before or {}, None, listener
    )


def test_only_changed_clusters_are_tracked_again(tmp_path: Path, followed: list[int]) -> None:
    with small_store(grown_field(tmp_path)) as store:
        first = request_growth(store)
        assert sorted(followed) == [11, 12]
        followed.clear()
        again = request_growth(store)
        assert followed == []
        assert isinstance(first.growth, GrowthReport) and isinstance(again.growth, GrowthReport)
        assert again.growth.forecast.fruitlets == first.growth.forecast.fruitlets
        photograph(StoredWalk(store, range(500, 600)), StoredWalk(store).visit(8), 12, GROWN[12])
        request_growth(store)
        assert followed == [12]


def test_accepted_cluster_is_tracked_in_advance(
    tmp_path: Path, followed: list[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The work that the other process would do runs in this process."""
    done = threading.Semaphore(0)

    class InProcess:
        def call(self, function: Callable[..., None], *arguments: object) -> None:
            function(*arguments)
            done.release()

        def close(self) -> None:
            pass

    monkeypatch.setattr("fieldcam.dataset.precompute.FunctionProcess", InProcess)
    monkeypatch.setattr("os.setpriority", lambda *_: None)
    with small_store(grown_field(tmp_path)) as store:
        made = StoredWalk(store)
        after = VisitView(store, made.visit(LATER_DAYS)).build_state()
        stops = (replace(stop, state=ClusterState.TODO) for stop in after.route.stops)
        before = replace(after, route=replace(after.route, stops=tuple(stops)))
        with Precomputer() as precomputer:
            listener = precomputer.wrap(lambda event: None)
            for state in (before, after, after):
                listener(Changed(state))
            assert done.acquire(timeout=120) and done.acquire(timeout=120)
        assert followed == [11, 12]
        assert sorted(forecast.load_cache(made.block)) == [11, 12]


@pytest.mark.parametrize("spoilt", [b"", b"{", b'[{"rows": 1}]'])
def test_corrupt_cache_costs_only_time(
    tmp_path: Path, followed: list[int], spoilt: bytes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    with small_store(grown_field(tmp_path / "field")) as store:
        forecast.save_cache(StoredWalk(store).block, ())
        (file,) = (tmp_path / "cache").rglob("*.json")
        file.write_bytes(spoilt)
        assert request_growth(store).growth is not None
        assert len(followed) == 2 and len(forecast.load_cache(StoredWalk(store).block)) == 2


def test_changed_sources_invalidate_cache(
    tmp_path: Path, followed: list[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    with small_store(grown_field(tmp_path)) as store:
        request_growth(store)
        monkeypatch.setattr(forecast, "_hash_tracking_source", lambda: "other")
        request_growth(store)
        assert len(followed) == 4
