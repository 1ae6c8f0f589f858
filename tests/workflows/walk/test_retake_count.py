"""Every way of replacing a capture counts as a retake, and nothing else does."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from support.requests import do
from support.walks.live import WalkHarness, make_walk_result, open_walk_harness
from support.walks.stored import NEAR_TAG, raw_pair

from fieldcam.season.commands.captures import retake
from fieldcam.season.commands.visit import VisitReader
from fieldcam.season.queries.history import load_block_days
from fieldcam.storage.journal.events import AnalysisFailure, TagCorrected
from fieldcam.types import EntryId, ReasonCode, Status
from fieldcam.workflows.walk.messages import Done


@pytest.fixture
def walk(tmp_path: Path) -> Iterator[WalkHarness]:
    with open_walk_harness(tmp_path) as found:
        yield found


def count_retaken(walk: WalkHarness) -> int:
    (day,) = load_block_days(walk.made.season)
    return day.retaken


def save(walk: WalkHarness, tag_id: int | None, retake_of: EntryId | None = None) -> EntryId:
    raw = raw_pair(1 if retake_of is None else 2)
    return walk.store.save(raw, visit=walk.visit, tag_expected=tag_id, retake_of=retake_of).key


@pytest.mark.parametrize(
    ("status", "presses_r", "expected"),
    [
        (Status.RETAKE, False, 1),
        (Status.RETAKE, True, 1),
        (Status.ACCEPT, True, 1),
        (Status.ACCEPT, False, 0),
    ],
)
def test_rejected_or_unusable_view_counts_as_a_retake(
    walk: WalkHarness, status: Status, presses_r: bool, expected: int
) -> None:
    walk.start()
    walk.shoot(
        make_walk_result(11, 5, status, ReasonCode.BLURRED if status is Status.RETAKE else None)
    )
    if presses_r:
        walk.after(do(retake), Done)
    # A photo with exactly the same tag would be a repetition of the first.
    walk.shoot(replace(make_walk_result(11, 4), tag=replace(NEAR_TAG, id=11, decision_margin=50.0)))
    assert count_retaken(walk) == expected


def test_accepted_capture_counts_only_if_retaken(walk: WalkHarness) -> None:
    walk.made.accept(walk.visit, 11)
    other_crew = walk.made.accept(walk.visit, 11)
    assert count_retaken(walk) == 0
    walk.made.discard(other_crew)
    assert count_retaken(walk) == 1


def test_new_capture_resolves_a_failed_analysis(walk: WalkHarness) -> None:
    failed = save(walk, None)
    walk.store.append(AnalysisFailure(failed, "crashed", "The analysis crashed."))
    assert VisitReader(walk.store, walk.visit).build_state().failed == 1
    save(walk, None, retake_of=failed)
    assert (VisitReader(walk.store, walk.visit).build_state().failed, count_retaken(walk)) == (0, 1)


def test_a_replacement_of_another_tag_does_not_count(walk: WalkHarness) -> None:
    first = save(walk, 11)
    walk.store.append(TagCorrected(save(walk, 11, retake_of=first), 12))
    assert count_retaken(walk) == 0
