"""The JSON and CSV documents of the command line, which are a public contract."""
