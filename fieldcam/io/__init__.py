"""File input and output: images, tables, exchange formats and atomic writes."""
