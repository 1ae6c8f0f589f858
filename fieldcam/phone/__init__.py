"""Sizes from one uncalibrated camera that circles a cluster, with its tag as the only scale.

`passes` chooses the views of a video. `analysis` outlines their fruit, `linking` finds the outlines
of each fruitlet, and `adjustment` fits the cameras and the fruitlets to them.
"""
