"""The questions that measurements can leave open, and the assumptions that answer them.

Each step of the forecast that meets such a question lists its plausible answers, best first. The
user's answer takes precedence and leaves no alternatives.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import date
from enum import Enum, StrEnum
from typing import Self


class Question(StrEnum):
    """Something that the data can leave open. The value is the name of its command-line option."""

    BLANK = "blank"
    SKIPPED = "skipped"
    BARE_TREES = "bare-trees"
    SUSPECT = "suspect"
    UNSEEN = "unseen"
    REFERENCE = "reference"
    ODD_TREES = "odd-trees"
    EMPTY_SCANS = "empty-scans"
    DIFFERENCE = "difference"
    ODD_CLUSTERS = "odd-clusters"
    RECORDS = "records"

    @property
    def answers(self) -> dict[str, Assumption]:
        """Every possible answer, by its name."""
        return {
            assumption.answer: assumption
            for assumption in Assumption
            if assumption.question is self
        }


class Assumption(Enum):
    """One answer to one question."""

    BLANK_FALLEN = Question.BLANK, "fallen"
    BLANK_UNMEASURED = Question.BLANK, "unmeasured"
    SKIPPED_LIKELY = Question.SKIPPED, "likely"
    """Of the clusters without any size, those that the drop rate cannot explain were skipped."""
    SKIPPED_NONE = Question.SKIPPED, "none"
    SKIPPED_ALL = Question.SKIPPED, "all"
    BARE_TREES_SKIPPED = Question.BARE_TREES, "skipped"
    """A tree that alone is marked as having lost every fruitlet was really not measured."""
    BARE_TREES_FALLEN = Question.BARE_TREES, "fallen"
    SUSPECT_EXCLUDE = Question.SUSPECT, "exclude"
    SUSPECT_KEEP = Question.SUSPECT, "keep"
    UNSEEN_WEAK = Question.UNSEEN, "weak"
    """Fruitlets that were not seen persist about half as often as others of their size."""
    UNSEEN_AVERAGE = Question.UNSEEN, "average"
    UNSEEN_FALLEN = Question.UNSEEN, "fallen"
    REFERENCE_TOP20 = Question.REFERENCE, "top20"
    """The published model: the 20 fastest fruitlets are growing normally."""
    REFERENCE_GROWING = Question.REFERENCE, "growing"
    """Fewer than 20 fruitlets are growing normally, and only they form the reference."""
    ODD_TREES_KEEP = Question.ODD_TREES, "keep"
    ODD_TREES_MEDIAN = Question.ODD_TREES, "median"
    EMPTY_SCANS_FAILED = Question.EMPTY_SCANS, "failed"
    EMPTY_SCANS_BARE = Question.EMPTY_SCANS, "bare"
    DIFFERENCE_NONE = Question.DIFFERENCE, "none"
    """None of the fruitlets by which the counts differ from the lists would set."""
    DIFFERENCE_AVERAGE = Question.DIFFERENCE, "average"
    ODD_CLUSTERS_KEEP = Question.ODD_CLUSTERS, "keep"
    ODD_CLUSTERS_EXCLUDE = Question.ODD_CLUSTERS, "exclude"
    RECORDS_WAIT = Question.RECORDS, "wait"
    """A lost or disputed record may be a spray, a setting or a date, so the advice waits."""
    RECORDS_IGNORE = Question.RECORDS, "ignore"

    def __init__(self, question: Question, answer: str) -> None:
        self.question = question
        self.answer = answer


@dataclass(frozen=True, slots=True)
class Choice:
    """The assumption that a forecast made about one question."""

    chosen: Assumption
    alternatives: tuple[Assumption, ...]
    """The other plausible answers."""
    count: int
    """The number of cells, fruitlets, clusters or trees concerned."""

    @property
    def plausible(self) -> tuple[Assumption, ...]:
        """The chosen answer, followed by the alternatives."""
        return self.chosen, *self.alternatives


@dataclass(frozen=True, slots=True)
class Assumptions:
    """The user's answers. The forecast chooses the most plausible answer to any other question."""

    answers: frozenset[Assumption] = frozenset()
    baseline: date | None = None
    """A day of the visit whose clusters form the sample, or None to choose it automatically."""
    settled: frozenset[Question] = frozenset()
    """The questions that the source of the measurements has dealt with."""

    def choose(self, plausible: Sequence[Assumption], count: int) -> Choice:
        """Return the user's answer to a question, or else the first of its plausible answers."""
        best, *others = plausible
        given = next(
            (assumption for assumption in self.answers if assumption.question is best.question),
            None,
        )
        return Choice(best, tuple(others), count) if given is None else Choice(given, (), count)

    def with_answers(self, *answers: Assumption) -> Self:
        """Return these assumptions with some questions answered, replacing earlier answers."""
        questions = {assumption.question for assumption in answers}
        kept = (assumption for assumption in self.answers if assumption.question not in questions)
        return replace(self, answers=frozenset((*kept, *answers)))


NO_ASSUMPTIONS = Assumptions()
