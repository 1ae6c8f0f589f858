"""What a real terminal sends: bursts from calipers, early keys and late answers."""

import os
import sys
from pathlib import Path

import pytest
from support.terminals import Terminal

from fieldcam.storage.journal.events import Calipered
from fieldcam.storage.store.store import open_read_only
from fieldcam.ui.cli import main
from fieldcam.ui.terminal.readings import KeyBurst


def test_a_pause_or_a_new_number_ends_a_burst() -> None:
    burst = first = KeyBurst().extend("8", "8", 1.0)
    for key, character in [("full_stop", "."), ("5", "5"), ("enter", "\r"), ("tab", "\t")]:
        burst = burst.extend(key, character, burst.last_s + 0.01)
    assert burst is first and (burst.is_reading, burst.terminators) == (True, 2)
    assert not burst.extend("f", "f", burst.last_s + 0.01).is_reading
    assert burst.extend("enter", "\r", burst.last_s + 0.3).terminators == 1


@pytest.mark.parametrize(("pause_s", "terminators"), [(0.01, 2), (0.3, 0)])
def test_only_an_immediate_arrow_key_belongs_to_a_reading(pause_s: float, terminators: int) -> None:
    burst = KeyBurst("8.52", terminators=1, last_s=1.0)
    assert burst.extend("right", None, 1.0 + pause_s).terminators == terminators


@pytest.mark.integration
def test_only_sizes_arrive_from_calipers_on_a_slow_terminal(tmp_path: Path) -> None:
    (route := tmp_path / "route.csv").write_text("tree,tag\n1,31\n1,32\n")
    data = ["--data", str(tmp_path / "data")]
    assert main([*data, "route", "import", str(route), "--block", "South"]) == 0

    def run() -> None:
        os.environ.update(TERM="xterm-256color", LANG="C.UTF-8")
        os.execv(sys.executable, [sys.executable, "-m", "fieldcam", *data])

    with Terminal(run) as terminal:
        terminal.press("é")
        terminal.wait_for("South")
        terminal.press("w")
        terminal.wait_for("Who is the operator")
        terminal.press("\x1b[?62;4;22cAnn\r")
        terminal.wait_for("Tag 31")
        terminal.press("m")
        for number, reading in enumerate(["8.52\t\r", "IN 0.3583\r\x1b[C", "+007,350 mm\r\n"], 1):
            terminal.wait_for(f"diameter of fruitlet {number}")
            terminal.press(reading)
        terminal.wait_for("diameter of fruitlet 4")
    with open_read_only(tmp_path / "data") as store:
        (scan,) = store.choose_season(None).clusters[31].scans.values()
    stored = [
        (e.entry.operator, e.event.tag_id, e.event.diameter_mm)
        for e in scan.facts.select(Calipered)
    ]
    assert stored == [("Ann", 31, 8.52), ("Ann", 31, 9.1), ("Ann", 31, 7.35)]
