"""What the operator said of the fruitlets of one reading, said of another one of the picture."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from sqlite_utils import Database

from fieldcam.session.over_days.counterparts import find_matching_cluster, match_by_overlap
from fieldcam.store.queries.reading_words import get_referenced_results, iter_result_annotations
from fieldcam.store.readings import fetch_result
from fieldcam.store.rows.fruit import ManualMatch
from fieldcam.store.rows.judgements import FruitletMark, TargetCorrection
from fieldcam.store.rows.row import Row, to_columns
from fieldcam.values import AnalysisResult, EntryId


@dataclass(frozen=True, slots=True)
class TransferredAnnotations:
    """Annotations transferred to new results."""

    rows: tuple[Row, ...] = ()
    """The rows to write, excluding those that the new results already have."""
    unmatched: tuple[EntryId, ...] = ()
    """The old results with an annotation on a fruitlet that the new result lacks."""


def transfer_annotations(
    database: Database, moves: Mapping[EntryId, EntryId]
) -> TransferredAnnotations:
    """Transfer the active annotations of the keys of `moves` to the results that replace them.

    Raises:
        CorruptResultError: If a result cannot be loaded.
    """
    known = Counter(iter_result_annotations(database, moves.values()))
    mapper = _AnnotationMapper(database, moves)
    found, left = [], []
    for annotation in iter_result_annotations(database, moves):
        moved = mapper.transfer(annotation)
        if moved is None:
            left += [
                result_id for result_id in get_referenced_results(annotation) if result_id in moves
            ]
        elif known[moved]:
            known[moved] -= 1
        else:
            found.append(moved)
    return TransferredAnnotations(tuple(found), tuple(dict.fromkeys(left)))


@dataclass(frozen=True, slots=True)
class _AnnotationMapper:
    """A mapper of annotations to new results, which compares two results only when needed."""

    database: Database
    moves: Mapping[EntryId, EntryId]
    _compared: dict[EntryId, _ResultPair] = field(default_factory=dict)

    def transfer(self, annotation: Row) -> Row | None:
        """Return the transferred annotation, or None if the new result lacks its subject."""
        try:
            return self._transfer(annotation)
        except KeyError:
            return None

    def _transfer(self, annotation: Row) -> Row:
        match annotation:
            case TargetCorrection(result_id, cluster):
                return TargetCorrection(
                    self.moves[result_id], self._compare(result_id).map_cluster(cluster)
                )
            case ManualMatch(one, one_fruitlet, other, other_fruitlet):
                return ManualMatch(
                    *self._map_fruitlet(one, one_fruitlet),
                    self.moves.get(other, other),
                    None
                    if other_fruitlet is None
                    else self._map_fruitlet(other, other_fruitlet)[1],
                )
            case FruitletMark(result=str(result_id), fruitlet=None):
                return replace(annotation, result=self.moves[result_id])
            case _:
                values = to_columns(annotation)
                result_id, fruitlet = self._map_fruitlet(values["result"], values["fruitlet"])
                return replace(annotation, **{"result": result_id, "fruitlet": fruitlet})

    def _map_fruitlet(self, result_id: EntryId, fruitlet: int) -> tuple[EntryId, int]:
        """Map a fruitlet to the new result, or return it unchanged if its result stays."""
        if result_id not in self.moves:
            return result_id, fruitlet
        return self.moves[result_id], self._compare(result_id).id_map[fruitlet]

    def _compare(self, result_id: EntryId) -> _ResultPair:
        if result_id not in self._compared:
            before = fetch_result(self.database, result_id)
            after = fetch_result(self.database, self.moves[result_id])
            self._compared[result_id] = _ResultPair(before, after, match_by_overlap(before, after))
        return self._compared[result_id]


@dataclass(frozen=True, slots=True, eq=False)
class _ResultPair:
    """Two results of the same capture."""

    before: AnalysisResult
    after: AnalysisResult
    id_map: Mapping[int, int]
    """The fruitlet IDs in `after` by those in `before`."""

    def map_cluster(self, before: int) -> int:
        """Return the matching cluster in `after`, raising KeyError if there is none."""
        found = find_matching_cluster(self.before, self.after, self.id_map, before)
        if found is None:
            raise KeyError(before)
        return found
