"""The evidence of a match by appearance."""

import numpy as np
import pytest

from fieldcam.tracking.appearance import Embeddings, compare_views, compare_visits

KINDS, GLARE = np.eye(16)[:3], np.eye(16)[8]


def look_at(kind: int, *glares: float) -> Embeddings:
    return tuple(KINDS[kind] + each * GLARE for each in glares)


def test_features_that_change_from_view_to_view_do_not_decide_a_match() -> None:
    before = [look_at(0, 4, 0), look_at(1, -4, 0), look_at(2, 2, -2)]
    now = [look_at(0, -4, 0), look_at(1, 4, 0), look_at(2, 2, -2)]
    assert compare_views(before, now).argmax(axis=1).tolist() == [1, 0, 2]
    assert compare_visits(before, now, now).argmax(axis=1).tolist() == [0, 1, 2]


def test_more_views_give_stronger_evidence() -> None:
    once, often = ([look_at(kind, *[0] * views) for kind in range(3)] for views in (1, 9))
    assert compare_visits(often, often, often) == pytest.approx(
        3 * compare_visits(once, once, once)
    )
    assert compare_visits(once, often, often) == pytest.approx(compare_visits(once, once, once))


def test_a_missing_look_or_a_lone_fruitlet_is_no_evidence() -> None:
    known = [look_at(0, 1), look_at(1, 1)]
    log_odds = compare_visits([*known, ()], known, known)
    assert log_odds[:2].all() and not log_odds[2].any()
    assert not compare_visits(known, known, known[:1]).any()
    assert not compare_views([(), ()], known).any()
