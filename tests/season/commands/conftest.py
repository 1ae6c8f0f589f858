"""Two crews that share one block."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from support.exchange import send_all
from support.walks.circled import Crew
from support.walks.stored import StoredWalk, small_store


@pytest.fixture
def ann(tmp_path: Path) -> Iterator[Crew]:
    with small_store(tmp_path / "ann") as store:
        yield Crew(StoredWalk(store), 0)


@pytest.fixture
def bob(tmp_path: Path, ann: Crew) -> Iterator[Crew]:
    with small_store(tmp_path / "bob") as store:
        send_all(ann.walk.store, store)
        yield Crew(StoredWalk(store), 5000)
