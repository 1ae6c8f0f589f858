"""Two crews and an office reach the same forecast, or get a conflict warning."""

import json
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from support.cli import Capture, run
from support.requests import apply, do, on, on_list, one_more
from support.sync import Laptop, Office
from support.walks.grown import DAYS
from support.walks.reanalyzed import NEW, calibrated_field, smaller, threads
from support.walks.stored import StoredWalk

from fieldcam._util import system
from fieldcam.errors import ExitCode
from fieldcam.season.commands import teamwork
from fieldcam.season.commands.blocks import import_route
from fieldcam.season.commands.captures import retake
from fieldcam.season.commands.checks import remove, reopen
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.forecast import forecast_block
from fieldcam.storage.journal import events
from fieldcam.storage.journal.events import (
    BlockCreated,
    BlockDescribed,
    Missing,
    SettingChanged,
    Sprayed,
    TreeListed,
)
from fieldcam.types import Answer, PlannedRoute, PlannedStop, Setting
from fieldcam.workflows.reprocessing.reanalysis import (
    activate_results,
    list_candidates,
    reprocess_captures,
)

pytestmark = pytest.mark.integration

TARGET = Setting.TARGET_FRUIT_PER_TREE
CORRECTIONS: dict[str, Callable[[OpenVisit, str], object]] = {
    "hidden": lambda visit, _: visit.store.append(
        Missing(visit.id, 11, number=9, answer=Answer.HIDDEN)
    ),
    "fallen": lambda visit, _: visit.store.append(
        Missing(visit.id, 11, number=9, answer=Answer.FALLEN)
    ),
    "added": lambda visit, _: apply(visit, one_more()),
    "excluded": lambda visit, _: apply(visit, on(2, remove)),
    "spray": lambda visit, block: visit.store.append(Sprayed(block, DAYS[0], "NAA")),
    "target 80": lambda visit, block: visit.store.append(SettingChanged(block, TARGET, 80.0)),
    "target 90": lambda visit, block: visit.store.append(SettingChanged(block, TARGET, 90.0)),
    "retake": lambda visit, _: apply(visit, do(retake)),
}


class Farm:
    """Two laptops and an office that all start with the same block of two visits."""

    def __init__(self, folder: Path) -> None:
        self.inbox, self.office = folder / "inbox", Office(folder / "office")
        self.one, self.two = Laptop(calibrated_field(folder / "one")), Laptop(folder / "two")
        self.machines = self.one, self.two, self.office
        with self.one.opened() as store:
            apply(OpenVisit(store, StoredWalk(store).visit()), on_list(reopen, tag_id=11))
        self.office.admit(self.one, self.two)
        self.sync_all()

    def sync(self, machine: Laptop) -> None:
        machine.send(self.inbox)
        self.office.ingest(self.inbox) if machine is self.office else machine.pull(self.inbox)

    def sync_all(self, rounds: int = 2) -> None:
        for machine in self.machines * rounds:
            self.sync(machine)


def correct(machine: Laptop, name: str) -> None:
    """Make a correction about the first visit to tag 11, if it is still possible."""
    with machine.opened() as store, suppress(CommandRefusedError):
        walk = StoredWalk(store)
        (visit := OpenVisit(store, walk.visit())).move_to(11)
        CORRECTIONS[name](visit, walk.block)


def reprocess(machine: Laptop) -> None:
    calibrated = machine.path.with_name("one") / "calibrations"
    if not (machine.path / calibrated.name).exists():
        (machine.path / calibrated.name).symlink_to(calibrated)
    with machine.opened() as store, ThreadPoolExecutor(1) as executor:
        missing = [c for c in list_candidates(store.iter_seasons(), NEW) if c.new_result is None]
        list(reprocess_captures(store, threads(executor, smaller), missing))
        activate_results(store, list_candidates(store.iter_seasons(), NEW))


def forecast(machine: Laptop) -> tuple[object, ...]:
    """Return the figures of the forecast, and all else that the corrections can change."""
    with machine.opened() as store:
        season = store.choose_season("North")
        found = forecast_block(season).report.forecast.counts
        answers = {each.answer for each in season.get_scan(11, DAYS[0]).facts.all(Missing)}
        return found, season.load_list(11, DAYS[0]).on_tree, season.sprays, season.settings, answers


def count_conflicts(machine: Laptop) -> int:
    with machine.opened() as store:
        return len(store.choose_season("North").conflicts)


@pytest.mark.parametrize("name", ["hidden", "added", "spray", "target 80"])
def test_same_correction_by_two_crews_counts_once(tmp_path: Path, name: str) -> None:
    farm = Farm(tmp_path)
    for laptop in (farm.one, farm.two):
        correct(laptop, name)
    alone = forecast(farm.one)
    farm.sync_all()
    assert [forecast(each) for each in farm.machines] == [alone] * 3
    assert count_conflicts(farm.office) == 0


