"""Everything that a user sees or types. It holds no rule about fruit, lists or forecasts.

`cli` is the `fieldcam` command, `tui` the app in the terminal, `web` the phone's viewfinder, and
`demo` the app on a recording. Read `cli/commands.py` first, which lists every command.
"""
