"""A live walk, which connects the camera, the store and the analysis, with its background tasks.

Read `live_walk.py` first. A screen sends it requests (`interface.py`), and gets `messages.py` back.
"""
