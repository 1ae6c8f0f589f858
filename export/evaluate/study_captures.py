"""Scan the clusters of the simulated growth study, moving the camera as the app asks.

`nice make run-study`, or `python -m export capture-study [--clusters N] [--views N]`, saves each
cluster's results and ground truth as one file under export/.cache/study. Images are not saved,
because the seeds reproduce them. An interrupted run resumes where it stopped. Clusters are
interleaved across the sets, so a partial run holds the first clusters of every set.
"""

import argparse
import gzip
import json
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from datetime import date, timedelta
from functools import cache
from pathlib import Path

import cv2

from export.simulator import BlockPlan, SimulatedCapture, Variety, render_capture
from export.simulator.capture import SHARP_MM
from export.simulator.scoring import match_to_truth
from fieldcam import __version__
from fieldcam._util.atomic import write_durably
from fieldcam.tracking.scans import list_fruitlets
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import ScanInput, View
from fieldcam.types import AnalysisResult, Expectation, Matcher, Settings
from fieldcam.types.scans import MAX_VIEWS, NextStep
from fieldcam.types.serialization import dump_json
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.pipeline import Pipeline

FOLDER = Path("export/.cache/study")
FIRST_DAY, DAYS = date(2026, 5, 21), (0, 2, 4)
CLUSTERS = 70


@dataclass(frozen=True, slots=True)
class StudySet:
    """One block of the study: one variety in one season."""

    name: str
    seed: int
    variety: Variety

    def plan_block(self) -> BlockPlan:
        """Return the simulator's plan of the block."""
        return BlockPlan.plan(self.seed, CLUSTERS, self.variety)


STUDY = (
    StudySet("2021 Fuji", 8_200_001, Variety(6.4, 0.53, 1.05)),
    StudySet("2021 Gala", 8_200_002, Variety(7.2, 0.48, 1.08)),
    StudySet("2021 Honeycrisp", 8_200_003, Variety(7.2, 0.27, 1.06)),
    StudySet("2022 Fuji", 8_200_004, Variety(5.3, 0.37, 1.05)),
    StudySet("2022 Gala", 8_200_005, Variety(6.2, 0.28, 1.08)),
    StudySet("2022 Honeycrisp", 8_200_006, Variety(7.0, 0.42, 1.06)),
)
"""Sets with the initial sizes and fruit set of the paper's six (its Tables 2 and 4)."""


def to_study_date(day: int) -> date:
    """Return the calendar date of a study day."""
    return FIRST_DAY + timedelta(days=day)


@dataclass(frozen=True, slots=True, eq=False)
class ScannedView:
    """One view of a simulated scan."""

    day: int
    shot: SimulatedCapture
    expectation: Expectation
    view: View


def scan_cluster(
    block: BlockPlan,
    index: int,
    days: Sequence[int],
    max_views: int = MAX_VIEWS,
    sharp_mm: float = SHARP_MM,
) -> Iterator[ScannedView]:
    """Yield the views of an operator who moves as the app asks, but answers no question.

    After an unusable view, the operator goes halfway back to the last usable one.
    """
    earlier: tuple[ScanInput, ...] = ()
    for day in days:
        today, yaw_deg, used_deg = to_study_date(day), 0.0, 0.0
        visit, expected = ScanInput(today, ()), Expectation(block.clusters[index].tag_id)
        for number in range(max_views):
            shot = render_capture(block, index, day, number, yaw_deg=yaw_deg, sharp_mm=sharp_mm)
            result = _load_pipeline().analyze(shot.pair, shot.calibration, expected)
            view = View(f"{day}/{number}", result)
            yield ScannedView(day, shot, expected, view)
            visit = ScanInput(today, (*visit.views, view))
            listed = list_fruitlets(track_fruitlets((*earlier, visit)), today)
            if listed.next_step in (NextStep.DONE, NextStep.CONFIRM):
                break
            expected = Expectation(expected.tag_id, cluster_mm=listed.cluster_mm)
            if listed.next_step is NextStep.RETAKE:
                yaw_deg = (yaw_deg + used_deg) / 2
            else:
                used_deg = yaw_deg
                yaw_deg += listed.turn_deg * (1 if listed.next_step is NextStep.RIGHT else -1)
        earlier = (*earlier, visit)


def identify_detections(result: AnalysisResult, shot: SimulatedCapture) -> dict[int, int]:
    """Return the true ID of each detection, by its own ID, if it is of the tagged cluster."""
    partners = match_to_truth(result.fruitlets, shot.truth.fruitlets)
    return {found.id: true.id for found, true in partners if true is not None and true.in_target}


@dataclass(frozen=True, slots=True)
class Job:
    """The scans of one cluster on all study days."""

    study_set: StudySet
    cluster: int
    max_views: int

    @property
    def path(self) -> Path:
        """The cache file, which another version or other networks do not reuse."""
        name = f"{self.cluster:02d}_{self.max_views}_views.json.gz"
        return _get_folder() / self.study_set.name.replace(" ", "_") / name


@cache
def _get_folder() -> Path:
    digests = (digest[:12] for digest in find_models().hashes.values())
    return FOLDER / "-".join([__version__, *digests])


def run_job(job: Job) -> None:
    """Scan a cluster, analyze its views with both matchers, and save the results and true IDs."""
    views = []
    for each in scan_cluster(job.study_set.plan_block(), job.cluster, DAYS, job.max_views):
        shot, sgbm = each.shot, Settings(stereo=Matcher.SGBM)
        other = _load_pipeline().analyze(shot.pair, shot.calibration, each.expectation, sgbm)
        results = {
            str(matcher): {"result": dump_json(found), "ids": identify_detections(found, shot)}
            for matcher, found in ((Matcher.RAFT, each.view.result), (Matcher.SGBM, other))
        }
        views.append({"id": each.view.id, "day": each.day, **results})
    write_durably(job.path, gzip.compress(json.dumps(views).encode(), 5))


@cache
def _load_pipeline() -> Pipeline:
    cv2.setNumThreads(1)
    return Pipeline.from_models(find_models())


def make_parser(description: str | None) -> argparse.ArgumentParser:
    """Build a parser of the options that select the part of the study to run."""
    parser = argparse.ArgumentParser(description=(description or "").splitlines()[0])
    parser.add_argument("--sets", type=int, default=len(STUDY), help="use the first N sets")
    parser.add_argument("--clusters", type=int, default=CLUSTERS, help="clusters per set")
    parser.add_argument("--views", type=int, default=MAX_VIEWS, help="the most views per scan")
    parser.add_argument("--processes", type=int, default=2)
    return parser


def main() -> None:
    """Scan all clusters that are not cached yet."""
    arguments = make_parser(__doc__).parse_args()
    wanted = (
        Job(study_set, cluster, arguments.views)
        for cluster in range(arguments.clusters)
        for study_set in STUDY[: arguments.sets]
    )
    missing = [job for job in wanted if not job.path.exists()]
    with ProcessPoolExecutor(arguments.processes) as pool:
        for done, _ in enumerate(pool.map(run_job, missing), start=1):
            print(f"\r{done} of {len(missing)}", end="", flush=True)
    print()


if __name__ == "__main__":
    main()
