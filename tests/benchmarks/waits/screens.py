"""The CPU time of opening each screen of the real app in a terminal."""

import os
from pathlib import Path

from support.terminals import Terminal

from benchmarks.checkouts import CURRENT
from benchmarks.demo_walk import CpuMeter

ESCAPE_KEY = "\x1b"
IDLE_S, IDLE_CPU_S = 0.5, 0.05
"""The app is idle once it takes no more than this CPU time in this time."""
TOUR = (
    ("Start", [""], "What next"),
    ("Forecast", ["g"], "Crop load"),
    ("Help", [ESCAPE_KEY, "?"], "─ Help"),
    ("Videos", [ESCAPE_KEY, "v"], "Which folder"),
    ("Walk", [ESCAPE_KEY, "w"], "Who is the operator?"),
    ("Route", ["\r", "o"], "Go there"),
    ("Setup", ["e"], "  Setup"),
    ("Device", [ESCAPE_KEY, "/", "Device", "\r"], "  Device"),
    ("Calipers", [ESCAPE_KEY, "m"], "Photo, "),
    ("Check", [ESCAPE_KEY, "o", "c"], "Close-ups"),
)
"""Each screen, the keys of which the last opens it, and a text that shows that it is there."""
REVIEW = "review"
"""This command needs a terminal. It and the Start screen's row for it end at `FIRST_LIST`."""
FIRST_LIST = "Close-ups"


def wait_until_idle(terminal: Terminal, meter: CpuMeter) -> None:
    before_s = -1.0
    while (now_s := meter.read_s()[1]) - before_s > IDLE_CPU_S:
        before_s = now_s
        terminal.read_for(IDLE_S)


def start_app(data: Path, *command: str):
    variables = os.environ | {
        "FIELDCAM_IMAGES": "blocks",  # This terminal would not answer the app's query.
        "XDG_CONFIG_HOME": str(data.with_name("config")),
    }
    arguments = "-m", "fieldcam", "--data", data, *command
    return CURRENT.start_in_terminal(*arguments, variables=variables)


def time_review(data: Path) -> dict[str, float]:
    """Return the app's CPU time until a review shows its first list, for both ways to begin."""
    with start_app(data, REVIEW) as terminal:
        meter = CpuMeter(terminal.pid)
        terminal.wait_for(FIRST_LIST)
        command_s = meter.read_s()[1]
    with start_app(data) as terminal:
        meter = CpuMeter(terminal.pid)
        terminal.wait_for("What next")
        wait_until_idle(terminal, meter)
        started_s = meter.read_s()[1]
        terminal.press("c")
        terminal.wait_for(FIRST_LIST)
        return {REVIEW: command_s, "review from the Start screen": meter.read_s()[1] - started_s}


def time_screens(data: Path, has_several_blocks: bool) -> dict[str, float]:
    """Return the app's CPU time from the key that opens each screen to its text."""
    times_s = {}
    with start_app(data) as terminal:
        meter = CpuMeter(terminal.pid)
        for name, keys, text in TOUR:
            asks_for_block = has_several_blocks and name in ("Forecast", "Walk")
            *before, last = [*keys, "\r"] if asks_for_block else keys
            for key in before:
                terminal.press(key)
                wait_until_idle(terminal, meter)
            started_s = meter.read_s()[1]
            terminal.forget()
            terminal.press(last)
            terminal.wait_for(text, patience_s=20)
            times_s[name] = meter.read_s()[1] - started_s
            wait_until_idle(terminal, meter)
    return times_s
