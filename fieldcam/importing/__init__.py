"""Importing videos and folders of pairs. `run.run_import` is the one entry point.

It finds the files (`files`), chooses their views (`reading`) and analyzes each pass (`passes`).
Each pass is then compared with the others of its tag (`comparison`), which decides whether it goes
in (`validation`). Only then is anything written to the journal (`storing`).
"""
