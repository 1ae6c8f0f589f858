"""Everything that a user waits for, on the demo, a block and a farm. Read `table.py` first."""
