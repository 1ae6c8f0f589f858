"""Sounds are short and distinct, never queue up, and fall back to the terminal's bell."""

import subprocess
import sys
from contextlib import closing
from pathlib import Path
from queue import SimpleQueue

import numpy as np
import pytest
from psutil import Process

from fieldcam.ui.terminal import sound
from fieldcam.ui.terminal.sound import (
    NO_SOUND,
    RINGS,
    Output,
    Player,
    Silence,
    choose_sound,
    synthesize,
)
from fieldcam.ui.terminal.speaker import HEADER, RATE_HZ, WAKE_S, stream_samples
from fieldcam.ui.views.band import Tune

NULL_SPEAKER = (*sound.SPEAKERS[0][:-1], "null")
"""The real process, with a device that takes samples at their true rate."""
HUNG = (sys.executable, "-c", "import time; time.sleep(3600)")


@pytest.fixture(autouse=True)
def be_patient(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sound, "OPEN_S", 60.0)
    monkeypatch.setattr(sound, "ANSWER_S", 60.0)


class Recorder(Output):
    """An output that records what it is given."""

    def __init__(self, works: bool) -> None:
        super().__init__([("recorder",)])
        self.works, self.played = works, SimpleQueue[bytes]()

    def play(self, samples: bytes) -> bool:
        self.played.put(samples)
        return self.works


def test_tunes_are_short_distinct_and_free_of_clicks() -> None:
    assert len({synthesize(tune) for tune in Tune}) == len(Tune)
    for tune in Tune:
        samples = np.frombuffer(synthesize(tune), "<i2")
        assert len(samples) < RATE_HZ / 2 and samples.max() > 10_000
        assert samples[0] == samples[-1] == 0


def test_stream_wakes_a_headset_and_never_falls_silent(capfd: pytest.CaptureFixture[str]) -> None:
    click = synthesize(Tune.PHOTO)
    next(stream := stream_samples([click]))
    heard = b"".join(stream.send(441) for _ in range(100))
    assert heard.index(click) >= 2 * WAKE_S * RATE_HZ and capfd.readouterr().out == "."
    assert np.frombuffer(heard, "<i2").reshape(100, 441).any(axis=1).all()


def test_new_sound_cuts_the_old_one_short(capfd: pytest.CaptureFixture[str]) -> None:
    sounds = [synthesize(Tune.QUESTION)]
    next(stream := stream_samples(sounds))
    stream.send(RATE_HZ)
    assert stream.send(100) == synthesize(Tune.QUESTION)[:200]
    sounds.append(synthesize(Tune.LEFT))
    assert stream.send(100) == synthesize(Tune.LEFT)[:200]


@pytest.mark.integration
def test_first_working_speaker_stays_open_and_is_replaced_if_it_dies() -> None:
    before = set(Process().children())
    with closing(
        Output([("/no/such/speaker",), (sys.executable, "-c", ""), NULL_SPEAKER])
    ) as output:
        assert output.play(synthesize(Tune.LEFT)) and output.speakers[0] == NULL_SPEAKER
        (process,) = set(Process().children()) - before
        assert output.play(synthesize(Tune.DONE)) and set(Process().children()) - before == {
            process
        }
        process.kill()
        assert output.play(synthesize(Tune.DONE))


def test_hung_speaker_is_given_up(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sound, "OPEN_S", 0.1)
    before = set(Process().children())
    assert not Output([HUNG]).play(bytes(1_000_000)) and set(Process().children()) <= before


@pytest.mark.integration
def test_speaker_ends_with_its_parent() -> None:
    assert subprocess.run(NULL_SPEAKER, input=HEADER.pack(0), check=False).returncode == 0


@pytest.mark.skipif(sys.platform == "win32", reason="The voice is a shell script.")
def test_words_follow_the_tune(tmp_path: Path) -> None:
    (voice := tmp_path / "voice").write_text(f"#!/bin/sh\nprintf %{sound.WAV_HEADER_BYTES}s; cat")
    voice.chmod(0o755)
    Player(output := Recorder(works=True), str(voice), pytest.fail, pytest.fail).run(
        Tune.DONE, "done"
    )
    assert [output.played.get(), output.played.get()] == [b"", synthesize(Tune.DONE) + b"done"]


@pytest.mark.parametrize("tune", sorted(set(Tune) - {Tune.PHOTO}))
def test_without_a_speaker_the_bell_rings_after_one_report(
    monkeypatch: pytest.MonkeyPatch, tune: Tune
) -> None:
    monkeypatch.setattr(sound, "BELL_INTERVAL_S", 0.0)
    heard = SimpleQueue[str]()
    Player(Recorder(works=False), None, lambda: heard.put("ring"), heard.put).run(tune)
    rings = RINGS.get(tune, 2)
    assert [heard.get() for _ in range(1 + rings)] == [NO_SOUND, *["ring"] * rings] and rings


@pytest.mark.parametrize(
    ("name", "has_tones", "has_speech"),
    [("", True, True), ("tones", True, False), ("bell", False, False)],
)
def test_setting_selects_the_programs(
    monkeypatch: pytest.MonkeyPatch, name: str, has_tones: bool, has_speech: bool
) -> None:
    chosen: list[tuple[bool, bool]] = []
    monkeypatch.setattr("shutil.which", lambda program: program)
    monkeypatch.setattr(
        sound, "Player", lambda o, v, *_: chosen.append((bool(o.speakers), bool(v)))
    )
    choose_sound(name, lambda: None)
    assert chosen == [(has_tones, has_speech)]
    assert isinstance(choose_sound("none", lambda: None), Silence)
