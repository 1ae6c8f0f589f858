"""The app in the terminal: its screens, dialogs, widgets, wording and sounds.

Read `screens/walk_screen.py` first. It and the viewfinder show the same view models, which are in
`walk_view.py` and `list_check.py`.
"""
