"""Helpers that know nothing about fruit: files, text, subprocesses and the operating system.

Read `atomic.py` first, which writes files durably. `system.py` hides how Linux, macOS and Windows
differ in files, locks and clocks.
"""
