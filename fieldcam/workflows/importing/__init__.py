"""Importing videos and folders of pairs. Read `run.py` first, which has the one entry point.

It finds the files (`files`), chooses their views (`view_selection`) and analyzes each pass
(`candidates`). Each pass is then compared with the others of its tag (`comparison`), which decides
whether it is accepted (`validation`). Only then is anything written to the journal (`storing`).
"""
