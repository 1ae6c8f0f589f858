"""Sounds are short and distinct, never queue up, and fall back to the terminal's bell."""

import os
import time
from pathlib import Path
from threading import Semaphore

import numpy as np
import pytest

from fieldcam.tui import sound
from fieldcam.tui.sound import RATE_HZ, RINGS, Player, Silence, Tune, choose_sound, synthesize


def make_fifo(path: Path) -> Path:
    os.mkfifo(path)
    return path


def record_to(fifo: Path, then: str = ":") -> tuple[str, ...]:
    """Return a command that copies its input to a FIFO."""
    return "sh", "-c", f'cat > "$0"; {then}', str(fifo)


def test_tunes_are_short_distinct_and_free_of_clicks() -> None:
    assert len({synthesize(tune) for tune in Tune}) == len(Tune)
    for tune in Tune:
        samples = np.frombuffer(synthesize(tune), "<i2")
        assert len(samples) < RATE_HZ / 2 and samples.max() > 10_000
        assert samples[0] == samples[-1] == 0


def test_first_working_player_plays_the_tune_before_the_words(tmp_path: Path) -> None:
    tones, words, rung = make_fifo(tmp_path / "tones"), make_fifo(tmp_path / "words"), Semaphore(0)
    players = [("/no/such/player",), ("false",), record_to(tones)]
    Player(players, record_to(words), rung.release).run(Tune.DONE, "5, done")
    assert (tones.read_bytes(), words.read_text()) == (synthesize(Tune.DONE), "5, done")
    assert not rung.acquire(blocking=False)


def test_new_sound_cuts_the_old_one_short(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sound, "MAX_PLAY_S", 3600.0)
    tones, words, rung = make_fifo(tmp_path / "tones"), make_fifo(tmp_path / "words"), Semaphore(0)
    # Only the first sound never ends.
    player = record_to(tones, '[ -e "$0.seen" ] || { : > "$0.seen"; exec sleep 3600; }')
    speaker = Player([player], record_to(words), rung.release)
    speaker.run(Tune.QUESTION, "is it there?")
    assert tones.read_bytes() == synthesize(Tune.QUESTION)
    while not (tmp_path / "tones.seen").exists():
        time.sleep(0.01)
    speaker.run(Tune.LEFT, "left")
    assert (tones.read_bytes(), words.read_text()) == (synthesize(Tune.LEFT), "left")
    assert not rung.acquire(blocking=False)


@pytest.mark.parametrize("tune", [Tune.PHOTO, *RINGS])
def test_failing_player_falls_back_to_the_bell(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, tune: Tune
) -> None:
    monkeypatch.setattr(sound, "BELL_INTERVAL_S", 0.0)
    words, rings = make_fifo(tmp_path / "words"), list[None]()
    Player([("false",)], record_to(words), lambda: rings.append(None)).run(tune, "end")
    assert words.read_text() == "end" and len(rings) == RINGS.get(tune, 0)


@pytest.mark.parametrize(
    ("name", "players", "has_speech"), [("", 2, True), ("tones", 2, False), ("bell", 0, False)]
)
def test_setting_selects_the_programs(
    monkeypatch: pytest.MonkeyPatch, name: str, players: int, has_speech: bool
) -> None:
    chosen: list[tuple[int, bool]] = []
    monkeypatch.setattr("shutil.which", lambda program: program)
    monkeypatch.setattr(sound, "Player", lambda p, s, _: chosen.append((len(p), s is not None)))
    choose_sound(name, lambda: None)
    assert chosen == [(players, has_speech)]
    assert isinstance(choose_sound("none", lambda: None), Silence)
