"""Write simulated input for the other examples into the current folder.

The files are a stereo pair with its calibration (left.png, right.png, camera.yml), two side
views of its cluster (from_*.png), a caliper table (gala.csv), and a data folder with three visits
of one block (season/).
"""

from datetime import date, timedelta
from pathlib import Path

import numpy as np

from fieldcam.calibration.rig import format_rectified_calibration
from fieldcam.dataset.demo_season import write_season
from fieldcam.io.images import write_png
from fieldcam.simulator import BlockPlan, render_capture
from fieldcam.simulator.capture import SHARP_MM

DAYS = (0, 4, 8)
CALIPER_SD_MM = 0.2

block = BlockPlan.plan(1, 70)

shot = render_capture(block, cluster_index=0, day=4)
write_png(Path("left.png"), shot.pair.left)
write_png(Path("right.png"), shot.pair.right)
Path("camera.yml").write_bytes(format_rectified_calibration(shot.calibration))
for view, (name, yaw_deg) in enumerate([("from_left", -40), ("from_right", 40)], start=1):
    side = render_capture(block, 0, 4, view, yaw_deg=yaw_deg, sharp_mm=SHARP_MM).pair
    write_png(Path(f"{name}_left.png"), side.left)
    write_png(Path(f"{name}_right.png"), side.right)

rng = np.random.default_rng(1)
dates = [str(date(2026, 5, 18) + timedelta(day)) for day in DAYS]
rows = [["tree", "cluster", "fruit", *dates]]
for index, cluster in enumerate(block.clusters):
    for number, fruitlet in enumerate(cluster.fruitlets, start=1):
        sizes = [
            f"{rng.normal(fruitlet.diameter_mm(day), CALIPER_SD_MM):.1f}"
            if fruitlet.is_present(day)
            else "fallen"
            for day in DAYS
        ]
        rows.append([str(index // 14 + 1), str(cluster.tag_id), str(number), *sizes])
Path("gala.csv").write_text("".join(f"{','.join(row)}\n" for row in rows))

if not Path("season").exists():
    write_season(Path("season"))
print("Wrote left.png, right.png, camera.yml, from_*.png, gala.csv and season/.")
