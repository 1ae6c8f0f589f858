"""Importing videos and folders of pairs, and tables. Read `run.py` first.

It finds the files (`files`), chooses their views (`view_selection`) and analyzes each pass
(`candidates`). Each pass is then compared with the others of its tag (`comparison`), which decides
whether it is accepted (`validation`). Only then is anything written to the journal (`storing`).
Caliper tables need none of that, and go through `tables`.
"""
