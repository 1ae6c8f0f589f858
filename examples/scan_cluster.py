"""Scan one cluster from the left, the front and the right, and print its fruitlet list."""

import fieldcam

scan = fieldcam.Scan(calibration="camera.yml", day="2026-05-21")
for view in ("from_left_", "", "from_right_"):
    scan.add(f"{view}left.png", f"{view}right.png")
    print(scan)  # A live program would go on until scan.next_step is "done".

for row in scan.to_records():
    size = f"{row['diameter_mm']:.1f} ± {row['sd_mm']:.1f} mm" if row["diameter_mm"] else ""
    print(f"Fruitlet {row['number']}: {row['state']} {size}")

# On the next visit, Scan(..., previous=scan) keeps these numbers and adds the growth rates.
