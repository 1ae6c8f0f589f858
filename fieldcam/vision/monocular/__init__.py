"""Sizes from one uncalibrated camera that circles a cluster, with its tag as the only scale.

Read `analysis.py` first, which outlines the fruit in the views that `view_selection.py` has chosen.
`linking.py` finds each fruitlet's outlines, and `adjustment.py` fits the cameras and the fruitlets.
"""
