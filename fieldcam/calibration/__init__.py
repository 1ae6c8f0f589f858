"""Stereo calibration: file formats, board detection, solving, rectification and drift."""
