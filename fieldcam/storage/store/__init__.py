"""The data folder: the journal and the images on disk, the tables for SQL, and recovery.

Read `store.py` first. All SQL is in this package.
"""
