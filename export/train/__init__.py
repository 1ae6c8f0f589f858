"""Training and fine-tuning of the segmentation and stereo networks."""
