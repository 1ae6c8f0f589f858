"""A whole block's route fits on screen, even in the smallest terminal."""

from dataclasses import replace

import pytest
from support.factories.states import AIM
from support.screens import LARGE, SMALL, AppDriver, drive

from fieldcam.types import ClusterState, Stop, WalkRoute

STATES = list(ClusterState)


def block(trees: int, clusters: int) -> WalkRoute:
    """Return a route with three-digit tags in all states."""
    stops = tuple(
        Stop(
            500 + tree * clusters + n,
            f"tree{tree}",
            str(tree + 1),
            STATES[(tree + n) % len(STATES)],
            (),
        )
        for tree in range(trees)
        for n in range(clusters)
    )
    return replace(AIM.route, stops=stops)


@pytest.mark.parametrize(
    ("size", "clusters", "phrase"),
    [(SMALL, 7, False), (SMALL, 4, True), (LARGE, 7, True), (SMALL, 2, True)],
)
def test_ten_trees_fit_on_screen(size: tuple[int, int], clusters: int, phrase: bool) -> None:
    route = block(10, clusters)

    async def script(driven: AppDriver) -> None:
        await driven.send(replace(AIM, route=route, tag_id=500, progress=None))
        await driven.press("o")
        lines = driven.text.splitlines()
        for tree in range(10):
            line = next(line for line in lines if line.split()[:1] == [str(tree + 1)])
            for stop in route.stops[tree * clusters : (tree + 1) * clusters]:
                assert str(stop.tag_id) in line
        reported = {"pending", "decide", "RETAKE", "skipped"}
        assert all(word in driven.text for word in reported)
        assert ("500 to do" in driven.text) is phrase
        assert ("ok done" in driven.text) is not phrase

    drive(size, script)


def test_longer_cluster_status_is_not_truncated() -> None:
    first, *others = block(1, 2).stops

    async def script(driven: AppDriver) -> None:
        for state in (ClusterState.TODO, ClusterState.WAITING, ClusterState.SKIPPED):
            route = replace(AIM.route, stops=(replace(first, state=state), *others))
            await driven.send(replace(AIM, route=route, tag_id=500, progress=None))
            if state is ClusterState.TODO:
                await driven.press("o")
        assert "*500 skipped" in driven.text

    drive(SMALL, script)
