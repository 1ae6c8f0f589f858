"""Stereo calibration: file formats, board detection, solving, rectification and drift.

Read `rig.py` first. `procedure.py` makes a rig from images of a board, and `formats` reads one.
"""
