"""What becomes of the corrections and the numbers of version 0.9.0, and of that version itself."""

import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from benchmarks.checkouts import ROOT
from support.checking import open_check
from support.cli import Capture, run
from support.factories.clusters import later, ring
from support.outcomes import read_counted
from support.scans import TAG_ID, add_views
from support.sync import Laptop
from support.walks.stored import StoredWalk, read_files, small_store

from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal import events, legacy
from fieldcam.types import Answer
from fieldcam.types.fruitlet_lists import Ambiguity, Disagreement, ScanOutcome
from fieldcam.ui.views.check.view import Control

RELEASE_0_9_0 = "7e506f0f"
OLD_WALK = """
import sys
from pathlib import Path
from support.checking import Control, open_check
from support.factories.clusters import later, ring
from support.requests import apply, on
from support.scans import add_views, finish
from support.walks.stored import StoredWalk, small_store
from fieldcam.season.commands.fruitlets import enter_size

with small_store(Path(sys.argv[1])) as store:
    walk = StoredWalk(store)
    apply(finish(add_views(walk, 0, ring())), on(2, enter_size, 7, 8.6))
    open_check(finish(add_views(walk, 4, later(ring())))).remove(1)
    open_check(add_views(walk, 8, [])).press(Control.CONFIRM)
"""


@pytest.fixture
def made(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path) as store:
        yield StoredWalk(store)


def store_reversed_numbers(visit: OpenVisit) -> None:
    """Store numbers as the app did, in another order than the tracker now gives them."""
    for row in visit.now.load_list(TAG_ID).fruitlets:
        pixels = visit.now.season.locate_refs(row.refs)
        visit.store.append(*(legacy.Numbered(*pixel, TAG_ID, 7 - row.number) for pixel in pixels))


@pytest.mark.parametrize("kind", ["removed", "hidden", "added", "matched"])
def test_old_correction_makes_its_scan_unknown_until_it_is_checked(
    made: StoredWalk, kind: str
) -> None:
    visit = add_views(made, 0, ring(), 0)
    store_reversed_numbers(visit)
    before = read_counted(visit)
    (capture,) = made.season.captures
    corrections = {
        "removed": legacy.Struck(capture),
        "hidden": events.Missing(visit.id, TAG_ID, number=1, answer=Answer.HIDDEN, is_present=True),
        "added": events.Added(visit.id, TAG_ID, number=7),
        "matched": legacy.Numbered(capture, (0, 0), TAG_ID, 1, is_confirmed=True),
    }
    made.store.append(corrections[kind])
    check = open_check(visit)
    assert check.listed.ambiguity is Ambiguity.OLD_CORRECTIONS and not read_counted(visit)
    check.press(Control.CONFIRM)
    assert read_counted(visit) == before != {}


def test_old_caliper_sheet_stays_with_the_fruit_that_had_its_numbers(made: StoredWalk) -> None:
    store_reversed_numbers(add_views(made, 0, ring(), 0))
    visit = OpenVisit(made.store, made.visit(4))
    for number, size_mm in enumerate(
        sorted(sphere.diameter_mm or 0 for sphere in later(ring())), 1
    ):
        made.store.append(events.Calipered(visit.id, TAG_ID, number=number, diameter_mm=size_mm))
    rows = visit.now.load_list(TAG_ID).fruitlets
    assert [row.rate_mm_per_day for row in rows] == pytest.approx([0.9 / 4] * 6)
    assert all(row.number == row.entry_number for row in rows)


def test_old_caliper_size_that_names_no_fruit_needs_a_check(made: StoredWalk) -> None:
    visit = add_views(made, 0, ring(), 0)
    made.store.append(events.Calipered(visit.id, TAG_ID, number=1, diameter_mm=9.2))
    assert visit.now.load_list(TAG_ID).disagreements == (Disagreement.CALIPERS,)


@pytest.mark.slow
def test_version_0_9_0_refuses_the_new_formats_and_loses_nothing(
    tmp_path: Path, capfd: Capture
) -> None:
    archive = subprocess.check_output(["git", "archive", RELEASE_0_9_0], cwd=ROOT)
    subprocess.run(["tar", "-x"], input=archive, cwd=tmp_path, check=True)
    data, other, inbox = (tmp_path / name for name in ("data", "other", "inbox"))
    inbox.mkdir()

    def run_old(*arguments: str | Path) -> int:
        environment = os.environ | {"PYTHONPATH": f"{tmp_path}{os.pathsep}{tmp_path / 'tests'}"}
        return subprocess.run([sys.executable, "-P", *arguments], env=environment).returncode

    assert run_old("-c", OLD_WALK, data) == 0
    assert run_old("-m", "fieldcam", "--data", data, "sync", inbox) == 0
    pull = "--data", other, "sync", "--pull", inbox
    (fingerprint,) = re.findall(r"fingerprint is ([\w-]+)", capfd.readouterr().out)
    assert run_old("-m", "fieldcam", *pull, "--trust", fingerprint) == 0

    with small_store(data) as store:
        walk = StoredWalk(store)
        first, second, third = walk.season.load_lists(TAG_ID).all_by_day.values()
        assert (first.fruitlets[-1].number, first.fruitlets[-1].diameter_mm) == (7, 8.6)
        assert (first.outcome, third.outcome) == (ScanOutcome.MEASURED, ScanOutcome.BARE)
        assert second.ambiguity is Ambiguity.OLD_CORRECTIONS
        open_check(OpenVisit(store, walk.visit(4))).press(Control.CONFIRM)
    Laptop(data).send(inbox)
    before = read_files(data), read_files(inbox)
    for command in "growth", "verify", "recover --yes":
        assert run_old("-m", "fieldcam", "--data", data, *command.split()) == 4
    run_old("-m", "fieldcam", *pull)
    assert "Received 0 records" in capfd.readouterr().err
    assert (read_files(data), read_files(inbox)) == before

    assert run(capfd, *pull)[0] == run(capfd, "--data", other, "verify")[0] == 0
    with small_store(other) as store:
        assert len(store.choose_season("North").load_lists(TAG_ID).by_day) == 3
