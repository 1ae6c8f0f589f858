"""The events of earlier formats, converted as they are read. Signed entries are never rewritten.

Each format's module declares the events that it stored differently, as subclasses of today's, so
the fold, undo and the table of corrections treat them like any other. Format 4 differs only in its
lists, which `format3` converts. `format5` reads the imported tables of that
format. `replay` applies the corrections that today's lists store whole, which takes the views.
Format 1 has no journal, so `fieldcam upgrade` copies it into a new folder.
"""
