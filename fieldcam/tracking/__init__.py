"""Tracking of a cluster's fruitlets across views and across visits.

`fusion` combines one visit's views, `tracker` joins the visits into tracks, and `scans` turns the
tracks into today's fruitlet list and the next step. All of it takes and returns plain values.
"""
