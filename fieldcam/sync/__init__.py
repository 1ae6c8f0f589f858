"""Push and pull of a data folder as a tree of immutable files on a remote."""
