"""What people say about a stored season, and what the screens ask of it.

`commands` checks a statement and appends it to the journal. `queries` derives forecasts, histories,
pictures and exports. Read `commands/visit.py` first.
"""
