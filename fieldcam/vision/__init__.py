"""Images to sizes: functions from a rectified stereo pair, or a live frame, to what it shows.

Read `pipeline.py` first, which runs the paper's stages in turn. `calibration` makes and reads a
camera's calibration, and `monocular` sizes fruit in a phone's video. Nothing here knows the store.
"""
