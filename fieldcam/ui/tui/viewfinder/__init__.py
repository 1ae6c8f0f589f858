"""The app's side of the viewfinder: its menu, and the Walk screen as a page.

Read `presenter.py` first. The server and the page are in `ui.web`.
"""
