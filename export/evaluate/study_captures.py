"""Render and analyze the captures of the simulated growth study.

`nice make study`, or `python -m export capture-study [--part tuning] [--clusters N] [--views N]`,
saves each capture's results and ground truth as one file under export/.cache/study. Images are not
saved, because the seeds reproduce them. An interrupted run resumes where it stopped. Clusters are
interleaved across the sets, so a partial run holds the first clusters of every set.
"""

import argparse
import gzip
import json
import os
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from fieldcam.report.scoring import score_capture
from fieldcam.simulator import BlockPlan, Faults, TrueFruitlet, Truth, Variety, get_calibration
from fieldcam.simulator.capture import expose, frame_cluster
from fieldcam.simulator.render import Renderer
from fieldcam.simulator.truth import compute_truth
from fieldcam.types import (
    AnalysisResult,
    Calibration,
    Expectation,
    ImageU8,
    Matcher,
    Region,
    Settings,
    Status,
    StereoPair,
)
from fieldcam.types.images import CLUSTER_FIELD_MM
from fieldcam.types.serialization import dump_result
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.pipeline import EXTRA_HEIGHT_MM, Pipeline

MARGIN_PX = 64
"""Allows for error in the detected tag position and the wider crop of the right image."""
GRAY = 70
FOLDER = Path("export/.cache/study")
DAYS = (0, 2, 4)
CLUSTERS, VIEWS = 70, 2
MAX_ATTEMPTS = 3
"""The most attempts that the simulated operator makes when the verdict is RETAKE."""
Json = dict[str, Any]


def render_tag_region(
    block: BlockPlan, cluster_index: int, day: float, view: int
) -> tuple[StereoPair, Truth]:
    """Render a rectified pair and its ground truth, only in the region around the tag.

    Apart from sensor noise, that region matches what `capture` gives, in less than half the time.
    The rest of each image is gray.
    """
    aimed = frame_cluster(block, cluster_index, day, view, Faults())
    renderer, camera = aimed.renderer, aimed.renderer.calibration
    region, right_region = _find_render_regions(renderer)
    left, right = renderer.view(0.0, region), renderer.view(camera.baseline_mm, right_region)
    first, second = expose(aimed.shot, left, right, camera)
    pair = StereoPair(
        _embed_in_frame(first, region, camera), _embed_in_frame(second, right_region, camera)
    )
    return pair, compute_truth(renderer, left, right)


def _find_render_regions(renderer: Renderer) -> tuple[Region, Region]:
    """Return the regions to render in the left and right images."""
    c = renderer.calibration
    tag_mm = renderer.pose.apply(renderer.scene.tag_center_mm)
    half = CLUSTER_FIELD_MM / 2 * c.px_per_mm(float(tag_mm[2])) + MARGIN_PX
    above = EXTRA_HEIGHT_MM * c.px_per_mm(float(tag_mm[2]))
    column, row = c.project(tag_mm)
    shift = c.disparity_px(float(tag_mm[2]))

    def around(center: float) -> Region:
        x0, x1 = (int(np.clip(center + s * half, 0, c.width_px)) for s in (-1, 1))
        y0, y1 = (int(np.clip(row + each, 0, c.height_px)) for each in (-half - above, half))
        return Region(x0, y0, x1, y1)

    return around(column), around(column - shift)


def _embed_in_frame(image: ImageU8, region: Region, camera: Calibration) -> ImageU8:
    whole = np.full((camera.height_px, camera.width_px, 3), GRAY, np.uint8)
    whole[region.slices] = image
    return whole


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
TUNING = (
    StudySet("tuning small", 6_200_001, Variety(6.2, 0.4, 1.06)),
    StudySet("tuning large", 6_200_002, Variety(8.5, 0.4, 1.08)),
)
"""Sets for tuning fruitlet association, which are never used for published results."""
PARTS = {"tuning": TUNING, "study": STUDY}


