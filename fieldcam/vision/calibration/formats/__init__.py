"""Readers for the calibration files of ROS, OpenCV, Kalibr and other programs.

Read `sources.py` first, which parses the files, and then `readers.py`, which makes a stereo rig.
"""
