"""Dialogs that appear over a screen or before the app starts."""
