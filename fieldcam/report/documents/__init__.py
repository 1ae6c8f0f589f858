"""The JSON and CSV documents of the command line, which are a public contract.

Each module builds one command's document. Read `result.py` first.
"""
