"""Following each fruitlet of a cluster from view to view and from visit to visit.

`fusion` combines one visit's views, `tracker` joins the visits into tracks, and `scans` turns the
tracks into today's fruitlet list and the next step. All of it takes and returns plain values.
"""
