"""Growers' spreadsheets: caliper tables and routes, in whatever layout they come.

Read `calipers.py` first. `detection.py` finds a table, `layouts.py` parses its cells, `ledger.py`
lists the others, and `blanks.py` settles what the empty ones mean.
"""
