"""Handmade test values shared by the tests of several packages."""
