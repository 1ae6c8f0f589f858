"""The walk's sounds and spoken words, since the operator is watching the tree."""

import shutil
import subprocess
import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import lru_cache
from time import monotonic
from typing import Protocol

import numpy as np

from fieldcam._util import system
from fieldcam._util.subprocesses import PYTHON
from fieldcam.ui.terminal.speaker import HEADER, RATE_HZ
from fieldcam.ui.views.band import Tune

VARIABLE = "FIELDCAM_SOUND"
CHOICES = ("tones", "bell", "none")
BACKENDS = (
    ("pulseaudio", "alsa") if system.IS_LINUX else ("wasapi" if system.IS_WINDOWS else "coreaudio",)
)
"""The sound systems to try, by miniaudio's names. PipeWire serves PulseAudio's clients too."""
SPEAKERS = tuple((*PYTHON, "-m", "fieldcam.ui.terminal.speaker", backend) for backend in BACKENDS)
VOICES = ("espeak-ng", "espeak")
OPEN_S, ANSWER_S = 4.0, 1.0
"""How long a speaker may take to start its first sound, and any later one."""
RETRY_S = 10.0
"""How long to wait after all speakers have failed. A headset may be switched on at any time."""
WAV_HEADER_BYTES = 44
NO_SOUND = "No sound device works, so only the terminal's bell rings. Run `fieldcam doctor`."
Command = Sequence[str]


_NOTES = {
    Tune.LEFT: ((440, 440, 0.2),),
    Tune.RIGHT: ((1175, 1175, 0.07), (0, 0, 0.05), (1175, 1175, 0.07)),
    Tune.UP: ((1760, 1760, 0.05), (0, 0, 0.04)) * 3,
    Tune.DOWN: ((294, 294, 0.16), (0, 0, 0.08), (294, 294, 0.16)),
    Tune.CLOSER: ((500, 1200, 0.22),),
    Tune.FARTHER: ((1200, 500, 0.22),),
    Tune.PHOTO: ((2600, 2600, 0.03),),
    Tune.CIRCLE: ((880, 880, 0.35),),
    Tune.STOP: ((880, 880, 0.09), (587, 587, 0.16)),
    Tune.DONE: ((784, 784, 0.08), (988, 988, 0.08), (1319, 1319, 0.14)),
    Tune.QUESTION: ((660, 660, 0.12), (0, 0, 0.06), (660, 990, 0.16)),
    Tune.ERROR: ((330, 330, 0.12), (262, 262, 0.12), (196, 196, 0.2)),
}
"""Each note's first and last frequency in Hz, and its length in seconds."""
RINGS = {Tune.PHOTO: 0, Tune.CIRCLE: 1, Tune.STOP: 1, Tune.DONE: 1, Tune.ERROR: 3}
"""The bells in place of a tune. Any other gets two, which means to look at the screen."""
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


class Output:
    """The first of several speakers that works, which then stays open. See `speaker.py`."""

    def __init__(self, speakers: Sequence[Command]) -> None:
        self.speakers = list(speakers)
        """The commands to try. The first is the one that worked last."""
        self._process: subprocess.Popen[bytes] | None = None

    def play(self, samples: bytes) -> bool:
        """Start 16-bit samples in place of what is playing, and return whether they are heard."""
        if self._process is not None and self._send(self._process, samples, ANSWER_S):
            return True
        if self._process is not None:
            self.speakers.append(self.speakers.pop(0))
        for _ in range(len(self.speakers)):
            self.close()
            with suppress(OSError):
                pipe = subprocess.PIPE
                quiet = subprocess.DEVNULL
                self._process = subprocess.Popen(self.speakers[0], 0, None, pipe, pipe, quiet)
                if self._send(self._process, samples, OPEN_S):
                    return True
            self.speakers.append(self.speakers.pop(0))
        self.close()
        return False

    def _send(self, process: subprocess.Popen[bytes], samples: bytes, limit_s: float) -> bool:
        assert process.stdin is not None and process.stdout is not None
        watchdog = threading.Timer(limit_s, process.kill)  # That also ends the waits below.
        watchdog.daemon = True
        watchdog.start()
        try:
            rest = HEADER.pack(len(samples)) + samples
            while rest:
                rest = rest[process.stdin.write(rest) :]
            return bool(process.stdout.read(1))
        except OSError:
            return False
        finally:
            watchdog.cancel()

    def close(self) -> None:
        """End the speaker's process, if there is one."""
        if self._process is not None:
            with self._process as process:
                process.kill()
            self._process = None


