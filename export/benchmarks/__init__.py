"""Speed and memory benchmarks of fieldcam and of alternatives, run with `make bench`."""
