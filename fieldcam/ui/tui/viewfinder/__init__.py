"""The app's side of the viewfinder: its menu, its link and its heartbeat.

Read `control.py` first. The page, its presenter and its server are in `ui.web`.
"""
