"""Dialogs that appear over a screen or before the app starts.

Read `basic.py` first, which has the general-purpose ones.
"""
