"""An untagged block that was walked twice, as versions 0.2.0 and 0.3.0 stored it."""

from datetime import timedelta
from pathlib import Path

from fieldcam.store.captures import build_result_row
from fieldcam.store.rows.annotations import Decision
from fieldcam.store.rows.orchard import Block, BlockSetting
from fieldcam.types import FIRST_UNTAGGED_ID, Action, Expectation, Setting
from support.factories.results import encoded, made_fruitlet, make_analysis_result
from support.walks.stored import FIRST_DAY, StoredWalk, small_store


def untagged_field(folder: Path) -> Path:
    """Create a data folder with block Free, whose last capture awaits a decision."""
    with small_store(folder) as store:
        made, block = StoredWalk(store), store.ensure_block(Block("Free"))
        store.append(BlockSetting(block, Setting.WITHOUT_TAGS, 1))
        for number, day in enumerate((3, 12, 12), start=FIRST_UNTAGGED_ID + 1):
            visit = store.ensure_visit(block, FIRST_DAY + timedelta(days=day))
            fruitlets = [made_fruitlet(0, (100.0, 100.0), 6.0 + day / 2)]
            result = make_analysis_result(fruitlets, tag=None, expectation=Expectation(number))
            capture = made.take(visit, number).key
            store.append(build_result_row(capture, encoded(result), 400.0))
            if number < FIRST_UNTAGGED_ID + 3:
                store.append(Decision(capture, Action.ACCEPT))
    return folder
