"""The Walk screen shows the stored verdict and never alters it."""

from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.states import AIM, shown_with, verdict
from support.walks.live import make_walk_result

from fieldcam.tui.text.walk import build_banner
from fieldcam.types import ReasonCode, Status


@pytest.mark.parametrize("fruitlets", [3, 5, 7], ids=["fewer", "same", "more"])
@pytest.mark.parametrize(
    ("status", "code"),
    [
        (Status.ACCEPT, None),
        (Status.CONFIRM, ReasonCode.OTHER_CLUSTER),
        (Status.CONFIRM, ReasonCode.CALIBRATION_DRIFT),
        (Status.RETAKE, ReasonCode.BLURRED),
    ],
)
def test_banner_shows_the_stored_verdict_at_any_count(
    tmp_path: Path, status: Status, code: ReasonCode | None, fruitlets: int
) -> None:
    state = verdict(tmp_path, status, code, fruitlets)
    assert state.shown is not None and state.shown.result is not None
    shown = build_banner(state)
    assert shown.headline == status.upper()
    assert all(reason.text in shown.message for reason in state.shown.result.verdict.reasons)


def test_banner_keeps_tag_warnings_when_fruitlets_are_missing(tmp_path: Path) -> None:
    state = verdict(tmp_path, Status.CONFIRM, ReasonCode.FEWER_THAN_BEFORE, 3)
    assert "A warning." in build_banner(replace(state, warnings=("A warning.",))).message


def test_removing_fruitlet_asks_without_changing_verdict(tmp_path: Path) -> None:
    state = replace(AIM, shown=shown_with(tmp_path, make_walk_result(12, 5), struck=(1,)))
    assert (build_banner(state).headline, state.missing) == ("ACCEPT", 1)
