"""Devices: stereo cameras, recorded videos that stand in for one, and GPS receivers.

Read `interface.py` first, which `rig` (USB3 Vision), `uvc` and `recording.py` implement.
`autocapture` decides when to take a photo.
"""
