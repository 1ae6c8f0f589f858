"""What commands print for scripts: the JSON and CSV of the command line's contract."""
