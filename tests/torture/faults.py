"""An analysis that fails on every capture must not even slow down the walk."""

import os
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path
from queue import Queue
from tempfile import TemporaryDirectory

from support.factories.results import CAMERA
from support.requests import SHOOT

from fieldcam.types.state import AnalysisState, WorkerConfig, WorkerLimits
from fieldcam.worker.submission import AnalysisFailed, VerdictReady
from fieldcam.worker.supervisor import Supervisor
from fieldcam.workflows.walk.live_walk import LiveWalk
from fieldcam.workflows.walk.messages import Message, Saved
from torture.faulty_worker import HOPELESS, fault_of
from torture.inspection import Announced, Losses, announcement, inspect
from torture.long_row import QuickCamera, open_row
from torture.paths import IMPORTS

LIMITS = WorkerLimits(pair_s=6.0, first_pair_s=6.0, restarts=100_000, tries=1)
PATIENCE_S = 60.0


@dataclass(slots=True)
class FaultReport:
    """The faults that the captures triggered, and the resulting losses."""

    faults: Counter[str] = field(default_factory=Counter)
    unanswered: int = 0
    """Captures that got neither a result nor a failure reason."""
    gave_up: bool = False
    losses: Losses = field(default_factory=Losses)


def run_faults(folder: Path, captures: int) -> FaultReport:
    """Take captures whose analysis fails, each as soon as the previous one is answered."""
    os.environ |= IMPORTS
    found, listener = FaultReport(), Queue[Message]()
    with TemporaryDirectory(dir=folder) as data:
        store, visit = open_row(Path(data))
        with store:
            supervisors: list[Supervisor] = []

            def start(changed: object) -> Supervisor:
                supervisors.append(
                    Supervisor(WorkerConfig(CAMERA), limits=LIMITS, command=HOPELESS)
                )
                return supervisors[0]

            walk = LiveWalk(store, visit, QuickCamera().open, start, listener.put)
            announced = Announced()
            for _ in range(captures):
                SHOOT.send(walk)
                saved = _next(listener, Saved)
                announced.hear(announcement(store, saved))
                found.faults[fault_of(saved.capture, one_in=1)] += 1
                found.unanswered += _next(listener, AnalysisFailed).capture != saved.capture
            found.gave_up = supervisors[0].status.state is AnalysisState.STOPPED
            walk.close()
            found.losses = inspect(store, announced)
    return found


def _next[Expected: Message](listener: Queue[Message], kind: type[Expected]) -> Expected:
    while not isinstance(event := listener.get(timeout=PATIENCE_S), kind):
        assert not isinstance(event, VerdictReady)
    return event
