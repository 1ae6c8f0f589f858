"""When to take a photo, and of which tag, for a live walk and for the import of a video.

Read `machine.py` first. `orbit.py` follows the camera around a cluster. Neither has a clock or I/O.
"""
