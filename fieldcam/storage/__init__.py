"""What fieldcam keeps on disk, and the files that it reads and writes.

Read `journal/events.py` first. `journal` is the data model, `store` keeps it in a data folder, and
`sync` copies it between machines. `formats` and `spreadsheets` handle other programs' files.
"""
