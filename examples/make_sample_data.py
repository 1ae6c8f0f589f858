"""Write input for the other examples into the current folder, from the demo's rendered video.

The files are a stereo pair with its calibration (left.png, right.png, camera.yml), two side
views of its cluster (from_*.png), a caliper table (gala.csv), and a data folder with two visits
of one block (season/). Measuring that season takes up to a minute.
"""

import shutil
from pathlib import Path

import cv2
import numpy as np

from fieldcam.ui.cli import main
from fieldcam.ui.demo.block import CALIBRATION, SAMPLES, VISITS

FRAMES = {"from_left_": 49, "": 7, "from_right_": 36}
"""Three frames of the first loop."""

video = cv2.VideoCapture(str(VISITS[0].video))
for prefix, index in FRAMES.items():
    video.set(cv2.CAP_PROP_POS_FRAMES, index)
    left, right = np.hsplit(video.read()[1], 2)
    cv2.imwrite(f"{prefix}left.png", left)
    cv2.imwrite(f"{prefix}right.png", right)

shutil.copyfile(CALIBRATION, "camera.yml")
shutil.copyfile(SAMPLES, "gala.csv")
if not Path("season").exists():
    main(["demo", "--season", "--headless", "--data", "season"])
print("Wrote left.png, right.png, camera.yml, from_*.png, gala.csv and season/.")