class Player:
    """A player for an `Output`, which rings the terminal's bell while no speaker works."""

    def __init__(
        self,
        output: Output,
        voice: str | None,
        ring: Callable[[], object],
        report: Callable[[str], object],
    ) -> None:
        """Open the output. `ring` and `report` are called from the player's own thread."""
        self._output = output
        self._voice = voice
        self._ring = ring
        self._report = report
        self._changed = threading.Condition()
        self._wanted: tuple[Tune, str] | None = None
        self._failed_s: float | None = None
        threading.Thread(target=self._serve, name="sound", daemon=True).start()

    def run(self, tune: Tune, words: str = "") -> None:
        """Cut the current sound short, and start this one."""
        with self._changed:
            self._wanted = tune, words
            self._changed.notify()

    def _serve(self) -> None:
        self._play(b"")  # This wakes a headset, and reveals a fault before the first cluster.
        while True:
            with self._changed:
                while self._wanted is None:
                    self._changed.wait()
                tune, words = self._wanted
                self._wanted = None
            speech = speak(self._voice, words) if self._voice and words else b""
            if not self._play(synthesize(tune) + speech):
                self._ring_bell(RINGS.get(tune, 2))

    def _play(self, samples: bytes) -> bool:
        if self._failed_s is not None and monotonic() < self._failed_s + RETRY_S:
            return False
        is_heard = self._output.play(samples)
        if not is_heard and self._failed_s is None and self._output.speakers:
            self._report(NO_SOUND)
        self._failed_s = None if is_heard else monotonic()
        return is_heard

    def _ring_bell(self, times: int) -> None:
        for _ in range(times):
            self._ring()
            with self._changed:
                if self._changed.wait_for(lambda: self._wanted, BELL_INTERVAL_S):
                    return


@lru_cache(maxsize=64)
def speak(voice: str, words: str) -> bytes:
    """Return words as 16-bit samples from an eSpeak program, or none if that fails."""
    with suppress(OSError, subprocess.SubprocessError):
        command = voice, "-s", "200", "--stdin", "--stdout"
        spoken = subprocess.run(
            command, input=words.encode(), capture_output=True, timeout=ANSWER_S, check=True
        )
        return spoken.stdout[WAV_HEADER_BYTES:]
    return b""


def synthesize(tune: Tune) -> bytes:
    """Return a tune as 16-bit samples."""
    notes = []
    for first_hz, last_hz, length_s in _NOTES[tune]:
        hertz = np.linspace(first_hz, last_hz, round(RATE_HZ * length_s))
        fade = np.minimum(np.hanning(len(hertz)) * 8, 1)  # An abrupt start or end would click.
        notes.append(np.sin(2 * np.pi * hertz.cumsum() / RATE_HZ) * fade)
    return np.asarray(np.concatenate(notes) * 14_000, "<i2").tobytes()


def find_voice() -> str | None:
    """Return the path of an installed speech synthesizer, or None."""
    return next(filter(None, map(shutil.which, VOICES)), None)


def choose_sound(
    name: str, ring: Callable[[], object], report: Callable[[str], object] = lambda _: None
) -> Sound:
    """Return the sound for one of the `CHOICES`, or else tones with speech where installed."""
    if name == "none":
        return Silence()
    output = Output(() if name == "bell" else SPEAKERS)
    return Player(output, None if name in CHOICES else find_voice(), ring, report)
