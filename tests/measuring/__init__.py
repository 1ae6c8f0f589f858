"""Programs that print figures: speed and size of the app, intervals, calibrations, the sync."""
