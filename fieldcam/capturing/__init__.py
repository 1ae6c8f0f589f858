"""Choosing views and having them analyzed, for a live walk and for an import alike."""
