"""Sizes to fruitlet lists: following a cluster's fruitlets across views and across visits.

Read `tracker.py` first. `fusion.py` combines one visit's views, and `listing.py` turns the tracks
into a visit's list and its next step. All of it takes and returns plain values.
"""
