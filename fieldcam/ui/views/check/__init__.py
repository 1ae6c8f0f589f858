"""The view model of a check, in which a person corrects and confirms a list on its photos.

Read `list_check.py` first.
"""
