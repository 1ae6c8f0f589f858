"""The app in the terminal: its screens, dialogs and widgets.

Read `screens/walk_screen.py` first. The modules of this folder assemble the app from its
subpackages, which never import them.
"""
