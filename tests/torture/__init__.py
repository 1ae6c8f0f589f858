"""Stress tests: kills, a full disk, power cuts and a misbehaving analysis.

`make test-torture` runs all of them and prints a table; the test suite runs a short version. Every
program is seeded, so that failures can be reproduced.
"""
