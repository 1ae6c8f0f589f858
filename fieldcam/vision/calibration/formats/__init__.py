"""Readers for the calibration files of ROS, OpenCV, Kalibr and other programs."""
