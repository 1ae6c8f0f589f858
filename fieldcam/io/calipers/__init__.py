"""Import and export of caliper measurements as spreadsheet tables."""
