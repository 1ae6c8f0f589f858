"""Text formatting for the screens, independent of widgets.

Read `walk.py` first, which words the band.
"""
