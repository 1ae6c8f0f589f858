"""The command line. Each module holds a group of commands and defers heavy imports.

Read `commands.py` first.
"""

from fieldcam.ui.cli.main import entry_point, main

__all__ = ["entry_point", "main"]
