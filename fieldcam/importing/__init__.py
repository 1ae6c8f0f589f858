"""Importing videos and folders of pairs. `run.run_import` is the one entry point.

It finds the files (`files`), chooses their views (`view_selection`) and analyzes each pass
(`passes`). Each pass is then compared with the others of its tag (`comparison`), which decides
whether it is accepted (`validation`). Only then is anything written to the journal (`storing`).
"""
