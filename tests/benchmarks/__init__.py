"""Benchmarks of app speed and memory, interval coverage, calibration and sync."""
