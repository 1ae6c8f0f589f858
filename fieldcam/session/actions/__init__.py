"""The operator's commands: the rows that each one writes, and when it is refused.

Each action returns a status message for the operator.
"""
