"""The text of the screens that only the terminal has. That of a walk is in `ui.views`.

Read `start.py` first, which says what is due.
"""
