"""A stored season: import, history, forecasts, reprocessing and export."""
