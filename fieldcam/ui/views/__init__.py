"""The view models that both the terminal and the phone's page display. They use no Textual.

Read `walk.py` first, and then `check/list_check.py` and `commands.py`.
"""
