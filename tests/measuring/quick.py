"""An analysis that answers at once, to measure all the rest."""

import sys
from pathlib import Path

from walks.live import read

from fieldcam.analysis.child import serve
from fieldcam.analysis.messages import Tags
from fieldcam.safe_path import PYTHON
from fieldcam.values import AnalysisResult, Expectation, SavedCapture

QUICK = (*PYTHON, "-m", "measuring.quick")


class Quick:
    """Finds five fruitlets in every picture."""

    def warm_up(self) -> None:
        pass

    def analyze(self, saved: SavedCapture, expectation: Expectation) -> AnalysisResult:
        return read(expectation.tag_id or 0)

    def find_tags(self, image: Path, shrunk: int, calibration: Path | None) -> Tags:
        return ()


if __name__ == "__main__":
    serve(lambda setup: Quick(), int(sys.argv[1]))
