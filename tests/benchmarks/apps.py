"""The real app in a terminal with rendered captures, instrumented to report event times."""

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from time import monotonic

from support.terminals import ESCAPE, Terminal
from support.walks.live import ScriptedCamera
from torture.long_row import open_row

from export.simulator import BlockPlan, render_capture
from fieldcam._util.atomic import write_durably
from fieldcam.capturing.analysis import AnalysisFailed, VerdictReady
from fieldcam.session.messages import Changed, Listener, Message, Saved
from fieldcam.session.walk import LiveWalk
from fieldcam.store.store import Store
from fieldcam.tui import base_app
from fieldcam.tui.runner import run_app
from fieldcam.types import Calibration, EntryId, PixelFormat, RawPair
from fieldcam.types.images import to_bayer
from fieldcam.types.state import WorkerConfig
from fieldcam.worker.supervisor import WORKER_COMMAND, Supervisor

PATIENCE_S = 120.0


@dataclass(frozen=True, slots=True)
class Scenery:
    """Rendered pairs and the camera that took them."""

    calibration: Calibration
    pairs: Sequence[RawPair]


def render(captures: int) -> Scenery:
    """Render clusters of one simulated block, which takes seconds for each."""
    block = BlockPlan.plan(1, captures)
    shots = [render_capture(block, index, 0) for index in range(captures)]
    return Scenery(shots[0].calibration, [_to_raw_pair(each.raw) for each in shots])


def _to_raw_pair(rendered: RawPair) -> RawPair:
    """Convert to a Bayer pair, not marked as simulated because its folder is discarded."""
    bayer = PixelFormat.BAYER_RG8
    left, right = to_bayer(rendered.left, bayer), to_bayer(rendered.right, bayer)
    return replace(rendered, left=left, right=right, pixel_format=bayer, simulated=False)


class SceneryCamera(ScriptedCamera):
    """A camera that cycles through the pairs, varying the first row so that each is unique."""

    def __init__(self, pairs: Sequence[RawPair]) -> None:
        super().__init__()
        self._pairs = pairs

    def capture(self, deadline_s: float) -> RawPair:
        raw = self._pairs[self.taken % len(self._pairs)]
        self.taken += 1
        left, right = raw.left.copy(), raw.right.copy()
        for image in (left, right):
            image[0].flat[:4] = list(self.taken.to_bytes(4, "little"))
        return replace(raw, left=left, right=right)


class InstrumentedApp:
    """The running app and the events that it has reported."""

    def __init__(self, terminal: Terminal, reported: int) -> None:
        self.terminal = terminal
        self._updates, self._rest = reported, b""
        self.app = 0
        self.pending = 0
        self.saved_ms: list[float] = []
        self.verdict_ms: list[float] = []
        self.unread = 0
        """Captures that got no verdict, for example because a busy machine missed the deadline."""
        self.keys: list[str] = []
        os.set_blocking(reported, False)

    def look_on(self, seconds: float) -> None:
        until_s = monotonic() + seconds
        while True:
            left_s = until_s - monotonic()
            self.terminal.read_output(max(0.0, min(left_s, 0.02)))
            self._listen()
            if left_s <= 0:
                return

    def wait_for(self, saved: int = 0, read: int = 0) -> None:
        """Wait until this many captures are saved, and analyzed or abandoned."""
        until_s = monotonic() + PATIENCE_S
        while len(self.saved_ms) < saved or len(self.verdict_ms) + self.unread < read:
            assert monotonic() < until_s, ESCAPE.sub("", self.terminal.seen[-2000:])
            self.look_on(0.01)

    def _listen(self) -> None:
        try:
            piece = os.read(self._updates, 1 << 16)
        except BlockingIOError:
            return
        *lines, self._rest = (self._rest + piece).split(b"\n")
        for line in lines:
            what, _, value = line.decode().partition(" ")
            match what:
                case "saved":
                    milliseconds, _, key = value.partition(" ")
                    self.saved_ms.append(float(milliseconds))
                    self.keys.append(key)
                case "read":
                    self.verdict_ms.append(float(value))
                case "unread":
                    self.unread += 1
                case "pending":
                    self.pending = int(value)
                case "app":
                    self.app = int(value)


@contextmanager
def run_instrumented_app(
    folder: Path, scenery: Scenery, child: Sequence[str] = WORKER_COMMAND
) -> Iterator[InstrumentedApp]:
    """Run the app with an active walk for the duration of the context."""
    reader, writer = os.pipe()
    with Terminal(partial(_screens, folder, scenery, child, writer), (120, 40)) as terminal:
        os.close(writer)
        app = InstrumentedApp(terminal, reader)
        terminal.wait_for("North")
        app.look_on(0.5)
        yield app
    os.close(reader)


def give_right_arrow_to_next_tag(folder: Path) -> None:
    """Make the app in this process use a `keys.toml` in a folder."""
    os.environ["XDG_CONFIG_HOME"] = str(folder.with_name("config"))
    write_durably(folder.with_name("config") / "fieldcam/keys.toml", b'next_tag = "right"')


def _screens(folder: Path, scenery: Scenery, child: Sequence[str], send: int) -> None:
    store, visit = open_row(folder)
    base_app.REPEAT_S = 0.0  # The benchmarks press Space faster than any operator.
    give_right_arrow_to_next_tag(folder)
    os.write(send, f"app {os.getpid()}\n".encode())
    with store:
        run_app(partial(_start, store, visit, scenery, child, send), ())


def _start(
    store: Store,
    visit: EntryId,
    scenery: Scenery,
    child: Sequence[str],
    send: int,
    listener: Listener,
) -> LiveWalk:
    def hear(event: Message) -> None:
        listener(event)
        if isinstance(event, Saved):
            os.write(send, f"saved {event.duration_ms} {event.capture.key}\n".encode())
        elif isinstance(event, VerdictReady):
            os.write(send, f"read {event.duration_ms}\n".encode())
        elif isinstance(event, AnalysisFailed):
            os.write(send, b"unread\n")
        elif isinstance(event, Changed):
            os.write(send, f"pending {event.state.analysis.pending}\n".encode())

    setup = WorkerConfig(scenery.calibration)
    return LiveWalk(
        store,
        visit,
        SceneryCamera(scenery.pairs).open,
        lambda changed: Supervisor(setup, None, changed, command=child),
        hear,
    )
