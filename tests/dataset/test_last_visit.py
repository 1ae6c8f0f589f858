"""On a later visit, fruitlets are compared with their last size and missing ones are located."""

from collections.abc import Iterator
from dataclasses import replace
from math import dist
from pathlib import Path

import pytest
from support.factories.clusters import GROWN, Pose, later, made_view, ring
from support.walks.revisited import DAYS, GONE, LEAF, TAG, TURNED, Revisited, revisited, without

from fieldcam.dataset.comparison import load_cluster_context
from fieldcam.growth.rates import estimate_cutoff
from fieldcam.store.rows.annotations import FruitletMark
from fieldcam.store.rows.fruit import CaliperIdentity, MissingFruitlet
from fieldcam.tui.text.walk import (
    format_growth_by_id,
    format_last_heading,
    format_last_sizes,
    format_missing_lines,
    format_second_view_hint,
    get_reliable_rates,
)
from fieldcam.types import Answer, MarkKind, Presence


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Revisited]:
    with revisited(tmp_path) as found:
        yield found


def test_last_visit_is_shown_before_capture(cluster: Revisited) -> None:
    last = cluster.look_back()
    assert format_last_heading(last) == "Last visit, 21 May: 6 fruitlets"
    assert format_last_sizes(last) == ("21 May (mm)  1:9.0  2:8.5  3:8.0  4:7.5  5:7.0  6:6.5")
    assert (last.growth, last.missing, last.result_id) == ({}, (), None)


def test_first_visit_has_no_last_visit(cluster: Revisited) -> None:
    database, state = cluster.made.store.database, cluster.state
    assert load_cluster_context(database, replace(state, tag_id=12)).last is None
    assert load_cluster_context(database, replace(state, tag_id=None)).last is None


def test_growth_is_shown_before_decision(cluster: Revisited) -> None:
    cluster.photograph(cluster.visit, later(ring()), TURNED)
    last = cluster.look_back()
    assert format_growth_by_id(last) == dict.fromkeys(range(6), f"+{GROWN:.2f} mm +0.23/day")
    assert get_reliable_rates(last) == pytest.approx([GROWN / DAYS] * 6, abs=1e-6)
    assert last.missing == ()
    assert cluster.look_back(last) is last


@pytest.mark.parametrize(
    ("pose", "presence", "asked"),
    [
        (TURNED, Presence.FALLEN, ""),
        (LEAF, Presence.NOT_SEEN, "Take a second view (S) of fruitlet 3 (hidden)."),
    ],
    ids=["empty place", "behind a leaf"],
)
def test_missing_fruitlet_is_marked_at_expected_position(
    cluster: Revisited, pose: Pose, presence: Presence, asked: str
) -> None:
    cluster.photograph(cluster.visit, without(later(ring())), pose)
    state, last = cluster.state, cluster.look_back()
    (missing,) = last.missing
    whole = made_view("", later(ring()), pose).result
    hangs = next(fruitlet for fruitlet in whole.fruitlets if fruitlet.id == GONE)
    assert (missing.presence, missing.diameter_mm) == (presence, 8.0)
    assert missing.outline is not None
    assert dist(missing.outline.center_px, hangs.center_px) < missing.outline.major_px / 2
    assert state.shown is not None
    assert format_second_view_hint(last, state.shown, None) == asked


def test_explained_missing_fruitlet_needs_no_confirmation(cluster: Revisited) -> None:
    cluster.photograph(cluster.visit, without(later(ring())), LEAF)
    marked = MissingFruitlet(cluster.visit, TAG, cluster.first, GONE, Answer.HIDDEN)
    cluster.made.store.append(marked, FruitletMark.on_cluster(MarkKind.HIDDEN, cluster.visit, TAG))
    state, last = cluster.state, cluster.look_back()
    assert list(format_missing_lines(last)) == ["  3?   8.00 mm: hidden, marked by hand"]
    assert state.shown is not None and format_second_view_hint(last, state.shown, None) == ""


def test_second_view_adds_to_first_and_is_requested_once(cluster: Revisited) -> None:
    """The first view misses one fruitlet behind a leaf; the second shows it but misses another."""
    cluster.photograph(cluster.visit, without(later(ring())), LEAF)
    cluster.photograph(cluster.visit, without(later(ring()), 4), TURNED, view=2)
    shown, last = cluster.state.shown, cluster.look_back()
    assert shown is not None and shown.record.view == 2
    assert last.missing == () and sorted(last.growth) == [0, 1, 2, 3, 5]
    assert format_second_view_hint(last, shown, None) == ""


def test_removed_fruitlet_is_not_matched(cluster: Revisited) -> None:
    cluster.photograph(cluster.visit, later(ring()), TURNED)
    struck = FruitletMark.on_fruitlet(MarkKind.NOT_A_FRUITLET, cluster.first, GONE)
    cluster.made.store.append(struck)
    last = cluster.look_back()
    assert sorted(last.growth) == [0, 2, 3, 4, 5]
    assert format_last_heading(last) == "Last visit, 21 May: 5 fruitlets"


def test_names_determine_matches(cluster: Revisited) -> None:
    """Names given by someone who saw the fruit take priority. Without them, positions decide."""
    now = cluster.photograph(cluster.visit, later(ring()), TURNED)
    names = {cluster.first: ("1", "2"), now: ("2", "1")}
    cluster.made.store.append(
        *(
            CaliperIdentity(result, fruitlet, name)
            for result, of_result in names.items()
            for fruitlet, name in enumerate(of_result)
        )
    )
    grown = cluster.look_back().growth
    first, second = grown[0].growth, grown[1].growth
    assert first is not None and second is not None
    assert (first.start_mm, second.start_mm) == (8.0, 9.0)


def test_uncertain_size_near_cutoff_suggests_another_view(
    cluster: Revisited,
) -> None:
    vague = [replace(each, sd_mm=0.4 if each.id == 0 else 0.1) for each in later(ring())]
    cluster.photograph(cluster.visit, vague, TURNED)
    shown, last = cluster.state.shown, cluster.look_back()
    assert shown is not None
    assert (
        format_second_view_hint(last, shown, 0.25)
        == "Take a second view (S) of fruitlet 1 (near the cutoff)."
    )
    assert (
        format_second_view_hint(last, shown, 0.9)
        == format_second_view_hint(last, shown, None)
        == ""
    )


def test_there_is_no_cutoff_before_twenty_fruitlets_have_a_rate() -> None:
    assert estimate_cutoff([0.5] * 19) is None
    assert estimate_cutoff([0.5] * 20 + [0.1] * 30) == pytest.approx(0.25)
