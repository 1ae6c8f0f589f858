"""Scan the clusters of the simulated growth study, with one pass around each."""

import gzip
import json
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import date, timedelta
from functools import cache
from pathlib import Path

import cv2

from export.common import open_process_pool
from export.simulator import BlockPlan, SimulatedCapture, Variety, render_capture
from export.simulator.cameras import PASS_YAWS_DEG
from export.simulator.capture import SHARP_MM, Stance
from export.simulator.scoring import match_to_truth
from fieldcam import __version__
from fieldcam._util.atomic import write_durably
from fieldcam.tracking.listing import list_fruitlets
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import ScanInput, View
from fieldcam.types import AnalysisResult, Expectation, Matcher, Settings
from fieldcam.types.serialization import dump_json
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.pipeline import Pipeline

FOLDER = Path("export/.cache/study")
FIRST_DAY = date(2026, 5, 21)
DAYS = 0, 2, 4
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
SETS = len(STUDY)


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


def scan_cluster(block: BlockPlan, index: int, days: Sequence[int]) -> Iterator[ScannedView]:
    """Yield the views of an operator who makes one pass on each day, and answers no question."""
    scans: list[ScanInput] = []
    for day in days:
        scans.append(ScanInput(to_study_date(day), ()))
        stance = Stance.draw(block, index, day)
        direction = (-1) ** (index + len(scans))
        for number, yaw_deg in enumerate(PASS_YAWS_DEG[::direction]):
            shot = render_capture(
                block, index, day, number, yaw_deg=yaw_deg, stance=stance, sharp_mm=SHARP_MM
            )
            expected = expect_view(block.clusters[index].tag_id, scans)
            view = View(
                f"{day}/{number}", load_pipeline().analyze(shot.pair, shot.calibration, expected)
            )
            scans[-1] = replace(scans[-1], views=(*scans[-1].views, view))
            yield ScannedView(day, shot, expected, view)


def identify_detections(result: AnalysisResult, shot: SimulatedCapture) -> dict[int, int]:
    """Return the true ID of each detection, by its own ID, if it is of the tagged cluster."""
    partners = match_to_truth(result.fruitlets, shot.truth.fruitlets)
    return {found.id: true.id for found, true in partners if true is not None and true.in_target}


@dataclass(frozen=True, slots=True)
class Job:
    """The scans of one cluster on all study days."""

    study_set: StudySet
    cluster: int

    @property
    def path(self) -> Path:
        """The cache file, which another version or other networks do not reuse."""
        name = f"{self.cluster:02d}.json.gz"
        return FOLDER / get_cache_name() / self.study_set.name.replace(" ", "_") / name


def run_job(job: Job) -> None:
    """Scan a cluster, analyze its views with both matchers, and save the results and true IDs."""
    views = []
    for each in scan_cluster(job.study_set.plan_block(), job.cluster, DAYS):
        shot = each.shot
        sgbm = Settings(stereo=Matcher.SGBM)
        other = load_pipeline().analyze(shot.pair, shot.calibration, each.expectation, sgbm)
        results = {
            str(matcher): {
                "result": dump_json(found).decode(),
                "ids": identify_detections(found, shot),
            }
            for matcher, found in ((Matcher.RAFT, each.view.result), (Matcher.SGBM, other))
        }
        views.append({"id": each.view.id, "day": each.day, **results})
    write_durably(job.path, gzip.compress(json.dumps(views).encode(), 5))


@cache
def load_pipeline() -> Pipeline:
    """Return this process's pipeline."""
    cv2.setNumThreads(1)
    return Pipeline.from_models(find_models())


def capture_study(sets: int, clusters: int, processes: int) -> None:
    """Scan the first clusters of the first sets, unless their results are cached.

    Images are not saved, because the seeds reproduce them. Clusters are interleaved across the
    sets, so a partial run holds the first clusters of every set.
    """
    wanted = (Job(study_set, cluster) for cluster in range(clusters) for study_set in STUDY[:sets])
    missing = [job for job in wanted if not job.path.exists()]
    with open_process_pool(processes) as pool:
        for done, _ in enumerate(pool.map(run_job, missing), start=1):
            print(f"\r{done} of {len(missing)}", end="", file=sys.stderr, flush=True)
    print(file=sys.stderr)


def get_cache_name() -> str:
    """Return a folder name that changes with the version and the networks."""
    return "-".join([__version__, *(digest[:12] for digest in find_models().hashes.values())])


def expect_view(tag_id: int, scans: Sequence[ScanInput]) -> Expectation:
    """Return what a walk knows before the next view of the last of these scans."""
    listed = list_fruitlets(track_fruitlets(scans), scans[-1].day)
    return listed.build_expectation(tag_id, is_followed=True)
