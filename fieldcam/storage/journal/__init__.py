"""The data model: the kinds of event, and the pure fold from events to a season.

Read `events.py` first. `entries.py` wraps events for storage, `fold.py` decides which of them are
active, and `season.py` holds the outcome.
"""