@pytest.mark.workflow
def test_correction_that_knew_the_first_counts_too(tmp_path: Path) -> None:
    farm = Farm(tmp_path)
    correct(farm.one, "added")
    once = forecast(farm.one)
    farm.sync_all()
    correct(farm.two, "added")
    twice = forecast(farm.two)
    farm.sync_all()
    assert forecast(farm.office) == twice != once


@pytest.mark.parametrize("sides", [("target 80", "target 90"), ("hidden", "fallen")])
@pytest.mark.parametrize("kept", [0, 1])
def test_contradiction_is_shown_until_it_is_resolved(
    tmp_path: Path, capsys: Capture, sides: tuple[str, str], kept: int
) -> None:
    farm = Farm(tmp_path)
    for laptop, name in zip((farm.one, farm.two), sides, strict=True):
        correct(laptop, name)
    expected, data = forecast(farm.machines[kept]), ("--data", farm.office.path)
    farm.sync_all()
    warnings = json.loads(run(capsys, *data, "forecast", "--json")[1])["warnings"]
    assert "conflicts" in [each["code"] for each in warnings]
    (conflict,) = json.loads(run(capsys, *data, "office", "status", "--json")[1])["conflicts"]
    (claim,) = (c for c in conflict["claims"] if c["device"] == farm.machines[kept].device)
    assert run(capsys, *data, "office", "resolve", claim["id"][:8])[0] == ExitCode.OK
    farm.sync_all()
    assert [count_conflicts(each) for each in farm.machines] == [0] * 3
    assert [forecast(each) for each in farm.machines] == [expected] * 3


@pytest.mark.parametrize("name", ["excluded", "added"])
def test_correction_that_arrives_after_reprocessing_counts(tmp_path: Path, name: str) -> None:
    early, late = Farm(tmp_path / "early"), Farm(tmp_path / "late")
    correct(early.one, name)
    early.sync_all(rounds=1)
    correct(late.one, name)
    for farm in (early, late):
        reprocess(farm.office)
        farm.sync_all(rounds=3)
    expected = forecast(early.office)
    assert [forecast(each) for each in late.machines] == [expected] * 3


def test_record_removed_from_the_remote_gives_a_warning(tmp_path: Path, capsys: Capture) -> None:
    farm = Farm(tmp_path)
    before = set(farm.inbox.glob("journal/*/*"))
    correct(farm.one, "target 80")
    farm.one.send(farm.inbox)
    (removed,) = set(farm.inbox.glob("journal/*/*")) - before
    correct(farm.one, "spray")
    farm.one.send(farm.inbox)
    removed.unlink()
    data = "--data", farm.two.path
    assert "2 records missing" in run(capsys, *data, "sync", farm.inbox, "--pull")[2]
    warnings = json.loads(run(capsys, *data, "forecast", "--json")[1])["warnings"]
    assert "missing_records" in [each["code"] for each in warnings]


STEPS = st.lists(
    st.tuples(st.integers(0, 2), st.sampled_from([*CORRECTIONS, "sync", "sync", "reprocess"])),
    max_size=8,
)


@settings(max_examples=3, deadline=None, derandomize=True)
@given(STEPS)
@example([(0, "reprocess"), (1, "added"), (2, "reprocess"), (1, "sync"), (0, "excluded")])
def test_any_interleaving_gives_one_forecast_or_a_conflict(steps: list[tuple[int, str]]) -> None:
    with TemporaryDirectory() as folder:
        farm = Farm(Path(folder))
        for index, step in steps:
            machine = farm.machines[index]
            if step in CORRECTIONS:
                correct(machine, step)
            else:
                (farm.sync if step == "sync" else reprocess)(machine)
        farm.sync_all(rounds=3)
        assert [forecast(each) for each in farm.machines] == [forecast(farm.office)] * 3
        assert len({count_conflicts(each) for each in farm.machines}) == 1


def collect_blocks(folder: Path, *details: tuple[str, str]) -> Office:
    """Let each crew create a block and correct its orchard, and return the office."""
    office = Office(folder / "office")
    for number, (name, orchard) in enumerate(details):
        laptop = Laptop(folder / f"crew {number}")
        with laptop.opened() as store:
            block = store.ensure_block(BlockCreated(name))
            store.append(BlockDescribed(block, orchard, "Gala", 2026))
            store.ensure_visit(block, DAYS[number])
        office.admit(laptop)
        laptop.send(folder / "inbox")
    office.ingest(folder / "inbox")
    return office


