"""Network definitions and their checkpoint files."""
