"""Measurements of speed and memory (`make bench`) and of the advice (`make measure-advice`)."""
