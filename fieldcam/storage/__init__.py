"""What fieldcam keeps on disk.

Read `journal/events.py` first. `journal` is the data model, `store` keeps it in a data folder, and
`sync` copies it between machines.
"""