def list_visits(office: Office) -> list[int]:
    with office.opened() as store:
        return [len(season.visits) for season in store.iter_seasons()]


def test_blocks_of_different_orchards_stay_apart(tmp_path: Path) -> None:
    assert list_visits(collect_blocks(tmp_path, ("North", "Hill"), ("North", "River"))) == [1, 1]


def test_likely_duplicate_is_reported_and_can_be_merged(tmp_path: Path, capsys: Capture) -> None:
    office = collect_blocks(tmp_path, ("North", "Hill"), ("north", "Hill"))
    data = "--data", office.path
    assert "fieldcam block merge" in run(capsys, *data, "office", "ingest", tmp_path / "inbox")[2]
    for command, visits in (
        ("merge north North", [2]),
        ("rename North Upper", [2]),
        ("split Upper", [1, 1]),
        ("undo", [2]),
        ("undo", [2]),
        ("undo", [1, 1]),
    ):
        assert run(capsys, *data, "block", *command.split())[0] == ExitCode.OK
        assert list_visits(office) == visits
    listed = json.loads(run(capsys, *data, "block", "list", "--json")[1])
    assert [sorted(pair) for pair in listed["likely_duplicates"]] == [["North", "north"]]


@pytest.mark.parametrize("command", ["merge North North", "split North", "undo", "rename East A"])
def test_impossible_block_change_is_rejected(tmp_path: Path, capsys: Capture, command: str) -> None:
    data = "--data", collect_blocks(tmp_path, ("North", "Hill")).path
    assert run(capsys, *data, "block", *command.split())[0] == ExitCode.BAD_INPUT


@pytest.mark.parametrize("is_correction_later", [False, True])
def test_bloom_count_corrected_during_a_rename_counts(
    tmp_path: Path, is_correction_later: bool
) -> None:
    bloom, (one, two) = Setting.BLOOM_CLUSTERS_PER_TREE, (Laptop(tmp_path / n) for n in "12")
    Office(tmp_path / "office").admit(one, two)
    with one.opened() as store:
        block, tree = store.append(BlockCreated("Gala")), "1"
        store.append(TreeListed(block, tree))
        store.append(SettingChanged(block, bloom, 700.0, tree))
    one.send(tmp_path / "inbox")
    two.pull(tmp_path / "inbox")
    with one.opened() as store:
        import_route(store, block, PlannedRoute((PlannedStop("A", 1),), ()), is_approved=True)
    with two.opened() as store:
        for _ in range(20 if is_correction_later else 1):
            store.append(SettingChanged(block, bloom, 70.0, tree))
    two.send(tmp_path / "inbox")
    one.pull(tmp_path / "inbox")
    with one.opened() as store:
        season = store.load_season(block)
        assert (season.trees, season.get_settings("A")) == (("A",), {bloom: 70.0})


def test_a_drive_letter_without_a_drive_is_not_mounted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    drive = tmp_path / "E"
    monkeypatch.setattr("os.path.ismount", drive.__eq__)  # As Windows answers for E:\.
    monkeypatch.setattr(system.drives, "is_media_path", lambda _: True)
    assert not system.is_mounted(drive / "inbox")
    drive.mkdir()
    assert system.is_mounted(drive / "inbox")


@pytest.mark.parametrize("order", [1, -1])
def test_merge_keeps_the_details_that_only_one_crew_entered(tmp_path: Path, order: int) -> None:
    with Laptop(tmp_path / "office").opened() as store:
        store.append(events.BlockCreated("North", orchard="Hollow"))
        store.append(events.BlockCreated("north", variety="Gala", season=2026))
        before = store.load_catalog().blocks
        (pair,) = teamwork.find_likely_duplicates(store.load_catalog())
        teamwork.merge_blocks(store, *pair[::order])
        (block,) = store.load_catalog().blocks
        assert (block.orchard, block.variety, block.season) == ("Hollow", "Gala", 2026)
        teamwork.undo_block_change(store)
        assert store.load_catalog().blocks == before


@pytest.mark.parametrize(("tag_id", "is_announced"), [(1, True), (2, False)])
def test_merge_announces_the_wait_for_shared_clusters(
    tmp_path: Path, capsys: Capture, tag_id: int, is_announced: bool
) -> None:
    data = "--data", tmp_path / "data"
    for block, tag in ("North", 1), ("Nord", tag_id):
        table = tmp_path / f"{block}.csv"
        table.write_text(f"tag,fruit,2026-05-10,2026-05-14\n{tag},1,7.1,9.3\n")
        assert run(capsys, *data, "import", table, "--block", block)[0] == 0
    status, _, stderr = run(capsys, *data, "block", "merge", "Nord", "North")
    assert status == 0
    assert ("The blocks share 1 tag." in stderr) is is_announced
