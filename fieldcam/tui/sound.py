"""Distinct sounds for the outcomes of a photo, since the operator is watching the tree."""

import shutil
import subprocess
from collections.abc import Callable, Sequence
from contextlib import suppress
from enum import StrEnum
from typing import Protocol

import numpy as np

RATE_HZ = 16_000
VARIABLE = "FIELDCAM_SOUND"
CHOICES = ("bell", "none")
PLAYERS = (
    ("aplay", "-q", "-t", "raw", "-f", "S16_LE", "-c", "1", "-r", str(RATE_HZ), "-"),
    ("paplay", "--raw", "--format=s16le", "--channels=1", f"--rate={RATE_HZ}"),
)
"""The ALSA and PulseAudio players. PipeWire supports the latter too."""
Scheduler = Callable[[float, Callable[[], None]], object]


class Tune(StrEnum):
    """A sound to play."""

    GOOD = "good"
    """The scan is done."""
    MORE = "more"
    """The scan needs another view."""
    ASK = "ask"
    """There is a question."""
    BAD = "bad"
    """The photo is unusable, or there was an error."""


_NOTES = {
    Tune.GOOD: (880.0, 1320.0),
    Tune.MORE: (990.0,),
    Tune.ASK: (660.0, 0.0, 660.0),
    Tune.BAD: (440.0, 330.0, 220.0),
}
"""The frequencies in Hz: rising, single, repeated with a rest, and falling."""
NOTE_S = 0.12
_RINGS = {Tune.GOOD: 1, Tune.MORE: 0, Tune.ASK: 2, Tune.BAD: 3}
BELL_INTERVAL_S = 0.3
"""The pause between bells, because terminals merge bells in quick succession."""


class Sound(Protocol):
    """A player of tunes that never blocks."""

    def run(self, tune: Tune) -> None:
        """Play a tune."""


class Silence:
    """A player that makes no sound."""

    def run(self, tune: Tune) -> None:
        """Do nothing."""


class Bell:
    """A player that rings the terminal bell one to three times, but not between views."""

    def __init__(self, ring: Callable[[], None], schedule: Scheduler) -> None:
        self._ring, self._schedule = ring, schedule

    def run(self, tune: Tune) -> None:
        """Ring the bell as often as the tune requires."""
        if _RINGS[tune]:
            self._ring()
        for time in range(1, _RINGS[tune]):
            self._schedule(time * BELL_INTERVAL_S, self._ring)


class Player:
    """A player that pipes samples to an external program."""

    def __init__(self, command: Sequence[str]) -> None:
        self._command = tuple(command)

    def run(self, tune: Tune) -> None:
        """Start playing a tune."""
        # Errors are ignored because the screen shows everything too. A tune fits in the pipe
        # buffer.
        with suppress(OSError):
            quiet = subprocess.DEVNULL
            player = subprocess.Popen(
                self._command, stdin=subprocess.PIPE, stdout=quiet, stderr=quiet
            )
            assert player.stdin is not None
            with player.stdin as samples:
                samples.write(synthesize(tune))


def synthesize(tune: Tune) -> bytes:
    """Return a tune as 16-bit samples."""
    seconds = np.arange(int(RATE_HZ * NOTE_S)) / RATE_HZ
    notes = [np.sin(2 * np.pi * hertz * seconds) for hertz in _NOTES[tune]]
    return (np.concatenate(notes) * 12_000).astype("<i2").tobytes()


def choose_sound(name: str, ring: Callable[[], None], schedule: Scheduler) -> Sound:
    """Return the sound for `bell` or `none`, or else the first available player or the bell.

    `schedule` calls a function after a delay in seconds.
    """
    if name == "none":
        return Silence()
    command = next((each for each in PLAYERS if shutil.which(each[0])), None)
    return Bell(ring, schedule) if name == "bell" or command is None else Player(command)
