"""Values that are made by hand, for the tests of several packages."""
