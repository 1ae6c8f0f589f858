"""Write input for the other examples into the current folder, from the demo's rendered video.

The files are a stereo pair with its calibration (left.png, right.png, camera.yml), two side
views of its cluster (from_*.png), a pair of two clusters on two days (visits/), a caliper table
(gala.csv), and a data folder with two visits of one block (season/). Measuring that season takes up
to a minute.
"""

import shutil
from datetime import date
from pathlib import Path

import cv2
import numpy as np

from fieldcam.ui.cli import main
from fieldcam.ui.demo.block import CALIBRATION, SAMPLES, VISITS
from fieldcam.ui.demo.truth import load_truth

FRAMES = {"from_left_": 49, "": 7, "from_right_": 36}
"""Three frames of the first loop. The second is from the front."""


def write_pair(video: Path, frame: int, prefix: str) -> None:
    """Write the two halves of a video's frame as PNG files."""
    reader = cv2.VideoCapture(str(video))
    reader.set(cv2.CAP_PROP_POS_FRAMES, frame)
    left, right = np.hsplit(reader.read()[1], 2)
    cv2.imwrite(f"{prefix}left.png", left)
    cv2.imwrite(f"{prefix}right.png", right)


for prefix, frame in FRAMES.items():
    write_pair(VISITS[0].video, frame, prefix)
for visit in VISITS:
    folder = Path("visits", str(visit.day))
    folder.mkdir(parents=True, exist_ok=True)
    for loop in load_truth(visit.video).passes:
        write_pair(visit.video, loop.first_frame + FRAMES[""], f"{folder}/{loop.tag_id}_")

shutil.copyfile(CALIBRATION, "camera.yml")
# The advice for a table depends on today's date, so its last visit is today.
sizes = SAMPLES.read_text().partition("\n")[2]
days = [date.today() - (VISITS[-1].day - visit.day) for visit in VISITS]
Path("gala.csv").write_text(f"tree,tag,fruit,{days[0]},{days[1]}\n{sizes}")
if not Path("season").exists():
    main(["demo", "--season", "--headless", "--data", "season"])
print("Wrote left.png, right.png, camera.yml, from_*.png, visits/, gala.csv and season/.")
