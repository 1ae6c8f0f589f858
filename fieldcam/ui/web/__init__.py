"""The viewfinder's page and server. They carry what the app publishes, and know no walk.

Read `protocol.py` first. The page itself is in `static`.
"""
