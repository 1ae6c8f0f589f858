"""Access to a camera's features by name, through GenICam's reference implementation of GenApi.

Read `node_map.py` first. The native library runs in a subprocess, `evaluator.py`.
"""