@dataclass(frozen=True, slots=True)
class Job:
    """One capture of one cluster that the operator keeps."""

    study_set: StudySet
    cluster: int
    day: int
    view: int

    @property
    def path(self) -> Path:
        """The cache file of this capture."""
        name = f"{self.cluster:02d}_day{self.day}_{self.view}.json.gz"
        return _get_folder() / self.study_set.name.replace(" ", "_") / name


@cache
def _get_folder() -> Path:
    """Return the cache folder of the current networks, so that new ones never reuse old results."""
    return FOLDER / "-".join(digest[:12] for digest in find_models().hashes.values())


def generate_jobs(sets: tuple[StudySet, ...], clusters: int, views: int) -> Iterator[Job]:
    """Yield the first view of every cluster, then the second, and so on."""
    for view in range(views):
        for cluster in range(clusters):
            for study_set in sets:
                yield from (Job(study_set, cluster, day, view) for day in DAYS)


def run_job(job: Job) -> None:
    """Render a capture, analyze it with both matchers, and save results and ground truth."""
    block = job.study_set.plan_block()
    calibration = get_calibration(block)
    expectation = Expectation(tag_id=block.clusters[job.cluster].tag_id)
    for attempt in range(MAX_ATTEMPTS):
        pair, truth = render_tag_region(block, job.cluster, job.day, job.view + VIEWS * attempt)
        result = _load_pipeline().analyze(pair, calibration, expectation)
        if result.verdict.status is not Status.RETAKE:
            break
    sgbm = Settings(stereo=Matcher.SGBM)
    other = _load_pipeline().analyze(pair, calibration, expectation, sgbm)
    document = {
        "attempts": attempt + 1,
        "truth": [_truth_to_dict(fruitlet) for fruitlet in truth.fruitlets],
        "readings": {"raft": _result_to_dict(result, truth), "sgbm": _result_to_dict(other, truth)},
    }
    write_document(job.path, document)


def _truth_to_dict(fruitlet: TrueFruitlet) -> Json:
    return {
        "id": fruitlet.id,
        "diameter_mm": fruitlet.diameter_mm,
        "visible_fraction": fruitlet.visible_fraction,
        "center_mm": fruitlet.center_mm,
        "center_px": fruitlet.center_px,
    }


def _result_to_dict(result: AnalysisResult, truth: Truth) -> Json:
    """Serialize a result together with the true ID of each matched target fruitlet."""
    scored = score_capture(result, truth).fruitlets
    identities = {
        str(each.detection.id): each.truth.id
        for each in scored
        if each.detection is not None and each.truth is not None and each.truth.in_target
    }
    return {"identities": identities, "reading": json.loads(dump_result(result))}


@cache
def _load_pipeline() -> Pipeline:
    cv2.setNumThreads(1)
    return Pipeline.from_models(find_models())


def write_document(path: Path, document: Json) -> None:
    """Write gzipped JSON atomically, so that a run can be interrupted at any time."""
    path.parent.mkdir(parents=True, exist_ok=True)
    temp_path = path.with_suffix(f".{os.getpid()}")
    temp_path.write_bytes(gzip.compress(json.dumps(document).encode(), 5))
    temp_path.rename(path)


def main() -> None:
    """Process all captures that are not cached yet."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--part", choices=PARTS, default="study")
    parser.add_argument("--clusters", type=int, default=CLUSTERS)
    parser.add_argument("--views", type=int, default=VIEWS)
    parser.add_argument("--processes", type=int, default=2)
    arguments = parser.parse_args()
    wanted = generate_jobs(PARTS[arguments.part], arguments.clusters, arguments.views)
    missing = [job for job in wanted if not job.path.exists()]
    with ProcessPoolExecutor(arguments.processes) as pool:
        for done, _ in enumerate(pool.map(run_job, missing), start=1):
            print(f"\r{done} of {len(missing)}", end="", flush=True)
    print()


if __name__ == "__main__":
    main()
