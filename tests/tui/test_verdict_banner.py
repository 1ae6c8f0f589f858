"""The banner shows the scan's next step, and the buttons that answer it."""

from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.states import verdict

from fieldcam.tui.text.walk import build_banner, suggest_actions
from fieldcam.types import ReasonCode, Status
from fieldcam.types.scans import NextStep


@pytest.mark.parametrize(
    ("step", "actions"),
    [
        (NextStep.LEFT, ("shoot",)),
        (NextStep.RIGHT, ("shoot",)),
        (NextStep.RETAKE, ("shoot",)),
        (NextStep.CONFIRM, ("fallen", "hidden")),
        (NextStep.DONE, ("finish",)),
    ],
)
def test_banner_shows_the_next_step_and_keeps_warnings(
    tmp_path: Path, step: NextStep, actions: tuple[str, ...]
) -> None:
    state = verdict(tmp_path, Status.CONFIRM, ReasonCode.CALIBRATION_DRIFT, 4)
    listed = replace(state.fruitlets, next_step=step)
    state = replace(state, fruitlets=listed, warnings=("A warning.",))
    banner = build_banner(state)
    assert (banner.headline, suggest_actions(state)) == (step.upper(), actions)
    assert ReasonCode.CALIBRATION_DRIFT in banner.message and "A warning." in banner.message
