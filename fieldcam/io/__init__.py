"""File input and output: images, videos, CSV, COCO and PLY."""
