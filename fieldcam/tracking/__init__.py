"""Sizes to fruitlet lists: following a cluster's fruitlets across views and across visits.

Read `tracker.py` first, which proposes a scan's list. `fusion.py` combines one visit's views,
`editing.py` has a person's corrections, and `listing.py` reads the stored lists. All of it takes
and returns plain values.
"""
