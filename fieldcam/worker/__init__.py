"""The analysis worker process, its supervisor, and batch execution."""
