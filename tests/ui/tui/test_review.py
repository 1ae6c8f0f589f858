"""A supervisor's review of several blocks, from the Start screen."""

import asyncio
import sqlite3
from contextlib import closing
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from unittest.mock import patch

import pytest
from support.factories.clusters import FIRST_DAY, Pose, later, made_view, ring
from support.factories.results import encoded
from support.growers import Grower, use
from support.walks.stored import StoredWalk, small_store

from fieldcam.season.queries.checks import list_blocks_to_review
from fieldcam.storage.journal.events import BlockCreated, TagAssigned
from fieldcam.storage.store.folder import find_database
from fieldcam.storage.store.store import StoreReader, open_store
from fieldcam.storage.store.tables import update_tables
from fieldcam.types import DataKind
from fieldcam.ui.terminal.base_app import REPEAT_S

pytestmark = pytest.mark.integration
TODAY = FIRST_DAY + timedelta(days=4)


@pytest.fixture
def office(tmp_path: Path) -> Path:
    """North has two lists that lack a fruitlet, and South one that found no fruit at all."""
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        north = made.block
        south = store.ensure_block(BlockCreated("South"))
        store.append(TagAssigned(south, 31))
        for block, tag_id, shown in (south, 31, 0), (north, 11, 5), (north, 12, 5):
            made.block = block
            for days, spheres in (0, ring()), (4, later(ring())[:shown]):
                for angle_deg in 0, 35, -35:
                    result = made_view("", spheres, Pose(orbit_deg=angle_deg)).result
                    result = replace(result, tag=replace(result.tag, id=tag_id))
                    store.save_result(made.take(made.visit(days), tag_id).key, encoded(result), 1.0)
    return tmp_path


def test_blocks_are_ranked_alike_with_and_without_the_cache(office: Path) -> None:
    blocks = list_blocks_to_review(office)
    assert [(block.name, block.lists) for block in blocks] == [("South", 1), ("North", 2)]
    with open_store(office, DataKind.FIELD) as store:
        update_tables(store)
    with patch.object(StoreReader, "load_season", side_effect=AssertionError):
        assert list_blocks_to_review(office) == blocks


def test_review_leads_through_all_blocks_under_one_name(office: Path) -> None:
    async def script(supervisor: Grower) -> None:
        async def confirm(label: str) -> None:
            await supervisor.see(label)
            await asyncio.sleep(REPEAT_S)  # A quicker press counts as a bounce.
            await supervisor.press(label, "y")

        await supervisor.press("Review the lists", "c")
        await supervisor.fill_in("Who is the operator?", "Bea")
        await confirm("None of these is its fruit")
        await supervisor.see("Tag 11")
        await confirm("Confirm 5 fruitlets")
        await supervisor.press("Tag 12", "u")
        await supervisor.see("Undone")
        await confirm("Tag 11")
        await confirm("Tag 12")
        await supervisor.press("No other list", "escape")
        await supervisor.press("Clusters, with", "enter")
        await supervisor.see("Close-ups")

    use(office, TODAY, script, shows_photos=True)
    assert not list_blocks_to_review(office)
    with open_store(office, DataKind.FIELD) as store:
        update_tables(store)
    with closing(sqlite3.connect(find_database(office))) as database:
        checked = database.execute("SELECT DISTINCT date, is_checked FROM fruitlets ORDER BY date")
        assert checked.fetchall() == [(str(FIRST_DAY), 0), (str(TODAY), 1)]
        names = database.execute("SELECT DISTINCT operator FROM corrections")
        assert names.fetchall() == [("Bea",)]
