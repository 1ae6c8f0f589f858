"""The widgets of the screens, and the drawings in them.

Read `basic.py` first, which has those that all screens share.
"""
