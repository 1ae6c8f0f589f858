"""Other programs' files: images, videos, spreadsheets, COCO and PLY.

Each format has a module of its own. Read `images.py` first.
"""
