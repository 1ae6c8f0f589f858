"""The data folder: crash-safe storage of raw captures, results and annotations."""
