"""Everything that a user sees or types. It holds no rule about fruit, lists or forecasts.

`cli` is the `fieldcam` command. There are two front ends: `tui` is the app in the terminal, and
`web` the phone's page. Both display the view models in `views`. `terminal` is what the app needs to
draw, read keys and play sounds, and `demo` is the app on a recording.

Read `cli/commands.py` first, which lists every command.
"""
