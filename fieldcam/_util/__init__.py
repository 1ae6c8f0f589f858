"""Internal helpers for paths, text, subprocesses and systemd."""
