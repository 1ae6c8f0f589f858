"""Training and evaluation data: rendered orchards, synthetic scenes and custom datasets."""
