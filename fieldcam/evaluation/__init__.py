"""The camera against calipers: the figures, their plots, and their text and page."""
