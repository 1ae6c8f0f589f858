"""The app's decisions on views follow their current verdicts, and a person's stand."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.clusters import Pose, made_view, ring
from support.factories.results import encoded
from support.outcomes import read_counted
from support.requests import apply, do
from support.scans import TAG_ID
from support.walks.stored import StoredWalk, small_store

from fieldcam.season.commands.captures import retake
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.types import Reason, ReasonCode, ScanState, Status, Verdict
from fieldcam.types.serialization import EncodedResult
from fieldcam.workflows.reprocessing.reanalysis import Candidate, activate_results

pytestmark = pytest.mark.integration

SHARP, BLURRED, DARK = None, ReasonCode.BLURRED, ReasonCode.TOO_DARK
Flaws = Sequence[ReasonCode | None]


@pytest.fixture
def made(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path) as store:
        yield StoredWalk(store)


def analyze(view: int, flaw: ReasonCode | None) -> EncodedResult:
    """Return a result, whose sizes are 25% too large if it has a flaw."""
    spheres = ring(mm * (1.25 if flaw else 1) for mm in (9.0, 8.0, 7.5, 8.5, 6.5, 7.0))
    result = made_view("", spheres, Pose(orbit_deg=18 * view - 36)).result
    assert result.tag is not None
    verdict = Verdict(Status.RETAKE, (Reason(flaw, "Flawed."),)) if flaw else result.verdict
    return encoded(replace(result, tag=replace(result.tag, id=TAG_ID), verdict=verdict))


def photograph(made: StoredWalk, flaws: Flaws) -> OpenVisit:
    visit = OpenVisit(made.store, made.visit())
    for view, flaw in enumerate(flaws):
        made.store.save_result(made.take(visit.id, TAG_ID).key, analyze(view, flaw), 1.0)
    return visit


def reprocess(made: StoredWalk, flaws: Flaws) -> None:
    candidates = []
    for view, capture in enumerate(made.season.captures.values()):
        result = made.store.save_result(
            capture.id, analyze(view, flaws[view]), 1.0, is_comparison=True
        )
        candidates.append(Candidate(made.season, capture, result))
    activate_results(made.store, candidates)


def list_used(visit: OpenVisit) -> list[bool]:
    return [key in visit.now.load_list(TAG_ID).used for key in visit.now.season.captures]


def test_views_count_by_their_new_verdicts(made: StoredWalk) -> None:
    visit = photograph(made, [BLURRED, SHARP, SHARP, SHARP, SHARP])
    reprocess(made, [SHARP, SHARP, BLURRED, BLURRED, BLURRED])
    assert list_used(visit) == [True, True, False, False, False]
    assert read_counted(visit)[1][1] == pytest.approx(9.0)
    reprocess(made, [BLURRED, SHARP, SHARP, SHARP, SHARP])
    assert list_used(visit) == [False, True, True, True, True]


def test_a_scan_whose_views_are_all_rejected_is_due_again(made: StoredWalk) -> None:
    visit = photograph(made, [SHARP] * 3)
    reprocess(made, [BLURRED] * 3)
    assert visit.now.route.get_state(TAG_ID) is ScanState.TODO
    assert not read_counted(visit)


def test_a_photo_that_the_operator_discarded_stays_so(made: StoredWalk) -> None:
    visit = photograph(made, [SHARP, SHARP, BLURRED])
    apply(visit, do(retake))
    reprocess(made, [SHARP] * 3)
    assert list_used(visit) == [True, True, False]
