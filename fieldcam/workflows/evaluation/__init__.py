"""The camera against calipers: the bias, the limits of agreement and both forecasts.

Read `comparison.py` first.
"""
