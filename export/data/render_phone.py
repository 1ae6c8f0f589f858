"""Render a phone's clips of clusters on two days, in still air and in wind."""

import sys
from datetime import datetime, timedelta
from pathlib import Path

import av

from export.data.render_sweeps import DAYS, is_windy, plan_block
from export.simulator import BlockPlan
from export.simulator.cameras import CameraPreset
from export.simulator.capture import FIRST_DAY
from export.simulator.phone import FRAME_PX, FRAMES_PER_S, TIMES_S, PhoneLoop
from fieldcam._util.atomic import make_temp_path

CRF = 21


def plan_phone_block(seed: int) -> BlockPlan:
    """Return the untidy orchard of a seed, in which every other cluster is crowded."""
    return plan_block(seed, CameraPreset.USB_MODULE)


def plan_clip(block: BlockPlan, cluster: int, day: int) -> PhoneLoop:
    """Return a cluster's loop on a day."""
    return PhoneLoop.plan(block, cluster, day, is_windy(cluster))


def get_start(cluster: int, day: int) -> datetime:
    """Return when a cluster's clip begins."""
    return FIRST_DAY + timedelta(days=day, hours=3, minutes=cluster)


def get_clip_path(folder: Path, cluster: int, day: int) -> Path:
    """Return where a cluster's clip of a day is kept."""
    return folder / f"day{day}" / f"{cluster:02d}.mp4"


def write_clip(path: Path, filmed: PhoneLoop, started_at: datetime) -> None:
    """Render a loop as H.264 with its date."""
    path.parent.mkdir(parents=True, exist_ok=True)
    part = make_temp_path(path)
    with av.open(part, "w", "mp4") as container:
        container.metadata["creation_time"] = started_at.isoformat()
        options = {"crf": str(CRF), "preset": "superfast", "threads": "1"}
        stream = container.add_stream("libx264", FRAMES_PER_S, options)
        stream.cctx.width, stream.cctx.height = FRAME_PX
        for time_s in TIMES_S:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(filmed.render(time_s))))
        container.mux(stream.encode())
    part.replace(path)


def render_clips(folder: Path, block: BlockPlan, cluster: int) -> None:
    """Write a cluster's clips of both days, unless they exist."""
    for day in DAYS:
        if not (path := get_clip_path(folder, cluster, day)).exists():
            write_clip(path, plan_clip(block, cluster, day), get_start(cluster, day))
            print(f"Rendered cluster {cluster} on day {day}.", file=sys.stderr)
