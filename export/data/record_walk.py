"""Render a walk as side-by-side videos, with the true sizes beside them."""

import shutil
import subprocess
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from typing import Annotated

import msgspec
import numpy as np
from cyclopts import Parameter

from export.simulator import BlockPlan, Variety, get_calibration
from export.simulator.cameras import CameraPreset
from export.simulator.capture import FIRST_DAY
from export.simulator.passes import PASS_S, SimulatedPass
from export.simulator.plan import FIRST_TAG_ID
from fieldcam import __version__
from fieldcam._util.atomic import make_temp_path, write_durably
from fieldcam._util.command_line import Count, parse_count, parse_with
from fieldcam.errors import InputError
from fieldcam.formats.images import encode_png
from fieldcam.ui.demo.truth import TrueFruitlet, TruePass, TrueWalk
from fieldcam.vision.calibration.rig import format_rectified_calibration

FRAMES_PER_S = 8
TIMES_S = [frame / FRAMES_PER_S for frame in range(round(PASS_S * FRAMES_PER_S))]
VARIETY = Variety(mean_diameter_mm=8.5, persist_fraction=0.4, elongation=1.08)
BLOCK_CLUSTERS, CLUSTERS_PER_TREE = 40, 5
CALIPER_SD_MM = 0.15
CACHE = Path("export/.cache/walks") / __version__
"""Another version's frames may not fit the truth, because its hand moves differently."""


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
            images, _ = filmed.render_pair(time_s, exposure_s)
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
    filmed_at = FIRST_DAY + timedelta(days=day, hours=3)
    part = make_temp_path(video)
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


def parse_counts(text: str) -> tuple[int, ...]:
    """Parse a comma-separated list of integers that are not negative."""
    return tuple(map(parse_count, text.split(",")))


Counts = Annotated[
    tuple[int, ...],
    parse_with(parse_counts, "N,N,..."),
    Parameter(show_default=lambda counts: ",".join(map(str, counts))),
]


def record_walk(
    folder: Path,
    /,
    *,
    seed: Count,
    clusters: Counts = (0, 1, 2),
    days: Counts = (0, 4),
    camera: CameraPreset = CameraPreset.FLASH_RIG,
    exposure_ms: Count = 8,
    crf: Count = 23,
    cache: Path = CACHE,
) -> None:
    """Render a walk as side-by-side videos, with the truth.

    `python -m export record-walk FOLDER --seed N --clusters 0,1,2` writes `camera.yml` and, for
    each day, `DATE.mp4` and its ground truth `DATE.json`. `samples.csv` is a caliper table of the
    block's other clusters. Encoding needs ffmpeg. Rendered frames are cached, so an interrupted run
    resumes.

    Args:
        folder: The folder for the videos.
        seed: The seed of the block.
        clusters: The clusters to film, in order.
        days: The days of the visits.
        camera: The simulated camera.
        exposure_ms: The exposure time of a camera without a flash.
        crf: The compression; lower is better and larger.
        cache: The folder for rendered frames.
    """
    if shutil.which("ffmpeg") is None:
        raise InputError("Encoding a video needs ffmpeg.", "Install it, and run this again.")
    if max(clusters) >= BLOCK_CLUSTERS:
        raise InputError(f"The block's clusters are numbered from 0 to {BLOCK_CLUSTERS - 1}.")
    count = len(set(clusters))
    block = plan_walk(seed, clusters, camera)
    exposure_ms = 0 if block.camera is CameraPreset.FLASH_RIG else exposure_ms
    write_durably(folder / "camera.yml", format_rectified_calibration(get_calibration(block)))
    write_durably(folder / "samples.csv", format_samples(block, count, days).encode())
    for day in days:
        frames = list[Path]()
        passes = list[TruePass]()
        for index, cluster in enumerate(block.clusters[:count]):
            filmed = SimulatedPass.plan(block, index, day)
            name = f"{block.camera}-{exposure_ms}ms-{cluster.seed}-tag{cluster.tag_id}-day{day}"
            passes.append(describe_pass(filmed, len(frames)))
            frames += render_pass(filmed, exposure_ms / 1000, cache / name)
            print(f"Rendered tag {cluster.tag_id} on day {day}.", flush=True)
        video = folder / f"{FIRST_DAY.date() + timedelta(day)}.mp4"
        truth = TrueWalk(FRAMES_PER_S, tuple(passes))
        write_durably(video.with_suffix(".json"), msgspec.json.encode(truth))
        encode_video(frames, video, day, crf)
