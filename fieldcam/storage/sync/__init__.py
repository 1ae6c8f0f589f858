"""Push and pull of a data folder as a tree of immutable files on a remote.

Read `layout.py` first, and then `push.py`. Each kind of remote implements `transport.py`.
"""
