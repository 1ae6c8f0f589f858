"""The `fieldcam camera` commands."""
