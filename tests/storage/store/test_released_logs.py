"""The logs that released versions wrote. Add one for each release, and never change one."""

import json
from datetime import date
from pathlib import Path

import pytest

from fieldcam.storage.journal import events
from fieldcam.storage.journal.fold import fold
from fieldcam.storage.journal.season import Season
from fieldcam.storage.store.journal import iter_log
from fieldcam.types import Presence
from fieldcam.types.checked_lists import Absence, Confirmation

FOLDER = Path(__file__).parents[2] / "samples/logs"
LOGS = sorted(FOLDER.glob("*.jsonl"))
UNRELEASED: set[type[events.Event]] = set()
"""The kinds that belong in the next release's log; see `support.walks.eventful`."""


def read_seasons(path: Path) -> list[Season]:
    """Return the season of each block in a log, which must be intact and fully understood."""
    lines = list(iter_log(path))
    assert None not in lines
    entries = [line.verify() for line in lines if line is not None]
    assert not any(entry.unknown for entry in entries)
    blocks = [entry.id for entry in entries if isinstance(entry.events[0], events.BlockCreated)]
    return [fold(entries, block) for block in blocks]


@pytest.mark.parametrize("path", LOGS, ids=lambda path: path.stem)
def test_log_still_gives_its_season(path: Path) -> None:
    season = read_seasons(path)[0]
    assert (season.block.name, season.block.variety) == ("North", "Fuji")
    assert list(season.visits) == [date(2026, 5, 21), date(2026, 5, 26)]
    assert list(season.route) == [21, 11, 12, 22] and len(season.captures) == 5
    assert [each.product for each in season.sprays] == ["NAA"]
    (sighting,) = season.get_scan(12, date(2026, 5, 26)).caliper_sheet.values()
    assert (sighting.presence, sighting.diameter_mm) == (Presence.SIZED, 14.0)


def test_log_of_0_7_0_keeps_its_count_and_its_phone_pass() -> None:
    north, south = read_seasons(FOLDER / "0.7.0.jsonl")
    count = north.get_scan(11, date(2026, 5, 21)).count
    assert count is not None and count.fruitlets == 5
    assert [capture.tag_id for capture in north.withdrawn.values()] == [23]
    views = list(south.captures.values())
    assert [each.result.pass_view for each in views if each.result] == list(range(12))
    assert all(each.is_kept for each in views)
    assert {south.get_tag_size_mm(each) for each in views} == {27.5}


def test_log_of_0_8_0_keeps_its_complete_and_its_withdrawn_pass() -> None:
    season = read_seasons(FOLDER / "0.8.0.jsonl")[0]
    (capture,) = season.get_scan(11, date(2026, 5, 21)).captures
    recorded = capture.facts.last(events.PassRecorded)
    assert recorded is not None and recorded.is_complete
    assert [capture.tag_id for capture in season.withdrawn.values()] == [23]


def test_log_of_0_9_0_keeps_its_corrections_without_applying_them() -> None:
    season = read_seasons(FOLDER / "0.9.0.jsonl")[0]
    scan = season.get_scan(12, date(2026, 5, 21))
    (capture,) = scan.captures
    assert capture.is_kept
    assert scan.corrected_views == {capture.id} and scan.stored_list is None


def test_log_of_0_10_0_keeps_its_checked_lists() -> None:
    season = read_seasons(FOLDER / "0.10.0.jsonl")[0]
    checked = season.get_scan(11, date(2026, 5, 26)).checked
    assert [(row.number, len(row.pixels)) for row in checked.rows] == [(1, 1), (2, 1), (3, 0)]
    assert [(row.number, row.absence) for row in checked.missing] == [(4, Absence.STATED_FALL)]
    assert checked.confirmation == Confirmation(3, is_complete=True)
    assert checked.same_cluster and checked.accepts_gain and checked.counted == 3
    assert len(season.get_scan(12, date(2026, 5, 21)).checked.removed) == 1


def test_log_of_0_10_0_keeps_the_views_of_its_match() -> None:
    scan = read_seasons(FOLDER / "0.10.0.jsonl")[0].get_scan(11, date(2026, 5, 21))
    assert scan.entries[2].event.views == (scan.captures[0].id,)


def test_released_logs_have_every_kind_of_event_of_their_versions() -> None:
    lines = (line for path in LOGS for line in path.read_bytes().splitlines())
    found = {event["kind"] for line in lines for event in json.loads(line)["entry"]["events"]}
    assert found == {kind.__name__ for kind in set(events.list_kinds()) - UNRELEASED}
