"""The demo: a recorded walk and a sample block. Only the command line knows about this package.

Read `block.py` first.
"""
