"""Render a walk as side-by-side videos, with the true sizes beside them.

`python -m export record-walk FOLDER --seed N --clusters 0,1,2` writes `camera.yml` and, for each
day, `DATE.mp4` and its ground truth `DATE.json`. `samples.csv` is a caliper table of the block's
other clusters. Encoding needs ffmpeg. Rendered frames are cached, so an interrupted run resumes.
"""

import argparse
import shutil
import subprocess
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import msgspec
import numpy as np

from export.common import run_command
from export.simulator import BlockPlan, Variety, get_calibration
from export.simulator.cameras import CameraPreset
from export.simulator.capture import FIRST_DAY
from export.simulator.passes import PASS_S, SimulatedPass
from export.simulator.plan import FIRST_TAG_ID
from fieldcam._util.atomic import make_temp_path, write_durably
from fieldcam.calibration.rig import format_rectified_calibration
from fieldcam.cli.arguments import parse_count
from fieldcam.demo.truth import TrueFruitlet, TruePass, TrueWalk
from fieldcam.errors import InputError
from fieldcam.io.images import encode_png

FRAMES_PER_S = 8
TIMES_S = [frame / FRAMES_PER_S for frame in range(round(PASS_S * FRAMES_PER_S))]
VARIETY = Variety(mean_diameter_mm=8.5, persist_fraction=0.4, elongation=1.08)
BLOCK_CLUSTERS, CLUSTERS_PER_TREE = 40, 5
CALIPER_SD_MM = 0.15
CACHE = Path("export/.cache/walks")


def plan_walk(seed: int, filmed: Sequence[int], camera: CameraPreset) -> BlockPlan:
    """Return a block that is tagged in walking order, starting with the filmed clusters."""
    block = BlockPlan.plan(seed, BLOCK_CLUSTERS, VARIETY)
    order = dict.fromkeys([*filmed, *range(BLOCK_CLUSTERS)])
    tagged = (replace(block.clusters[k], tag_id=FIRST_TAG_ID + n) for n, k in enumerate(order))
    return replace(block, clusters=tuple(tagged), camera=camera)


def render_pass(filmed: SimulatedPass, exposure_s: float, cache: Path) -> Iterator[Path]:
    """Yield the PNG file of each frame of a pass, rendering those that the cache lacks."""
    for index, time_s in enumerate(TIMES_S):
        if not (path := cache / f"{index:03d}.png").exists():
            images = filmed.develop(filmed.render(time_s), time_s, exposure_s)
            write_durably(path, encode_png(np.hstack(images)))
        yield path


def describe_pass(filmed: SimulatedPass, first_frame: int) -> TruePass:
    """Return the ground truth of a pass that starts at a frame of its video."""
    located = [filmed.locate_fruitlets_px(time_s) for time_s in TIMES_S]
    fruitlets = (
        TrueFruitlet(
            each.id,
            round(each.diameter_mm, 3),
            tuple((round(at[each.id][0]), round(at[each.id][1])) for at in located),
        )
        for each in filmed.scene.fruitlets
        if each.in_target
    )
    return TruePass(filmed.scene.tag_id, first_frame, tuple(fruitlets))


def encode_video(frames: Sequence[Path], video: Path, day: int, crf: int) -> None:
    """Encode PNG frames as H.264, dated as a camera app would date its video."""
    filmed_at, part = FIRST_DAY + timedelta(days=day, hours=3), make_temp_path(video)
    # Tuning for PSNR spends the bits on the fruit, and not on the noise in the dark background.
    command = (
        f"ffmpeg -loglevel error -y -f image2pipe -framerate {FRAMES_PER_S} -i - -c:v libx264"
        f" -preset slow -tune psnr -crf {crf} -pix_fmt yuv420p -movflags +faststart -f mp4"
        f" -metadata creation_time={filmed_at.isoformat()}"
    )
    content = b"".join(each.read_bytes() for each in frames)
    subprocess.run([*command.split(), part], input=content, check=True)
    part.replace(video)


def format_samples(block: BlockPlan, filmed: int, days: Sequence[int]) -> str:
    """Return a caliper table of the clusters that follow the `filmed` ones."""
    rng = np.random.default_rng([block.seed, 11])
    rows = [["tree", "tag", "fruit", *(str(FIRST_DAY.date() + timedelta(day)) for day in days)]]
    for index, cluster in list(enumerate(block.clusters))[filmed:]:
        for each in cluster.fruitlets:
            labels = index // CLUSTERS_PER_TREE + 1, cluster.tag_id, each.id + 1
            sizes = (
                f"{rng.normal(each.diameter_mm(day), CALIPER_SD_MM):.1f}"
                if each.is_present(day)
                else "fallen"
                for day in days
            )
            rows.append([*map(str, labels), *sizes])
    return "".join(f"{','.join(row)}\n" for row in rows)


def record_walk(arguments: argparse.Namespace) -> None:
    """Write the files that the command line describes."""
    if shutil.which("ffmpeg") is None:
        raise InputError("Encoding a video needs ffmpeg.", "Install it, and run this again.")
    if max(arguments.clusters) >= BLOCK_CLUSTERS:
        raise InputError(f"The block's clusters are numbered from 0 to {BLOCK_CLUSTERS - 1}.")
    folder, count = arguments.folder, len(set(arguments.clusters))
    block = plan_walk(arguments.seed, arguments.clusters, arguments.camera)
    exposure_ms = 0 if block.camera is CameraPreset.FLASH_RIG else arguments.exposure_ms
    write_durably(folder / "camera.yml", format_rectified_calibration(get_calibration(block)))
    write_durably(folder / "samples.csv", format_samples(block, count, arguments.days).encode())
    for day in arguments.days:
        frames, passes = list[Path](), list[TruePass]()
        for index, cluster in enumerate(block.clusters[:count]):
            filmed = SimulatedPass.plan(block, index, day)
            name = f"{block.camera}-{exposure_ms}ms-{cluster.seed}-tag{cluster.tag_id}-day{day}"
            passes.append(describe_pass(filmed, len(frames)))
            frames += render_pass(filmed, exposure_ms / 1000, arguments.cache / name)
            print(f"Rendered tag {cluster.tag_id} on day {day}.", flush=True)
        video = folder / f"{FIRST_DAY.date() + timedelta(day)}.mp4"
        truth = TrueWalk(FRAMES_PER_S, tuple(passes))
        write_durably(video.with_suffix(".json"), msgspec.json.encode(truth))
        encode_video(frames, video, day, arguments.crf)


def parse_counts(text: str) -> tuple[int, ...]:
    """Parse a comma-separated list of integers that are not negative."""
    return tuple(map(parse_count, text.split(",")))


def main() -> int:
    """Record the walk that the command line describes."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("folder", type=Path)
    parser.add_argument("--seed", type=parse_count, required=True)
    parser.add_argument(
        "--clusters", type=parse_counts, default=(0, 1, 2), help="the clusters to film, in order"
    )
    parser.add_argument("--days", type=parse_counts, default=(0, 4), help="the days of the visits")
    parser.add_argument(
        "--camera", type=CameraPreset, choices=list(CameraPreset), default=CameraPreset.FLASH_RIG
    )
    parser.add_argument(
        "--exposure-ms", type=parse_count, default=8, help="without a flash (default: %(default)s)"
    )
    parser.add_argument("--crf", type=parse_count, default=23, help="lower is better and larger")
    parser.add_argument("--cache", type=Path, default=CACHE, help="the folder for rendered frames")
    arguments = parser.parse_args()
    return run_command(lambda: record_walk(arguments))
