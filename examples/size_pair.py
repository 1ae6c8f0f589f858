"""Measure the fruitlets in one stereo pair, and save an image of the result."""

import matplotlib.pyplot as plt

import fieldcam

result = fieldcam.size("left.png", "right.png", calibration="camera.yml")

print(result)
for reason in result.verdict.reasons:
    print(reason.text)
for fruitlet in result.fruitlets:
    if fruitlet.in_target and fruitlet.diameter_mm is not None:
        print(f"Fruitlet {fruitlet.id}: {fruitlet.diameter_mm:.1f} ± {fruitlet.sd_mm:.1f} mm")

plt.imsave("overlay.png", result.overlay())
