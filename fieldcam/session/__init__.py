"""A live walk as a library, connecting the camera, store, analysis and verdict."""
