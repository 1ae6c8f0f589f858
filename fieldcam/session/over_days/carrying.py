"""What the operator said of the fruitlets of one reading, said of another one of the picture."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from sqlite_utils import Database

from fieldcam.session.over_days.counterparts import same_cluster, same_fruitlets
from fieldcam.store.queries.reading_words import readings_named, words_on
from fieldcam.store.readings import stored_reading
from fieldcam.store.rows.fruit import AssociationWord
from fieldcam.store.rows.judgements import FruitletMark, TargetCorrection
from fieldcam.store.rows.row import Row, columns
from fieldcam.values import ClusterReading, EntryId


@dataclass(frozen=True, slots=True)
class Carried:
    """Annotations transferred to new results."""

    words: tuple[Row, ...] = ()
    """The rows to write, excluding those that the new results already have."""
    left: tuple[EntryId, ...] = ()
    """The old results with an annotation on a fruitlet that the new result lacks."""


def carried_words(database: Database, moves: Mapping[EntryId, EntryId]) -> Carried:
    """Transfer the active annotations of the keys of `moves` to the results that replace them.

    Raises:
        CorruptResultError: If a result cannot be loaded.
    """
    known = Counter(words_on(database, moves.values()))
    carrier = _Carrier(database, moves)
    found, left = [], []
    for word in words_on(database, moves):
        moved = carrier.moved(word)
        if moved is None:
            left += [reading for reading in readings_named(word) if reading in moves]
        elif known[moved]:
            known[moved] -= 1
        else:
            found.append(moved)
    return Carried(tuple(found), tuple(dict.fromkeys(left)))


@dataclass(frozen=True, slots=True)
class _Carrier:
    """A mapper of annotations to new results, which compares two results only when needed."""

    database: Database
    moves: Mapping[EntryId, EntryId]
    _compared: dict[EntryId, _Compared] = field(default_factory=dict)

    def moved(self, word: Row) -> Row | None:
        """Return the transferred annotation, or None if the new result lacks its subject."""
        try:
            return self._moved(word)
        except KeyError:
            return None

    def _moved(self, word: Row) -> Row:
        match word:
            case TargetCorrection(reading, cluster):
                return TargetCorrection(self.moves[reading], self._of(reading).cluster(cluster))
            case AssociationWord(one, one_fruitlet, other, other_fruitlet):
                return AssociationWord(
                    *self._place(one, one_fruitlet),
                    self.moves.get(other, other),
                    None if other_fruitlet is None else self._place(other, other_fruitlet)[1],
                )
            case FruitletMark(result=str(reading), fruitlet=None):
                return replace(word, result=self.moves[reading])
            case _:
                said = columns(word)
                reading, fruitlet = self._place(said["result"], said["fruitlet"])
                return replace(word, **{"result": reading, "fruitlet": fruitlet})

    def _place(self, reading: EntryId, fruitlet: int) -> tuple[EntryId, int]:
        """Map a fruitlet to the new result, or return it unchanged if its result stays."""
        if reading not in self.moves:
            return reading, fruitlet
        return self.moves[reading], self._of(reading).same[fruitlet]

    def _of(self, reading: EntryId) -> _Compared:
        if reading not in self._compared:
            before = stored_reading(self.database, reading)
            after = stored_reading(self.database, self.moves[reading])
            self._compared[reading] = _Compared(before, after, same_fruitlets(before, after))
        return self._compared[reading]


@dataclass(frozen=True, slots=True, eq=False)
class _Compared:
    """Two results of the same capture."""

    before: ClusterReading
    after: ClusterReading
    same: Mapping[int, int]
    """The fruitlet IDs in `after` by those in `before`."""

    def cluster(self, before: int) -> int:
        """Return the matching cluster in `after`, raising KeyError if there is none."""
        found = same_cluster(self.before, self.after, self.same, before)
        if found is None:
            raise KeyError(before)
        return found
