"""Stored and live walks that tests in several packages use as a starting point."""
