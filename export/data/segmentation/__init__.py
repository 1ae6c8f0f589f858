"""Training data for the segmentation network: labels, crops and augmentation."""
