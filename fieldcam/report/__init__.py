"""Results as text, JSON, HTML reports, plots, overlays and printable sheets.

Read `summary.py` first, from which every form of a forecast is made.
"""
