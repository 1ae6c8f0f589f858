"""Devices: stereo cameras, and recorded videos that stand in for one.

Read `interface.py` first, which `rig` (USB3 Vision), `uvc` and `recording.py` implement.
`autocapture` decides when to take a photo.
"""
