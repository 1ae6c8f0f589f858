"""The walk's sounds and spoken words, since the operator is watching the tree."""

import shutil
import subprocess
import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from enum import StrEnum
from typing import Protocol

import numpy as np

RATE_HZ = 16_000
VARIABLE = "FIELDCAM_SOUND"
CHOICES = ("tones", "bell", "none")
PLAYERS = (
    ("aplay", "-q", "-t", "raw", "-f", "S16_LE", "-c", "1", "-r", str(RATE_HZ), "-"),
    ("paplay", "--raw", "--format=s16le", "--channels=1", f"--rate={RATE_HZ}"),
)
"""The ALSA and PulseAudio players. PipeWire supports the latter too."""
SPEAKERS = (("espeak-ng", "-s", "200", "--stdin"), ("espeak", "-s", "200", "--stdin"))
MAX_PLAY_S = 4.0
Command = Sequence[str]


class Tune(StrEnum):
    """A sound to play."""

    LEFT = "left"
    RIGHT = "right"
    CLOSER = "closer"
    FARTHER = "farther"
    PHOTO = "photo"
    SWING = "swing"
    STOP = "stop"
    DONE = "done"
    QUESTION = "question"
    TROUBLE = "trouble"


_NOTES = {
    Tune.LEFT: ((440, 440, 0.2),),
    Tune.RIGHT: ((1175, 1175, 0.07), (0, 0, 0.05), (1175, 1175, 0.07)),
    Tune.CLOSER: ((500, 1200, 0.22),),
    Tune.FARTHER: ((1200, 500, 0.22),),
    Tune.PHOTO: ((2600, 2600, 0.03),),
    Tune.SWING: ((880, 880, 0.35),),
    Tune.STOP: ((880, 880, 0.09), (587, 587, 0.16)),
    Tune.DONE: ((784, 784, 0.08), (988, 988, 0.08), (1319, 1319, 0.14)),
    Tune.QUESTION: ((660, 660, 0.12), (0, 0, 0.06), (660, 990, 0.16)),
    Tune.TROUBLE: ((330, 330, 0.12), (262, 262, 0.12), (196, 196, 0.2)),
}
"""Each note's first and last frequency in Hz, and its length in seconds."""
RINGS = {Tune.SWING: 1, Tune.STOP: 1, Tune.DONE: 1, Tune.QUESTION: 2, Tune.TROUBLE: 3}
BELL_INTERVAL_S = 0.3
"""The pause between bells, because terminals merge bells in quick succession."""


class Sound(Protocol):
    """A player that never blocks."""

    def run(self, tune: Tune, words: str = "") -> None:
        """Play a tune and then say some words, in place of whatever is playing."""


class Silence:
    """A player that makes no sound."""

    def run(self, tune: Tune, words: str = "") -> None:
        """Do nothing."""


class Player:
    """A player that uses external programs, and the terminal's bell once none of them works."""

    def __init__(
        self, players: Sequence[Command], speaker: Command | None, ring: Callable[[], object]
    ) -> None:
        """Try the `players` in order. `ring` is called from the player's own thread."""
        self._players, self._speaker, self._ring = list(players), speaker, ring
        self._changed = threading.Condition()
        self._wanted: tuple[Tune, str] | None = None
        self._process: subprocess.Popen[bytes] | None = None
        threading.Thread(target=self._serve, name="sound", daemon=True).start()

    def run(self, tune: Tune, words: str = "") -> None:
        """Cut the current sound short, and start this one."""
        with self._changed:
            self._wanted = tune, words
            if self._process is not None:
                self._process.kill()
            self._changed.notify()

    def _serve(self) -> None:
        while True:
            with self._changed:
                while self._wanted is None:
                    self._changed.wait()
                (tune, words), self._wanted = self._wanted, None
            # A device may be unplugged and come back, so a failed player is tried again next time.
            if not any(self._pipe(each, synthesize(tune)) for each in self._players):
                self._ring_bell(RINGS.get(tune, 0))
            if words and self._speaker is not None:
                self._pipe(self._speaker, words.encode())

    def _pipe(self, command: Command, content: bytes) -> bool:
        """Feed a program, and return False if it failed although no newer sound replaced it."""
        quiet = subprocess.DEVNULL
        with suppress(OSError):
            process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=quiet, stderr=quiet)
            with process, suppress(subprocess.TimeoutExpired):
                with self._changed:
                    self._process = process
                try:
                    if self._wanted is None:
                        process.communicate(content, MAX_PLAY_S)
                finally:
                    process.kill()
            return process.returncode == 0 or self._wanted is not None
        return False

    def _ring_bell(self, times: int) -> None:
        for _ in range(times):
            self._ring()
            with self._changed:
                if self._changed.wait_for(lambda: self._wanted, BELL_INTERVAL_S):
                    return


def synthesize(tune: Tune) -> bytes:
    """Return a tune as 16-bit samples."""
    notes = []
    for first_hz, last_hz, length_s in _NOTES[tune]:
        hertz = np.linspace(first_hz, last_hz, round(RATE_HZ * length_s))
        fade = np.minimum(np.hanning(len(hertz)) * 8, 1)  # An abrupt start or end would click.
        notes.append(np.sin(2 * np.pi * hertz.cumsum() / RATE_HZ) * fade)
    return (np.concatenate(notes) * 14_000).astype("<i2").tobytes()


def choose_sound(name: str, ring: Callable[[], object]) -> Sound:
    """Return the sound for one of the `CHOICES`, or else tones with speech where installed."""
    if name == "none":
        return Silence()
    players = [each for each in PLAYERS if name != "bell" and shutil.which(each[0])]
    speakers = (each for each in SPEAKERS if name not in CHOICES and shutil.which(each[0]))
    return Player(players, next(speakers, None), ring)
