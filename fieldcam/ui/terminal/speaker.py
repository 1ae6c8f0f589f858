"""A process that keeps one audio stream open, and plays the sounds that arrive on its stdin.

A Bluetooth headset sleeps between streams and loses the start of the next one, so the stream never
pauses. It has its own process because sound systems can hang, and print to the terminal.

Each sound is a `HEADER` with its length, followed by its samples. It replaces the previous one. One
byte on stdout says that the device has begun to play it. The process ends when stdin does.
"""

import os
import struct
import sys
import threading
from collections.abc import Generator
from random import Random

RATE_HZ = 22_050
"""The rate of eSpeak's voices. Samples are mono and have 16 bits."""
HEADER = struct.Struct("<I")
PERIOD_MS = 30
WAKE_S = 0.5
"""How long a headset may take to wake up after the stream has opened."""
HISS = struct.pack(f"<{RATE_HZ}h", *Random(0).choices(range(-2, 3), k=RATE_HZ))
"""Noise at -87 dB. Some headsets also go to sleep on digital silence."""


def stream_samples(sounds: list[bytes]) -> Generator[bytes, int]:
    """Yield as many frames as are sent: of the first of `sounds`, which it removes, or hiss."""
    frames = yield b""
    played = 0
    rest = b""
    while True:
        if sounds and played >= WAKE_S * RATE_HZ:
            rest = sounds.pop(0)
            os.write(sys.stdout.fileno(), b".")
        part = rest[: 2 * frames]
        rest = rest[2 * frames :]
        played = played + frames
        frames = yield part + HISS[len(part) : 2 * frames]


def _play_forever(backend: str, sounds: list[bytes]) -> None:
    try:
        import miniaudio

        backends = [miniaudio.Backend[backend.upper()]]
        with miniaudio.PlaybackDevice(
            nchannels=1, sample_rate=RATE_HZ, buffersize_msec=PERIOD_MS, backends=backends
        ) as device:
            next(samples := stream_samples(sounds))
            device.start(samples)
            threading.Event().wait()
    finally:
        os._exit(1)


def main() -> None:
    """Play through the miniaudio backend that the first argument names."""
    # miniaudio would load NumPy if it could, which doubles the cost of each try for a device.
    sys.modules["numpy"] = None  # type: ignore[assignment]
    sounds: list[bytes] = []
    threading.Thread(target=_play_forever, args=(sys.argv[1], sounds), daemon=True).start()
    while len(header := sys.stdin.buffer.read(HEADER.size)) == HEADER.size:
        sounds.append(sys.stdin.buffer.read(*HEADER.unpack(header)))
    os._exit(0)  # A hung device must not delay this.


if __name__ == "__main__":
    main()
