"""The app's full screens and their base classes.

Read `base.py` first, and then `walk_screen.py`, which is the main screen.
"""
