"""Access to a camera's features by name, through GenICam's reference implementation of GenApi."""
