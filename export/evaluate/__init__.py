"""Accuracy evaluation, threshold tuning and the simulated growth study."""
