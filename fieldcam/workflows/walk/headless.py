"""A walk without a screen or keys, through a camera that waits for it and comes to an end."""

from collections.abc import Callable
from contextlib import closing
from dataclasses import replace
from queue import SimpleQueue

from fieldcam.errors import AnalysisError
from fieldcam.season.commands.state import WalkState
from fieldcam.storage.store.store import Store
from fieldcam.types import EntryId
from fieldcam.types.state import AnalysisState
from fieldcam.worker.submission import AnalysisFailed
from fieldcam.workflows.walk import messages
from fieldcam.workflows.walk.live_walk import WalkConfig


def walk_to_end(
    store: Store,
    visit: EntryId,
    configure: Callable[[Callable[[], None]], WalkConfig],
    listener: messages.Listener = lambda message: None,
) -> None:
    """Walk until the camera has ended and all of its views are analyzed.

    Args:
        store: The open data folder.
        visit: The ID of the visit.
        configure: Returns the walk, given a function that its camera must call in place of each
            preview after the last.
        listener: Receives the walk's messages, from any of its threads.

    Raises:
        AnalysisError: If the analysis stops, or fails on a photo.
        FieldcamError: If the camera fails, or a photo cannot be saved.
    """
    inbox: SimpleQueue[messages.Message | None] = SimpleQueue()

    def forward(message: messages.Message) -> None:
        listener(message)
        inbox.put(message)

    config = configure(lambda: inbox.put(None))
    config = replace(config, config=replace(config.config, is_low_priority=False))
    state: WalkState | None = None
    with closing(config.start_walk(store, visit, forward)) as walk:
        walk.set_preview(True)
        while (message := inbox.get()) is not None or state is None or state.waiting:
            match message:
                case messages.Changed(changed) if changed.analysis.state is AnalysisState.STOPPED:
                    raise AnalysisError(f"The analysis stopped. {changed.analysis.last_error}")
                case messages.Changed(changed):
                    state = changed
                case (
                    AnalysisFailed(error=error)
                    | messages.CameraFailed(error)
                    | messages.StorageFailed(error)
                    | messages.TaskFailed(error)
                    | messages.WalkCrashed(error)
                ):
                    raise error
