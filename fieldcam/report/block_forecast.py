"""The input of the text, JSON and HTML forms of a growth report."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING

from fieldcam.growth.report import GrowthReport
from fieldcam.spreadsheets.summary import TableSummary

if TYPE_CHECKING:  # The module loads SciPy, which the app must not do at startup.
    from fieldcam.growth.trees import TreeForecast


@dataclass(frozen=True, slots=True, eq=False)
class BlockForecast:
    """A growth report, with everything else that its text, JSON and HTML forms show."""

    report: GrowthReport
    notes: tuple[str, ...] = ()
    """The assumptions that were made, one sentence each."""
    simulated: bool = False
    trees: tuple[TreeForecast, ...] = ()
    thumbnails: Mapping[int, bytes] | None = None
    """A JPEG of each cluster by its tag, if they were requested."""
    summary: TableSummary | None = None
    """What was read, if the sizes are from a file."""

    @property
    def block_name(self) -> str:
        """The name of the block."""
        return self.report.forecast.block.name
