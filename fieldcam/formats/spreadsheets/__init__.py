"""Growers' spreadsheets: caliper tables and routes, in whatever layout they come.

Read `calipers.py` first. `layouts.py` claims the cells that it understands, and `ledger.py` lists
the others.
"""
