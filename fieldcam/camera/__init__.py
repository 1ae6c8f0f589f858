"""Stereo cameras with flash (USB3 Vision, simulated and replayed), and GPS."""
