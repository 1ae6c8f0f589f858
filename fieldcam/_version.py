"""The facts that change with each release. CONTRIBUTING.md lists the steps."""

from datetime import date

__version__ = "0.14.0.dev0"
EARLIEST_DAY = date(2026, 5, 1)
"""A system clock that shows an earlier day is wrong."""
