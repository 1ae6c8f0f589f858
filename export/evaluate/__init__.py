"""Accuracy evaluation and threshold tuning."""
