"""The options of the commands that evaluate a rendered block."""

import pytest

from export.__main__ import main
from export.data.render_sweeps import MAX_CLUSTERS
from fieldcam.errors import ExitCode


@pytest.mark.parametrize("command", ["evaluate-passes", "evaluate-phone", "evaluate-methods"])
def test_more_clusters_than_the_block_has_are_refused(
    command: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main([command, "--seed", "1", "--clusters", str(MAX_CLUSTERS + 1)]) == ExitCode.BAD_INPUT
    assert str(MAX_CLUSTERS) in capsys.readouterr().err
