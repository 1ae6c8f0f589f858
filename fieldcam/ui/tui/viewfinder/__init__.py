"""The app's side of the viewfinder: its menu, and the Walk screen as a page."""
