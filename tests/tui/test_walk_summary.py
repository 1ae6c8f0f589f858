"""The end of a walk shows a summary and the next step."""

from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.states import AIM
from support.screens import at_both_sizes, walk_text
from support.walks.stored import StoredWalk, small_store

from fieldcam.session.view import WalkView
from fieldcam.store.rows.annotations import Decision, Skip
from fieldcam.tui.text.walk import build_done_banner, format_next_step, format_summary
from fieldcam.types import Action, ClusterState
from fieldcam.types.state import WalkSummary

SUMMARY = WalkSummary(8, 1, 2, (9, 10), True)


def test_summary_is_computed_once_nothing_is_due(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        first, visit = made.visit(), made.visit(2)
        made.accept(first, 11)
        view = WalkView(store, visit)
        assert view.build_state().summary is None
        again = made.take(visit, 11).key
        store.append(Decision(again, Action.RETAKE))
        made.accept(visit, 11)
        made.accept(visit, 12)
        unread = made.take(visit, 21).key
        store.append(
            Decision(unread, Action.ACCEPT),
            Skip(visit, 22),
        )
        assert view.build_state().summary == WalkSummary(3, 1, 1, (21,), True)


def test_summary_lists_all_counts() -> None:
    assert format_summary(SUMMARY) == (
        "Taken 8, retaken 1, skipped 2; kept despite the verdict: tags 9, 10."
    )
    assert format_summary(replace(SUMMARY, overridden_tags=())).endswith("no verdicts overridden.")
    assert "to see the fruit set" in format_next_step(SUMMARY)
    assert "again in three or more days" in format_next_step(replace(SUMMARY, visited_before=False))


@at_both_sizes
@pytest.mark.parametrize("state", [ClusterState.ACCEPTED, ClusterState.SKIPPED])
def test_walk_screen_shows_full_summary(size: tuple[int, int], state: ClusterState) -> None:
    stops = tuple(replace(stop, state=state) for stop in AIM.route.stops)
    route = replace(AIM.route, stops=stops)
    ended = replace(AIM, tag_id=None, next_tag=None, progress=None, route=route, summary=SUMMARY)
    text = " ".join(walk_text(size, ended).split())
    assert build_done_banner(ended).message in text
