"""Hand-made tables of caliper sizes and routes: reading, questions, and the blank sheet."""
