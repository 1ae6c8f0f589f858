"""Image analysis: pure functions from a rectified stereo pair to a cluster's result."""
