"""Importing videos and folders of pairs, and tables. Read `run.py` first.

It finds the files (`files`), chooses their views (`view_selection`) and analyzes each pass
(`candidates`). Each pass is then compared with the others of its tag (`comparison`), which decides
whether it is accepted (`validation`). Only then is anything written to the journal (`conclusion`
and `storing`), and reported (`reporting`). Caliper tables go through `tables` instead.
"""
