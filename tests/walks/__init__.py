"""Walks that tests of several packages begin with, stored or running."""
