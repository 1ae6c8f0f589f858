"""Image, video and export files: PNG, JPEG, PGM, MP4, CSV, COCO and PLY.

Each format has a module of its own. Read `images.py` first.
"""
