"""The real app with a camera that takes its time."""

from pathlib import Path
from time import sleep

from walks.live import ToldAnalysis, ToldCamera
from walks.stored import MadeWalk, small_store

from fieldcam.session.walk import LiveWalk
from fieldcam.tui.runner import run_app
from fieldcam.types import RawPair
from fieldcam.types.events import Listener

EXPOSED = "exposed"


class SlowCamera(ToldCamera):
    """Exposes until a file is there, so that it can be ended in the middle."""

    def __init__(self, until: Path) -> None:
        super().__init__()
        self._until = until

    def capture(self, deadline_s: float) -> RawPair:
        while not self._until.exists():
            sleep(0.01)
        return super().capture(deadline_s)


def walk_in(folder: Path) -> None:
    """The app on a made-up block, until it is ended."""
    with small_store(folder) as store:
        visit = MadeWalk(store).visit()

        def start(listener: Listener) -> LiveWalk:
            analysis = ToldAnalysis()
            return LiveWalk(
                store, visit, SlowCamera(folder / EXPOSED).open, lambda changed: analysis, listener
            )

        run_app(start)
