"""Analyzing stored captures again, with other networks or a corrected calibration.

Read `reanalysis.py` first. `backlog.py` analyzes the captures that have no result yet.
"""
