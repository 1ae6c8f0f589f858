"""What the forecast needs from a source whose measurements can be read in several ways.

A source settles what its own notation means, and gives plain measurements in which every sighting
has a state. The forecast only compares the advice of the readings that the source offers.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Protocol

from fieldcam.growth.assumptions import Assumptions, Choice, Question
from fieldcam.growth.warnings import ForecastWarning
from fieldcam.types import BlockRecord


@dataclass(frozen=True, slots=True)
class Reading:
    """A block's measurements under one set of answers."""

    block: BlockRecord
    choices: tuple[Choice, ...] = ()
    """What the source assumed, with the other answers that it finds plausible."""
    settled: frozenset[Question] = frozenset()
    """The questions that the forecast must not ask again."""


class Source(Protocol):
    """Measurements that leave something open."""

    @property
    def warnings(self) -> Sequence[ForecastWarning]:
        """The problems that were found in reading them."""

    @property
    def alternatives(self) -> Sequence[Source]:
        """The other sources that they may really be, between which no answer chooses."""

    def read(self, assumptions: Assumptions) -> Reading:
        """Return the measurements under the user's answers, or else the likeliest ones."""


def read_source(source: BlockRecord | Source, assumptions: Assumptions) -> Reading:
    """Return a source's reading. Plain measurements have only one."""
    return Reading(source) if isinstance(source, BlockRecord) else source.read(assumptions)
