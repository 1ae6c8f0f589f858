"""Helpers that know nothing about fruit: files, text, subprocesses and the operating system.

Each module stands alone. `system.py` has all differences between Linux, macOS and Windows.
"""
