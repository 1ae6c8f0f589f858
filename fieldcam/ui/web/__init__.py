"""The viewfinder's page and its server. They show the view models, and know no terminal.

Read `protocol.py` first, and then `presenter.py`. The page itself is in `static`.
"""
