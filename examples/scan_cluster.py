"""Scan one cluster from the angles that fieldcam asks for, and print its fruitlet list."""

import fieldcam

# A live program would move the camera. Here, each step has a stored pair.
SIDE_VIEWS = {"left": "from_left", "right": "from_right"}

scan = fieldcam.Scan(calibration="camera.yml", day="2026-05-22")
scan.add("left.png", "right.png")
print(scan)
while name := SIDE_VIEWS.pop(scan.next_step, None):
    scan.add(f"{name}_left.png", f"{name}_right.png")
    print(scan)

for each in scan.to_records():
    size = f"{each['diameter_mm']:.1f} ± {each['sd_mm']:.1f} mm" if each["diameter_mm"] else ""
    print(f"Fruitlet {each['number']}: {each['state']} {size}")

# On the next visit, Scan(..., previous=scan) keeps these numbers and adds the growth rates.
