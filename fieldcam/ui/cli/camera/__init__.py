"""The `fieldcam camera` commands.

Read `commands.py` first, which has the group.
"""
