"""On a cluster's screens, U undoes only annotations of that cluster's fruitlets."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from support.walks.stored import StoredWalk, small_store

from fieldcam.session.actions.dispatch import apply_command
from fieldcam.session.errors import CommandRefusedError
from fieldcam.session.view import WalkView
from fieldcam.store.connection import fetch_rows
from fieldcam.types import EntryId, FruitletRef, MatchAnnotation
from fieldcam.types.commands import (
    AddByHand,
    GoTo,
    MarkKing,
    MatchFruit,
    NameFruit,
    Strike,
    UndoFruit,
    WriteCommand,
)


class Cluster:
    """Tag 11 on two days and tag 12, all accepted during the second visit."""

    def __init__(self, made: StoredWalk) -> None:
        self.store = made.store
        first = made.visit()
        self.visit = made.visit(3)
        self.captures = [made.accept(day, tag) for tag in (11, 12) for day in (first, self.visit)]
        self._view = WalkView(self.store, self.visit)

    def do(self, command: WriteCommand) -> str:
        return apply_command(self._view, command)

    def match(self, tag_id: int, fruitlet: int) -> None:
        at = 2 * (tag_id - 11)
        one, other = (self._get_result_id(capture) for capture in self.captures[at : at + 2])
        self.do(
            MatchFruit(MatchAnnotation(FruitletRef(one, fruitlet), FruitletRef(other, fruitlet)))
        )

    def list_active(self) -> list[str]:
        kinds = "'decision', 'fruitlet_match', 'caliper_size', 'fruitlet_name'"
        marks = f"{kinds}, 'fruitlet_mark'"
        sql = f"SELECT kind FROM active_entry WHERE kind IN ({marks}) ORDER BY logical_time"
        return [row["kind"] for row in fetch_rows(self.store.database, sql)]

    def _get_result_id(self, capture: EntryId) -> EntryId:
        sql = "SELECT result FROM current_capture WHERE id = ?"
        result: EntryId = fetch_rows(self.store.database, sql, capture)[0]["result"]
        return result


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    with small_store(tmp_path) as store:
        yield Cluster(StoredWalk(store))


def test_undo_affects_only_this_cluster(cluster: Cluster) -> None:
    before = cluster.list_active()
    cluster.match(11, 0)
    cluster.match(11, 1)
    cluster.match(12, 0)
    cluster.do(NameFruit(cluster.captures[1], 2, "fl3", 9.5))

    name, *matches = (cluster.do(UndoFruit(11)) for _ in range(3))
    assert "name" in name and matches == ["Undone: the match on tag 11."] * 2
    with pytest.raises(CommandRefusedError, match="tag 11 have no change to undo"):
        cluster.do(UndoFruit(11))
    assert cluster.list_active() == [*before, "fruitlet_match"]


def test_undo_covers_names_sizes_and_king_but_not_decisions(cluster: Cluster) -> None:
    before = cluster.list_active()
    image, other = cluster.captures[1], cluster.captures[3]
    commands: list[WriteCommand] = [
        NameFruit(other, 1, "fl9"),
        NameFruit(image, 2, "fl3", 9.5),
        MarkKing(image, 0),
        AddByHand(image, 8.0),
        GoTo(11),
        Strike(3),
    ]
    for command in commands:
        cluster.do(command)
    reported = [cluster.do(UndoFruit(11)) for _ in range(3)]
    assert reported == [
        "Undone: the mark on tag 11.",
        "Undone: the mark on tag 11.",
        "Undone: the fruit's name and the caliper size on tag 11.",
    ]
    with pytest.raises(CommandRefusedError, match="tag 11 have no change to undo"):
        cluster.do(UndoFruit(11))
    assert cluster.list_active() == [*before, "fruitlet_name", "fruitlet_mark"]
