"""What any app needs from the terminal: pixels, colors, keys, sounds and a clean exit.

Read `base_app.py` first. No module here imports a screen.
"""
