"""An instant analyzer, for measuring everything except the analysis."""

import sys

from support.walks.live import make_walk_result

from fieldcam._util.subprocesses import PYTHON
from fieldcam.types import AnalysisResult, Expectation, SavedCapture
from fieldcam.worker.main import serve

QUICK = (*PYTHON, "-m", "benchmarks.quick")


class Quick:
    """An analyzer that finds five fruitlets in every capture."""

    def warm_up(self) -> None:
        pass

    def analyze(self, saved: SavedCapture, expectation: Expectation) -> AnalysisResult:
        return make_walk_result(expectation.tag_id or 0)

    def measure_at(self, *_: object) -> None:
        return None


if __name__ == "__main__":
    serve(lambda setup: Quick(), int(sys.argv[1]))
