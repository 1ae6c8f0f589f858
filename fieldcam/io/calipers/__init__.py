"""Import of caliper measurements from spreadsheet tables."""
