"""The command line. Each module holds a group of commands and defers heavy imports."""

from fieldcam.cli.main import entry_point, main

__all__ = ["entry_point", "main"]
