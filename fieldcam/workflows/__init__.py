"""The jobs that a user starts, each of which drives the camera, the worker and the store.

`walk` is the live walk, `importing` reads videos into a season, `reprocessing` analyzes stored
captures again, and `evaluation` compares the camera with calipers. None has a user interface.
Read `walk/live_walk.py` first.
"""
