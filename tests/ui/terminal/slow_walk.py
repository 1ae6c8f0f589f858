"""The real app with a slow camera."""

from pathlib import Path
from time import sleep

from support.walks.live import ScriptedAnalysis, ScriptedCamera
from support.walks.stored import StoredWalk, small_store

from fieldcam.types import RawPair
from fieldcam.ui.tui.runner import run_app
from fieldcam.workflows.walk.live_walk import LiveWalk
from fieldcam.workflows.walk.messages import Listener

EXPOSED = "exposed"


class SlowCamera(ScriptedCamera):
    """A camera that exposes until a file appears, so that it can be interrupted mid-capture."""

    def __init__(self, until: Path) -> None:
        super().__init__()
        self._until = until

    def capture(self, deadline_s: float, at_s: float | None = None) -> RawPair:
        while not self._until.exists():
            sleep(0.01)
        return super().capture(deadline_s)


def walk_in(folder: Path) -> None:
    """Run the app on a fake block until it is terminated."""
    with small_store(folder) as store:
        visit = StoredWalk(store).visit()

        def start(listener: Listener) -> LiveWalk:
            analysis = ScriptedAnalysis()
            return LiveWalk(
                store, visit, SlowCamera(folder / EXPOSED).open, lambda changed: analysis, listener
            )

        run_app(start)
