"""Training data for the stereo network: rendered, synthetic and custom pairs."""
